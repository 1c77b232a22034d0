"""Why a customer has no answer, or one that no store would give: the cause in words, as the messages of a run tell."""

from __future__ import annotations

from .observations import Call, Calls

GAVE_UP = 2.0  # seconds without a Request, after which a client has stopped asking


def with_advice(cause: str) -> tuple[str, str]:
    """A cause without its last sentence, and that one, which says what to do about it."""
    what, _, advice = cause.rpartition(". ")
    return (what, advice) if what else (cause, "")


def unanswered(call: Call, calls: Calls, now: float) -> str:
    """Why a call that was made long ago has no answer."""
    client, asked, arrived, replies = call.client, len(call.sent), len(call.arrived), len(call.replies)
    if not asked:
        return f"{client} never sent a Request for it"
    if asked == 1:
        return f"{client} asked the server once. Requests and replies get lost: ask again until the reply is there"
    if now - call.sent[-1][1] > GAVE_UP:
        return f"{client} asked {asked} times, and gave up at {call.sent[-1][1]:.3f} s"
    if not arrived:
        return f"none of its {asked} Requests reached the server"
    number = call.numbers[0]
    got = f"the server got Request {number} of {client} {_times(arrived)}"
    if calls.done.get(client, 0) >= number:
        return (
            f"{client} said done={calls.done[client]} while its request {number} was still waiting, so the server took "
            "it for one that is over. `done` may only name a number when every request up to it is over"
        )
    if call.heard:
        return (
            f"{got} and replied, and {client} did not pass the reply on, though it arrived {_times(len(call.heard))}. "
            "A reply to an earlier try is a reply all the same"
        )
    if replies == arrived:
        return f"{got} and replied each time, and none of the replies arrived"
    if replies:
        return (
            f"{got} and replied {_times(replies)}. When a Request comes again, its client is still waiting: the first "
            "reply may have been lost, so send it again"
        )
    first = call.arrived[0].time
    if any(
        a.number > number and a.time < first for other in calls.all for a in other.arrived if other.client == client
    ):
        return (
            f"{got} and never replied. Requests overtake each other: a higher number that came before says nothing "
            "about a lower one"
        )
    if namesake := _namesake(call, calls):
        return f"{got} and never replied. {_by_number(namesake)}"
    return f"{got} and never replied"


def impossible(last: Call, calls: Calls) -> str:
    """Why customers were told what no store would say, up to the answer to this call; "" if the messages don't tell."""
    told = [call for call in calls.all if call.key == last.key and isinstance(call.answer, str)]
    for seen in sorted(told, key=lambda call: call.end):
        if not seen.sent:
            return f"{seen.client} answered {seen} without asking the server"
        if reason := _not_its_own(seen, calls) or _repeated(seen, calls) or _forgotten(seen, calls):
            return reason
    return ""


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"


def _says(seen: Call) -> str:
    return f"{seen} was answered with {seen.answer!r}"


def _writes(seen: Call, calls: Calls) -> list[Call]:
    """What may have changed the key before this call was answered."""
    return [call for call in calls.all if call.key == seen.key and call.value is not None and call.invoked < seen.end]


def _namesake(call: Call, calls: Calls) -> Call | None:
    """Another client's request with the same number, which came to the server before this one."""
    if not call.arrived:
        return None
    for other in calls.all:
        same = other.client != call.client and set(other.numbers) & set(call.numbers)
        if same and other.arrived and other.arrived[0].time < call.arrived[0].time:
            return other
    return None


def _by_number(other: Call) -> str:
    return (
        f"{other.client} had sent a Request {other.numbers[0]} too: every client counts from 1, so a request is known "
        "by client and number together"
    )


def _not_its_own(seen: Call, calls: Calls) -> str:
    """A write was answered with something that lacks what it wrote."""
    if seen.value is None or seen.value in seen.answer:
        return ""
    says = f"{_says(seen)}, which lacks {seen.value!r}"
    if not seen.arrived:
        return f"{says}: that is the reply to another request. A reply belongs to the request whose number it carries"
    first = seen.arrived[0].time
    later = [call for call in _writes(seen, calls) if call.arrived and call.arrived[0].time > first]
    if len(seen.arrived) > 1 and any(call.value in seen.answer for call in later):
        return f"{_says(seen)}{_KEEP}"
    for other in calls.all:
        if other is not seen and other.client == seen.client and set(other.numbers) & set(seen.numbers):
            return (
                f"{says}: {other} had the same number, and the server took the one for the other. Use a number for one "
                "request only, also after a crash"
            )
    if namesake := _namesake(seen, calls):
        return f"{says}. {_by_number(namesake)}"
    if any(answer == seen.answer for _, answer in seen.replies):
        return f"{says}. Do what is asked first, and then answer with what the key holds now"
    return f"{says}: that is the reply to another request. A reply belongs to the request whose number it carries"


_KEEP = (
    ": that is what the key held later. When a request comes again, send the first reply, so the server must keep it"
)


def _repeated(seen: Call, calls: Calls) -> str:
    """Something was appended more often than anybody asked."""
    writes = _writes(seen, calls)
    for write in writes:
        if seen.answer.count(write.value) > sum(other.value == write.value for other in writes):
            again = [call for call in writes if call.value == write.value and len(call.arrived) > 1]
            return f"{_says(seen)}. {_twice((again or [write])[0], calls)}"
    return ""


def _twice(write: Call, calls: Calls) -> str:
    """Why the server did not know that it had done this before."""
    did = f"The server did {write} twice"
    if len(write.numbers) > 1:
        return (
            f"{did}: {write.client} asked under the number {write.numbers[0]}, and again under {write.numbers[-1]}. A "
            "request that is sent again keeps its number"
        )
    if len(write.arrived) < 2:
        return f"{did}, though it was asked once"
    if any(write.arrived[0].time <= crash <= write.arrived[-1].time for crash in calls.crashes):
        return (
            f"{did}: it crashed in between, and forgot that this was done. What a request did, and the memory of it, "
            "belong in one write to the disk"
        )
    number, _, done = write.arrived[-1]
    if done >= number:
        return (
            f"{did}: it knew that request {number} was over, and had forgotten the reply; then a late copy came. "
            "Remember up to which number each client's requests are over, and do none of those"
        )
    return f"{did}, because Request {number} came twice. When a request comes again, send the old reply, and do no more"


def _forgotten(seen: Call, calls: Calls) -> str:
    """The key held something once, and then it didn't any more."""
    if seen.command["$"] == "Put":
        return ""
    writes = _writes(seen, calls)
    done = [call for call in writes if isinstance(call.answer, str) and call is not seen]
    puts = [call for call in writes if call.command["$"] == "Put"]
    if not puts and seen.value is not None and not seen.answer.endswith(seen.value) and len(seen.arrived) > 1:
        return f"{_says(seen)}{_KEEP}"
    for write in () if puts else done:
        same = [call for call in done if call.value == write.value and call.end < seen.invoked]
        asked = len(same) + (seen.value == write.value)
        if 0 < seen.answer.count(write.value) < asked:
            return (
                f"{_says(seen)}, though {write.value!r} was to be appended {asked} times. Requests that say the same "
                "are still two requests: only the number tells which one comes again"
            )
    for write in done:
        if (
            write.end > seen.invoked
            or write.value in seen.answer
            or any(put.end > write.invoked for put in puts if put is not write)
        ):
            continue
        return _lost(write, seen, puts, calls)
    for other in done if not puts else ():
        if not (other.answer.startswith(seen.answer) or seen.answer.startswith(other.answer)):
            crashed = any(seen.arrived and seen.arrived[0].time <= crash <= seen.end for crash in calls.crashes)
            if crashed and seen.value is not None:
                return (
                    f"{_says(seen)}, and {other} with {other.answer!r}. The server crashed when it had written down "
                    f"that {seen} was done, but not what it did. The two belong in one write to the disk"
                )
    return ""


def _lost(write: Call, seen: Call, puts: list[Call], calls: Calls) -> str:
    """Why a write that was answered is gone."""
    yet = f"{write} had been answered, and yet {_says(seen)}"
    if write.arrived and any(write.arrived[0].time <= crash <= seen.end for crash in calls.crashes):
        return f"{yet}. The server crashed in between. What was done must be on the disk before the reply leaves"
    for old in puts:
        late = old.arrived and write.arrived and old.arrived[-1].time > write.arrived[0].time
        if old is not write and old.value == seen.answer and late and len(old.arrived) > 1:
            return f"{yet}. {_twice(old, calls)}"
    if (other := _namesake(seen, calls)) and other.answer == seen.answer:
        return f"{yet}. {_by_number(other)}"
    return yet
