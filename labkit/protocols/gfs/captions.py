"""Captions for a distributed file system and MapReduce: chunks, re-replication and tasks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, Step, short

NOT_THRICE = "Nobody has to send it more than once."


class ChunkServerNarrator(Narrator):
    """A server that has chunks of files."""

    names = {"chunks": ("chunks",), "versions": ("versions",)}
    needs = ("chunks", "versions")
    types = {"chunks": dict}
    fields = {"Push": ("data",), "Write": ("handle",), "Apply": ("handle",)}
    minor = ("versions",)

    def carried(self, node: str) -> dict[str, Any] | None:
        cells = self.shows(node, "cells", of="chunks")
        return cells and cells | {"keys": True}  # their numbers alone, so that there is room for many

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Push", "Write", "Apply", "Clone", "Data", "Garbage")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        flight, node = step.flight, step.node
        if flight is None or flight.name not in ("Push", "Write", "Apply", "Data", "Garbage", "Advance"):
            return None
        if flight.name == "Push":
            return self.passed_on(step)
        if (change := self.change(step, "chunks")) is None:
            return ()
        before, now = set(change[0] or ()), set(change[1])
        new, gone = (sorted(handles, key=lambda one: (len(one), one)) for handles in (now - before, before - now))
        if flight.name == "Write":
            return self.written(step, flight.message["handle"])
        if flight.name == "Apply":
            return [Caption(("{} writes the same to chunk {}.", node, flight.message["handle"]), (), [node])]
        if flight.name == "Garbage" and gone:
            why: Phrase = ("It's out of date, or nobody needs it any more.",)
            return [Caption(("{} throws away chunk {}.", node, gone[0]), why, [node])]
        if not new:
            return ()
        if flight.name == "Advance":
            return [Caption(("{} makes room for chunk {}.", node, new[0]), (), [node])]
        words, why = ("{} has copied chunk {} from {}.", node, new[0], flight.sender), ("There were too few copies.",)
        chapter = ("{} has a copy of chunk {}", node, new[0])
        return [Caption(words, why, [node, flight.sender], HEADLINE, chapter=chapter)]

    def passed_on(self, step: Step) -> Iterable[Caption]:
        pushed = [flight for flight in step.sent if flight.name == "Push"]
        if not pushed:
            return ()
        node, other = step.node, pushed[0].receiver
        words, why = ("{} keeps the data for now, and passes it on to {}.", node, other), (NOT_THRICE,)
        return [Caption(words, why, [node, other], labels={pushed[0].id: short(pushed[0].message["data"], 12)})]

    def written(self, step: Step, handle: int) -> Iterable[Caption]:
        others = sorted({flight.receiver for flight in step.sent if flight.name == "Apply"})
        if not others:
            return ()
        words = ("{} writes to chunk {}, and tells {} to do the same.", step.node, handle, others)
        why, chapter = ("It is the primary of this chunk: it decides what comes where.",), (
            "{} writes to chunk {}", step.node, handle,
        )  # fmt: skip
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
                    words = ("{} takes {} for lost.", step.node, server)
                    why: Phrase = ("It had a copy of chunk {}.", chunks[0])
                    if len(chunks) > 1:
                        why = ("It had copies of {} chunks.", len(chunks))
                    return [Caption(words, why, [step.node, server], HEADLINE, chapter=("{} is lost", server))]
        old, new = self.change(step, "files") or ({}, {})
        for name in new:
            if name not in (old or {}):
                return [Caption(("{} notes down a new file, {}.", step.node, short(name)), (), [step.node])]
            if len(new[name]) > len(old[name]):
                return [Caption(("{} is given chunk {}.", short(name), new[name][-1]), (), [step.node])]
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
        node, new = step.node, [chunk for chunk in now if chunk not in before]
        if step.flight.name == "Map" and new:
            return [
                Caption(("{} maps chunk {}.", node, new[0]), ("It has the chunk: nothing is sent around.",), [node])
            ]
        gone = [chunk for chunk in before if chunk not in now]
        if gone and now and isinstance(before, Mapping):
            words: Phrase = ("{} has {} chunks mapped again.", node, len(gone))
            return [Caption(words, ("What {} had made of them is lost.", before[gone[0]]), [node], HEADLINE)]
        if step.flight.name == "Result":
            words = ("{} has reduced a part of the pairs.", step.flight.sender)
            return [Caption(words, (), [node, step.flight.sender])]
        return () if "mapped" in step.changed else None


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "{} keeps the data for now, and passes it on to {}.": "{} 暂存数据，并转发给 {}。",
    "Nobody has to send it more than once.": "每台机器只需发送一次。",
    "{} makes room for chunk {}.": "{} 为块 {} 腾出空间。",
    "{} writes to chunk {}, and tells {} to do the same.": "{} 写入块 {}，并让 {} 照做。",
    "It is the primary of this chunk: it decides what comes where.": "它是这个块的主副本：由它决定写在哪里。",
    "{} writes to chunk {}": "{} 写入块 {}",
    "{} writes the same to chunk {}.": "{} 在块 {} 中写入同样的内容。",
    "{} throws away chunk {}.": "{} 删除块 {}。",
    "It's out of date, or nobody needs it any more.": "它已过期，或不再有人需要。",
    "{} has copied chunk {} from {}.": "{1} 从 {3} 复制了块 {2}。",
    "There were too few copies.": "副本太少了。",
    "{} has a copy of chunk {}": "{} 有了块 {} 的副本",
    "{} takes {} for lost.": "{} 认为 {} 已失效。",
    "It had a copy of chunk {}.": "它有块 {} 的副本。",
    "It had copies of {} chunks.": "它有 {} 个块的副本。",
    "{} is lost": "{} 失效",
    "{} notes down a new file, {}.": "{} 记下新文件 {}。",
    "{} is given chunk {}.": "{} 得到块 {}。",
    "{} maps chunk {}.": "{} 对块 {} 执行 map。",
    "It has the chunk: nothing is sent around.": "块就在它那里，无需传输数据。",
    "{} has {} chunks mapped again.": "{} 让 {} 个块重新执行 map。",
    "What {} had made of them is lost.": "{} 的中间结果已丢失。",
    "{} has reduced a part of the pairs.": "{} 归约了一部分键值对。",
}
