"""Captions for a lock with leases: who holds it, when a lease expires, and whom the storage rejects."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, RunState, Step, labels_only, short


class LeaseNarrator(Narrator):
    """The lock server, and the workers who want the lock."""

    names = {"holder": ("holder", "owner"), "holding": ("holding", "has_lock"), "token": ("token",)}
    types = {"holder": str | None}
    minor = ("attempt", "request", "wish", "writing", "lease_timer", "patience_timer")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._before = self._highest = 0  # the highest token so far, and the highest before the latest one

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return any(self.name(node, what, attributes) for what in ("holder", "holding"))

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="holder") or self.shows(node, "fill", of="holding")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("acquire", "granted", "release")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash", "invoke", "ok"):
            return None
        serves = self.name(step.node, "holder", self.run.state.get(step.node, {}))
        if serves and (token := self.change(step, "token")) and isinstance(token[1], int):
            self._before, self._highest = self._highest, max(self._highest, token[1])
        holder, holding = self.change(step, "holder"), self.change(step, "holding")
        labels = {flight.id: self.label(flight.message) for flight in step.sent if flight.receiver in self.run.nodes}
        if holder:
            return [self.hand_over(step, *holder, labels)]
        if holding and not holding[1] and step.kind == "timer":
            why: Phrase = ("Another worker may now hold the lock, so it must stop writing.",)
            return [Caption(("{}'s lease expires.", step.node), why, [step.node])]
        return labels_only(labels) if labels or holding or self.change(step, "token") else None

    def hand_over(self, step: Step, old: Any, new: Any, labels: dict[int, str]) -> Caption:
        if new:
            words: Phrase = "{} acquires the lock.", new
            chapter = "{} holds the lock", new
            return Caption(words, self.compare(step), [new, step.node], labels=labels, chapter=chapter)
        why: Phrase = ()
        if step.kind == "timer" and old != "unknown":
            why = ("{}'s lease has expired. It may have crashed, or it may just be slow.", old)
        elif step.flight is not None and step.flight.sender == old:
            why = ("{} has released it.", old)
        elif step.flight is not None:
            why = ("{} released it, but {} was the holder!", step.flight.sender, old)
        return Caption(("The lock is free.",), why, [step.node], labels=labels)

    def compare(self, step: Step) -> Phrase:
        """The new token, and those before it."""
        token = (self.change(step, "token") or (None, None))[1]
        if not isinstance(token, int):
            return ()
        if token > self._before:
            return "Its fencing token, {}, is higher than all earlier ones.", token
        return "Its fencing token is {}, but token {} has already been issued!", token, self._before

    def label(self, message: Mapping[str, Any]) -> str:
        name, token = message["$"].lower(), short(message.get("token"), 8)
        return {"acquire": "acquire", "granted": f"granted: token {token}", "release": "release"}.get(name, name)


class FencingNarrator(Narrator):
    """The storage, which should reject a request whose token is older than one that it has seen."""

    names = {"accepted": ("accepted", "highest", "fence", "last_token"), "value": ("lines", "value", "data")}

    def __init__(self, run: RunState):
        super().__init__(run)
        self._seen = 0  # the highest token that has been here

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return "lines" in attributes or all(self.name(node, what, attributes) for what in self.names)

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="value")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "token" in message and message["$"].lower() in ("fetch", "store", "write")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.flight is None or step.kind == "start":
            return None
        message, sender = step.flight.message, step.flight.sender
        token = message.get("token")
        if not isinstance(token, int):
            return labels_only({})
        seen, self._seen = self._seen, max(self._seen, token)
        old: Phrase = ("Its fencing token, {}, is stale: the storage has already seen {}.", token, seen)
        labels = {step.flight.id: f"{message['$'].lower()}, token {token}"}
        both = [sender, step.node]
        if self.change(step, "value"):
            why: Phrase = (
                ("Its fencing token, {}, is the highest that {} has seen.", token, step.node) if token >= seen else old
            )
            return [Caption(("{} writes to {}.", *both), why, both, labels=labels, since=step.flight.time)]
        if token < seen and not step.sent:
            words: Phrase = "{} rejects {}'s request.", step.node, sender
            return [Caption(words, old, both, HEADLINE, labels=labels, since=step.flight.time)]
        return labels_only(labels)


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "{}, token {}": "{}，令牌 {}",
    "granted: token {}": "已授予：令牌 {}",
    "Its fencing token is {}, but token {} has already been issued!": "它的栅栏令牌是 {}，但令牌 {} 已经发放过！",
    "Another worker may now hold the lock, so it must stop writing.": "锁现在可能在别人手里，所以它不能再写。",
    "{} acquires the lock.": "{} 得到锁。",
    "{} holds the lock": "{} 持有锁",
    "{}'s lease has expired. It may have crashed, or it may just be slow.": "{} 的租约到期。它也许崩溃了，也许只是慢。",
    "The lock is free.": "锁已空闲。",
    "Its fencing token, {}, is higher than all earlier ones.": "它的栅栏令牌是 {}，大于之前所有的令牌。",
    "{} rejects {}'s request.": "{} 拒绝 {} 的请求。",
    "Its fencing token, {}, is stale: the storage has already seen {}.": "它的栅栏令牌 {} 已过期：存储已经见过 {}。",
    "{} writes to {}.": "{} 向 {} 写入。",
    "{} has released it.": "{} 已归还。",
    "acquire": "请求锁",
    "release": "释放锁",
    "Its fencing token, {}, is the highest that {} has seen.": "它的栅栏令牌 {} 是 {} 见过的最大令牌。",
    "{}'s lease expires.": "{} 的租约到期。",
    "{} released it, but {} was the holder!": "{} 归还了锁，但锁在 {} 手里！",
}
