"""Why customers of a leaderless store were told something that a single copy would never say: the cause in words, as
far as the messages of the run show it."""

from __future__ import annotations

from itertools import combinations
from typing import Any

from labkit.authoring import id_list

from .observations import MAJORITY, SERVERS, Call, Calls, Said, less

Cause = tuple[str, str]  # what happened, and what to do about it


def why(calls: Calls) -> Cause | None:
    """Why the answers of a run don't fit together; None if the messages don't tell."""
    reads = [call for call in calls.finished() if call.reads]
    for read in reads:
        if not any(event.node == read.client and read.start < event.seq < read.told for event in calls.asked):
            what = f"{read.client} answered {read.user} without asking any server"
            return what, "Others write, too. Only the servers know what the key holds now"
    if cause := _same_version(calls) or _low_version(calls):
        return cause
    for read in reads:
        known = [call for call in calls.finished(read.start) if call.key == read.key and _newer(calls, call, read)]
        if known:
            return _passed_over(calls, known[-1], read)
    return None


def _newer(calls: Calls, known: Call, read: Call) -> bool:
    """Whether a value that somebody knew is newer than the one that was read after that."""
    if known.value == read.value:
        return False
    new, old = calls.write(known.key, known.value), calls.write(read.key, read.value)
    if new is None or old is None:
        return new is not None and read.value == ""
    return old.end < new.start or less(calls.version(old.key, old.value), calls.version(new.key, new.value))


def _same_version(calls: Calls) -> Cause | None:
    """Two values of a key have the same version."""
    first: dict[tuple[Any, Any], Call] = {}
    for said in calls.updates:
        write = calls.write(said.key, said.value)
        if write is None:
            continue
        other = first.setdefault((said.key, said.version), write)
        if other is write or min(other.end, write.end) < max(other.start, write.start):
            continue  # the second of two that came one after the other has a version that is too low
        what = f"{other} and {write} have the same version, {_shown(said.version)}, so nobody can tell which is newer"
        if other.client != write.client:
            return what, "Two clients may write at the same moment. Let the version also say who wrote the value"
        if calls.restarted(write.client, min(other.start, write.start), max(other.start, write.start)):
            what += f". {write.client} had restarted in between"
            return what, "A client has to remember on its disk which versions it has given out"
        return what, f"Both come from {write.client}, which serves several customers. Never give out a version twice"
    return None


def _low_version(calls: Calls) -> Cause | None:
    """A value has a lower version than one that was there before it."""
    writes = [call for call in calls.all if not call.reads and calls.version(call.key, call.value)]
    for old, new in combinations(writes, 2):
        low, high = calls.version(new.key, new.value), calls.version(old.key, old.value)
        if old.key == new.key and old.end < new.start and (low == high or less(low, high)):
            assert low is not None and high is not None
            what = (
                f"{old} had been written with version {_shown(high)}. Then {new.client} wrote {new}, and gave it "
                f"{_shown(low)}, which is {'the same' if low == high else 'lower'}"
            )
            if any(isinstance(part, float) for part in low):
                return (
                    what,
                    "No two clocks show the same time. Ask a majority for the newest version, and go on from it",
                )
            return what, "Before you write, ask a majority for the newest version, and go on from there"
    return None


def _shown(version: tuple[Any, ...]) -> str:
    parts = [f"{part:.3f}" if isinstance(part, float) else str(part) for part in version]
    return parts[0] if len(parts) == 1 else f"({', '.join(parts)})"


def _passed_over(calls: Calls, known: Call, read: Call) -> Cause:
    """Somebody knew of a value, and then somebody else was told an older one."""
    had = calls.holders(known.key, known.value, known.told)
    if len(had) < MAJORITY:
        return _told_too_early(calls, known, read, had)
    new = calls.version(known.key, known.value)
    heard = [said for said in calls.copies
             if said.client == read.client and said.key == read.key and read.start < said.seq < read.told]  # fmt: skip
    fresh = calls.answers(read)
    servers = sorted({said.server for said in fresh})
    then = _then(known, read)
    if len(servers) < MAJORITY:
        only = f"{servers[0]}'s answer" if servers else "no server's answer"
        what = f"{then}. {read.client} had {'only ' * len(servers)}{only}"
        if late := sorted({said.server for said in heard} - {*servers}):
            what += f": what came from {late[0]} was the answer to an earlier question"
        elif len(fresh) > 1:
            what = f"{then}. {read.client} had {len(fresh)} answers, all from {servers[0]}"
        return what, (
            f"Wait until two different servers have answered this very question. {id_list(had)} had {known}, so one of "
            "them will be among any two"
        )
    if cause := _lost(calls, known, read, then, fresh):
        return cause
    for said in fresh:
        if said.value == known.value or less(new, said.version):
            what = f"{then}, though {said.server} had told {read.client} of {_quoted(said.value)}"
            hint = "Of all the answers, the one with the highest version is the newest"
            if any(old.server == said.server and old.seq > said.seq and old not in fresh for old in heard):
                hint += f". After that, {said.server}'s answer to an earlier question came. Did it replace the new one?"
            return what, hint
    return then, ""


def _told_too_early(calls: Calls, known: Call, read: Call, had: list[str]) -> Cause:
    """Somebody was told of a value that no majority had."""
    where = f"only {had[0]} had it" if had else "no server had it"
    if known.reads:
        what = f"{known.user} read {known} when {where}. Then {read.user} read {_quoted(read.value)}"
        return what, "Whatever a read returns, later reads must find. So what has to be true before you answer?"
    what = f"{known.user} was told that {known} was written when {where}"
    updates = [
        event.seq
        for event in calls.asked
        if event.data["$"] == "Update" and event.data["value"] == known.value and event.node == known.client
    ]
    heard = [
        said
        for said in calls.copies
        if said.client == known.client and said.key == known.key and min(updates, default=0) < said.seq < known.told
    ]
    servers = {said.server for said in heard}
    if len(heard) >= MAJORITY > len(servers):
        what += f". {known.client} had {len(heard)} answers, all from {heard[0].server}"
    elif late := sorted(servers - {*had}):
        what += f". What came from {late[0]} was the answer to an earlier question"
    return what, "Wait until two different servers have confirmed this very value"


def _lost(calls: Calls, known: Call, read: Call, then: str, fresh: list[Said]) -> Cause | None:
    """A server that had been told of a value didn't have it any more when it was asked."""
    new = calls.version(known.key, known.value)
    for server in sorted({said.server for said in fresh} - calls.broken):
        told = next((said for said in calls.updates if (said.server, said.value) == (server, known.value)), None)
        answers = [said for said in fresh if said.server == server]
        if told is None or not all(told.seq < said.seq and less(said.version, new) for said in answers):
            continue
        then += f". {server} had {known}"
        crashed = calls.restarted(server, told.seq, answers[0].seq)
        old = next((said for said in calls.updates if said.server == server and said.key == known.key
                    and told.seq < said.seq < answers[0].seq and less(said.version, new)), None)  # fmt: skip
        if old is None:
            return f"{then}, {'crashed, and came back' if crashed else 'and then answered'} without it", (
                "Once a server has confirmed a value, a crash must not take it away: put it on the disk first"
            )
        what = (
            f"{then}. Then {'it crashed, and ' * crashed}an Update with a lower version came late: {_quoted(old.value)}"
        )
        return what, "Messages overtake each other. Let a server keep whatever has the higher version" + (
            ", also through a crash" * crashed
        )
    behind = sorted({*SERVERS} - {*calls.holders(known.key, known.value, read.end)})
    if calls.broken and behind:
        what = (
            f"{id_list(sorted(calls.broken))} got a new disk, with nothing on it, and {behind[0]} had never been told "
            f"of {known}, though {known.client} had read it since"
        )
        return what, "Whoever reads finds out which servers are behind, even if their answers come late. Tell them"
    return None


def _then(known: Call, read: Call) -> str:
    """What somebody knew, and what was read after that."""
    value = _quoted(read.value)
    if known.reads:
        same = "" if known.user == read.user else f"{read.user} read "
        return f"{known.user} read {known}, and then {same}{value}"
    other = "" if known.user == read.user else f"{read.user} "
    return f"{known.user} was told that {known} was written, and then {other}read {value}"


def _quoted(value: Any) -> str:
    return "nothing" if value == "" else f"“{value}”"
