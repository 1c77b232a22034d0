"""The guarantees, the small Dynamo and the problems of the unit on quorums."""

import pytest

from labkit import Cluster
from labkit.catalog import import_file
from labkit.protocols import chain_replication as chain
from labkit.protocols.sessions import Get, Put
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, rematch, solved, violations

SHORTCUT = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        gates = await self.ask(3, Read())
        gate = max(gates, key=lambda gate: gate.version)
        if gates.count(gate) < {enough}:
            await self.ask({write_back}, gate)
        return gate
"""


def two_reads(code, updated):
    """Return what is read after a partial write, first at the first servers, then at the last."""
    names = solved("quorums", code)
    servers = names["SERVERS"]
    phones = dict.fromkeys(("first", "last"), names["LinearizablePhone"])
    cluster = Cluster(nodes=dict.fromkeys(servers, names["Server"]) | phones, latency=0.01)
    for position, server in enumerate(servers):
        # Ann's write-back reaches a server only long after the one before it has replied.
        cluster.link("first", server, latency=3.0**position)
        cluster.link("last", server, latency=0.01 * (len(servers) - position))
    for server in updated:
        cluster.client("Dora").call(server, names["Gate"](version=2, number=40))
    ann = cluster.client("Ann")
    return [ann.call(phone, names["Read"](), timeout=1000).number for phone in phones]


@pytest.mark.parametrize(("write_back", "expected"), [(4, [40, 12]), (5, [40, 40])])
def test_problem_1_a_write_back_needs_five_of_seven_servers(write_back, expected):
    code = SHORTCUT.format(enough=4, write_back=write_back) + "SERVERS += ['n6', 'n7']"
    assert two_reads(code, updated=["n1"]) == expected


@pytest.mark.usefixtures("slow")
def test_problem_2_two_equal_replies_do_not_replace_the_write_back():
    code = SHORTCUT.format(enough=2, write_back=3)
    assert two_reads(code, updated=["n1", "n2"]) == [40, 12]
    assert "then Bob's phone shows" in rejection("quorums", "write back", code)


@pytest.mark.usefixtures("slow")
def test_three_equal_replies_replace_the_write_back():
    assert passes(judge("quorums", "write back", SHORTCUT.format(enough=3, write_back=3)))


def test_a_sloppy_write_is_missed_and_then_reaches_every_replica():
    dynamo = import_file(COURSE.unit("quorums"), "dynamo")
    cluster, bobs_gate = dynamo.split_airport()
    assert bobs_gate == 12
    *_, confirmed = cluster.trace.select("state", node="dora")
    assert confirmed.time < next(cluster.trace.select("send", node="bob")).time
    assert [cluster.nodes[id].gate for id in dynamo.HOMES] == [40, 40, 40]
    assert not any(cluster.nodes[id].hints for id in dynamo.STAND_INS)


def test_a_stand_in_without_a_copy_counts_towards_a_read_quorum():
    dynamo = import_file(COURSE.unit("quorums"), "dynamo")
    cluster = Cluster(nodes=dynamo.SERVERS | {"bob": dynamo.SloppyPhone}, latency=dynamo.LATENCY)
    bob = cluster.client("Bob")
    cluster.crash("n1")
    cluster.crash("n2")
    assert bob.call("bob", dynamo.Read()).number == 12
    cluster.crash("n3")
    assert bob.call("bob", dynamo.Read()) == dynamo.NotFound()


@pytest.mark.usefixtures("slow")
def test_the_search_finds_a_missing_write_back():
    assert "stale gate" in violations(
        "quorums", "class LinearizablePhone(QuorumPhone): pass", depth=0.1
    )


@pytest.mark.usefixtures("slow")
def test_a_phone_that_would_crash_on_the_later_slow_links_is_rejected():
    code = """
class QuorumPhone(QuorumPhone):
    async def newest(self):
        return await asyncio.wait_for(super().newest(), 2.2)
"""
    assert "TimeoutError" in rejection("quorums", "ask enough", code)


FORGETS = "a server that forgets"
TWO_REPLIES = """
class QuorumPhone(Phone):
    async def newest(self):
        return max(await self.ask(2, Read()), key=lambda gate: gate.version)
"""


def delays(message, *servers):
    return [("delay", f"{message} {server}", 8.0) for server in servers]


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("the wrong gate", 0, delays("dora Gate", "n5"), "has read from n1, and shows gate 40"),
        ("the wrong gate", 0, delays("dora Gate", "n1", "n2", "n3"), "her announcement too"),
        ("back to gate 12", 0, delays("ann Read", "n5"), "She must see 40 first"),
        ("back to gate 12", 0, delays("ann Read", "n4", "n5"), "Bob's phone has read from n1"),
        (FORGETS, 0, [NEXT, ("restart", "n1")], "It got that from n2"),
        (FORGETS, 1, [*delays("dora Gate", "n1", "n2"), NEXT, ("restart", "n3")], "on its disk"),
        (FORGETS, 0, [*delays("dora Gate", "n1", "n2"), ("restart", "n3")], "nothing to forget"),
        (FORGETS, 0, [NEXT, ("run", 1.5), ("restart", "n1")], "n1, which had replied before"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_is_lost(name, goal, moves, reason):
    assert reason in play("quorums", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_second_reply_stops_only_the_replayed_attack():
    code = TWO_REPLIES
    assert rematch("quorums", "ask enough", code).kind == "stopped"
    assert "which is older" in rejection("quorums", "ask enough", code)


@pytest.mark.usefixtures("slow")
def test_an_occasional_write_back_stops_only_the_replayed_attack():
    code = SHORTCUT.format(enough=2, write_back=3)
    assert rematch("quorums", "write back", code).kind == "stopped"
    assert "which is older" in rejection("quorums", "write back", code)


@pytest.mark.parametrize(("serial", "expected"), [(None, "1"), (1, "2")])
def test_a_chain_applies_a_retried_write_twice_unless_it_is_numbered(serial, expected):
    nodes = {"n0": chain.Master} | dict.fromkeys(("n1", "n2", "n3"), chain.Server)
    cluster = Cluster(nodes=nodes, latency=0.01)
    write = Put(key="x", value="1", serial=serial)
    cluster.client("A").invoke("n1", write, timeout=0.5)
    cluster.run(0.035)  # The tail has applied the write, but the head has not heard so.
    cluster.crash("n1")
    cluster.run(1.0)
    assert cluster.client("B").call("n3", Get(key="x")).value == "1"
    cluster.client("B").call("n2", Put(key="x", value="2", serial=1))
    cluster.client("A").call("n2", write)
    assert cluster.client("B").call("n3", Get(key="x")).value == expected


TAKES_WHAT_HAS_ARRIVED = """
class QuorumPhone(Phone):
    async def newest(self):
        calls = [asyncio.create_task(self.call(id, Read(), timeout=None)) for id in SERVERS]
        done, _ = await asyncio.wait(calls, timeout=5)
        return max((call.result() for call in done), key=lambda gate: gate.version)
"""
EXPECTS_TWO_VERSIONS = """
class QuorumPhone(Phone):
    async def newest(self):
        first, *others = await self.ask(3, Read())
        return next((gate for gate in others if gate.version > first.version), first)
"""
STOPS_WAITING = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        gate = await super().newest()
        await asyncio.wait([asyncio.create_task(self.ask(3, gate))], timeout=5)
        return gate
"""
COMPARES_NUMBERS = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        gate = await super().newest()
        if gate.number != getattr(self, "gate", None):
            await self.ask(3, gate)
        return gate
"""
READS_UNTIL_ALL_AGREE = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        gates = await self.ask(3, Read())
        while gates.count(gates[0]) < 3:
            gates = await self.ask(3, max(gates, key=lambda gate: gate.version))
        return gates[0]
"""
NOTES_A_WRITE_BACK_TOO_EARLY = """
class LinearizablePhone(QuorumPhone):
    written_back = 0

    async def newest(self):
        gate = await super().newest()
        if gate.version > self.written_back:
            self.written_back = gate.version
            await self.ask(3, gate)
        return gate
"""
SHARES_ITS_REPLIES = """
class QuorumPhone(Phone):
    async def newest(self):
        self.gates = []
        self._calls = [asyncio.create_task(self.collect(server)) for server in SERVERS]
        while len(self.gates) < 3:
            await self.sleep(0.5)
        return max(self.gates, key=lambda gate: gate.version)

    async def collect(self, server):
        gate = await self.call(server, Read(), timeout=None)
        self.gates.append(gate)
"""
GIVES_UP = """
class QuorumPhone(QuorumPhone):
    async def newest(self):
        return await asyncio.wait_for(super().newest(), 3600)
"""
REUSES_A_RECENT_READ = """
class QuorumPhone(QuorumPhone):
    read_at = -1

    async def newest(self):
        if self.now > self.read_at + 0.5:
            self.recent = await super().newest()
            self.read_at = self.now
        return self.recent
"""
JOINS_A_READ = """
class QuorumPhone(QuorumPhone):
    _read = None

    async def newest(self):
        if self._read is None or self._read.done():
            self._read = asyncio.create_task(super().newest())
        return await self._read
"""
SHARES_ITS_GATE = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        self.found = await super().newest()
        await self.ask(3, self.found)
        return self.found
"""
WRITES_BACK_TO_ITS_QUORUM = """
class LinearizablePhone(QuorumPhone):
    async def read_from(self, server):
        return server, await self.call(server, Read(), timeout=None)

    async def newest(self):
        reads = asyncio.as_completed([self.read_from(server) for server in SERVERS])
        gates = dict([await next(reads) for _ in range(3)])
        gate = max(gates.values(), key=lambda gate: gate.version)
        await asyncio.gather(*[self.call(server, gate, timeout=None) for server in gates])
        return gate
"""
POLLS_FOR_REPLIES = """
class QuorumPhone(Phone):
    async def newest(self):
        calls = [asyncio.create_task(self.call(id, Read(), timeout=None)) for id in SERVERS]
        while sum(call.done() for call in calls) < 3:
            await self.sleep(0.01)
        return max((call.result() for call in calls if call.done()), key=lambda gate: gate.version)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit("ask enough", TAKES_WHAT_HAS_ARRIVED, "Eve's phone shows"),
        in_audit("ask enough", EXPECTS_TWO_VERSIONS, "which is older"),
        in_audit("write back", STOPS_WAITING, "Eve's phone has shown"),
        ("write back", COMPARES_NUMBERS, "which is older"),
        in_audit("write back", NOTES_A_WRITE_BACK_TOO_EARLY, "which is older"),
        in_audit("ask enough", SHARES_ITS_REPLIES, "which is older"),
        in_audit("ask enough", GIVES_UP, "TimeoutError"),
        in_audit("ask enough", REUSES_A_RECENT_READ, "which is older"),
        in_audit("ask enough", JOINS_A_READ, "then Eve's phone shows"),
        in_audit("write back", STOPS_WAITING.replace("=5", "=3600"), "Eve's phone has shown"),
        in_audit("write back", SHARES_ITS_GATE, "then Bob's phone shows"),
        in_audit("write back", WRITES_BACK_TO_ITS_QUORUM, "does not reply"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("quorums", step, code)


REPLIES_ON_A_TIMER = """
class QuorumPhone(QuorumPhone):
    def start(self):
        self._open = []
        self.every(0.1, self.finish)

    async def newest(self):
        shown = asyncio.Event()
        self._open.append((asyncio.create_task(super().newest()), shown))
        read = self._open[-1][0]
        await shown.wait()
        return read.result()

    def finish(self):
        for read, shown in self._open:
            if read.done():
                shown.set()
        self._open = [(read, shown) for read, shown in self._open if not read.done()]
"""
READS_AGAIN_AFTER_WRITING = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        while True:
            gates = await self.ask(3, Read())
            best = max(gates, key=lambda g: g.version)
            if all(g.version == best.version for g in gates):
                return best
            await self.ask(3, best)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        in_audit("write back", READS_UNTIL_ALL_AGREE),
        in_audit("ask enough", POLLS_FOR_REPLIES),
        in_audit("ask enough", REPLIES_ON_A_TIMER),
        in_audit("write back", READS_AGAIN_AFTER_WRITING),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("quorums", step, code)
    assert passes(card), card.text
