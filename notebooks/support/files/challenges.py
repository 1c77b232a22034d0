"""The challenge of the unit "Distributed file systems and MapReduce".

A race between crashes and repair.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from labkit import Cluster
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Move, count_of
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
    join_names,
)

from .animations import COLUMNS, PICTOGRAMS, chunks
from .poem import POEM

SERVERS = ("n1", "n2", "n3", "n4", "n5")
# The beginning of the poem, by handle: few enough chunks to follow each one by eye.
TEXTS = dict(enumerate(split_into_chunks(POEM)[: len(SERVERS)], start=1))
VERSION = 1
# A copy takes four messages, which must fit into the timeout of the master's request.
LATENCY = 0.045
SPEED = 0.25  # a copy then takes about a second on screen


def file_system() -> Cluster:
    """Return a file system whose servers already store the chunks, each on consecutive servers."""

    class StockedMaster(Master):
        async def start(self) -> None:
            self.disk["namespace"] = {"poem": list(TEXTS)}, dict.fromkeys(TEXTS, VERSION)
            self.disk["version"] = VERSION
            await super().start()

    class StockedServer(ChunkServer):
        def start(self) -> None:
            super().start()
            position = SERVERS.index(self.id)
            for handle, text in TEXTS.items():
                if (position - handle + 1) % len(SERVERS) < Master.COPIES:
                    self.store(handle, VERSION, text)

    nodes = {"master": StockedMaster} | dict.fromkeys(SERVERS, StockedServer)
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(Master.LEASE)  # a master that has just started repairs nothing for this long
    return cluster


def _running_servers(cluster: Cluster) -> list[str]:
    return [server for server in SERVERS if cluster.up(server)]


def _lost_chunks(cluster: Cluster) -> list[int]:
    """Return the chunks that no running server stores."""
    return [handle for handle in TEXTS if not _holders(cluster, handle)]


def one_server_has_everything(cluster: Cluster) -> str | None:
    """Describe how the file has survived the crash of all servers but one, if it has."""
    survivors = _running_servers(cluster)
    if len(survivors) != 1 or _lost_chunks(cluster):
        return None
    return (
        f"{survivors[0]} alone has every chunk. Three copies have survived four crashes, "
        "because new copies were made in between."
    )


def lost_in_two_crashes(cluster: Cluster) -> str | None:
    """Name a chunk that is lost although at most two servers have crashed, if there is one."""
    lost = _lost_chunks(cluster)
    if lost and len(_running_servers(cluster)) >= len(SERVERS) - 2:
        return f"Chunk {lost[0]} is lost after only two crashes."
    return None


def _status(cluster: Cluster) -> str:
    return f"Chunks lost: {len(_lost_chunks(cluster))}."


def _holders(cluster: Cluster, handle: int) -> list[str]:
    return [id for id in _running_servers(cluster) if handle in cluster.nodes[id].chunks]


def _is_repaired(cluster: Cluster) -> bool:
    """Return whether the master has noticed every crash, and knows of enough copies."""
    running = set(_running_servers(cluster))
    copy_count = min(Master.COPIES, len(running))
    return all(
        running.issuperset(servers) and len(servers) >= copy_count
        for servers in cluster.nodes["master"].replicas.values()
    )


def _ask_for_crash(cluster: Cluster) -> str | None:
    """Return a prompt whenever nothing is being repaired."""
    server_count = len(_running_servers(cluster))
    if not cluster.up("master"):
        return f"The master is down, and {server_count} chunk servers are left."
    if not _is_repaired(cluster):
        return None
    return f"{server_count} chunk servers are running, and no repair is under way."


def _is_file_doomed(cluster: Cluster) -> bool:
    if cluster.up("master"):
        return bool(_lost_chunks(cluster))
    return all(len(cluster.nodes[id].chunks) < len(TEXTS) for id in _running_servers(cluster))


def _explain_lost_file(cluster: Cluster, moves: Sequence[Move]) -> str:
    if lost := _lost_chunks(cluster):
        (victim,) = moves[-1].args
        return f"{victim} had the last copy of chunk {lost[0]}. The others were not yet replaced."
    if _is_file_doomed(cluster):
        return "No running server has every chunk, and without the master nobody orders new copies."
    return f"No chunk is lost, but {join_names(_running_servers(cluster))} are still running."


def _has_used_two_crashes(cluster: Cluster) -> bool:
    return len(_running_servers(cluster)) <= len(SERVERS) - 2


def _explain_survival(cluster: Cluster) -> str:
    rarest = min(TEXTS, key=lambda handle: len(_holders(cluster, handle)))
    holders = join_names(_holders(cluster, rarest))
    return f"Every chunk has survived. Even the rarest, chunk {rarest}, is still on {holders}."


def _wait_for_each_repair(attempt: Attempt) -> None:
    attempt.say("After each crash, wait until the lost copies have been replaced.")
    attempt.run(2 * LATENCY)  # A heartbeat at the instant of a crash would seem to follow it.
    for server in SERVERS[:-1]:
        attempt.crash(server)
        attempt.next_turn()


def _crash_two_neighbours(attempt: Attempt) -> None:
    attempt.say("Without the master, nothing is repaired. n1 and n2 both store chunk 1.")
    for node in ("master", "n1", "n2"):
        attempt.crash(node)
        attempt.run(Master.SILENCE)


def _lose_one_server(attempt: Attempt) -> None:
    attempt.run(2 * LATENCY)
    attempt.crash("n3")
    attempt.run(until=lambda cluster: "n3" not in cluster.nodes["master"].replicas[1])


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return "", "blue" if node == "master" else None


def _count_copies(handle: Any, copies: int) -> Item:
    """Show how many copies of a chunk the master knows of."""
    if copies == 0:
        return Item(f"chunk {handle}: lost", colour="red")
    if copies == 1:
        return Item(f"chunk {handle}: 1 copy", colour="amber")
    return Item(f"chunk {handle}: {count_of(copies, 'copy')}")


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node != "master":
        stored = chunks(state["chunks"], title="chunks")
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
                highlights=lambda cluster: [
                    Highlight(id, is_good=True) for id in _running_servers(cluster)
                ],
                hint="Before each crash, check that the server has no chunk's last copy.",
                solution=_wait_for_each_repair,
                turn=_ask_for_crash,
                is_lost=_is_file_doomed,
                why_lost=_explain_lost_file,
            ),
            Goal(
                "Now lose a chunk by crashing only two chunk servers.",
                reached=lost_in_two_crashes,
                hint="You can stop the repair by crashing the master. Who else has the chunk?",
                solution=_crash_two_neighbours,
                impossible=(
                    "Every chunk is on three different servers, so two crashes leave a copy, even "
                    "if the master crashes too and nothing is repaired. The repair time decides "
                    "whether a third crash loses the chunk."
                ),
                turn=_ask_for_crash,
                is_lost=_has_used_two_crashes,
                why_lost=_explain_survival,
            ),
        ),
        controls=("crash",),
        focus=Focus(
            title="How many crashes can this file survive?",
            columns=COLUMNS,
            pictograms=PICTOGRAMS,
            watch=_watch,
            draw=_draw,
            messages=_tag,
            groups={"chunk servers": SERVERS},
            says={"chunks": _caption_copy, "drop": ""},
        ),
        speed=SPEED,
        horizon=5.0,  # twice the longest repair
        status=_status,
        preview=_lose_one_server,
    ),
)
