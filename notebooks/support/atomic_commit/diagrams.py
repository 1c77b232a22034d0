"""The diagrams of the unit "Two-phase and three-phase commit": runs without failures."""

from __future__ import annotations

import asyncio
from typing import Literal

from labkit import Cluster, Message, Trace
from labkit.protocols import three_phase_commit as three_phase
from labkit.protocols import two_phase_commit as two_phase
from labkit.view.figures import event_diagram, message_name, use_style

LATENCY = 0.01  # so that the acknowledgements arrive before the decision is repeated
MARGIN = LATENCY / 3
LANES = {
    "n1": "coordinator\n(agency)",
    "n2": "participant\n(airline)",
    "n3": "participant\n(hotel)",
}
# The text's names for the messages of the library's protocols, where the two differ.
NAMES = {
    "VoteRequest": "Prepare",
    "Vote": "Yes",
    "Decision": "Commit",
    "Acknowledged": "Ack",
    "Ready": "Ack",
}


class ConcurrentCoordinator(three_phase.Coordinator):
    """Asks all participants at the same time, so that the phases are easy to see."""

    async def ask_all(self, question: Message) -> bool:
        calls = [self.call(peer, question, timeout=self.TIMEOUT) for peer in self.peers]
        await asyncio.gather(*calls)
        return True


def _name(event) -> str:
    kind = message_name(event)
    return NAMES.get(kind, kind)


def _times(trace: Trace, kind: Literal["send", "deliver"], node: str) -> dict[str, float]:
    """Return when a node has sent or received each type of message."""
    names = {send.id: _name(send) for send in trace.select("send")}
    return {names[event.id]: event.time for event in trace.select(kind, node=node)}


def two_phase_commit() -> None:
    """Draw a transaction that commits in two phases."""
    nodes = dict.fromkeys(LANES, two_phase.Participant) | {"n1": two_phase.Coordinator}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.client("c1").call("n1", two_phase.Transact(key="trip", value="booked"))
    cluster.run(2 * LATENCY)

    trace = cluster.trace
    sent = _times(trace, "send", "n1")
    end = _times(trace, "deliver", "n1")["Ack"]
    hotel = _times(trace, "deliver", "n3")
    use_style()
    event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        notes=[
            ("n1", sent["Commit"], "has all votes, and decides to commit"),
            ("n3", hotel["Prepare"], "holds the room"),
            ("n3", hotel["Commit"], "books the room"),
        ],
        spans=[(node, hotel["Prepare"], hotel["Commit"], "in doubt") for node in ("n2", "n3")],
        phases={
            "phase 1: voting": (sent["Prepare"], sent["Commit"]),
            "phase 2: decision": (sent["Commit"], end),
        },
        since=sent["Prepare"] - MARGIN,
        until=end + MARGIN,
    )


def three_phase_commit() -> None:
    """Draw a transaction that commits in three phases."""
    nodes = dict.fromkeys(LANES, three_phase.Participant) | {"n1": ConcurrentCoordinator}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(6 * LATENCY)

    trace = cluster.trace
    sent = _times(trace, "send", "n1")
    hotel = _times(trace, "deliver", "n3")
    use_style()
    event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        notes=[
            ("n1", sent["PreCommit"], "all have voted yes"),
            ("n1", sent["DoCommit"], "all are ready"),
            ("n3", hotel["CanCommit"], "becomes uncertain"),
            ("n3", hotel["PreCommit"], "becomes ready"),
            ("n3", hotel["DoCommit"], "commits"),
        ],
        phases={
            "phase 1: voting": (sent["CanCommit"], sent["PreCommit"]),
            "phase 2: pre-commit": (sent["PreCommit"], sent["DoCommit"]),
            "phase 3: decision": (sent["DoCommit"], hotel["DoCommit"]),
        },
        since=sent["CanCommit"] - MARGIN,
        until=hotel["DoCommit"] + MARGIN,
    )
