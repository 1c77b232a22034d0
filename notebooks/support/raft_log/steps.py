"""Checks for the tasks of the unit "Raft: log replication".

The tasks: the commit rule, the election restriction, and Figure 8 of the paper.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import product
from typing import Any

from labkit import Node, Trace
from labkit.authoring import (
    Call,
    Envelope,
    Evidence,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_call,
    describe_step,
    describe_value,
    show,
)
from labkit.checkers import ClusterState
from labkit.explore import Report, Script, SystemModel, explore, invariant
from labkit.view.director import join_names

from .animations import FIGURE_8
from .opening import describe_rosa
from .whole_logs import AlmostRaft, Entry, Write

GUESTS = ("Tom", "Liz", "Rosa", "Joe", "Sue")
FIRST_NAMES = ("Al", "Bea", "Cho", "Kim", "Max", "Tom", "Uma", "Zoe", "Alexandra", "Maximilian")
# Whether a run has the story's guests and faults, or draws its own.
IS_STORY = (True,) * 4 + (False,) * 10
EVENINGS = ("story",) * 4 + ("busy",) * 6 + ("deposed", "no quorum")
# Whether a run only asks a voter about logs. That reaches lengths which no run could afford.
IS_INTERVIEW = (False,) * len(IS_STORY) + (True,)
LOG_LENGTHS = (0, 1, 2, 3, 9, 10, 11, 99, 100, 1001, 1002)
MAX_STATES = 8_000  # the search's budget, which starts again after each picture
SERVERS = ("n1", "n2", "n3")
POSSIBLE_LOGS = ("", "Rosa", "Joe", "Rosa Joe", "Joe Rosa")  # as a picture writes them
WRITE_TIMEOUT = 0.5  # seconds
ELECTION_TIMEOUT = 6.0  # seconds that a scenario waits for a leader
LONG_PAUSE = 7 * 24 * 3600.0  # seconds; outlasts a leader that gives up after some time
# The steps that outlast a leader that gives up after some number of tries. More would make its
# verdict slow, because each step of a failing run is traced.
WAITING_STEPS = 3_000
SETTLING_SECONDS = 0.5  # a rival candidate may depose the first leader in this time


def _type_names(s: Scenario, server: str, *guests: str) -> None:
    """Ann types names, one at a time. She gives up when one is not acknowledged in time."""
    for guest in guests:
        if s.call("ann", server, "Write", command=guest, timeout=WRITE_TIMEOUT).outcome != "ok":
            break


def _wait_for_leader(s: Scenario, *excluded: str) -> str:
    """Return the leader once there is one other than these, or else any server."""
    leader = s.wait_until(
        lambda: s.leader(*excluded), ELECTION_TIMEOUT, may_time_out="votes may be split repeatedly"
    )
    return leader or "n1"


def _settled_leader(s: Scenario) -> str:
    _wait_for_leader(s)
    s.wait(SETTLING_SECONDS)
    return _wait_for_leader(s)


def _draw_guests(s: Scenario, count: int) -> list[str]:
    """Return different names, because the unit's servers cannot tell equal entries apart."""
    names = [f"{name} {initial}." for name in FIRST_NAMES for initial in "ABKZ"]
    return s.random.sample(names, count)


def evening(s: Scenario) -> None:
    """Ann types names while five servers are running, then three, and finally only two."""
    leader = _settled_leader(s)
    match s.draw(kind=EVENINGS):
        case "story":
            _story_evening(s, leader)
        case "busy":
            _busy_evening(s, leader)
        case "deposed":
            _depose_leader(s, leader)
        case "no quorum":
            _keep_leader_waiting(s, leader)


def _keep_leader_waiting(s: Scenario, leader: str) -> None:
    """Only one follower is left, so the leader looks for a quorum again and again."""
    s.crash(*s.others(leader)[1:])
    write = s.invoke("ann", leader, "Write", command=GUESTS[0], timeout=LONG_PAUSE)
    last_step = s.cluster.loop.steps_taken + WAITING_STEPS
    while s.cluster.loop.steps_taken < last_step and write.outcome == "pending":
        s.wait(0.1)


def _depose_leader(s: Scenario, leader: str) -> None:
    """The leader is cut off with one follower. While it waits, it learns of its successor."""
    s.isolate(leader, s.others(leader)[0])
    s.invoke("ann", leader, "Write", command=GUESTS[0], timeout=2 * ELECTION_TIMEOUT)
    s.wait(0.1)
    _wait_for_leader(s, leader)
    s.cluster.heal()
    s.wait(SETTLING_SECONDS)


def _story_evening(s: Scenario, leader: str) -> None:
    followers = s.others(leader)
    _type_names(s, leader, *GUESTS[:2])
    s.crash(*followers[:2])
    _type_names(s, leader, *GUESTS[2:4])
    s.crash(followers[2])
    _type_names(s, leader, *GUESTS[4:])


def _busy_evening(s: Scenario, leader: str) -> None:
    """Several clients type at once, at a later leader, which may never hear of some servers."""
    lost_servers = s.others()[: s.draw(lost_servers=(2, 1, 0))]
    s.restart(leader)
    s.crash(*lost_servers)
    leader = _settled_leader(s)
    followers = s.others(leader, among=s.running())
    for follower in followers:
        s.cluster.link(follower, leader, one_way=True, latency=s.random.choice([0.005, 0.2]))

    guests = _draw_guests(s, s.random.randint(1, 13))
    last_guest = guests[0].split()[0]  # a part of a name that the followers have
    for guest in guests:
        s.invoke(s.idle_client(), leader, "Write", command=guest, timeout=WRITE_TIMEOUT)
        s.wait(0.0, up_to=0.06)
    s.wait(WRITE_TIMEOUT)
    s.crash(*followers[1:])
    s.invoke("ann", leader, "Write", command=last_guest, timeout=2 * LONG_PAUSE)
    s.wait(0.2)
    for server in s.running():  # Time passes at no cost, and outlasts a leader that gives up.
        s.cluster.pause(server)
    s.wait(LONG_PAUSE)
    s.cluster.resume(leader)
    s.wait(0.1)


def loose_cable(s: Scenario) -> None:
    """One server misses the last names. When its cable is back, the leader crashes.

    In half of the runs, a follower crashes too, so that the vote of the outdated server is needed.
    """
    if s.draw(is_interview=IS_INTERVIEW):
        _interview_voter(s)
        return
    if not s.draw(is_story=IS_STORY):
        _any_loose_cable(s)
        return
    leader = _wait_for_leader(s)
    _type_names(s, leader, *GUESTS[:2])
    s.isolate(min(s.others(leader)))
    _type_names(s, leader, *GUESTS[2:])
    _fail_over(s, leader, max(s.others(leader)))


def _interview_voter(s: Scenario) -> None:
    """Ask a follower about pairs of logs of which one continues the other."""
    s.cluster.start()
    voter: Any = s.cluster.nodes[s.random.choice(s.nodes())]
    lengths = sorted({*LOG_LENGTHS, *s.random.sample(range(4, 99), 4)})
    entries = [Entry(term=1 + index // 7, command=f"guest {index}") for index in range(lengths[-1])]
    for own_length, length in sorted(product(lengths, repeat=2), key=max):
        voter.log = entries[:own_length]
        voter.term = entries[max(own_length, length) - 1].term + 1
        is_granted = voter.may_lead(entries[:length])
        if length < own_length:
            assert not is_granted, (
                f"A voter with a log of length {own_length} accepts a candidate with a log of "
                f"length {length}. What the candidate lacks may have been acknowledged"
            )
        else:
            assert is_granted, (
                f"A voter with a log of length {own_length} refuses a candidate with a log of "
                f"length {length}, which lacks none of its entries. A majority may need its vote"
            )


def _any_loose_cable(s: Scenario) -> None:
    """Any server misses any number of names, perhaps of a later term, and stands first."""
    # Each pair is how many names the server has, and how many it misses.
    known, missed = s.draw(names=((0, 1), (1, 1), (9, 1), (3, 0), (s.random.randint(2, 8), 5)))
    guests = _draw_guests(s, known + missed)
    leader = _settled_leader(s)
    _type_names(s, leader, *guests[:known])
    s.wait(0.1)
    outdated = s.others(leader)[0]
    s.isolate(outdated)
    if s.random.random() < 0.5:
        s.restart(leader)
        leader = _settled_leader(s)
    _type_names(s, leader, *guests[known:])
    s.wait(SETTLING_SECONDS)  # Its term is now likely to be the highest.
    _fail_over(s, leader, s.others(leader, outdated)[0], first_candidate=outdated)


def _fail_over(s: Scenario, leader: str, follower: str, first_candidate: str = "") -> None:
    s.cluster.heal()
    if s.draw(follower_crashes=(True, False)):
        s.crash(follower)
    s.crash(leader)
    if first_candidate:
        s.cluster.expire_timer(first_candidate)
    _wait_for_leader(s, leader)
    s.wait(0.1)


def _guests(past: Past, node: str) -> list[str]:
    return [entry.command for entry in past.state[node]["log"] or ()]


def _name(write: Call) -> str:
    return "Ann" if write.client == "ann" else write.client


def _cite_log(past: Past, node: str) -> Evidence:
    log = describe_value(_guests(past, node))
    return past.cite(node, "log", f"{node}'s log is {log} from here on")


three_have_it = Rule("Majority replication", "A write is acknowledged only when a majority has it.")


@three_have_it.on_send("Done")
def _find_early_acknowledgement(past: Past, done: Envelope) -> Violation | None:
    write = next(call for call in reversed(past.calls) if call.client == done.receiver)
    guest = write.request["command"]
    holders = [node for node in past.nodes if node == done.sender or guest in _guests(past, node)]
    if 2 * len(holders) > len(past.nodes):
        return None
    who_has_it = (
        f"only {join_names(holders)} have it" if len(holders) > 1 else "no other server has it"
    )
    hint = "How many of the five servers must have the entry for it to survive the loss of any two?"
    text = f"{done.sender} told {_name(write)} that {show(guest)} is saved, but {who_has_it}"
    evidence = [cite(done, f"{done.sender} replies with Done")]
    evidence += [_cite_log(past, node) for node in holders]
    return Violation(text, holders, hint, evidence=evidence)


writes_acknowledged = Rule(
    "Progress", "Every write is acknowledged while a majority is running.", "liveness"
)


@writes_acknowledged.on_request()
def _await_reply(past: Past, call: Call) -> None:
    if call.node not in past.majority():
        return
    guest = show(call.request["command"])
    text = f"{_name(call)} waited for half a second, but {guest} was not acknowledged"
    hint = (
        "`self.copies` holds each server's log as far as the leader knows it, including the "
        "leader's own. Two servers may be down"
    )

    def no_reply() -> Violation | None:
        if call.reply:
            return None
        return Violation(text, [call.node], hint, evidence=cite_stall(past, call))

    past.after(WRITE_TIMEOUT, no_reply)


def report_replication(trace: Trace) -> str:
    return (
        f"Each of the {len(Past.of(trace).sent(kind='Done'))} names reached a quorum before it "
        "was acknowledged."
    )


leader_completeness = Rule("Leader Completeness", "A leader has every write that was acknowledged.")


@leader_completeness.on_change("role")
def _find_incomplete_leader(past: Past, step: Step) -> Violation | None:
    if step.after["role"] != "leader":
        return None
    saved_guests = [
        call.request["command"] for call in past.calls if call.reply and call.reply["$"] == "Done"
    ]
    missing = [guest for guest in saved_guests if guest not in _guests(past, step.node)]
    if not missing:
        return None
    text = (
        f"{step.node} became leader with {show(missing[0])} missing from its log, although that "
        "write was acknowledged"
    )
    hint = "Voters have logs too. What in the candidate's `log` should make them refuse their vote?"
    write = next(
        call for call in past.calls if call.reply and call.request["command"] == missing[0]
    )
    evidence = [
        cite(step, f"{describe_step(step)}, and becomes leader", attribute="role"),
        _cite_log(past, step.node),
        cite(write, describe_call(write)),
    ]
    if step.message and step.message.step:
        vote = step.message.step
        voters_log = describe_value([entry.command for entry in vote.after["log"] or ()])
        fact = f"{vote.node} votes for {step.node}, while its own log is {voters_log}"
        evidence.insert(1, cite(vote, fact))
    return Violation(text, [step.node], hint, evidence=evidence)


somebody_leads = Rule("Failover", "When the leader crashes, the others elect another.", "liveness")


@somebody_leads.on_end
def _no_successor(past: Past) -> Violation | None:
    # Shrinking may omit the leader's crash, or the repair of the cable.
    has_leader = any(past.state[node]["role"] == "leader" for node in past.up)
    if not past.crashed or has_leader or not past.majority():
        return None
    steps_since_crash = past.steps(since=max(past.crashed.values()))
    if any(step.changed.get("role") == "leader" for step in steps_since_crash):
        return None
    logs = [past.state[node]["log"] for node in past.up]
    hint = "A server that has missed a write must still vote for a candidate that has it"
    if all(log == logs[0] for log in logs):
        hint = "The running servers all have the same log. A candidate must win then too"
    candidates = [step.node for step in steps_since_crash if step.timer and step.sent]
    evidence = [fact for node in candidates[-1:] for fact in cite_stall(past, node)]
    if any(step.changed.get("role") == "leader" for step in past.steps()):
        text = "the leader crashed, and six seconds later there is still no new leader"
    else:
        text = "no leader is ever elected, not even while all logs are empty"
    return Violation(text, hint=hint, evidence=evidence)


def report_failover(trace: Trace) -> str:
    return f"In {len(IS_STORY)} runs with a loose cable, the new leader had every saved name."


# --- Figure 8


@invariant
def promises_kept(moment: ClusterState) -> str | None:
    """Leader completeness: a leader has every entry that was acknowledged in an earlier term."""
    for server, server_state in moment.state.items():
        committed = server_state["log"][: server_state["commit_index"]]
        for leader, leader_state in moment.state.items():
            leads_later_term = (
                leader_state["role"] == "leader" and leader_state["term"] > server_state["term"]
            )
            if leads_later_term and leader_state["log"][: len(committed)] != committed:
                missing = next(
                    entry.command for entry in committed if entry not in leader_state["log"]
                )
                return (
                    f"{leader} is the leader of term {leader_state['term']}, "
                    "but its log is missing "
                    f"{show(missing)}, which {server} acknowledged"
                )
    return None


def _goal(leader: str, *logs: str) -> Callable[[ClusterState], bool]:
    """Make a goal for the search: `leader` is the newest leader, and n1 to n3 have these logs."""

    def reached(moment: ClusterState) -> bool:
        states = moment.state
        newest_leader = max(
            states, key=lambda id: (states[id]["role"] == "leader", states[id]["term"])
        )
        if newest_leader != leader or states[leader]["role"] != "leader":
            return False
        names = [" ".join(entry.command for entry in states[id]["log"]) for id in SERVERS]
        return names == list(logs)

    reached.__name__ = f"{leader} leads; {' | '.join(log or '–' for log in logs)}"
    return reached


WRITES = Script(ann=[("n1", Write(command="Rosa"))], bob=[("n2", Write(command="Joe"))])


def search(pictures: Sequence[tuple[str, ...]] = (), server: type[Node] = AlmostRaft) -> Report:
    """Search the runs of three servers in which Ann writes at n1 and Bob at n2.

    With pictures, the search goes from each to the next with at most one election.
    """
    return explore(
        server,
        WRITES,
        rules=[promises_kept],
        model=SystemModel(clusters=len(SERVERS), asynchronous=True),
        strategy="exhaustive",
        progress=False,
        goals=[_goal(*picture) for picture in pictures],
        timers=1 if pictures else None,
        runs=MAX_STATES,
    )


def _validate_pictures(pictures: Any) -> None:
    if not (isinstance(pictures, list) and pictures):
        pictures = [pictures]  # so that the message shows what the learner returned
    for picture in pictures:
        if not (isinstance(picture, tuple) and len(picture) == 4 and picture[0] in SERVERS):
            raise AssertionError(
                f"{picture!r} is not a valid picture. A picture names the leader and gives the "
                'logs of n1, n2 and n3, as in ("n1", "Rosa", "", "").'
            )
        for log in picture[1:]:
            if log not in POSSIBLE_LOGS:
                raise AssertionError(f"{log!r} is not a log. Use one of {POSSIBLE_LOGS}.")


def check_figure_8(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Follow the learner's pictures, in order, to a run in which an acknowledged write is lost."""
    pictures = find("pictures")()
    _validate_pictures(pictures)
    report = search(pictures)

    progress = ""
    for number, (_, steps) in enumerate(report.reached, start=1):
        progress += f"Picture {number} is reached after {count_of(steps, 'step')}. "

    if report.counterexample is not None:
        return (
            (
                f"{progress}One election later, {report.counterexample.violation.message}. A "
                "quorum had the entry, but a log that ends in a later term could still win "
                "the election."
            ),
            report.counterexample.trace,
        )

    reached = len(report.reached)
    if reached < len(pictures):
        missed_picture = f"picture {reached + 1}, {pictures[reached]}"
        if "never" in report.stopped:
            raise AssertionError(
                f"{progress}From there, one election can't lead to {missed_picture}."
            )
        raise AssertionError(
            f"{progress}From there, {missed_picture}, is impossible or too many steps away. "
            "What happens in between? "
            "Remember that Rosa is typed at n1, and Joe at n2."
        )

    search_extent = (
        f"In the next {MAX_STATES:,} states" if report.stopped else "After one more election"
    )
    raise AssertionError(
        f"{progress}{search_extent}, no acknowledged write is lost. What has to happen first?"
    )


STEPS = (
    StepCheck(
        "three have it",
        ("Sure",),
        Part(
            "three have it",
            "A majority has it",
            points=1,
            scenario=evening,
            rules=(three_have_it, writes_acknowledged),
        ),
        report_replication,
        seeds=range(len(EVENINGS)),
        shrinking=0,  # Without its pauses, a run would simulate a week of heartbeats.
        repairs=Repair("uninvite Rosa", replaces={"Quick": "Sure"}, outcome=describe_rosa),
    ),
    StepCheck(
        "who may lead",
        ("Choosy",),
        Part(
            "who may lead",
            "No acknowledged write is lost",
            points=1,
            scenario=loose_cable,
            rules=(leader_completeness, somebody_leads),
        ),
        report_failover,
        seeds=range(len(IS_INTERVIEW)),
    ),
    StepCheck("figure 8", ("pictures",), check_figure_8, focus=FIGURE_8),
)
