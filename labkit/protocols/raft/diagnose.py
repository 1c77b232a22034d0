"""Finds the causes of violations of Raft's invariants.

Each public function returns a `Cause`. It has a hint only if the run shows what the hint says.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from itertools import pairwise

from labkit.checkers import (
    Cause,
    Envelope,
    Evidence,
    Past,
    Step,
    cite,
    cite_stall,
    describe_step,
    describe_value,
)
from labkit.engine.data.values import plain

# The longest election timeout, with a margin, in seconds. A server without a leader asks for votes
# at least this often.
LONGEST_TIMEOUT = 0.35
# In seconds: two heartbeat intervals. No election timer should expire this soon after a heartbeat.
HEARTBEAT_WINDOW = 0.1
# A server may refuse a vote because it has just heard from a leader. So it takes this many
# refusals without a reason to explain why no leader emerges.
MIN_REFUSALS = 5
# So many elections of one candidate are never evenly spaced by chance.
MIN_REGULAR_ELECTIONS = 5
# Fewer split votes in a row take too little time to explain why there is no leader.
MIN_SPLIT_VOTES = 5
SPLIT_VOTES = "split-votes"  # the only diagnosis of `no_leader` that can be mere bad luck


def _cause_of(step: Step) -> str:
    """Name the message or the timer that caused a step."""
    if step.message:
        return f"{step.message.written_name} from {step.message.sender}"
    return f"its timer {step.timer}".strip()


def _explain_lagging_voter(vote: Envelope) -> Cause | None:
    """Detect that a `Vote` has a lower term than the request that it answers."""
    step = vote.step
    request = step.message if step else None
    if step is None or request is None or request.kind != "RequestVote":
        return None
    if request.sender != vote.receiver or vote["term"] >= request["term"]:
        return None
    hint = (
        f"{vote.sender} answered {request.sender}'s request for term {request['term']} with a Vote "
        f"of term {vote['term']}. Does a voter enter the higher term before it answers?"
    )
    fact = cite(step, f"{describe_step(step)}, and answers in term {vote['term']}")
    return Cause("voter-keeps-term", hint, [fact])


def _vote_attributes(past: Past) -> list[str]:
    """Return the public attributes that named the candidate after every granted `Vote`.

    A lab leaves it to the program where it keeps its vote, so the list may be empty.
    """
    holders = [
        [name for name, value in vote.step.after.items() if value == vote.receiver]
        for vote in past.sent(kind="Vote")
        if vote["granted"] is True and vote.step is not None and not vote.step.interrupted
    ]
    if not holders:
        return []
    names = [name for name in holders[0] if all(name in others for others in holders)]

    # An attribute that also follows a leader, or whoever was last heard, is not the vote.
    for step in past.steps():
        message = step.message
        if message is not None and message.kind != "RequestVote":
            names = [name for name in names if step.changed.get(name) != message.sender]
    return names


def _mentions(data: object, node: str) -> bool:
    return re.search(rf"\b{node}\b", str(data)) is not None


def _explain_cleared_vote(
    past: Past, first_vote: Step, candidate: str, vote_attributes: list[str]
) -> Cause | None:
    """Detect that a server removed its vote from an attribute or its disk, in the vote's term."""
    node = first_vote.node
    term = first_vote.after["term"]
    advice = "in the same term. Reset it only when the term changes"
    saved_keys: list[str] = []  # where the vote is on the disk
    for step in past.steps(node)[:-1]:  # the last one is the second vote itself
        if step.cause == "boot" or step.after["term"] != term:
            continue
        if step.seq <= first_vote.seq:
            if any(sent.kind in ("Vote", "RequestVote") for sent in step.sent):
                saved_keys += [
                    key for key in step.written if _mentions(step.written[key], candidate)
                ]
            continue

        for name in vote_attributes:
            if name in step.changed and step.before.get(name) == candidate:
                fact = cite(step, f"{node} resets {name} in term {term}", attribute=name)
                hint = f"{node} reset {name} on {_cause_of(step)}, {advice}"
                return Cause("vote-cleared", hint, [fact])
        if step.interrupted:
            continue  # It may have been entering a new term, which `after` does not show.
        for key in saved_keys:
            if key in step.written and not _mentions(step.written[key], candidate):
                removal = f"{candidate!r} from `disk[{key!r}]`"
                fact = cite(step, f"{node} removes {removal} in term {term}")
                hint = f"{node} removed {removal} on {_cause_of(step)}, {advice}"
                return Cause("vote-cleared", hint, [fact])
    return None


def double_vote(past: Past, first_vote: Step, candidate: str) -> Cause:
    """Explain why a server voted again after voting for `candidate` in the step `first_vote`."""
    node = first_vote.node
    term = first_vote.after["term"]
    steps = past.steps(node)
    vote_attributes = _vote_attributes(past)
    if cause := _explain_cleared_vote(past, first_vote, candidate, vote_attributes):
        return cause

    restart = past.cite_restart(node, after=first_vote)
    if not restart:
        own_votes = [first_vote.after.get(name) for name in vote_attributes]
        if candidate == node and own_votes and node not in own_votes:
            return Cause("votes-again", "Does a candidate remember that it has voted for itself?")
        return Cause("votes-again")

    steps_to_vote = [
        step for step in steps if step.seq <= first_vote.seq and step.after["term"] == term
    ]
    writes = [
        cite(step, f"{node} writes {describe_value(step.written)} to its disk")
        for step in steps
        if step.written and step.seq < restart[0].seq
    ]
    evidence = restart + writes[-1:]
    if not any(_mentions(step.written, candidate) for step in steps_to_vote):
        hint = (
            f"{node} restarted in between, and had not written {candidate!r} to its disk before "
            "it voted"
        )
        return Cause("vote-not-durable", hint, evidence)
    if not vote_attributes and steps[-2].cause != "boot":
        # It may have loaded its vote, and cleared it in a later step without the trace showing it.
        return Cause("votes-again", evidence=evidence)
    hint = f"{node} had written {candidate!r} to its disk, and restarted in between"
    return Cause("votes-again-after-restart", hint, evidence)


def miscounted(past: Past, step: Step, vote_count: int, server_count: int) -> Cause:
    """Explain why a server won in `step` with only `vote_count` of `server_count` votes."""
    if step.before["role"] == "leader" and step.cause != "boot":
        hint = (
            f"It was elected in term {step.before['term']}. A leader must step down when it sees "
            "a higher term"
        )
        fact = cite(step, f"{describe_step(step)}, and stays the leader in its new term")
        return Cause("no-step-down", hint, [fact])

    term = step.after["term"]
    times_in_term = [
        own_step.time for own_step in past.steps(step.node) if own_step.after["term"] == term
    ]
    replies = past.received(step.node, "Vote", since=min(times_in_term, default=past.now))
    grants_by_voter = Counter(
        vote.sender for vote in replies if vote["granted"] and vote["term"] == term
    )

    for vote in replies:
        if vote["granted"] and (cause := _explain_lagging_voter(vote)):
            return cause

    message = step.message
    if message is not None and message.kind == "Vote":
        occasion = "It became the leader on receiving"
        if step.before["role"] == "follower":
            occasion = "It was a follower, and became the leader on receiving"
        if not message["granted"]:
            hint = (
                f"{occasion} {message.sender}'s refusal. Does it count only the votes that are "
                "granted?"
            )
            return Cause("counts-refusals", hint, [cite(message, f"{message.sender} refuses")])
        if message["term"] != term:
            hint = f"{occasion} {message.sender}'s vote from the earlier term {message['term']}"
            fact = cite(message, f"{message.sender} votes in term {message['term']}")
            return Cause("stale-vote", hint, [fact])
        if grants_by_voter[message.sender] > 1:
            hint = (
                f"{occasion} a duplicate of {message.sender}'s vote. Does it remember who has "
                "voted?"
            )
            return Cause("duplicate-vote", hint)

    all_replies_were_valid_votes = len(replies) == len(grants_by_voter)
    if all_replies_were_valid_votes and 2 * vote_count == server_count:
        return Cause(
            "half", "It has the votes of exactly half of the servers. How many make a majority?"
        )
    return _explain_uncountable_votes(past, step.node, term)


def _explain_uncountable_votes(past: Past, node: str, term: int) -> Cause:
    """Cite the refusals and old votes that a candidate received, above all one with an effect."""
    arrivals = [
        (step, vote)
        for step in past.steps(node)
        if (vote := step.message) and vote.kind == "Vote" and step.before["term"] == term
        if not vote["granted"] or vote["term"] != term
    ]
    facts = []
    for step, vote in reversed(arrivals):
        fact = cite(step, f"{describe_step(step)} in term {term}")
        if step.changed:
            reply = f"vote from the earlier term {vote['term']}" if vote["granted"] else "refusal"
            hint = f"It changed `{next(iter(step.changed))}` on receiving {vote.sender}'s {reply}"
            return Cause("stale-vote" if vote["granted"] else "counts-refusals", hint, [fact])
        facts.append(fact)
    return Cause("miscounted", evidence=facts[:2])


def unseated(past: Past, step: Step, leader: str) -> Cause:
    """Explain why `step` ended the term of a working leader."""
    node = step.node
    if node == leader and step.cause == "timer":
        hint = f"The leader did this on {_cause_of(step)}. Is its election timer still running?"
        return Cause("leader-times-out", hint)

    if node != leader and step.message is None:
        recent_appends = past.sent(leader, "AppendEntries", node, step.time - HEARTBEAT_WINDOW)
        heartbeats = [heartbeat for heartbeat in recent_appends if heartbeat.seq < step.seq]
        if not heartbeats:
            return _explain_silence(past, step, leader, "no-heartbeats")
        arrivals = [
            arrival
            for arrival in past.steps(node, since=step.time - HEARTBEAT_WINDOW)
            if arrival.message in heartbeats and arrival.time < step.time
        ]
        if arrivals:
            milliseconds = 1000 * (step.time - arrivals[-1].time)
            hint = (
                f"{node} received a heartbeat {milliseconds:.0f} ms earlier. Does a heartbeat "
                "reset the election timer, and is the timeout long enough?"
            )
            fact = cite(arrivals[-1], f"{node} receives a heartbeat from {leader}")
            return Cause("ignores-heartbeat", hint, [fact])
        return _explain_silence(past, step, leader, "deposed")

    if step.message is None:
        return Cause("deposed")
    return Cause("deposed", evidence=[cite(step.message, describe_step(step))])


def _explain_silence(past: Past, timeout: Step, leader: str, diagnosis: str) -> Cause:
    """Say for how long a follower had not heard from its leader, and when that sent heartbeats."""
    node = timeout.node
    arrivals = [
        step
        for step in past.steps(node)
        if step.seq < timeout.seq and step.message and step.message.sender == leader
    ]
    silence = f"{node} had heard nothing from {leader}"
    facts = []
    if arrivals:
        silence += f" for {1000 * (timeout.time - arrivals[-1].time):.0f} ms"
        text = f"{node} last hears from {leader}, at {arrivals[-1].time:.3f} s"
        facts.append(cite(arrivals[-1], text))

    appends = [sent for sent in past.sent(leader, "AppendEntries", node) if sent.seq < timeout.seq]
    facts += [
        cite(append, f"{leader} sends {node} a heartbeat at {append.time:.3f} s")
        for append in reversed(appends[-2:])
    ]
    hint = (
        f"{silence}. Does a leader send each follower a heartbeat every 50 ms, whatever the others "
        "do, and is the election timeout several times as long?"
    )
    return Cause(diagnosis, hint, facts)


def no_leader(past: Past, majority: list[str], since: float) -> Cause:
    """Explain why a majority has no leader, from what its servers did after the time `since`."""
    steps = [step for step in past.steps(since=since) if step.node in majority]
    victories = [step for step in steps if step.changed.get("role") == "leader"]
    if victories:
        return _explain_lost_leader(past, victories[-1], steps)

    if cause := _explain_lagging_voters(past):
        return cause

    requests = [sent for step in steps for sent in step.sent if sent.kind == "RequestVote"]
    if not requests:
        question = "What happens when an election timer expires?"
        if all(past.state[node]["role"] == "candidate" for node in majority):
            question = "All of them are candidates. If nobody wins, what starts the next election?"
        hint = f"No server has asked for votes in that time. {question}"
        facts = [
            fact
            for node in majority
            for fact in cite_stall(past, node, kind="RequestVote", since=since)
        ]
        return Cause("no-election", hint, facts)
    return _explain_failed_elections(past, majority, requests, since)


def _explain_lagging_voters(past: Past) -> Cause | None:
    """Explain failed elections by a vote that was granted in a lower term than was asked for."""
    for vote in past.sent():
        is_granted = vote.kind == "Vote" and vote["granted"]
        if is_granted and (cause := _explain_lagging_voter(vote)):
            return cause
    return None


def _explain_lost_leader(past: Past, victory: Step, steps: list[Step]) -> Cause:
    """Explain the step that ended the term which began with `victory`."""
    leader = victory.node

    def ends_term(step: Step) -> bool:
        has_higher_term = (step.after["term"] or 0) > victory.after["term"]
        return has_higher_term or (step.node == leader and step.after["role"] != "leader")

    ending_step = next(step for step in steps if step.seq > victory.seq and ends_term(step))
    cause = unseated(past, ending_step, leader)
    ending = (
        "it stepped down"
        if ending_step.node == leader
        else f"{ending_step.node} forced it to step down"
    )
    hint = f"{leader} was the leader until {ending} at {ending_step.time:.3f} s"
    if cause.hint:
        hint += f". {cause.hint}"
    facts = [
        cite(ending_step, f"{describe_step(ending_step)}, which ends {leader}'s term"),
        *cause.evidence,
        cite(victory, f"{leader} becomes the leader", attribute="role"),
    ]
    return Cause(cause.diagnosis, hint, facts)


def _explain_failed_elections(
    past: Past, majority: list[str], requests: list[Envelope], since: float
) -> Cause:
    """Explain why none of the elections in which these `requests` were sent had a winner."""
    start_times: dict[tuple[str, int], float] = {}  # by candidate and term
    for request in requests:
        start_times.setdefault((request.sender, request["term"]), request.time)
    election_count = len(start_times)

    # By candidate and term: for each voter, the step in which its vote arrived.
    voters: dict[tuple[str, int], dict[str, Step]] = {}
    for step in past.steps(since=since):
        vote = step.message
        if vote is not None and vote.kind == "Vote" and vote["granted"]:
            voters.setdefault((vote.receiver, vote["term"]), {}).setdefault(vote.sender, step)

    # A few failed elections can be bad luck, so the next two hints each require several.
    for candidate, term in sorted(voters):
        votes = len(voters[candidate, term]) + 1  # with its own
        had_majority = 2 * votes > len(past.nodes)
        if had_majority and past.state[candidate]["term"] >= term and election_count > 2:
            hint = (
                f"{candidate} got the votes of a majority in term {term}, but did not become the "
                "leader"
            )
            facts = [
                cite(arrival, f"{candidate} gets {voter}'s vote for term {term}")
                for voter, arrival in reversed(voters[candidate, term].items())
            ]
            return Cause("majority-ignored", hint, facts)

    distinct_time_count = len(set(start_times.values()))
    if election_count > 4 and election_count >= 2 * distinct_time_count:
        hint = (
            "The servers start their elections at the same time. Is each election timeout drawn "
            "at random?"
        )
        last_steps = list(dict.fromkeys(request.step for request in requests if request.step))[-3:]
        facts = [
            cite(step, f"{step.node} starts an election at {step.time:.3f} s", attribute="term")
            for step in last_steps
        ]
        return Cause("same-timeouts", hint, facts)

    cause = (
        _explain_refusals(past, since)
        or _explain_fixed_timeouts(requests)
        or _explain_split_votes(requests)
    )
    if cause:
        return cause

    cutoff = past.now - 3 * LONGEST_TIMEOUT
    recent_candidates = {request.sender for request in requests if request.time > cutoff}
    for node in majority:
        if node not in recent_candidates:
            hint = f"{node} has not asked for votes for a second"
            role = past.state[node]["role"]
            facts = [
                past.cite(node, "role", f"{node} is a {role} from here on"),
                *cite_stall(past, node, kind="RequestVote"),
            ]
            return Cause("stopped-trying", hint, facts)
    return Cause("no-winner", evidence=cite_stall(past, requests[-1].sender, kind="RequestVote"))


def _explain_fixed_timeouts(requests: list[Envelope]) -> Cause | None:
    """Detect that two candidates keep standing in the same terms, each at a fixed interval."""
    elections: dict[str, dict[int, Envelope]] = {}  # by candidate and term: the first request
    for request in requests:
        elections.setdefault(request.sender, {}).setdefault(request["term"], request)

    facts_by_term: dict[int, list[Evidence]] = {}
    for candidate, requests_by_term in elections.items():
        starts = list(requests_by_term.values())[-MIN_REGULAR_ELECTIONS:]
        intervals = [later.time - earlier.time for earlier, later in pairwise(starts)]
        if len(starts) == MIN_REGULAR_ELECTIONS and math.isclose(min(intervals), max(intervals)):
            term = starts[-1]["term"]
            text = f"{candidate} stands in term {term}, as it does every {intervals[0]:.4f} s"
            facts_by_term.setdefault(term, []).append(cite(starts[-1], text))

    for facts in facts_by_term.values():
        if len(facts) > 1:
            hint = "The candidates stand at fixed intervals. Is each election timeout drawn anew?"
            return Cause("fixed-timeouts", hint, facts)
    return None


def _explain_split_votes(requests: list[Envelope]) -> Cause | None:
    """Detect that each of the latest terms has had several candidates."""
    elections: dict[int, dict[str, Envelope]] = {}  # by term and candidate: the first request
    for request in requests:
        elections.setdefault(request["term"], {}).setdefault(request.sender, request)

    # The first terms may date from before the servers were connected, and the last is not over.
    terms = sorted(elections)[:-1][-MIN_SPLIT_VOTES:]
    if len(terms) < MIN_SPLIT_VOTES or any(len(elections[term]) == 1 for term in terms):
        return None
    hint = (
        "Several candidates stand in term after term. Are the election timeouts drawn from a wide "
        "enough range?"
    )
    facts = [
        cite(request, f"{candidate} stands in term {terms[-1]}")
        for candidate, request in elections[terms[-1]].items()
    ]
    return Cause(SPLIT_VOTES, hint, facts)


def _explain_refusals(past: Past, since: float) -> Cause | None:
    """Explain failed elections by the votes that Figure 2 grants, and that servers have refused."""
    refusals = []
    cast_votes = set()  # (voter, term)
    for step in past.steps():
        for sent in step.sent:
            if sent.kind == "RequestVote" or (sent.kind == "Vote" and sent["granted"]):
                cast_votes.add((step.node, sent["term"]))
            elif sent.kind == "Vote" and step.time >= since:
                is_free = (step.node, sent["term"]) not in cast_votes
                if is_free and _deserves_vote(step):
                    refusals.append(step)
    if len(refusals) < MIN_REFUSALS:
        return None

    step = refusals[-1]
    request = step.message
    assert request is not None
    hint = (
        f"{step.node} refused to vote for {request.sender} in term {request['term']}, although it "
        "had not voted in that term"
    )
    if _describes_log(request):
        own_term, own_index = _end_of_log(step)
        hint += (
            f", and the candidate's log (last term {request['last_term']}, length "
            f"{request['last_index']}) is at least as up to date as its own (last term {own_term}, "
            f"length {own_index})"
        )
    fact = cite(step, f"{describe_step(step)}, and refuses its vote")
    return Cause("refuses-votes", hint, [fact])


def _deserves_vote(step: Step) -> bool:
    """Return whether a step handles the request of a candidate whose term and log are current."""
    request = step.message
    if request is None or request.kind != "RequestVote" or request["term"] != step.after["term"]:
        return False
    if not _describes_log(request):
        return True
    if step.before.get("discarded") and not step.before.get("log"):
        return False  # the attributes do not show the term of its last entry
    return (request["last_term"], request["last_index"]) >= _end_of_log(step)


def _describes_log(request: Envelope) -> bool:
    """Return whether a `RequestVote` has both fields that the labs with a log give it."""
    return "last_term" in request.fields and "last_index" in request.fields


def _end_of_log(step: Step) -> tuple[int, int]:
    """Return the term and the index of a server's last entry before a step."""
    log = plain(step.before.get("log")) or []
    length = (step.before.get("discarded") or 0) + len(log)
    return (log[-1]["term"] if log else 0), length


def mismatch(step: Step) -> Cause:
    """Explain why `step` gave a server a log that violates Log Matching."""
    message = step.message
    is_compacted = step.before["discarded"] or step.after["discarded"]
    if message is None or message["previous_index"] is None or is_compacted:
        return Cause("mismatch")

    old_log = plain(step.before["log"])
    new_log = plain(step.after["log"])
    entries = plain(message["entries"])
    previous_index = message["previous_index"]
    end_index = previous_index + len(entries)

    if previous_index > len(old_log) or (
        previous_index and old_log[previous_index - 1]["term"] != message["previous_term"]
    ):
        hint = (
            f"{step.node} stored entries although the preceding entry is missing. Does it check "
            "that entry's index and term?"
        )
        return Cause("no-consistency-check", hint)

    overwrote = (
        new_log[previous_index:end_index] == entries
        and old_log[previous_index:end_index] != entries
    )
    kept_suffix = len(old_log) > end_index and new_log[end_index:] == old_log[end_index:]
    if overwrote and kept_suffix:
        hint = (
            "It replaced a conflicting entry but kept the entries after it, which must be "
            "deleted too"
        )
        return Cause("keeps-suffix", hint)

    if new_log == old_log + entries and previous_index < len(old_log):
        hint = "It appended the entries at the end, although they belong right after previous_index"
        return Cause("appends-again", hint)
    return Cause("mismatch")
