"""Checks for the tasks of the unit "Sockets and message passing".

The tasks: reading frames, and a FIFO channel.
"""

from __future__ import annotations

import asyncio
import json
import random
import struct
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from contextlib import suppress
from itertools import zip_longest
from typing import Any

from labkit.authoring import (
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)

ORDERS = ["coffee", "tea", {"cake": 2}]
LENGTH_BITS = 17  # so that the longest order's length does not fit into two bytes
# JSON texts that are easily taken for a frame's end, or for no message at all.
ODD_ORDERS = [0, 7, "", None, False, [], {}, " tea ", "café\n", '"}', [1, [2]], {"a": {"b": "}"}}]
ODD_ORDERS += ["7", "null", "Tea", -2.5, True]  # These are easily changed into other values.
STREAMS = 40
MIN_CAP = 1_000  # bytes. A function may refuse longer frames, as a real server does.
CHATS = 33  # each length twice, and one long speech
MAX_READS_AT_END = 100  # of a closed connection; a function that makes more is in an endless loop
WORDS = ["I am", "not", "angry"]
MORE_WORDS = [*WORDS, "very", "at all", "only", "tired", ""]
QUOTED_WORDS = 12  # the most that a verdict quotes
BACKLOG = 280  # words: more than a small buffer holds, but few enough for a recursive answer
YEAR = 365 * 86_400.0  # seconds
# How the stream is split: the size of a piece in bytes, and how to say that to the learner.
PIECE_SIZES = {1000: "in one piece", 7: "in pieces of 7 bytes", 1: "byte by byte"}


class _EndlessReading(BaseException):
    """Ends a function that keeps reading from a closed connection, whatever it catches."""


class _NegativeSize(ValueError):
    """Stands for asyncio's own ValueError, which a function's refusal of a frame resembles."""


class _CheckingReader(asyncio.StreamReader):
    """Explains a size that is no number. asyncio would report a comparison in its own code."""

    def __init__(self) -> None:
        # A reader needs a loop to create its futures, and outside a kernel there may be none.
        loop = asyncio.BaseEventLoop()
        loop.close()
        super().__init__(loop=loop)
        self._reads_at_end = 0

    async def read(self, n: int = -1) -> bytes:
        if self.at_eof():
            self._reads_at_end += 1
        if self._reads_at_end > MAX_READS_AT_END:
            raise _EndlessReading
        return await super().read(_require_number(n))

    async def readexactly(self, n: int) -> bytes:
        if _require_number(n) < 0:
            raise _NegativeSize(f"`readexactly` was asked for {n} bytes")
        return await super().readexactly(n)


def _require_number(size: Any) -> int:
    if not isinstance(size, int):
        raise TypeError(
            f"the reader needs a number of bytes, but got {size!r}. The length is the first "
            "element of the tuple that `struct.unpack` returns"
        )
    return size


def _frame(order: Any) -> bytes:
    body = json.dumps(order).encode()
    return struct.pack(">I", len(body)) + body


def _refuses(find: Callable[[str], Any], header: bytes) -> bool:
    """Return whether `read_frame` raises an exception of its own once it has a frame's length."""
    reader = _CheckingReader()
    reader.feed_data(header)
    reading = find("read_frame")(reader)
    try:
        reading.send(None)
    except StopIteration, _NegativeSize, json.JSONDecodeError, UnicodeError, struct.error:
        return False
    except Exception:  # A limit may raise any class, and the learner may have defined it.
        return True
    reading.close()
    return False


def _check_huge_length(find: Callable[[str], Any], top_byte: int) -> None:
    """Check that `read_frame` refuses a frame that is too long to be sent here, or waits for it."""
    header = bytes([top_byte, 0, 0, 1])
    reader = _CheckingReader()
    reader.feed_data(header + b"7")
    reading = find("read_frame")(reader)
    try:
        reading.send(None)
    except StopIteration as done:
        outcome = f"returned {done.value!r} before the rest had arrived"
    except Exception as error:
        if _refuses(find, header):
            return
        outcome = f"raised {type(error).__name__}"
    else:
        reading.close()
        return
    raise AssertionError(
        f"A frame began with the bytes {top_byte}, 0, 0, 1, and your function {outcome}. The "
        'length has four bytes and no sign, which is the format ">I". To refuse so long a frame, '
        "raise an exception before you read its message"
    )


def _decoding(
    read_frame: Callable[[Any], Coroutine[Any, Any, Any]],
    orders: list[Any],
    size: int,
    messages: list[Any],
) -> Iterator[None]:
    """Append to `messages` what `read_frame` decodes from orders that arrive in pieces.

    The coroutine is driven by hand, and gets the next `size` bytes only when it has to wait. This
    yields at each such wait, at which another connection may be served.
    """
    stream = b"".join(map(_frame, orders))
    reader = _CheckingReader()
    pieces = [stream[start : start + size] for start in range(0, len(stream), size)]
    for _ in orders:
        reading = read_frame(reader)
        while True:
            try:
                reading.send(None)  # runs until it needs more bytes
            except StopIteration as done:
                messages.append(done.value)
                break
            if not pieces:
                reading.close()
                raise AssertionError(
                    "The whole stream has arrived, but your function is still waiting for more "
                    "bytes"
                )
            yield
            reader.feed_data(pieces.pop(0))


def _decode_in_pieces(
    read_frame: Callable[[Any], Coroutine[Any, Any, Any]], orders: list[Any], size: int
) -> list[Any]:
    """Return what `read_frame` decodes from the only connection."""
    messages: list[Any] = []
    list(_decoding(read_frame, orders, size, messages))
    return messages


def _check_stream(find: Callable[[str], Any], orders: list[Any], size: int) -> None:
    split_description = PIECE_SIZES.get(size, f"in pieces of {size} bytes")
    try:
        decoded = _decode_in_pieces(find("read_frame"), orders, size)
    except (struct.error, json.JSONDecodeError, UnicodeDecodeError) as error:
        raise AssertionError(
            f"The guest sent {orders}. The stream arrived {split_description}, and your function "
            f"could not decode it ({type(error).__name__}). Does it read exactly one frame? "
            "`reader.read(n)` may return fewer bytes than `reader.readexactly(n)`"
        ) from None
    except TypeError as error:
        if "coroutine" in str(error):
            raise AssertionError("Every call to `readexactly` needs an `await`") from None
        raise
    is_same = repr(decoded) == repr(orders)  # `==` would take False for 0.
    assert is_same, f"The guest sent {orders}, but your function returned {decoded}"


def _check_long_order(find: Callable[[str], Any], order: str) -> None:
    try:
        decoded = _decode_in_pieces(find("read_frame"), [order], size=1000)
    except json.JSONDecodeError, UnicodeDecodeError:
        decoded = []
    except Exception:
        length = len(json.dumps(order))
        if not _refuses(find, struct.pack(">I", length)):
            raise
        assert length > MIN_CAP, (
            f"Your function raises an exception when a frame announces {length} bytes. You may "
            f"limit the length, but allow at least {MIN_CAP:,} bytes"
        )
        return
    assert decoded == [order], (
        f"Your function decodes short orders, but not one of {len(order):,} characters. The "
        "length has four bytes"
    )


def _check_two_guests(find: Callable[[str], Any], rng: random.Random) -> None:
    """Let the pieces of two connections arrive in turns."""
    orders: list[list[Any]] = [ORDERS, rng.choices(ODD_ORDERS, k=len(ORDERS))]
    decoded: list[list[Any]] = [[], []]
    connections = [
        _decoding(find("read_frame"), sent, rng.randint(2, 7), messages)
        for sent, messages in zip(orders, decoded, strict=True)
    ]
    with suppress(AssertionError, struct.error, ValueError):  # Mixed bytes fail in many ways.
        list(zip_longest(*connections))
    assert decoded == orders, (
        "Your function decodes one guest's orders, but not those of two guests whose bytes arrive "
        "in turns. Each has its own `reader`. Do the calls share a variable?"
    )


def _check_last_order(find: Callable[[str], Any]) -> None:
    """A guest may leave before the café has read the last order."""
    reader = _CheckingReader()
    reader.feed_data(_frame("tea"))
    reader.feed_eof()
    try:
        find("read_frame")(reader).send(None)
    except StopIteration as done:
        if done.value == "tea":
            return
    except EOFError, _EndlessReading:
        pass
    raise AssertionError(
        "The guest sent a whole frame and then left, but your function does not return its message"
    )


def _check_departure(find: Callable[[str], Any], last_bytes: bytes) -> None:
    """The cafés below rely on the exception to notice that a guest has left."""
    reader = _CheckingReader()
    reader.feed_data(last_bytes)
    reader.feed_eof()
    try:
        find("read_frame")(reader).send(None)
    except asyncio.IncompleteReadError:
        return
    except _EndlessReading:
        outcome = "keeps calling `reader.read(n)`, which then returns no bytes"
    except StopIteration as done:
        outcome = f"returns {done.value!r}"
    except (EOFError, ConnectionError, struct.error, ValueError) as error:
        outcome = f"raises {type(error).__name__}"
    else:
        outcome = "keeps waiting"
    moment = " in the middle of a frame" if last_bytes else ""
    raise AssertionError(
        f"When the guest has left{moment}, your function {outcome}. It should raise "
        "`asyncio.IncompleteReadError`, as `reader.readexactly(n)` does"
    )


def check_frames(find: Callable[[str], Any], rng: random.Random) -> str:
    """Check that `read_frame` decodes any messages, however the network splits the stream."""
    for size in PIECE_SIZES:
        _check_stream(find, ORDERS, size)
    for order in ODD_ORDERS:
        _check_stream(find, [order], size=1)
    for number in range(STREAMS):
        orders = rng.choices([*ORDERS, *ODD_ORDERS], k=2 + number // 8)
        _check_stream(find, orders, size=rng.randint(2, 30))

    for bits in range(5, LENGTH_BITS):
        _check_long_order(find, "m" * rng.randrange(2**bits, 2 ** (bits + 1) - 2))
    for top_byte in (1, 128):
        _check_huge_length(find, top_byte)
    _check_two_guests(find, rng)
    whole_frame = _frame(123)  # The beginning of its body is a message too.
    for size in range(len(whole_frame)):
        _check_departure(find, whole_frame[:size])
    _check_last_order(find)
    return (
        "Your function decodes all three orders, whether they arrive in one piece or byte by byte. "
        "It also decodes other messages, of many lengths."
    )


def chat(s: Scenario) -> None:
    """Send words over a link that reorders and duplicates them.

    In most runs n1 goes on after the story's three words, and in some a word can be very late.
    """
    word_count = s.draw(word_count=(3,) * 8 + (4, 4, 5, 6, 8, 12, 30, 120))
    s.cluster.link(duplicate=0.3)
    s.wait(0.003)
    if s.draw(is_long=(False,) * (CHATS - 1) + (True,)):
        _make_long_speech(s)
        return
    longest_delay = 0.025
    if word_count > len(WORDS):
        longest_delay = s.random.choice([0.025, 1.0, 30.0 if word_count < 20 else 1.0])
        s.cluster.link(latency=(0.005, longest_delay))
    for number in range(len(WORDS), word_count):
        _say(s, number)
    s.wait(8 * longest_delay)


def _say(s: Scenario, number: int) -> None:
    s.cluster.send("n1", "n2", s.message("Word", number=number, text=s.random.choice(MORE_WORDS)))


def _make_long_speech(s: Scenario) -> None:
    """Let many words wait for one that takes a year."""
    s.wait(1.0)
    s.cluster.link(latency=0.01, duplicate=0.0)
    _say(s, len(WORDS))
    for word in s.in_flight("Word"):
        s.delay(word, YEAR + 0.1)
    for position in range(1, BACKLOG + 1):
        _say(s, len(WORDS) + position)
    s.wait(0.05)
    s.pause(*s.nodes(), seconds=YEAR)
    s.wait(5.0)


def _quote(words: list[Any]) -> str:
    """Quote the end of a speech, in such a way that an empty text can be seen."""
    texts = [str(word) or '""' for word in words[-QUOTED_WORDS:]]
    if len(words) > QUOTED_WORDS:
        return f"{len(words):,} words, which end in “{' '.join(texts)}”"
    return f"“{' '.join(texts)}”"


def _words_to_hear(past: Past) -> list[str]:
    """Return the story's words, and those that `chat` has added so far."""
    texts = {word["number"]: word["text"] for word in past.sent("n1", "Word")}
    return WORDS + [texts[number] for number in sorted(texts) if number >= len(WORDS)]


in_order = Rule(
    "FIFO delivery",
    "n2 hears each word exactly once, in the order in which n1 sent them.",
    "liveness",
)


@in_order.on_change("heard")
def _find_misordered_words(past: Past, step: Step) -> Violation | None:
    heard = step.after["heard"]
    words = _words_to_hear(past)
    if step.node != "n2" or not isinstance(heard, list) or heard == words[: len(heard)]:
        return None
    text = f"n2 heard {_quote(heard)}"
    arrivals = [arrival for arrival in past.steps("n2") if arrival.message]
    evidence = [
        cite(arrival, describe_step(arrival), attribute="heard") for arrival in arrivals[::-1][:3]
    ]
    if any(word not in words for word in heard):
        text = f"n2's `heard` is {heard}, but the words that n1 has to say are {words}"
        return Violation(text, ["n2"], diagnosis="no-word", evidence=evidence)
    if Counter(heard) - Counter(words):
        return Violation(
            f"{text}, which repeats a word",
            ["n2"],
            hint="Has this number arrived before?",
            diagnosis="duplicate",
            evidence=evidence,
        )
    return Violation(
        f"{text}, which is out of order: n1 said {_quote(words[: len(heard)])}",
        ["n2"],
        hint="Buffer a word until the earlier ones arrive",
        diagnosis="early",
        evidence=evidence,
    )


@in_order.on_end
def _find_missing_words(past: Past) -> Violation | None:
    if not past.sent("n1"):
        return Violation(
            "n1 never sends anything",
            ["n1"],
            hint="Does your `start` call `super().start()`?",
            diagnosis="silent",
            evidence=cite_stall(past, "n1"),
        )
    heard = past.state["n2"]["heard"]
    if heard == _words_to_hear(past):
        return None
    words = heard if isinstance(heard, list) else []
    evidence = [past.cite("n2", "heard", f"n2 has heard {_quote(words)}")]
    next_number = len(words)
    arrivals = [
        step
        for step in past.steps("n2")
        if step.message and step.message.fields.get("number") == next_number
    ]
    evidence += [cite(arrival, describe_step(arrival)) for arrival in arrivals[:1]]
    hint = ""
    if arrivals and arrivals[0].seq < evidence[0].seq:
        hint = "After you deliver a word, check whether the next one has already arrived"
    text = f"n2 heard only {_quote(words)}, but n1 said {_quote(_words_to_hear(past))}"
    if _words_to_hear(past)[next_number : next_number + 1] == [""]:
        text += f". The text of word {next_number} is empty"
    return Violation(text, ["n2"], hint, evidence=evidence)


STEPS = (
    StepCheck("frames", ("read_frame",), Seeded(check_frames)),
    StepCheck(
        "order",
        ("FifoChat",),
        Part(
            "order",
            "The words are delivered in order",
            points=1,
            scenario=chat,
            rules=(in_order,),
            size=2,
            steps=200_000,  # for a receiver whose early words poll until it is their turn
            latency=(0.005, 0.025),
        ),
        lambda trace: (
            "n2 hears “I am not angry” in every run, and longer speeches in order too. TCP also "
            "numbers its data and buffers early arrivals."
        ),
        seeds=range(CHATS),
        shrinking=3000,  # ample for a short speech, and the long one is too costly to repeat
    ),
)
