"""The diagrams of the unit "Distributed file systems and MapReduce": runs without failures."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

from labkit import Cluster, Node
from labkit.protocols.gfs import CHUNK, ChunkServer, Coordinator, Files, Master, Worker
from labkit.view.figures import event_diagram, message_name, use_style

LATENCY = 0.002  # so short that an operation fits between two heartbeats
MARGIN = LATENCY / 3
SERVERS = ("n1", "n2", "n3")
FILE = "example.txt"
# The file is ready by then, and the next heartbeats are far enough away.
START = 0.42


class LongestLine(Worker):
    """Finds the longest line for each first letter."""

    def map(self, text):
        for line in text.splitlines():
            yield line[0], len(line)

    def reduce(self, key, values):
        return max(values)


def _stored(text: str, nodes: Mapping[str, type[Node]]) -> tuple[Cluster, Files]:
    """Return a file system that holds one file, at the time `START`."""
    cluster = Cluster(nodes={"master": Master, **nodes}, latency=LATENCY, seed=1)
    files = Files(cluster)
    cluster.run(0.2)
    files.write(FILE, text)
    cluster.run(START - cluster.now)
    return cluster, files


def _first(cluster: Cluster, event_kind: Literal["send", "deliver"], message: str) -> Any:
    """Return the first send or delivery of a type of message since the file was stored."""
    sends = cluster.trace.select("send")
    send = next(event for event in sends if event.time >= START and message_name(event) == message)
    return next(event for event in cluster.trace.select(event_kind) if event.id == send.id)


def read() -> None:
    """Draw how a client reads the first chunk of a file."""
    cluster, files = _stored("a record\n", dict.fromkeys(SERVERS, ChunkServer))
    files.read(FILE)
    names = {
        "Locate": "file, chunk index",
        "Chunk": "handle, servers",
        "Read": "read this handle",
        "Data": "data",
    }
    start = _first(cluster, "send", "Locate").time
    request = _first(cluster, "send", "Read")
    end = _first(cluster, "deliver", "Data").time
    use_style()
    event_diagram(
        cluster.trace,
        name=lambda event: names.get(message_name(event)),
        lanes={"master": "master", "c1": "client", request.peer: "chunk server"},
        phases={"metadata": (start, request.time), "data": (request.time, end)},
        since=start - MARGIN,
        until=end + MARGIN,
        height=3.0,
    )


def append() -> None:
    """Draw a record append, from the moment at which the client knows the replicas."""
    cluster, files = _stored("a record\n", dict.fromkeys(SERVERS, ChunkServer))
    files.append(FILE, "another record\n")
    push = _first(cluster, "send", "Push")
    write = _first(cluster, "send", "Write")
    end = _first(cluster, "deliver", "Written").time
    lanes = {"c1": "client", push.peer: "primary"} | dict.fromkeys(push.data.then, "secondary")

    def name(event) -> str | None:
        # The primary's exchange with the last secondary is too narrow for its names.
        is_narrow = {event.node, event.peer} == {push.peer, push.data.then[-1]}
        return None if is_narrow else message_name(event)

    use_style()
    event_diagram(
        cluster.trace,
        name=name,
        lanes=lanes,
        phases={
            "step 1: push the data": (push.time, write.time),
            "step 2: write it": (write.time, end),
        },
        since=push.time - MARGIN,
        until=end + MARGIN,
        height=4.0,
    )


def mapreduce() -> None:
    """Draw a job on a file of two chunks, from the first map task."""
    text = "".join(letter * (CHUNK - 1) + "\n" for letter in "ab")
    nodes = {"coordinator": Coordinator} | dict.fromkeys(SERVERS, LongestLine)
    cluster, files = _stored(text, nodes)
    files.mapreduce(FILE)
    first, second = sorted(cluster.nodes["coordinator"].mapped.values())
    start = _first(cluster, "send", "Map").time
    reduce_start = _first(cluster, "send", "Reduce").time
    end = _first(cluster, "deliver", "Result").time
    shuffle = (_first(cluster, "send", "Fetch").time, _first(cluster, "deliver", "Pairs").time)

    def name(event) -> str | None:
        # The two workers' arrows cross, so a name on either would be ambiguous.
        return message_name(event) if "coordinator" in (event.node, event.peer) else None

    use_style()
    event_diagram(
        cluster.trace,
        name=name,
        lanes={"coordinator": "coordinator", first: "worker 1", second: "worker 2"},
        spans=[(second, *shuffle, "shuffle: requests, then pairs")],
        phases={"map phase": (start, reduce_start), "reduce phase": (reduce_start, end)},
        since=start - MARGIN,
        until=end + MARGIN,
    )
