"""asyncio's streams between simulated nodes: as TCP has them."""

import asyncio

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labkit import Cluster, LabkitError, Node, Trace
from labkit.engine.connection import DATA, SYN_ACK
from labkit.view.poster import poster_svg
from labkit.view.scene import moment
from tests.engine.streams.servers import echo, errors, notes, pair, silent


def test_lines_go_to_and_fro_and_the_trace_shows_each_segment():
    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        writer.write(b"hello\n")
        line = await reader.readline()
        node.note(f"{node.now:.2f} {line!r}")
        writer.close()
        await writer.wait_closed()

    cluster = pair(echo, client)
    cluster.run(5)
    # two round trips of 20 ms: to connect, and to be answered
    assert notes(cluster) == ["0.04 b'hello\\n'"]
    sent = [type(event.data).__name__ for event in cluster.trace.select("send")]
    assert sent[:4] == ["SYN", "SYN_ACK", "DATA", "DATA"]
    assert sent.count("FIN") == 2
    data = next(
        event.data for event in cluster.trace.select("send") if isinstance(event.data, DATA)
    )
    assert (data.data, data.to_port) == (b"hello\n", 8000)
    assert len(list(cluster.trace.select("deliver"))) == len(sent)


def test_each_end_knows_the_other_by_node_id():
    async def serve(node, reader, writer):
        node.note(f"{writer.get_extra_info('sockname')} {writer.get_extra_info('peername')[0]}")

    async def client(node):
        _, writer = await asyncio.open_connection("n1", 8000)
        node.note(f"{writer.get_extra_info('sockname')[0]} {writer.get_extra_info('peername')}")
        assert writer.get_extra_info("socket") is None

    cluster = pair(serve, client)
    cluster.run(1)
    assert notes(cluster) == ["n2 ('n1', 8000)", "('n1', 8000) n2"]


async def attempt(node, peer, port, *kinds):
    try:
        await asyncio.open_connection(peer, port)
    except kinds as error:
        node.note(f"{node.now:.2f} {type(error).__name__}")


def test_a_port_where_nobody_listens_refuses_after_a_round_trip():
    cluster = pair(silent, lambda node: attempt(node, "n1", 9999, ConnectionRefusedError))
    cluster.run(1)
    assert notes(cluster) == ["0.02 ConnectionRefusedError"]


@pytest.mark.parametrize("fault", [lambda c: c.crash("n1"), lambda c: c.partition(["n1"], ["n2"])])
def test_a_node_that_is_down_or_cut_off_does_not_answer(fault):
    cluster = pair(silent, lambda node: attempt(node, "n1", 8000, TimeoutError))
    fault(cluster)
    cluster.run(30)
    assert notes(cluster) == ["15.00 TimeoutError"]
    assert [event.time for event in cluster.trace.select("send")] == [0, 1, 3, 7]


def test_wait_for_bounds_an_attempt_to_connect_and_leaves_nothing_behind():
    async def client(node):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(asyncio.open_connection("n1", 8000), 0.5)
        node.note("given up")

    cluster = pair(silent, client)
    cluster.crash("n1")
    cluster.run(30)
    assert notes(cluster) == ["given up"]
    assert len(list(cluster.trace.select("send"))) == 1


def test_a_partition_delays_bytes_and_loses_none():
    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        for number in range(5):
            await node.sleep(1)
            writer.write(b"%d\n" % number)
        for _ in range(5):
            line = await reader.readline()
            node.note(f"{node.now > 7.5} {line!r}")

    cluster = pair(echo, client)
    cluster.run(2.5)
    cluster.partition(["n1"], ["n2"])
    cluster.run(5)
    cluster.heal()
    cluster.run(20)
    assert notes(cluster) == [
        "False b'0\\n'",
        "False b'1\\n'",
        *(f"True b'{n}\\n'" for n in (2, 3, 4)),
    ]
    assert any(event.data.again for event in cluster.trace.select("send"))


def test_a_peer_that_crashed_and_came_back_resets_the_connection_when_written_to():
    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        writer.write(b"one\n")
        await reader.readline()
        await node.sleep(3)
        writer.write(b"two\n")
        try:
            await reader.readline()
        except ConnectionResetError:
            node.note(f"{node.now:.1f} reset")
        with pytest.raises(ConnectionResetError):
            await writer.drain()

    cluster = pair(echo, client)
    cluster.run(1)
    cluster.restart("n1")
    cluster.run(5)
    assert notes(cluster) == ["3.1 reset"]
    assert errors(cluster) == []


def test_a_peer_that_stays_down_is_noticed_by_who_writes_and_by_nobody_else():
    async def client(node):
        _, writer = await asyncio.open_connection("n1", 8000)
        reader, _ = await asyncio.open_connection("n1", 8000)
        await node.sleep(1)
        waiting = asyncio.create_task(reader.read())
        writer.write(b"anybody?")
        while not writer.is_closing():
            await node.sleep(1)
        node.note(f"{node.now:.0f} {waiting.done()}")
        with pytest.raises(TimeoutError):
            await writer.wait_closed()

    cluster = pair(silent, client)
    cluster.run(0.5)
    cluster.crash("n1")
    cluster.run(200)
    assert notes(cluster) == ["104 False"]


def test_the_clients_of_a_node_that_crashes_are_served_again_after_its_restart():
    class Server(Node):
        async def start(self):
            async def handle(reader, writer):
                await echo(self, reader, writer)

            async with await asyncio.start_server(handle, port=8000) as server:
                await server.serve_forever()

    class Client(Node):
        async def start(self):
            self.answers = 0
            while True:
                try:
                    reader, writer = await asyncio.wait_for(asyncio.open_connection("n1", 8000), 2)
                    while True:
                        writer.write(b"x\n")
                        if not await asyncio.wait_for(reader.readline(), 2):
                            break
                        self.answers += 1
                        await asyncio.sleep(0.5)
                except (OSError, TimeoutError) as error:
                    self.note(type(error).__name__)
                    await asyncio.sleep(0.5)

    cluster = Cluster(nodes={"n1": Server, "n2": Client}, seed=3)
    cluster.run(3)
    before = cluster.nodes["n2"].answers
    cluster.crash("n1")
    cluster.run(5)
    down = cluster.nodes["n2"].answers
    cluster.restart("n1")
    cluster.run(5)
    assert before >= 5 and down - before <= 1 and cluster.nodes["n2"].answers >= down + 4
    assert "TimeoutError" in notes(cluster)
    assert errors(cluster) == []


def test_half_close_lets_the_other_direction_go_on():
    async def serve(node, reader, writer):
        everything = await reader.read()
        writer.write(everything[::-1])
        writer.close()

    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        writer.write(b"abc")
        writer.write_eof()
        with pytest.raises(RuntimeError, match="write_eof"):
            writer.write(b"more")
        node.note((await reader.read()).decode())
        node.note(str(reader.at_eof()))

    cluster = pair(serve, client)
    cluster.run(5)
    assert notes(cluster) == ["cba", "True"]


def test_drain_waits_for_a_reader_that_does_not_read():
    async def serve(node, reader, writer):
        await node.sleep(10)
        node.note(f"read {len(await reader.read())}")

    async def client(node):
        _, writer = await asyncio.open_connection("n1", 8000)
        for _ in range(100):
            writer.write(b"x" * 10_000)
            await writer.drain()
            if not hasattr(node, "stuck") and node.now > 9:
                node.stuck = writer.transport.get_write_buffer_size()
        node.note(f"{node.now > 10}")
        writer.close()

    cluster = pair(serve, client)
    cluster.run(9)
    on_its_way = sum(
        len(event.data.data)
        for event in cluster.trace.select("send")
        if isinstance(event.data, DATA)
    )
    assert 150_000 < on_its_way < 300_000  # the reader's two buffers, and no more
    cluster.run(60)
    assert notes(cluster) == ["True", "read 1000000"]


def test_closing_with_something_unread_resets_the_peer():
    async def serve(node, reader, writer):
        await reader.read(1)
        await node.sleep(1)
        writer.close()

    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        for _ in range(60):
            writer.write(b"x" * 10_000)
        try:
            await reader.read()
        except ConnectionResetError as error:
            node.note(str(error))

    cluster = pair(serve, client)
    cluster.run(5)
    assert notes(cluster) == ["[Errno 104] Connection reset by peer: n1 port 8000"]


def test_a_server_closes_and_waits_for_its_connections():
    class Server(Node):
        async def start(self):
            async def handle(reader, writer):
                await reader.read()
                writer.close()

            server = await asyncio.start_server(handle, "n1", 0)
            self.port = server.sockets[0].getsockname()[1]
            with pytest.raises(OSError, match="already in use"):
                await asyncio.start_server(handle, None, self.port)
            async with server:
                assert server.is_serving()
                await self.sleep(1)
            self.note(f"{self.now:.1f} {server.is_serving()}")

    class Client(Node):
        async def start(self):
            await self.sleep(0.5)
            _, writer = await asyncio.open_connection("n1", 49153 + 1000)
            await self.sleep(2)
            writer.close()
            await attempt(self, "n1", 49153 + 1000, ConnectionRefusedError)

    cluster = Cluster(nodes={"n1": Server, "n2": Client}, latency=0.01)
    cluster.run(0.1)
    assert cluster.nodes["n1"].port == 50153
    cluster.run(10)
    assert sorted(notes(cluster)) == ["2.5 False", "2.54 ConnectionRefusedError"]


@pytest.mark.parametrize(
    ("call", "reason"),
    [
        (lambda: asyncio.open_connection("n7", 80), "no such node"),
        (lambda: asyncio.open_connection("n1", "http"), "a port must be an integer"),
        (lambda: asyncio.open_connection("n1", 443, ssl=True), "create_connection(ssl=...)"),
        (lambda: asyncio.start_server(silent, "n1", 80), "n2 cannot listen as 'n1'"),
        (lambda: asyncio.start_server(silent, port=99999), "a port must be an integer"),
    ],
)
def test_what_cannot_be_connected_is_refused_with_a_reason(call, reason):
    async def client(node):
        with pytest.raises(LabkitError) as caught:
            await call()
        node.note(str(caught.value))

    cluster = pair(silent, client)
    cluster.run(1)
    assert reason in notes(cluster)[0]


def test_a_connection_to_oneself_and_by_localhost():
    class Alone(Node):
        async def start(self):
            await asyncio.start_server(lambda r, w: echo(self, r, w), "localhost", 8000)
            for name in ("n1", "localhost", "127.0.0.1"):
                reader, writer = await asyncio.open_connection(name, 8000)
                writer.write(b"me\n")
                self.note((await reader.readline()).decode())

    cluster = Cluster(Alone, size=1)
    cluster.run(2)
    assert notes(cluster) == ["me\n"] * 3


@settings(max_examples=25)
@example(sizes=[1, 1, 1, 1, 16385, 35000], loss=0.3, cuts=[], seed=999)
@given(
    sizes=st.lists(st.integers(1, 60_000), min_size=1, max_size=12),
    loss=st.sampled_from([0.0, 0.1, 0.3]),
    cuts=st.lists(st.tuples(st.floats(0.01, 3), st.floats(0.01, 3), st.booleans()), max_size=4),
    seed=st.integers(0, 1000),
)
def test_whatever_the_network_does_every_byte_arrives_once_and_in_order(sizes, loss, cuts, seed):
    pieces = [bytes((n * 7 + i) % 251 for i in range(size)) for n, size in enumerate(sizes)]
    got = bytearray()
    back = bytearray()

    async def serve(node, reader, writer):
        while data := await reader.read(5000):
            got.extend(data)
            writer.write(data)
            await writer.drain()
        writer.close()

    async def client(node):
        await node.sleep(0.001)
        reader, writer = await asyncio.open_connection("n1", 8000)

        async def send():
            for piece in pieces:
                writer.write(piece)
                await writer.drain()
                await node.sleep(0.05)
            writer.write_eof()

        sending = asyncio.create_task(send())
        back.extend(await reader.read())
        await sending
        writer.close()
        node.note("done")
        node.done = True

    cluster = pair(serve, client, seed=seed, latency=(0.001, 0.08))
    cluster.run(0.001)
    cluster.link(loss=loss)
    for wait, length, one_way in cuts:
        cluster.run(wait)
        cluster.link("n1", "n2", cut=True, one_way=one_way)
        cluster.run(length)
        cluster.heal()
    cluster.run(until=lambda c: len(c.nodes) < 2 or hasattr(c.nodes["n2"], "done"), limit=2000)
    if notes(cluster) == ["done"]:
        assert bytes(got) == bytes(back) == b"".join(pieces)
    else:
        # four tries to connect may all be lost, and nine tries of one segment: never is a wrong
        # byte handed on
        assert b"".join(pieces).startswith(bytes(got)) and bytes(got).startswith(bytes(back))
        # none if the one who gave up had closed already
        assert all("Timeout" in error for error in errors(cluster))


def test_segments_fly_in_the_picture():
    async def client(node):
        reader, writer = await asyncio.open_connection("n1", 8000)
        writer.write(b"hello\n")
        await reader.readline()

    cluster = pair(echo, client, latency=0.1)
    cluster.run(0.25)
    document = cluster.trace.document()
    now = moment(document)
    assert [(flight.name, flight.source, flight.target) for flight in now.flights] == [
        ("DATA", "n2", "n1")
    ]
    assert "DATA from n2 to n1" in poster_svg(document, now)
    last = max(cluster.trace.select("deliver"), key=lambda event: event.seq)
    assert isinstance(cluster.trace.message(last), SYN_ACK)
    assert len(Trace.from_document(document)) == len(cluster.trace)
