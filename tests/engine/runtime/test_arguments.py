"""Every way of waiting treats a duration alike, and a method with a wrong name is reported."""

import asyncio
import math
from contextlib import suppress
from decimal import Decimal

import numpy as np
import pytest

from labkit import Cluster, HandlerError, Message, Node, on


class Ask(Message):
    pass


async def with_timer(node, seconds):
    fired = asyncio.Event()
    node.after(seconds, fired.set)
    await fired.wait()


async def with_reset(node, seconds):
    fired = asyncio.Event()
    node.after(3, fired.set).reset(seconds)
    await fired.wait()


WAITS = {
    "sleep": Node.sleep,
    "call": lambda node, seconds: node.call("n1", Ask(), timeout=seconds),
    "after": with_timer,
    "reset": with_reset,
    "asyncio.wait": lambda node, seconds: asyncio.wait([asyncio.Future()], timeout=seconds),
}


@pytest.mark.parametrize("wait", WAITS)
@pytest.mark.parametrize(
    ("seconds", "outcome"),
    [
        (-0.5, "1.0"),
        (np.float32(0.5), "1.5"),
        (Decimal(2), "3.0"),
        (math.inf, "never"),
        (math.nan, "is nan, but it must be a number of seconds, such as 0.5"),
    ],
)
def test_the_past_means_now_and_infinity_never(wait, seconds, outcome):
    class Sleeper(Node):
        async def start(self):
            self.outcome = "never"
            await self.sleep(1)
            try:
                with suppress(TimeoutError):
                    await WAITS[wait](self, seconds)
                self.outcome = repr(self.now)
            except HandlerError as error:
                self.outcome = str(error)

    cluster = Cluster(Sleeper, size=1)
    cluster.run(10)
    assert cluster.nodes["n1"].outcome.endswith(outcome)


def test_on_start_is_refused_unless_something_can_call_it():
    with pytest.raises(HandlerError, match=r"never calls Idle\.on_start.*rename it to start"):
        type("Idle", (Node,), {"on_start": lambda self: None})
    type("Calls", (Node,), {"on_start": lambda self: None, "start": lambda self: self.on_start()})
    type("Handles", (Node,), {"on_start": on(Ask)(lambda self, msg, sender: None)})


def test_a_handler_without_its_decorator_is_reported():
    class Deaf(Node):
        def start(self):
            self.send(to="n1", msg=Ask())

        def on_ask(self, msg, sender):
            pass

    cluster = Cluster(Deaf, size=1, raise_errors=False)
    cluster.run(1)
    assert "put @on(Ask) above it" in next(cluster.trace.select("error")).data["error"]
