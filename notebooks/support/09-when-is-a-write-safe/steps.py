"""The tasks of the unit "Raft: the log": the commit rule, the election restriction, and Figure 8 of
the paper.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from labkit import Node, Trace
from labkit.authoring import (
    Call,
    Envelope,
    Finding,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    scenario,
    show,
)
from labkit.check import ClusterState
from labkit.explore import Report, Script, explore

from .whole_logs import AlmostRaft, Write

GUESTS = ("Tom", "Liz", "Rosa", "Joe", "Sue")
STATES = 8_000  # the search's budget, which starts again after each picture
SERVERS = ("n1", "n2", "n3")
# seconds for a write, and for an election
PATIENCE = 0.5
ELECTION = 3.0


def _type(s: Scenario, server: str, *guests: str) -> None:
    """Ann types names, one at a time. She gives up when one is not acknowledged in time."""
    for guest in guests:
        if s.call("ann", server, "Write", command=guest, timeout=PATIENCE).outcome != "ok":
            break


@scenario
def evening(s: Scenario) -> None:
    """Messages between the servers are occasionally lost, and the leader crashes at the end."""
    leader = s.wait_until(s.leader, ELECTION) or "n1"
    s.cluster.link(loss=0.2, clients=False)
    _type(s, leader, *GUESTS)
    s.crash(leader)
    s.wait(0.3)


@scenario
def loose_cable(s: Scenario) -> None:
    """One server misses the last names. When its cable is back, the leader crashes."""
    leader = s.wait_until(s.leader, ELECTION) or "n1"
    _type(s, leader, *GUESTS[:2])
    s.isolate(min(s.others(leader)))
    _type(s, leader, *GUESTS[2:])
    s.cluster.heal()
    s.crash(leader)
    s.wait_until(lambda: s.leader(leader), ELECTION)
    s.wait(0.1)


def _guests(past: Past, node: str) -> list[str]:
    return [entry["command"] for entry in past.state[node]["log"] or ()]


three_have_it = Rule("Majority replication", "A write is acknowledged only when a majority has it.")


@three_have_it.on_send("Done")
def _too_early(past: Past, done: Envelope) -> Finding | None:
    guest = past.calls[-1].request["command"]
    holders = [node for node in past.nodes if node == done.sender or guest in _guests(past, node)]
    if 2 * len(holders) > len(past.nodes):
        return None
    only = f"only {' and '.join(holders)} have it" if len(holders) > 1 else "no other server has it"
    hint = "How many of the five servers must have the entry for it to survive the loss of any two?"
    return Finding(f"{done.sender} told Ann that {show(guest)} is saved, but {only}", holders, hint)


ann_is_told = Rule("Progress", "Every write is acknowledged.", "liveness")


@ann_is_told.on_request()
def _asked(past: Past, call: Call) -> None:
    text = f"Ann waited for half a second, but {show(call.request['command'])} was not acknowledged"
    hint = (
        "`self.copies` holds each server's log as far as the leader knows it, including the "
        "leader's own"
    )
    past.after(PATIENCE, lambda: None if call.reply else Finding(text, [call.node], hint))


def told(trace: Trace) -> str:
    return (
        f"Each of the {len(Past.of(trace).sent(kind='Done'))} names reached a quorum before it "
        "was acknowledged."
    )


nobody_is_missing = Rule("Leader Completeness", "A leader has every write that was acknowledged.")


@nobody_is_missing.on_change("role")
def _incomplete(past: Past, step: Step) -> Finding | None:
    saved = [
        call.request["command"] for call in past.calls if call.reply and call.reply["$"] == "Done"
    ]
    if step.after["role"] == "leader" and (
        gone := [guest for guest in saved if guest not in _guests(past, step.node)]
    ):
        text = (
            f"{step.node} became leader with {show(gone[0])} missing from its log, although that "
            "write was acknowledged"
        )
        return Finding(
            text,
            [step.node],
            "Voters have logs too. What in the candidate's `log` should make them refuse their "
            "vote?",
        )
    return None


somebody_leads = Rule("Failover", "When the leader crashes, the others elect another.", "liveness")


@somebody_leads.on_end
def _no_successor(past: Past) -> Finding | None:
    if not past.crashed or any(
        step.changed.get("role") == "leader"
        for step in past.steps(since=max(past.crashed.values()))
    ):
        return None
    hint = (
        "If no server has missed a write, all logs are equal. A candidate must be able to win in "
        "that case too"
    )
    return Finding(
        "the leader crashed, and three seconds later there is still no new leader", hint=hint
    )


def succeeded(trace: Trace) -> str:
    return "The server with the loose cable never wins. All names are still on the list."


# --- Figure 8


def promises_kept(moment: ClusterState) -> str | None:
    """Leader completeness: a leader has every entry that was acknowledged in an earlier term."""
    for earlier, old in moment.state.items():
        final = old["log"][: old["commit_index"]]
        for leader, new in moment.state.items():
            if (
                new["role"] == "leader"
                and new["term"] > old["term"]
                and new["log"][: len(final)] != final
            ):
                gone = next(entry["command"] for entry in final if entry not in new["log"])
                return (
                    f"{leader} is the leader of term {new['term']}, but its log is missing "
                    f"{show(gone)}, which {earlier} acknowledged"
                )
    return None


def stage(leader: str, *logs: str) -> Callable[[ClusterState], bool]:
    """A goal for the search: this server is the leader, and n1, n2 and n3 have exactly these names
    in their logs.
    """

    def reached(moment: ClusterState) -> bool:
        states = moment.state
        latest = max(states, key=lambda id: (states[id]["role"] == "leader", states[id]["term"]))
        held = [" ".join(entry["command"] for entry in states[id]["log"]) for id in SERVERS]
        return latest == leader and states[leader]["role"] == "leader" and held == list(logs)

    reached.__name__ = f"{leader} leads; {' | '.join(log or '–' for log in logs)}"
    return reached


TYPED = Script(ann=[("n1", Write(command="Rosa"))], bob=[("n2", Write(command="Joe"))])


def search(pictures: Sequence[tuple[str, ...]] = (), server: type[Node] = AlmostRaft) -> Report:
    """Search the runs of three servers in which Ann writes at n1 and Bob at n2.

    With pictures, go from each to the next with at most one election.
    """
    return explore(
        server,
        TYPED,
        size=3,
        strategy="exhaustive",
        invariants=[promises_kept],
        progress=False,
        goals=[stage(*picture) for picture in pictures],
        timers=1 if pictures else None,
        runs=STATES,
    )


def figure_8(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Follow the learner's pictures, in order, to a run in which an acknowledged write is lost."""
    pictures = find("pictures")()
    for picture in pictures if isinstance(pictures, list) and pictures else [pictures]:
        if not (isinstance(picture, tuple) and len(picture) == 4 and picture[0] in SERVERS):
            raise AssertionError(
                f"{picture!r} is not a valid picture. A picture names the leader and gives the logs of n1, n2 and n3, "
                'as in ("n1", "Rosa", "", "").'
            )
    report = search(pictures)
    far = "".join(
        f"Picture {n} is reached after {steps} steps. "
        for n, (_, steps) in enumerate(report.reached, 1)
    )
    if report.finding is not None:
        why = (
            "A quorum had the entry, but a log that ends in a later term could still win the "
            "election."
        )
        return (
            f"{far}One election later, {report.finding.violation.message}. {why}",
            report.finding.trace,
        )
    if len(report.reached) < len(pictures):
        missed = f"picture {len(report.reached) + 1}, {pictures[len(report.reached)]}"
        if "never" in report.stopped:
            raise AssertionError(f"{far}From there, one election can't lead to {missed}.")
        raise AssertionError(
            f"{far}From there, {missed}, is too many steps away. What happens in between? "
            "Remember that Rosa is typed at n1, and Joe at n2."
        )
    then = f"In the next {STATES:,} states" if report.stopped else "After one more election"
    raise AssertionError(f"{far}{then}, no acknowledged write is lost. What has to happen first?")


STEPS = (
    StepCheck(
        "three have it",
        ("Sure",),
        Part("three have it", "A majority has it", 1, evening, (three_have_it, ann_is_told)),
        told,
        seeds=range(1, 9),
    ),
    StepCheck(
        "who may lead",
        ("Choosy",),
        Part(
            "who may lead",
            "No acknowledged write is lost",
            1,
            loose_cable,
            (nobody_is_missing, somebody_leads),
        ),
        succeeded,
        seeds=range(1, 13),
    ),
    StepCheck("figure 8", ("pictures",), figure_8),
)
