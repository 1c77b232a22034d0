"""The tasks, guarantees and problems of the unit on sockets."""

import asyncio

import pytest

from labkit import Cluster, Node
from tests.harness.audit import in_audit
from tests.harness.loops import no_running_loop
from tests.harness.units import judge, passes, rejection, solved, violations
from notebooks.support.sockets import diagrams

ONE_BYTE = """
async def read_frame(reader):
    header = await reader.readexactly(4)
    return json.loads(await reader.readexactly(header[3]))
"""
DISCARDS_EARLY_WORDS = """
class FifoChat(Chat):
    @on(Word)
    def word(self, msg, sender):
        if msg.number == len(self.heard):
            self.heard.append(msg.text)
"""


def test_reading_one_byte_of_the_length_is_rejected():
    async def judge_in_a_loop():  # a stream needs an event loop, which a kernel has
        return rejection("sockets", "frames", ONE_BYTE)

    with no_running_loop():
        assert "four bytes" in asyncio.run(judge_in_a_loop())


@pytest.mark.usefixtures("slow")
def test_the_step_and_the_search_catch_a_receiver_without_a_buffer():
    assert "heard only" in rejection("sockets", "order", DISCARDS_EARLY_WORDS)
    assert "heard only" in violations("sockets", DISCARDS_EARLY_WORDS)


@pytest.mark.usefixtures("slow")
def test_words_are_delivered_as_in_the_worked_answer():
    names = solved("sockets")
    cluster = Cluster(nodes={"n1": Node, "n2": names["FifoChat"]})
    cluster.start()
    heard = []
    for number in (2, 0, 2, 3, 1, 0):
        cluster.send("n1", "n2", names["Word"](number, str(number)))
        cluster.run(0.1)
        heard.append("".join(cluster.nodes["n2"].heard))
    assert heard == ["", "0", "0", "0", "0123", "0123"]


async def order_over_breaking_connection(breaks: str, attempts: int) -> tuple[list, list]:
    """Order tea from a café whose first connection breaks "before" or "after" the execution.

    Returns:
        The orders that the café executed, and the outcome of each attempt for the guest.
    """
    names = solved("sockets")
    frame = names["frame"]
    read_frame = names["read_frame"]
    executed = []
    outcomes = []

    async def serve(reader, writer):
        order = await read_frame(reader)
        if outcomes:  # this is a later connection
            executed.append(order)
            writer.write(frame("ready"))
        elif breaks == "after":
            executed.append(order)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        while len(outcomes) < attempts and "ready" not in outcomes:
            reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
            writer.write(frame("tea"))
            try:
                outcomes.append(await read_frame(reader))
            except asyncio.IncompleteReadError:
                outcomes.append("closed")
            writer.close()
            await writer.wait_closed()
    return executed, outcomes


def test_an_order_that_is_resent_on_a_new_connection_is_executed_twice():
    with no_running_loop():
        executed, outcomes = asyncio.run(order_over_breaking_connection("after", attempts=3))
    assert outcomes == ["closed", "ready"]
    assert executed == ["tea", "tea"]


@pytest.mark.parametrize(("breaks", "expected"), [("before", []), ("after", ["tea"])])
def test_a_guest_who_does_not_resend_cannot_tell_whether_the_order_was_executed(breaks, expected):
    with no_running_loop():
        executed, outcomes = asyncio.run(order_over_breaking_connection(breaks, attempts=1))
    assert outcomes == ["closed"]
    assert executed == expected


@pytest.mark.parametrize(
    ("shop", "free", "confirmed"),
    [("SynchronousShop", 0.375, 0.375), ("AsynchronousShop", 0.075, 0.175)],
)
@pytest.mark.usefixtures("slow")
def test_the_orders_of_a_shop_take_as_long_as_the_text_says(shop, free, confirmed):
    names = solved("sockets")
    trace = diagrams.run_orders(names[shop], names["ConfirmingWarehouse"])
    (last_line,) = trace.select("note")
    _, _, last_confirmation = trace.select("deliver", node="shop")
    assert last_line.time == pytest.approx(free)
    assert last_confirmation.time == pytest.approx(confirmed)


SKIPS_EMPTY_ORDERS = """
async def read_frame(reader):
    length = int.from_bytes(await reader.readexactly(4))
    return json.loads(await reader.readexactly(length)) or await read_frame(reader)
"""
IGNORES_EQUAL_TEXTS = """
class FifoChat(FifoChat):
    def word(self, msg, sender):
        if msg.text not in self.heard + list(self.early.values()):
            super().word(msg, sender)
"""
SMALL_BUFFER = """
class FifoChat(FifoChat):
    def word(self, msg, sender):
        if msg.number < len(self.heard) + 20:
            super().word(msg, sender)
"""
READS_IN_A_LOOP = """
async def read_frame(reader):
    length = int.from_bytes(await reader.readexactly(4))
    body = b""
    while len(body) < length:
        piece = await reader.read(length - len(body))
        if not piece:
            raise asyncio.IncompleteReadError(body, length)
        body += piece
    return json.loads(body)
"""
WAITS_FOR_ITS_TURN = """
class FifoChat(Chat):
    @on(Word)
    async def word(self, msg, sender):
        while len(self.heard) < msg.number:
            await self.sleep(0.01)
        if len(self.heard) == msg.number:
            self.heard.append(msg.text)
"""
SHARES_A_BUFFER = """
buffer = bytearray()

async def read_frame(reader):
    while len(buffer) < 4:
        buffer.extend(await reader.read(1000))
    (length,) = struct.unpack(">I", buffer[:4])
    while len(buffer) < 4 + length:
        buffer.extend(await reader.read(1000))
    body = bytes(buffer[4 : 4 + length])
    del buffer[: 4 + length]
    return json.loads(body)
"""
READS_PAST_THE_END = """
async def read_bytes(reader, count):
    data = b""
    while len(data) < count:
        data += await reader.read(count - len(data))
    return data

async def read_frame(reader):
    return json.loads(await read_bytes(reader, int.from_bytes(await read_bytes(reader, 4))))
"""
HIDES_THE_END = """
async def read_frame(reader):
    try:
        header = await reader.readexactly(4)
    except asyncio.IncompleteReadError:
        return None
    return json.loads(await reader.readexactly(int.from_bytes(header)))
"""
HIDES_A_BROKEN_FRAME = """
async def read_frame(reader):
    length = int.from_bytes(await reader.readexactly(4))
    try:
        return json.loads(await reader.readexactly(length))
    except asyncio.IncompleteReadError:
        return None
"""
WAITS_FOR_A_LOST_BODY = """
async def read_frame(reader):
    length = int.from_bytes(await reader.readexactly(4))
    body = b""
    while len(body) < length:
        body += await reader.read(length - len(body))
    return json.loads(body)
"""
DROPS_THE_LAST_ORDER = """
async def read_frame(reader):
    body = await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
    if reader.at_eof():
        raise asyncio.IncompleteReadError(body, None)
    return json.loads(body)
"""
SIGNED_LENGTH = """
async def read_frame(reader):
    (length,) = struct.unpack(">i", await reader.readexactly(4))
    return json.loads(await reader.readexactly(length))
"""
DECODES_TWICE = """
async def read_frame(reader):
    message = json.loads(await reader.readexactly(int.from_bytes(await reader.readexactly(4))))
    try:
        return json.loads(message)
    except TypeError, ValueError:
        return message
"""
STALLS_AT_AN_EMPTY_TEXT = """
class FifoChat(FifoChat):
    def word(self, msg, sender):
        self.early[msg.number] = msg.text
        while text := self.early.get(len(self.heard)):
            self.heard.append(text)
"""
CLEARS_ITS_BUFFER_DAILY = """
class FifoChat(FifoChat):
    def start(self):
        super().start()
        self.every(86_400, self.tidy)

    def tidy(self):
        self.early.clear()
"""
BUFFERS_256_WORDS = """
class FifoChat(FifoChat):
    def word(self, msg, sender):
        if msg.number < len(self.heard) + 256:
            super().word(msg, sender)
"""
DELIVERS_RECURSIVELY = """
class FifoChat(FifoChat):
    def word(self, msg, sender):
        if msg.number > len(self.heard):
            self.early[msg.number] = msg
        elif msg.number == len(self.heard):
            self.heard.append(msg.text)
            if msg.number + 1 in self.early:
                self.word(self.early.pop(msg.number + 1), sender)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("frames", ONE_BYTE.replace("header[3]", "int.from_bytes(header[1:])"), "four bytes"),
        ("frames", SKIPS_EMPTY_ORDERS, "still waiting"),
        ("order", IGNORES_EQUAL_TEXTS, "heard only"),
        ("order", SMALL_BUFFER, "heard only"),
        ("frames", SHARES_A_BUFFER, "two guests"),
        ("frames", READS_PAST_THE_END, "keeps calling"),
        ("frames", HIDES_THE_END, "returns None"),
        in_audit("frames", HIDES_A_BROKEN_FRAME, "in the middle of a frame"),
        in_audit("frames", WAITS_FOR_A_LOST_BODY, "keeps calling"),
        in_audit("frames", DROPS_THE_LAST_ORDER, "a whole frame"),
        in_audit("frames", SIGNED_LENGTH, "no sign"),
        in_audit("frames", DECODES_TWICE, "returned [7]"),
        in_audit("order", STALLS_AT_AN_EMPTY_TEXT, "is empty"),
        in_audit("order", CLEARS_ITS_BUFFER_DAILY, "heard only"),
        in_audit("order", BUFFERS_256_WORDS, "heard only"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("sockets", step, code)


DELIVERS_ON_A_TIMER = """
class FifoChat(Chat):
    def start(self):
        super().start()
        self.buffer = []
        self.expected = 0
        self.every(0.01, self.flush)

    @on(Word)
    def word(self, msg, sender):
        self.buffer.append(msg)

    def flush(self):
        for word in sorted(self.buffer, key=lambda w: w.number):
            if word.number == self.expected:
                self.heard.append(word.text)
                self.expected += 1
        self.buffer = [w for w in self.buffer if w.number >= self.expected]
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("frames", READS_IN_A_LOOP),
        ("order", WAITS_FOR_ITS_TURN),
        in_audit("order", DELIVERS_RECURSIVELY),
        in_audit("order", DELIVERS_ON_A_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("sockets", step, code)
    assert passes(card), card.text


CAPPED = """
async def read_frame(reader):
    (length,) = struct.unpack(">I", await reader.readexactly(4))
    if length > {cap}:
        raise {error}("too long")
    return json.loads(await reader.readexactly(length))
"""


@pytest.mark.parametrize(
    ("cap", "error"), [(2**20, "ValueError"), (2**16, "ConnectionError"), (4096, "AssertionError")]
)
def test_a_frames_length_may_have_a_cap(cap, error):
    card = judge("sockets", "frames", CAPPED.format(cap=cap, error=error))
    assert passes(card), card.text


def test_a_tiny_cap_is_told_how_much_to_allow():
    verdict = rejection("sockets", "frames", CAPPED.format(cap=100, error="ValueError"))
    assert "allow at least 1,000 bytes" in verdict
