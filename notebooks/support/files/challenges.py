"""The challenge of the unit "Files larger than any disk": a race between crashes and repair."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Parameter
from labkit.protocols.gfs import ChunkServer, Master, split_into_chunks
from labkit.view.director import (
    Element,
    Focus,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
)

from .animations import chunks
from .poem import POEM

SERVERS = ("n1", "n2", "n3", "n4", "n5")
# The beginning of the poem, by handle: few enough chunks to follow each one by eye.
TEXTS = dict(enumerate(split_into_chunks(POEM)[: len(SERVERS)], start=1))
VERSION = 1
# A copy takes four messages, which must fit into the timeout of the master's request.
LATENCY = 0.045
SPEED = 0.2  # a repair then takes a few seconds on screen, so a quick hand can outrun it


def file_system(replicas: int, pause: float) -> Cluster:
    """Return a file system whose servers already store the chunks, each on consecutive servers."""

    class StockedMaster(Master):
        COPIES = replicas
        SCAN_INTERVAL = pause

        async def start(self) -> None:
            self.disk["namespace"] = {"poem": list(TEXTS)}, dict.fromkeys(TEXTS, VERSION)
            self.disk["version"] = VERSION
            await super().start()

    class StockedServer(ChunkServer):
        def start(self) -> None:
            super().start()
            position = SERVERS.index(self.id)
            for handle, text in TEXTS.items():
                if (position - handle + 1) % len(SERVERS) < replicas:
                    self.store(handle, VERSION, text)

    nodes = {"master": StockedMaster} | dict.fromkeys(SERVERS, StockedServer)
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(Master.LEASE)  # a master that has just started repairs nothing for this long
    return cluster


def _running_servers(cluster: Cluster) -> list[str]:
    return [server for server in SERVERS if cluster.up(server)]


def _lost_chunks(cluster: Cluster) -> list[int]:
    """Return the chunks that no running server stores."""
    servers = [cluster.nodes[server] for server in _running_servers(cluster)]
    return [handle for handle in TEXTS if not any(handle in server.chunks for server in servers)]


def one_server_has_everything(cluster: Cluster, replicas: int) -> str | None:
    """Describe how the file has survived the crash of all servers but one, if it has."""
    survivors = _running_servers(cluster)
    if len(survivors) != 1 or _lost_chunks(cluster):
        return None
    return (
        f"{survivors[0]} alone has every chunk. {replicas} replicas have survived four crashes, "
        "because re-replication had time to copy the chunks in between."
    )


def lost_in_two_crashes(cluster: Cluster) -> str | None:
    """Name a chunk that is lost although at most two servers have crashed, if there is one."""
    lost = _lost_chunks(cluster)
    if lost and len(_running_servers(cluster)) >= len(SERVERS) - 2:
        return f"Chunk {lost[0]} is lost after only two crashes."
    return None


def _status(cluster: Cluster) -> str:
    crashed = len(SERVERS) - len(_running_servers(cluster))
    return f"Crashed: {crashed}. Chunks lost: {len(_lost_chunks(cluster))}."


def _is_repaired(cluster: Cluster) -> bool:
    """Return whether no single crash could lose a chunk."""
    servers = [cluster.nodes[server] for server in _running_servers(cluster)]
    return all(sum(handle in server.chunks for server in servers) > 1 for handle in TEXTS)


def _wait_for_each_repair(attempt: Attempt) -> None:
    attempt.say("Three replicas tolerate two crashes at once.")
    attempt.crash("n1")
    attempt.crash("n2")
    for server in ("n3", "n4"):
        attempt.say("Wait until every chunk has a second copy.")
        attempt.run(until=_is_repaired, limit=30)
        attempt.crash(server)
    attempt.run(LATENCY)


def _crash_two_neighbours(attempt: Attempt) -> None:
    attempt.say("n1 and n2 both store chunk 1. Crash them at once.")
    attempt.crash("n1")
    attempt.crash("n2")
    attempt.say("n3 has the third copy, and the repair starts from there.")
    attempt.run(until=_is_repaired, limit=30)


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return "", "blue" if node == "master" else None


def _count_copies(handle: Any, copies: int) -> Item:
    """Show how many copies of a chunk the master knows of."""
    if copies == 0:
        return Item(f"chunk {handle}: lost", colour="red")
    if copies == 1:
        return Item(f"chunk {handle}: 1 copy", colour="amber")
    return Item(f"chunk {handle}: {copies} copies")


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node != "master":
        stored = chunks(state["chunks"], title=f"on {node}")
        return [replace(stored, capacity=len(TEXTS))]
    replicas = sorted(state["replicas"].items())
    counts = [_count_copies(handle, len(servers)) for handle, servers in replicas]
    return [Records(counts, title="as far as it knows", stacked=True, capacity=len(TEXTS))]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "Clone":
        return Tag(f"copy {flight.message['handle']}", colour="amber")
    if flight.name == "Data":
        (handle,) = (handle for handle, text in TEXTS.items() if text == flight.message["text"])
        return Tag(f"chunk {handle}")
    return None


def _caption_copy(step: NarratedStep) -> str | None:
    new_chunks = step.changed["chunks"].keys() - step.before["chunks"].keys()
    if not new_chunks:
        return None
    return f"{step.node} copies chunk {min(new_chunks)} from {step.sender}."


CHALLENGES = (
    Challenge(
        name="last server standing",
        cluster=file_system,
        goals=(
            Goal(
                "Crash four of the five chunk servers without losing a chunk.",
                reached=one_server_has_everything,
                hint="Before each crash, check that the server has no chunk's last copy.",
                solution=_wait_for_each_repair,
            ),
            Goal(
                "Now lose a chunk by crashing only two chunk servers.",
                reached=lost_in_two_crashes,
                hint="Stop the repair, or slow it down. Who else has the chunk?",
                solution=_crash_two_neighbours,
                impossible=(
                    "Every chunk is on three different servers, so two crashes leave a copy, even "
                    "without any repair. The repair time decides whether a third crash loses it."
                ),
                settings={"replicas": 3},
            ),
        ),
        controls=("crash",),
        parameters=(
            Parameter("replicas", "Replicas", values=(2, 3), default=3),
            Parameter(
                "pause", "Pause between repairs", values=(0.1, 0.5, 2), default=0.5, unit="s"
            ),
        ),
        focus=Focus(
            watch=_watch,
            draw=_draw,
            messages=_tag,
            groups={"chunk servers": SERVERS},
            says={"chunks": _caption_copy, "drop": ""},
        ),
        speed=SPEED,
        horizon=15,
        status=_status,
    ),
)
