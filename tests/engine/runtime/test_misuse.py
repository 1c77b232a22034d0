"""A faulty node program gets a helpful error, crashes alone, and leaves the kernel usable."""

import asyncio
import contextlib
from collections import deque

import pytest

from labkit import (
    BudgetExceeded,
    Cluster,
    HandlerError,
    LabkitError,
    Message,
    Node,
    NodeDown,
    NodeError,
    UnknownNode,
    on,
)
from labkit.engine.runtime import watchdog
from labkit.engine.stdlib import restrictions
from tests.engine.doubler import Answer, Ask, Caller, Doubler, kinds, pair


def test_only_plain_data_can_be_stored_on_disk():
    class Keeper(Node):
        def start(self):
            self.disk["me"] = {"node": self}

    cluster = Cluster(Keeper, size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(0)
    assert "disk['me']['node'] is a Keeper; only data can be stored" in str(raised.value)


def test_an_error_crashes_its_node_and_shows_the_students_line():
    class Buggy(Node):
        def start(self):
            self.after(0.5, self.divide)

        def divide(self):
            return 1 / 0

    cluster = Cluster(nodes={"n1": Buggy, "n2": Doubler})
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert not cluster.up("n1")
    assert cluster.up("n2")
    (error,) = kinds(cluster, "error")
    assert error.data["error"] == "ZeroDivisionError: division by zero"
    assert error.data["where"].endswith("in divide")
    assert kinds(cluster, "crash")[0].data == "error"
    printed = str(raised.value)
    assert "n1 crashed at 0.500 s" in printed
    assert "return 1 / 0" in printed
    assert "labkit/engine" not in printed


@pytest.mark.parametrize("style", ["await", "task", "group"])
def test_an_error_in_a_coroutine_crashes_its_node_too(style):

    class Buggy(Node):
        async def start(self):
            if style == "await":
                await self.work()
            elif style == "task":
                self._task = asyncio.create_task(self.work())
            else:
                async with asyncio.TaskGroup() as group:
                    group.create_task(self.work())

        async def work(self):
            await asyncio.sleep(0.1)
            raise RuntimeError("boom")

    cluster = Cluster(Buggy, size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert not cluster.up("n1")
    assert "boom" in str(raised.value)


def test_a_caught_exception_of_a_task_does_not_crash_the_node():

    class Careful(Node):
        async def start(self):
            self.caught = False
            task = asyncio.create_task(self.work())
            try:
                await task
            except RuntimeError:
                self.caught = True

        async def work(self):
            await asyncio.sleep(0.1)
            raise RuntimeError("boom")

    cluster = Cluster(Careful, size=1)
    cluster.run(1.0)
    assert cluster.nodes["n1"].caught


def test_sys_exit_in_a_node_is_a_crash_of_the_node_only():
    import sys

    class Quitter(Node):
        def start(self):
            sys.exit(3)

    cluster = Cluster(Quitter, size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert not cluster.up("n1")
    assert "SystemExit" in str(raised.value)


def test_a_message_without_a_handler_is_an_error_that_names_it():
    class Deaf(Node):
        @on(Answer)
        def answer(self, msg, sender):
            pass

    class Sender(Node):
        def start(self):
            self.send("n2", Ask(n=1))

    with pytest.raises(NodeError) as raised:
        pair(Sender, Deaf).run(1.0)
    assert "Deaf has no handler for Ask (it handles Answer): add a method with @on(Ask)" in str(
        raised.value
    )


def test_a_redefined_message_class_is_explained():
    old = Ask

    class Server(Node):
        @on(old)
        def ask(self, msg, sender):
            pass

    new = type("Ask", (Message,), {"__annotations__": {"n": int}, "__module__": __name__})

    class Sender(Node):
        def start(self):
            self.send("n2", new(n=1))

    with pytest.raises(NodeError) as raised:
        pair(Sender, Server).run(1.0)
    assert "run the cell that defines Server again" in str(raised.value)


def test_a_wrong_handler_signature_is_refused_at_definition():
    with pytest.raises(
        HandlerError,
        match=(
            r"the handler ask\(self, msg\) cannot be called: "
            r"a handler must take \(self, msg, sender\)"
        ),
    ):

        class Wrong(Node):
            @on(Ask)
            def ask(self, msg):
                pass

    with pytest.raises(HandlerError, match="two handlers for Ask"):

        class Twice(Node):
            @on(Ask)
            def ask(self, msg, sender):
                pass

            @on(Ask)
            def again(self, msg, sender):
                pass

    with pytest.raises(HandlerError, match="pass the class of the messages"):
        on("Ask")


def test_a_handler_that_returns_a_non_message_gets_an_error():
    class Odd(Node):
        @on(Ask)
        def ask(self, msg, sender):
            return msg.n

    with pytest.raises(NodeError) as raised:
        pair(Caller, Odd).run(2.0)
    assert "a handler returned 21: it must return None, or a Message" in str(raised.value)
    assert "return msg.n" in str(raised.value)


def test_a_reply_that_cannot_be_sent_is_blamed_on_its_return_statement():
    class Vague(Node):
        @on(Ask)
        async def ask(self, msg, sender):
            if msg.n < 0:
                return
            return Answer(None)

    with pytest.raises(NodeError) as raised:
        pair(Caller, Vague).run(2.0)
    assert "return Answer(None)" in str(raised.value)


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (
            lambda node: node.send("n9", Ask(n=1)),
            "n1 cannot send to 'n9': no such node; the nodes are n1, n2",
        ),
        (lambda node: node.send("n2", {"n": 1}), "only a Message can be sent, not 'dict'"),
        (lambda node: node.after("1", node.start), "must be a number of seconds"),
        (lambda node: node.after(1, node.start()), "without parentheses"),
        (lambda node: node.every(0, node.start), "positive number"),
    ],
)
def test_misuse_of_the_node_api_is_explained(wrong, words):
    class Clumsy(Node):
        def start(self):
            if getattr(self, "begun", False):
                return
            self.begun = True
            wrong(self)

    cluster = pair(Clumsy)
    with pytest.raises(NodeError) as raised:
        cluster.run(0.1)
    assert words in str(raised.value)


def test_unknown_ids_and_invalid_cluster_arguments_are_refused():
    cluster = Cluster(Doubler, size=2)
    with pytest.raises(NodeDown, match="has not started"):
        cluster.nodes["n1"]
    cluster.run(0)
    for call in (
        cluster.crash,
        cluster.restart,
        cluster.up,
        lambda id: cluster.nodes[id],
        cluster.link,
        cluster.clock,
    ):
        with pytest.raises(UnknownNode, match="no node 'n7' in this cluster; the nodes are n1, n2"):
            call("n7")
    with pytest.raises(LabkitError, match="twice"):
        cluster.partition({"n1"}, ["n2", "n2"])
    with pytest.raises(LabkitError, match="between 0 and 1"):
        cluster.link("n1", "n2", loss=3)
    with pytest.raises(LabkitError, match="no setting 'lost'"):
        cluster.link("n1", "n2", lost=0.3)
    with pytest.raises(LabkitError, match="number of nodes is missing"):
        Cluster(Doubler)
    with pytest.raises(LabkitError, match="subclass of Node"):
        Cluster(Ask, size=3)
    with pytest.raises(LabkitError, match="specify how long"):
        cluster.run()
    with pytest.raises(LabkitError, match="non-negative"):
        cluster.run(-1)


@pytest.mark.usefixtures("slow")
def test_nodes_that_never_let_time_pass_are_stopped_and_the_cluster_stays_usable():
    class Hot(Node):
        def start(self):
            self.send("n2" if self.id == "n1" else "n1", Ask(n=1))

        @on(Ask)
        def ask(self, msg, sender):
            self.send(sender, msg)

    cluster = Cluster(Hot, size=2, latency=0.0, trace=False)
    with pytest.raises(BudgetExceeded, match="virtual time"):
        cluster.run(1.0)
    assert cluster.now == 0.0


@pytest.mark.usefixtures("slow")
def test_a_loop_that_yields_but_never_waits_is_stopped():

    class Spinner(Node):
        async def start(self):
            while True:
                await asyncio.sleep(0)

    cluster = Cluster(Spinner, size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert "without letting time pass" in str(raised.value)
    assert not cluster.up("n1")


@pytest.mark.usefixtures("slow")
def test_an_endless_loop_in_a_handler_is_stopped_and_named(monkeypatch):
    class Stuck(Node):
        def start(self):
            while True:
                with contextlib.suppress(Exception):
                    self.n = 1

    cluster = Cluster(nodes={"n1": Stuck, "n2": Doubler})
    monkeypatch.setattr(cluster.loop, "step_cpu_limit", 0.3)
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert not cluster.up("n1")
    assert cluster.up("n2")
    assert "an endless loop?" in str(raised.value)


@pytest.mark.usefixtures("slow")
def test_a_storm_of_messages_is_stopped(monkeypatch):
    from labkit.engine.runtime import loop

    monkeypatch.setattr(loop, "PENDING_LIMIT", 30_000)

    class Rabbit(Node):
        def start(self):
            self.broadcast(Ask(n=0))

        @on(Ask)
        def ask(self, msg, sender):
            self.broadcast(msg)
            self.broadcast(msg)

    cluster = Cluster(Rabbit, size=5, trace=False)
    with pytest.raises(BudgetExceeded, match="a message storm"):
        cluster.run(60.0)


def test_a_third_argument_of_send_is_refused():
    class Late(Node):
        def start(self):
            self.send("n2", Ask(n=0), 0.5)

    cluster = Cluster(Late, size=2)
    with pytest.raises(NodeError) as raised:
        cluster.run(1.0)
    assert not cluster.up("n1")
    assert "extra argument 0.5" in str(raised.value)


def test_changes_to_arrays_and_deques_are_traced():
    import numpy

    class Weights(Node):
        def start(self):
            self.weights = numpy.zeros(2)
            self.queue = deque()
            self.after(1.0, self.grow)

        def grow(self):
            self.weights = self.weights + 1
            self.queue.append("job")

    cluster = Cluster(Weights, size=1)
    cluster.run(2.0)
    assert [event.data for event in cluster.trace.select("state")] == [
        {"weights": [0.0, 0.0], "queue": []},
        {"weights": [1.0, 1.0], "queue": ["job"]},
    ]


@pytest.mark.usefixtures("slow")
def test_a_timer_leak_is_stopped(monkeypatch):
    from labkit.engine.runtime import loop

    monkeypatch.setattr(loop, "PENDING_LIMIT", 30_000)

    class Hoarder(Node):
        def start(self):
            self.every(0.001, self.hoard)

        def hoard(self):
            self.after(1000.0, self.hoard)
            self.after(1000.0, self.hoard)

    cluster = Cluster(Hoarder, size=2, trace=False)
    with pytest.raises(
        BudgetExceeded, match="over 30,000 messages and timers are pending: a message storm"
    ):
        cluster.run(60.0)
    assert set(cluster.nodes) == {"n1", "n2"}


@pytest.mark.usefixtures("slow")
def test_an_endless_loop_that_sets_timers_is_stopped(monkeypatch):

    monkeypatch.setattr(watchdog, "PENDING_LIMIT", 10_000)

    class Hoarder(Node):
        def start(self):
            while True:
                self.after(1.0, self.start)

    cluster = Cluster(nodes={"n1": Hoarder, "n2": Doubler}, trace=False)
    with pytest.raises(NodeError) as raised:
        cluster.run(0.5)
    assert cluster.up("n2") and not cluster.up("n1")
    assert (
        "over 10,000 messages and timers are pending, and a single step keeps creating more"
        in str(raised.value)
    )


@pytest.mark.usefixtures("slow")
def test_an_interrupt_between_two_lines_leaves_a_traceback_that_ipython_can_print():
    class Caption(Node):
        def start(self):
            raise KeyboardInterrupt

    Caption.start.__code__ = Caption.start.__code__.replace(co_linetable=b"")
    cluster = Cluster(Caption, size=1)
    with pytest.raises(KeyboardInterrupt) as interrupt:
        cluster.run(1.0)
    assert all(entry._rawentry.tb_lineno is not None for entry in interrupt.traceback)


def test_an_interrupt_while_a_run_is_set_up_leaves_such_a_traceback_too(monkeypatch):
    def patches():
        raise KeyboardInterrupt

    patches.__code__ = patches.__code__.replace(co_linetable=b"")
    monkeypatch.setattr(restrictions, "patches_for_a_run", patches)
    cluster = Cluster(Node, size=1)
    with pytest.raises(KeyboardInterrupt) as interrupt:
        cluster.run(1.0)
    assert all(entry._rawentry.tb_lineno is not None for entry in interrupt.traceback)


class AnswersBySending(Node):
    delay = 0.0

    @on(Ask)
    async def ask(self, msg, sender):
        await self.sleep(self.delay)
        self.send(sender, Answer(n=msg.n))


class Asker(Node):
    async def start(self):
        with contextlib.suppress(TimeoutError):
            await self.call("n2", Ask(n=1), timeout=0.3)

    @on(Ask)
    def ask(self, msg, sender):
        """Without any handler, the node would keep all messages for `receive`."""


def with_part(program):
    class Whole(Node):
        def start(self):
            self.inner = self.part("inner", program)

    return Whole


@pytest.mark.parametrize("wrap", [lambda program: program, with_part], ids=["node", "part"])
@pytest.mark.parametrize(("seconds", "waits"), [(0.0, "waits"), (0.5, "has waited")])
def test_a_send_that_answers_a_call_is_explained(wrap, seconds, waits):
    class Callee(AnswersBySending):
        delay = seconds

    with pytest.raises(NodeError) as raised:
        pair(wrap(Asker), wrap(Callee)).run(1.0)
    text = str(raised.value)
    assert f"(it handles Ask): n1 {waits} in `call` for n2's reply to Ask" in text
    assert "the handler of Ask returns, or one that is passed to `answer`" in text
    assert "add a method" not in text


@pytest.mark.parametrize("delay", [0.0, 0.4], ids=["in time", "late"])
def test_a_call_that_was_answered_is_not_blamed_for_a_missing_handler(delay):
    class Repeater(Node):
        @on(Ask)
        async def ask(self, msg, sender):
            await self.sleep(delay)
            self.after(0.2, self.send, sender, Answer(n=2))
            return Answer(n=1)

    with pytest.raises(NodeError, match=r"add a method with @on\(Answer\)"):
        pair(Asker, Repeater).run(1.0)
