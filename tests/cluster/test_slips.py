"""A newcomer's slips with the library get errors that say what to do."""

import asyncio

import pytest

from labkit import Cluster, DistributedSystem, Fault, LabkitError, Message, Node, NodeError
from labkit.engine.data.tracebacks import describe_failure
from labkit.explore import explore


class Ping(Message):
    id: int = 0


class Player(Node):
    pass


@pytest.mark.parametrize(
    ("slip", "words"),
    [
        (lambda c: Cluster(Player(), 3), "the class Player itself"),
        (lambda c: Cluster(nodes={"a": Player()}), "the class Player itself"),
        (lambda c: explore([Player()]), "the class Player itself"),
        (lambda c: DistributedSystem().add_node("a", Player()), "the class Player itself"),
        (lambda c: Player("n1"), "pass the class itself"),
        (lambda c: Cluster([Player(), Player()]), "must be one class"),
        (lambda c: Cluster(nodes=[Player()]), "a dict from id to class"),
        (lambda c: DistributedSystem([Player()]), "a dict from id to class"),
        (lambda c: Cluster(print, 3), "print is not a subclass of Node"),
        (lambda c: Cluster(Player, topology=[("a", "b")]), "networkx.Graph"),
        (lambda c: c.add("n3", Player), "pass ids"),
        (lambda c: c.add(Player()), "pass ids"),
        (lambda c: c.crash(["n1", "n2"]), "not a node id"),
        (lambda c: c.partition(1, 2), "not a node id"),
        (lambda c: c.run(until=5), "pass a duration"),
        (lambda c: c.inject(Fault(1, "heal")), "a list of faults"),
        (lambda c: c.client(1), "use a string"),
        (lambda c: c.client("c1").call("n1", Ping), "add parentheses"),
    ],
)
def test_a_wrong_argument_is_refused_with_the_right_call(slip, words):
    with pytest.raises(LabkitError, match=words):
        slip(Cluster(Player, size=2))


def error_of(statement, parameters="self, msg=Ping()"):
    """Return the data of the error with which a statement crashes a node."""
    names = {"Node": Node, "Ping": Ping, "asyncio": asyncio, "__name__": __name__}
    exec(f"class Clumsy(Node):\n async def start({parameters}):\n  {statement}", names)
    cluster = Cluster(names["Clumsy"], size=1)
    with pytest.raises(NodeError) as raised:
        cluster.run(0)
    (error,) = [event.data for event in cluster.trace if event.kind == "error"]
    assert error["error"] in str(raised.value)
    assert error.advice in str(raised.value)
    return error


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("await self.send('n1', Ping())", "without `await`"),
        ("await self.broadcast(Ping())", "without `await`"),
        ("await self.after(1, print)", "without `await`"),
        ("await asyncio.gather(self.broadcast(Ping()))", "need no task"),
        ("asyncio.create_task(self.broadcast(Ping()))", "need no task"),
        ("reply = self.receive(); reply.close(); reply.id", "put `await` before"),
        ("await self.set_timer(1, print)", "self.after(delay, method)"),
        ("self.brodcast(Ping())", "`self.broadcast`"),
        ("self.seen += 1", "at the beginning of `start`"),
        ("self.peers = msg", "choose another name"),
        ("msg.id = 1", "create a new one"),
        ("self.part('log', Node())", "the class Node itself"),
    ],
)
def test_a_slip_in_a_node_is_explained_in_the_traceback_and_in_reports(statement, words):
    assert words in describe_failure(error_of(statement))


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ("self.send(own, Ping())", "`start` cannot wait: define it with a plain `def`"),
        ("await self.call(own, Ping(), timeout=1)", "the receiver is a coroutine"),
        ("await self.sleep(own)", "`start(...)` was called without `await`"),
        ("return reply", "the returned value is a coroutine, because `call(...)`"),
        ("self.send('n1', reply)", "put `await` before"),
        ("self.send('n1', Ping(id=reply))", "id is a coroutine"),
        ("self.disk['replies'] = [reply]", "disk['replies'][0] is a coroutine"),
        ("first, second = reply", "put `await` before"),
        ("own + 1", "put `await` before"),
        ("asyncio.run(reply)", "make the method an `async def`"),
        ("asyncio.get_event_loop().run_until_complete(reply)", "make the method an `async def`"),
        ("asyncio.new_event_loop().run_until_complete(reply)", "make the method an `async def`"),
    ],
)
def test_a_coroutine_that_is_not_awaited_is_explained(statement, words):
    coroutines = "own = self.start(); reply = self.call('n1', Ping(), timeout=1)"
    # Python would warn about them at some later time, unless they are closed.
    error = error_of(f"{coroutines}; own.close(); reply.close(); {statement}")
    assert words in describe_failure(error)


def test_advice_is_no_part_of_the_trace():
    error = error_of("pass", parameters="self, id")
    assert "no other arguments" in error.advice
    assert error.advice not in str(dict(error))


@pytest.mark.parametrize(
    "statement", ["await self.sleep(1 + '')", "async with 1: pass", "[].size", "raise RuntimeError"]
)
def test_other_errors_get_no_advice(statement):
    assert error_of(statement).advice == ""
