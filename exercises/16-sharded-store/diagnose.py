"""Why customers of a sharded store were told what no single server would have told them, or nothing."""

from __future__ import annotations

from labkit.check import events

from ..shards.observations import shard_of
from .observations import GROUPS, Record, Transaction

LOCK = "Whoever says yes has to lock its keys, also for those who only read, until it hears what is decided"
BY_THE_LOG = "Only what is in the log is done by all servers of a group, and again after a restart"


def by_itself(seen: Record, until: float) -> str:
    """What a server has done without its group's log; nothing if none is seen to have."""
    changes = [event for event in events(seen.trace, "state") if "owns" in event.data and event.time <= until]
    for event in changes:
        server = str(event.node)
        alike = {one.node for one in changes if one.data["owns"] == event.data["owns"]} & {*GROUPS.get(server[0], ())}
        if "index" not in event.data and alike == {server} and event.time < until - 0.2:
            return f"{server} changed what it owns when nothing came from the log, and nobody followed. {BY_THE_LOG}"
    entries = "".join(str(event.data.get("entries", "")) for event in events(seen.trace, "send"))
    for each in seen.answered:
        if each.told and each.told.time <= until and each.done and each.word not in entries:
            return f"{each.told.peer} has said that “{each.word}” is saved, and no log has it. {BY_THE_LOG}"
    return ""


def twice(seen: Record, done: Transaction, key: str, until: float) -> str:
    """Why a word stands there twice."""
    what = f"{done.user} wrote “{done.word}” once, and now it stands in {key} twice"
    shard, asked = shard_of(key), {str(event.peer)[0] for event in seen.logged(done.word, done.asked, until)}
    groups = [group for group in seen.had(shard, done.asked, until) if group in asked]
    if len(groups) > 1:
        return (
            f"{what}. Group {groups[0]} was asked to do it, and then group {groups[1]}, when shard {shard} had moved "
            "there. A new owner has to know what was done already: that moves with the data"
        )
    return (
        f"{what}. Whoever gets no answer asks again, so the same command may be in the log twice. How does `apply` "
        "know that it has done it?"
    )


def halved(seen: Record, other: Transaction, there: str, missing: str, until: float) -> str:
    """Why a transaction shows in one key, and not in another."""
    what = f"{other.user} wrote “{other.word}” into {there} and {missing} in one transaction, and only {there} has it"
    for key in (there, missing):
        if len(groups := seen.had(shard_of(key), other.asked, until)) > 1:
            return (
                f"{what}. Meanwhile, shard {shard_of(key)} moved from group {groups[0]} to {groups[1]}. What a group "
                "has promised, the next owner has to keep: promises move with the data"
            )
    asked = other.tries[0]
    if other.told is None and seen.crashed(asked.peer, asked.time, until) and until > other.asked + 1.0:
        return (
            f"{what}. {asked.peer}, which was to see to it, has crashed. Whoever has promised something can't decide "
            "alone what becomes of it: the others may have done their part. And its keys stay locked meanwhile, "
            "also for those who only read"
        )
    return f"{what}. {LOCK}"


def lost(seen: Record, saved: Transaction, now: Transaction, key: str) -> str:
    """Why something is missing that was saved."""
    assert saved.told is not None and now.told is not None
    shard, end = shard_of(key), now.told.time
    what = f"{saved.user} was told that “{saved.word}” is in {key}, and {now.user}'s next answer lacks it"
    groups = seen.had(shard, saved.asked, end)
    if not groups:
        return f"{what}. By what servers show as `owns`, no group had shard {shard} then. Who answered for it?"
    asked = [
        event for event in seen.logged(saved.word, saved.asked, saved.told.time)
        if str(event.peer)[0] in seen.had(shard, 0.0, end)
    ]  # fmt: skip
    others = {seen.owner(other, saved.told.time) for other in saved.shards if other != shard}
    alone = [event for event in asked if str(event.peer)[0] not in others and seen.done(event) < end]
    alone = [event for event in alone if event.node == saved.told.peer] or alone  # not the shard on its way
    did = str(alone[-1].peer)[0] if alone else groups[-1]
    if alone and seen.gone(shard, did, seen.done(alone[-1])):
        return (
            f"{what}. Group {did} had given shard {shard} away already, and still did it. From that moment on, it has "
            "to leave the shard as it is"
        )
    if len(saved.shards) > 1 and len(seen.had(shard, saved.asked, saved.told.time)) > 1:
        return (
            f"{what}. Shard {shard} moved from group {groups[0]} to {groups[1]} in the middle of the transaction. What "
            "a group has promised, the next owner has to keep: promises move with the data"
        )
    if not now.written and not seen.logged("", now.asked, end, by=str(now.told.peer)):
        return f"{what}. {now.told.peer} read from its own data, which may be old. To read, go through the log as well"
    if did != groups[-1]:
        return (
            f"{what}. Shard {shard} has moved from group {did} to {groups[-1]} since. A new owner has to wait for all "
            "that was in it, and keep that"
        )
    if any(len(each.shards) > 1 and key in each.keys and saved.asked < (each.told or now.told).time and each.asked < end
           for each in seen.transactions if each not in (saved, now)):  # fmt: skip
        return f"{what}. Did another transaction write over it, or did a group never hear that it was committed? {LOCK}"
    if len(seen.had(shard, saved.asked - 0.4, end)) > 1:
        return (
            f"{what}. Shard {shard} had just moved to group {did}. What if a copy of it arrives once more? How does "
            "the group know that it's old?"
        )
    return f"{what}. Does `apply` do the same on all servers of group {did}, and does nothing else change the data?"


def stuck(seen: Record, waiting: Transaction, now: float) -> str:
    """What a customer may be waiting for."""
    for shard in waiting.shards:
        if seen.owner(shard, now) is None:
            groups = seen.had(shard, 0.0, now)
            if not groups:
                return f"By what servers show as `owns`, no group has ever had shard {shard}. Who begins with it?"
            off = not {*GROUPS[groups[-1]]} & seen.up(now)
            return (
                f"Group {groups[-1]} gave shard {shard} away, and "
                f"{'was switched off before anybody had it' if off else 'nobody has it now'}. Messages get lost and "
                "leaders crash: who makes sure that it arrives?"
            )
    mine = {*waiting.shards}
    others = [
        each for each in seen.transactions
        if each is not waiting and mine & {*each.shards} and (each.told is None or each.told.time > now)
        and each.asked < now - 0.5 and seen.logged(each.user, each.asked, now)
    ]  # fmt: skip
    if not seen.somebody_goes_on():
        for each in others:
            first = each.tries[0]
            if seen.crashed(first.peer, first.time, first.time + 0.3) and {*each.keys} & {*waiting.keys}:
                return (
                    f"{first.peer} was asked for a transaction of {each.user}'s, and crashed halfway. What others "
                    "had promised it is still locked. Who goes on?"
                )
    for each in others:
        if len(both := sorted(mine & {*each.shards})) > 1:
            return (
                f"{each.user} is waiting, too, and both need shards {both[0]} and {both[1]}. If each of them has "
                "locked what the other needs next, they wait for ever. In which order do you lock?"
            )
    peer = str(waiting.tries[-1].peer)
    asked = seen.logged("", now - 0.5, now, by=peer)
    if not asked:
        return f"{peer} was asked last, and asks no group to do anything. What is it waiting for?"
    return (
        f"{peer} was asked last. It asks group {str(asked[-1].peer)[0]} again and again. What does `apply` return "
        "there?"
    )
