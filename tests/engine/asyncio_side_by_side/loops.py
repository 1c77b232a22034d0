"""Runs a program on asyncio's own loop or inside a simulated node, and returns its log.

A program is `async def program(say)`, and each call of `say` adds a timed entry to the log.
asyncio's loop runs on a clock that jumps to the next timer instead of waiting, so its scheduling
is unchanged but its sleeps take no real time.
"""

import asyncio
import selectors

from labkit import Cluster, Node


class JumpingSelector(selectors.DefaultSelector):
    """A selector that advances the clock instead of waiting."""

    def __init__(self):
        super().__init__()
        self.now = 0.0
        self.threads = False

    def select(self, timeout=None):
        ready = super().select(0.05 if self.threads and timeout else 0)
        if not ready:
            assert timeout is not None, "the program waits for ever"
            self.now += timeout
        return ready


class StockLoop(asyncio.SelectorEventLoop):
    """asyncio's own loop, on the jumping clock."""

    def __init__(self):
        self.jumping = JumpingSelector()
        super().__init__(self.jumping)

    def time(self):
        return round(self.jumping.now, 9)

    def run_in_executor(self, executor, function, *args):
        self.jumping.threads = True  # Threads need some real time to finish.
        return super().run_in_executor(executor, function, *args)


class Log(list):
    """A program's log, as (time in milliseconds, text)."""

    def __init__(self, clock):
        super().__init__()
        self._clock = clock

    def __call__(self, *words):
        self.append((round(self._clock() * 1000), " ".join(str(word) for word in words)))


async def run_with_timeout(program, log):
    """Run a program in the caller's task. `wait_for` would start another in Python 3.11 only."""
    try:
        async with asyncio.timeout(1000):
            await program(log)
    except TimeoutError:
        log("did not end")


def on_asyncio(program):
    loop = StockLoop()
    loop.set_exception_handler(lambda loop, context: None)
    log = Log(loop.time)
    try:
        loop.run_until_complete(run_with_timeout(program, log))
    finally:
        loop.close()
    return log


def on_wall_clock(program):
    """Run a program with `asyncio.run` in real time. Return its log without the times."""
    log = Log(lambda: 0)
    asyncio.run(program(log))
    return [words for _, words in log]


def in_a_node(program):
    logs = []

    class Lab(Node):
        async def start(self):
            logs.append(Log(asyncio.get_running_loop().time))
            await run_with_timeout(program, logs[0])

    cluster = Cluster(Lab, size=1, raise_errors=False)
    cluster.advance(2000.0)
    for error in cluster.trace.select("error"):
        logs[0].append(("error", error.data["error"]))
    return logs[0]
