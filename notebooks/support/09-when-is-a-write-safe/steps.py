"""What learners write in the unit "Raft: the log": when a write is safe, who may lead, and the way to Figure 8 of the
paper."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import combinations
from typing import Any

from labkit import Cluster, Event, Node, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import ClusterState, Violation, events, show
from labkit.explore import Report, Script, explore

from .whole_logs import AlmostRaft, Write

GUESTS = ("Tom", "Liz", "Rosa", "Joe", "Sue")
STATES = 8_000  # that the search looks at before it gives up, also after each picture
SERVERS = ("n1", "n2", "n3")


def leader_of(cluster: Cluster) -> str | None:
    """The leader of the latest term."""
    nodes: Any = cluster.nodes
    return max(((node.term, id) for id, node in nodes.items() if node.role == "leader"), default=(0, None))[1]


def _type(cluster: Cluster, server: str, *guests: str) -> None:
    """Ann types names, one after the other. If she isn't told within half a second that one is saved, she gives up."""
    for guest in guests:
        asked = cluster.client("ann").invoke(server, Write(command=guest), timeout=0.5)
        cluster.run(until=lambda _, asked=asked: asked.outcome != "pending")  # type: ignore[misc]
        if asked.outcome != "ok":
            break


def _elected(cluster: Cluster, *others: str) -> str:
    cluster.run(until=lambda cluster: leader_of(cluster) not in (None, *others), limit=3.0)
    return leader_of(cluster) or cluster.ids[0]


def evening(cluster: Cluster) -> None:
    """Messages between the servers get lost now and then, and in the end the leader dies."""
    leader = _elected(cluster)
    for pair in combinations(cluster.ids, 2):
        cluster.link(*pair, loss=0.2)
        cluster.link(*reversed(pair), loss=0.2)
    _type(cluster, leader, *GUESTS)
    cluster.crash(leader)
    cluster.run(0.3)


def loose_cable(cluster: Cluster) -> None:
    """One server misses the last names. When its cable is back, the leader dies."""
    leader = _elected(cluster)
    _type(cluster, leader, *GUESTS[:2])
    cluster.partition({next(id for id in cluster.ids if id != leader)})
    _type(cluster, leader, *GUESTS[2:])
    cluster.heal()
    cluster.crash(leader)
    _elected(cluster, leader)
    cluster.run(0.1)


def _saved(trace: Trace) -> Iterator[tuple[Event, str, dict[str, list[str]]]]:
    """Each time that a server tells Ann that a name is saved: that event, the name, and what is in all logs."""
    logs: dict[str, list[str]] = {}
    asked = ""
    for event in events(trace, "invoke", "state", "send"):
        if event.kind == "invoke":
            asked = event.data["command"]
        elif event.kind == "state" and "log" in event.data:
            logs[str(event.node)] = [entry["command"] for entry in event.data["log"]]
        elif event.kind == "send" and event.data.get("$") == "Done":
            yield event, asked, logs


def three_have_it(trace: Trace) -> Violation | None:
    """Nobody is told that a name is saved before a majority has it."""
    for event, guest, logs in _saved(trace):
        holders = sorted({str(event.node)} | {id for id, log in logs.items() if guest in log})
        if 2 * len(holders) <= len(trace.nodes):
            only = f"only {' and '.join(holders)} have it" if len(holders) > 1 else "nobody else has it"
            what = f"{event.node} told Ann that {show(guest)} is saved, and {only}"
            hint = "How many of five servers must have it, so that any three of them include one that has?"
            return Violation.at(event, "Three have it", what, *holders, hint=hint)
    return None


def ann_is_told(trace: Trace) -> Violation | None:
    """Ann gets her answers."""
    for event in events(trace, "info"):
        what = f"Ann waited for half a second, and nobody told her that {show(GUESTS[event.id - 1])} is saved"  # type: ignore[operator]
        hint = "`self.copies` has the logs of all servers that the leader knows of, its own among them"
        return Violation.at(event, "Ann is told", what, event.peer, hint=hint)
    return None


def told(trace: Trace) -> str:
    return f"{len(list(_saved(trace)))} names, and three servers had each of them before Ann was told."


def nobody_is_missing(trace: Trace) -> Violation | None:
    """Whoever leads has all names that Ann was told are saved."""
    saved = [(event.seq, guest) for event, guest, _ in _saved(trace)]
    logs: dict[str, list[str]] = {}
    for event in events(trace, "state"):
        node = str(event.node)
        if "log" in event.data:
            logs[node] = [entry["command"] for entry in event.data["log"]]
        if event.data.get("role") == "leader":
            gone = [guest for seq, guest in saved if seq < event.seq and guest not in logs[node]]
            if gone:
                what = f"{node} leads now, and has never heard of {show(gone[0])}. Ann was told that it's saved"
                hint = "Those who vote have logs too. What can a server see in `log` that tells it to say no?"
                return Violation.at(event, "Nobody is missing", what, node, hint=hint)
    return None


def somebody_leads(trace: Trace) -> Violation | None:
    """The others elect a new leader."""
    crashed = next((event.seq for event in events(trace, "crash")), len(trace))
    if any(event.seq > crashed and event.data.get("role") == "leader" for event in events(trace, "state")):
        return None
    what = "the leader died, and three seconds later there is still no other"
    hint = "After a quiet day, all logs are the same. Somebody has to be able to win then, too"
    return Violation.at_end(trace, "Somebody leads", what, hint=hint)


def succeeded(trace: Trace) -> str:
    return "The server with the loose cable never wins. All names are still on the list."


# --- Figure 8


def promises_kept(moment: ClusterState) -> str | None:
    """Whoever leads has all that earlier leaders have called final."""
    for earlier, old in moment.state.items():
        final = old["log"][: old["commit_index"]]
        for leader, new in moment.state.items():
            if new["role"] == "leader" and new["term"] > old["term"] and new["log"][: len(final)] != final:
                gone = next(entry["command"] for entry in final if entry not in new["log"])
                return f"{leader} leads term {new['term']} without {show(gone)}, and {earlier} had said “saved”"
    return None


def stage(leader: str, *logs: str) -> Callable[[ClusterState], bool]:
    """A goal for the search: this server leads, and n1, n2 and n3 have just these names in their logs."""

    def reached(moment: ClusterState) -> bool:
        states = moment.state
        latest = max(states, key=lambda id: (states[id]["role"] == "leader", states[id]["term"]))
        held = [" ".join(entry["command"] for entry in states[id]["log"]) for id in SERVERS]
        return latest == leader and states[leader]["role"] == "leader" and held == list(logs)

    reached.__name__ = f"{leader} leads; {' | '.join(log or '–' for log in logs)}"
    return reached


TYPED = Script(ann=[("n1", Write(command="Rosa"))], bob=[("n2", Write(command="Joe"))])


def search(pictures: Sequence[tuple[str, ...]] = (), server: type[Node] = AlmostRaft) -> Report:
    """Search all that can happen to three servers while Ann types a name at n1, and Bob one at n2. With pictures, go
    from one to the next, each time with one election at most."""
    return explore(
        server, TYPED, size=3, strategy="exhaustive", invariants=[promises_kept], progress=False,
        goals=[stage(*picture) for picture in pictures], timers=1 if pictures else None, runs=STATES,
    )  # fmt: skip


def figure_8(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Follow the learner's pictures, one after the other, to a run in which something final is lost."""
    pictures = find("pictures")()
    for picture in pictures if isinstance(pictures, list) and pictures else [pictures]:
        if not (isinstance(picture, tuple) and len(picture) == 4 and picture[0] in SERVERS):
            raise AssertionError(
                f'{picture!r} is no picture. One looks like this: ("n1", "Rosa", "", ""): who leads, and what n1, n2 '
                "and n3 have in their logs."
            )
    report = search(pictures)
    far = "".join(f"Picture {n} is reached after {steps} steps. " for n, (_, steps) in enumerate(report.reached, 1))
    if report.finding is not None:
        return f"{far}One election later, {report.finding.violation.message}.", report.finding.trace
    if len(report.reached) < len(pictures):
        missed = f"picture {len(report.reached) + 1}, {pictures[len(report.reached)]}"
        if "never" in report.stopped:
            raise AssertionError(f"{far}From there, one election can't lead to {missed}.")
        raise AssertionError(
            f"{far}From there, {missed}, is too far away. What happens in between? Remember that Rosa is typed at n1, "
            "and Joe at n2."
        )
    then = f"In the next {STATES:,} states" if report.stopped else "After one more election"
    raise AssertionError(f"{far}{then}, whatever was final is still there. What has to happen first?")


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
        Part("who may lead", "Nobody is missing", 1, loose_cable, (nobody_is_missing, somebody_leads)),
        succeeded,
        seeds=range(1, 13),
    ),
    StepCheck("figure 8", ("pictures",), figure_8),
)
