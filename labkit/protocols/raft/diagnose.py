"""Finds the causes of violations of Raft's invariants.

Each function returns a diagnosis and a hint.
"""

from __future__ import annotations

import re
from collections import Counter

from labkit.check import Past, Step

LONGEST = 0.35  # seconds until a server without a leader asks for votes
RECENT = 0.1  # seconds: no election timer expires so soon after a heartbeat


def _occasion(step: Step) -> str:
    return (
        f"{step.message.kind} from {step.message.sender}"
        if step.message
        else f"its timer {step.timer}".strip()
    )


def double_vote(past: Past, first: Step, candidate: str) -> tuple[str, str]:
    """Why a server voted again after the step `first`, in which it voted for `candidate`."""
    node = first.node
    steps = past.steps(first.node)
    later = [step for step in steps if step.seq > first.seq]
    for step in later[:-1]:
        cleared = [
            name for name in step.changed if "vot" in name and step.before[name] == candidate
        ]
        if cleared and step.cause != "boot" and step.after["term"] == first.after["term"]:
            hint = (
                f"{node} reset {cleared[0]} on {_occasion(step)}, in the same term. Reset it only "
                "when the term changes"
            )
            return "vote-cleared", hint
    if not any(step.cause == "boot" for step in later):
        return "votes-again", "A server has one vote per term, and a candidate votes for itself"
    recent = [
        step
        for step in steps
        if step.seq <= first.seq and (step is first or step.after["term"] == first.after["term"])
    ]
    if not any(re.search(rf"\b{candidate}\b", str(step.written)) for step in recent):
        hint = (
            f"{node} restarted in between, and had not written {candidate!r} to its disk before "
            "it voted"
        )
        return "vote-not-durable", hint
    return "votes-again-after-restart", f"{node} restarted in between. Did it remember its vote?"


def miscounted(past: Past, step: Step, votes: int, servers: int) -> tuple[str, str]:
    """Why a server took the lead in `step` with too few votes."""
    term = step.after["term"]
    last = step.message
    if step.before["role"] == "leader" and step.cause != "boot":
        return (
            "no-step-down",
            f"It was elected in term {step.before['term']}. A leader must step down when it sees "
            "a higher term",
        )
    since = next((one.time for one in past.steps(step.node) if one.after["term"] == term), past.now)
    answers = past.received(step.node, "Vote", since=since)
    granted = Counter(vote.sender for vote in answers if vote["granted"] and vote["term"] == term)
    if last is not None and last.kind == "Vote":
        if not last["granted"]:
            return (
                "counts-refusals",
                f"It became the leader on receiving {last.sender}'s refusal. Count only the votes "
                "that are granted",
            )
        if last["term"] != term:
            return (
                "stale-vote",
                f"It became the leader on receiving {last.sender}'s vote from the earlier term "
                f"{last['term']}",
            )
        if granted[last.sender] > 1:
            return (
                "duplicate-vote",
                f"It became the leader on receiving a duplicate of {last.sender}'s vote. Remember "
                "who has voted",
            )
    if len(answers) == len(granted) and 2 * votes == servers:
        return "half", "Exactly half is not a majority: the other half can elect a leader too"
    return "miscounted", "Which votes does it count, and how many does it need?"


def unseated(past: Past, step: Step, leader: str) -> tuple[str, str]:
    """Why `step` ended the term of a working leader."""
    node = step.node
    if node == leader and step.cause == "timer":
        return (
            "leader-times-out",
            f"The leader did this on {_occasion(step)}. Is its election timer still running?",
        )
    if step.message is None and node != leader:
        sent = [
            one
            for one in past.sent(leader, "AppendEntries", node, step.time - RECENT)
            if one.seq < step.seq
        ]
        if heard := [
            one.delivered for one in sent if one.delivered is not None and one.delivered < step.time
        ]:
            ago = 1000 * (step.time - heard[-1])
            return (
                "ignores-heartbeat",
                f"{node} received a heartbeat {ago:.0f} ms earlier. A heartbeat must reset the "
                "election timer",
            )
        if not sent:
            return (
                "no-heartbeats",
                f"{leader} had not sent {node} a heartbeat recently. A leader sends one every 50 "
                "ms",
            )
    return (
        "deposed",
        "While the leader's heartbeats arrive, why would any server start an election?",
    )


def no_leader(past: Past, majority: list[str], since: float) -> tuple[str, str]:
    """Why a majority has no leader, although the network has been stable from the time `since` on."""
    steps = [step for step in past.steps(since=since) if step.node in majority]
    if led := [step for step in steps if step.changed.get("role") == "leader"]:
        leader = led[-1].node
        term = led[-1].after["term"]
        end = next(
            step
            for step in steps
            if step.seq > led[-1].seq
            and (
                (step.after["term"] or 0) > term
                or (step.node == leader and step.after["role"] != "leader")
            )
        )
        diagnosis, hint = unseated(past, end, leader)
        how = "it stepped down" if end.node == leader else f"{end.node} forced it to step down"
        return diagnosis, f"{leader} was the leader until {how} at {end.time:.3f} s. {hint}"
    asked = [one for step in steps for one in step.sent if one.kind == "RequestVote"]
    elections = {(one.sender, one["term"]): one.time for one in reversed(asked)}
    if not elections:
        return (
            "no-election",
            "No server has asked for votes in that time. What happens when an election timer "
            "expires?",
        )
    votes = {
        (one.receiver, one["term"], one.sender)
        for one in past.received(None, "Vote", since=since)
        if one["granted"]
    }
    for (candidate, term), number in sorted(Counter(vote[:2] for vote in votes).items()):
        if (
            2 * (number + 1) > len(past.nodes)
            and past.state[candidate]["term"] >= term
            and len(elections) > 2
        ):
            hint = (
                f"{candidate} got the votes of a majority in term {term}, but did not become the "
                "leader. How many does it wait for?"
            )
            return "majority-ignored", hint
    if len(set(elections.values())) * 2 <= len(elections) > 4:
        return (
            "same-timeouts",
            "The servers start their elections at the same time. Randomize each election timeout",
        )
    if silent := [
        id
        for id in majority
        if not any(one.sender == id and one.time > past.now - 3 * LONGEST for one in asked)
    ]:
        return (
            "stopped-trying",
            f"{silent[0]} has not asked for votes for a second. Is its election timer running?",
        )
    return "no-winner", "Elections are held, but no candidate wins. Why are the votes refused?"


def mismatch(step: Step) -> tuple[str, str]:
    """Why `step` gave a server a log that violates Log Matching."""
    message = step.message
    skipped = step.before["discarded"] or 0
    if (
        message is not None
        and message["previous_index"] is not None
        and not skipped
        and not step.after["discarded"]
    ):
        old = step.before["log"]
        new = step.after["log"]
        previous = message["previous_index"]
        entries = message["entries"]
        end = previous + len(entries)
        if previous > len(old) or (
            previous and old[previous - 1]["term"] != message["previous_term"]
        ):
            return (
                "no-consistency-check",
                f"{step.node} stored entries although the preceding entry is missing. Check its "
                "index and term",
            )
        if new[previous:end] == entries != old[previous:end] and new[end:] == old[end:] != []:
            return (
                "keeps-suffix",
                "It replaced a conflicting entry but kept the entries after it, which must be "
                "deleted too",
            )
        if new == old + entries and previous < len(old):
            return (
                "appends-again",
                "It appended the entries at the end, although they belong right after "
                "previous_index",
            )
    return (
        "mismatch",
        "At which index does each entry of a message belong, and what happens to those already "
        "there?",
    )
