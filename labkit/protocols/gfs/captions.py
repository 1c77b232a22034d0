"""Captions for a distributed file system and MapReduce: chunks, re-replication and tasks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, Step, short

PIPELINING = "Pipelining: each node sends the data only once."


class ChunkServerNarrator(Narrator):
    """A server that has chunks of files."""

    names = {"chunks": ("chunks",), "versions": ("versions",)}
    needs = ("chunks", "versions")
    types = {"chunks": dict}
    fields = {"Push": ("data",), "Write": ("handle",), "Apply": ("handle",)}
    minor = ("versions",)

    def carried(self, node: str) -> dict[str, Any] | None:
        cells = self.shows(node, "cells", of="chunks")
        # their numbers alone, so that there is room for many
        return cells and cells | {"keys": True}

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Push", "Write", "Apply", "Clone", "Data", "Garbage")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        flight = step.flight
        node = step.node
        if flight is None or flight.name not in (
            "Push",
            "Write",
            "Apply",
            "Data",
            "Garbage",
            "Advance",
        ):
            return None
        if flight.name == "Push":
            return self.passed_on(step)
        if (change := self.change(step, "chunks")) is None:
            return ()
        before = set(change[0] or ())
        now = set(change[1])
        new, gone = (
            sorted(handles, key=lambda one: (len(one), one))
            for handles in (now - before, before - now)
        )
        if flight.name == "Write":
            return self.written(step, flight.message["handle"])
        if flight.name == "Apply":
            return [
                Caption(
                    ("{} applies the same write to chunk {}.", node, flight.message["handle"]),
                    (),
                    [node],
                )
            ]
        if flight.name == "Garbage" and gone:
            why: Phrase = ("The replica is stale or no longer needed.",)
            return [Caption(("{} deletes chunk {}.", node, gone[0]), why, [node])]
        if not new:
            return ()
        if flight.name == "Advance":
            return [Caption(("{} creates chunk {}.", node, new[0]), (), [node])]
        words = ("{} has copied chunk {} from {}.", node, new[0], flight.sender)
        why = ("The chunk had too few replicas.",)
        chapter = ("{} has a replica of chunk {}", node, new[0])
        return [Caption(words, why, [node, flight.sender], HEADLINE, chapter=chapter)]

    def passed_on(self, step: Step) -> Iterable[Caption]:
        pushed = [flight for flight in step.sent if flight.name == "Push"]
        if not pushed:
            return ()
        node = step.node
        other = pushed[0].receiver
        words = ("{} buffers the data and forwards it to {}.", node, other)
        why = (PIPELINING,)
        return [
            Caption(
                words,
                why,
                [node, other],
                labels={pushed[0].id: short(pushed[0].message["data"], 12)},
            )
        ]

    def written(self, step: Step, handle: int) -> Iterable[Caption]:
        others = sorted({flight.receiver for flight in step.sent if flight.name == "Apply"})
        if not others:
            return ()
        words = ("{} writes to chunk {} and tells {} to do the same.", step.node, handle, others)
        why = ("As the chunk's primary, it decides the order of writes.",)
        chapter = (
            "{} writes to chunk {}",
            step.node,
            handle,
        )
        return [Caption(words, why, [step.node, *others], HEADLINE, chapter=chapter)]


class MasterNarrator(Narrator):
    """The master: it knows which chunks a file has, and who has them."""

    names = {"files": ("files",), "replicas": ("replicas",)}
    needs = ("files", "replicas")
    types = {"files": dict[str, list], "replicas": dict[str, list[str]]}
    minor = ("versions", "replicas")

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="files")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind == "start":
            return None
        before, now = self.change(step, "replicas") or ({}, {})
        for handle, servers in (before or {}).items():
            for server in servers:
                if step.flight is None and server not in now.get(handle, [server]):
                    chunks = [other for other, had in before.items() if server in had]
                    words = ("{} declares {} dead.", step.node, server)
                    why: Phrase = ("It held a replica of chunk {}.", chunks[0])
                    if len(chunks) > 1:
                        why = ("It held replicas of {} chunks.", len(chunks))
                    return [
                        Caption(
                            words,
                            why,
                            [step.node, server],
                            HEADLINE,
                            chapter=("{} is declared dead", server),
                        )
                    ]
        old, new = self.change(step, "files") or ({}, {})
        for name in new:
            if name not in (old or {}):
                return [
                    Caption(("{} creates the file {}.", step.node, short(name)), (), [step.node])
                ]
            if len(new[name]) > len(old[name]):
                return [
                    Caption(
                        ("{} gets a new chunk, {}.", short(name), new[name][-1]), (), [step.node]
                    )
                ]
        return None


class MapReduceNarrator(Narrator):
    """The coordinator of MapReduce and its workers: which chunks are mapped, and where."""

    names = {"mapped": ("mapped",)}
    needs = ("mapped",)
    types = {"mapped": list[int | str] | dict}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        before, now = (value or {} for value in self.change(step, "mapped") or ({}, {}))
        if step.kind == "start" or step.flight is None:
            return None
        node = step.node
        new = [chunk for chunk in now if chunk not in before]
        if step.flight.name == "Map" and new:
            return [
                Caption(
                    ("{} runs the map task for chunk {}.", node, new[0]),
                    ("The chunk is stored locally, so no input crosses the network.",),
                    [node],
                )
            ]
        gone = [chunk for chunk in before if chunk not in now]
        if gone and now and isinstance(before, Mapping):
            words: Phrase = ("{} reschedules {} map task(s).", node, len(gone))
            return [
                Caption(
                    words, ("Their output was lost with {}.", before[gone[0]]), [node], HEADLINE
                )
            ]
        if step.flight.name == "Result":
            words = ("{} finishes a reduce task.", step.flight.sender)
            return [Caption(words, (), [node, step.flight.sender])]
        return () if "mapped" in step.changed else None
