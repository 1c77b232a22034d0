"""A Hypothesis strategy for honest programs, with the values and the slips of students.

A program is the source of a class `Player`. Its methods are random statements, from all of `Node`'s
public API and from ordinary asyncio. It may raise exceptions, but it never loops for ever.
"""

from textwrap import indent

from hypothesis import strategies as st

from tests.generated import values

Code = st.SearchStrategy[str]

# What `Player.report` prints if it runs after the node's crash.
AFTER_CRASH = "this node has crashed"

PRELUDE = f"""{values.PRELUDE}
import asyncio, contextlib, datetime, decimal, enum, fractions, math, random, time, uuid
from typing import Any
import numpy as np
from labkit import Error, Message, Node, RemoteError, Signed, on

class Request(Message):
    value: Any = 0

class Deferred(Message):
    pass

class Notice(Message):
    value: Any = 0

class Letter(Signed):
    number: int

class Replica(str, enum.Enum):
    FIRST = "n1"

class Helper(Node):
    async def start(self):
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        await self.sleep(0.05)
        self.send(to=self.peers[0], msg=Notice())

    @on(Notice)
    def notice(self, msg, sender):
        self.heard = sender

class Base(Node):
    def __init__(self):
        self.count = 0
        self._fuel = 12
        self._lifetime = self.after(1000, self.report)
        self._timer = self.after(0.15, self.tick)
        self._task = asyncio.create_task(self.receive())
        self._lock = asyncio.Lock()
        self._event = asyncio.Event()
        self._queue = asyncio.Queue()
        self._helper = self.part("helper", Helper)

    def has_fuel(self):
        self._fuel -= 1
        return self._fuel > 0

    def report(self):
        print(self.id, "runs" if self._lifetime.pending else {AFTER_CRASH!r})

    @on(Deferred)
    def defer(self, msg, sender):
        later = self.later()
        self.after(0.07, self.answer, later, Notice())
        return later

    @contextlib.contextmanager
    def guarded(self):
        try:
            yield
        finally:
            self.report()

    async def pause(self):
        try:
            await self.sleep(0.2)
        finally:
            self.report()

    async def rounds(self):
        try:
            for number in range(2):
                await self.pause()
                yield number
        finally:
            self.report()
"""

_PLAYER = """
class Player(Base):
    async def start(self):
{start}

    def tick(self):
        if not self.has_fuel():
            return
{tick}

    async def work(self):
        if not self.has_fuel():
            return
{work}

    @on(Notice, Error)
    def notice(self, msg, sender):
        if not self.has_fuel():
            return
{notice}

    @on(Request)
    async def request(self, msg, sender):
        if not self.has_fuel():
            return
{request}
        return {reply}
"""


def _code(*templates: str, **holes: Code) -> Code:
    """Choose a template, and fill each `{hole}` in it from the strategy of that name."""

    def filled(template: str) -> Code:
        used_holes = {name: hole for name, hole in holes.items() if f"{{{name}}}" in template}
        return st.fixed_dictionaries(used_holes).map(template.format_map)

    return st.one_of([filled(template) for template in templates])


def _block(statements: Code, depth: int = 1) -> Code:
    lists = st.lists(statements, min_size=1, max_size=3)
    return lists.map(lambda lines: indent("\n".join(lines), "    " * depth))


# --- Expressions

_durations = st.sampled_from(
    [
        *("0.1", "0.03", "0.4", "1", "0", "True", "1e-20", "1e308", "math.inf", "-math.inf"),
        *("-0.01", "0.25 - self.now", "self.random.gauss(0.05, 0.1)", "random.random()"),
        *("np.float64(0.1)", "np.float32(0.2)", "np.int64(1)", "np.array(0.1)", "np.float64(-1)"),
        *("fractions.Fraction(1, 8)", "decimal.Decimal('0.1')"),
    ]
)
_wrong_durations = _code("math.nan", "None", "'0.1'", "(0.1, 0.2)", "datetime.timedelta(seconds=1)")
_receivers = _code(
    "self.peers[0]",
    "self.id",
    "self.random.choice(self.connections)",
    "np.array(self.peers)[0]",
    "Replica.FIRST",
)
_wrong_receivers = _code("'n9'", "None", "2", "list(self.peers)", "self.peers", "self", "Notice()")
_scalars = _code("self.count", "self.now", "time.time()", "str(uuid.uuid4())", "np.float64(1)")
_values = _scalars | values.data.map(lambda case: case.value)
_messages = _code("Request()", "Notice()", "Deferred()", "Request({value})", value=_scalars)
_keys = _code("'key'", "self.count", "(self.id, 1)")


def _awaitables(durations: Code) -> Code:
    return _code(
        "self.sleep({seconds})",
        "asyncio.sleep({seconds})",
        "self.call({to}, {msg}, timeout={seconds})",
        "self._helper.sleep({seconds})",
        "asyncio.wait_for(self.work(), {seconds})",
        "asyncio.wait_for(self._event.wait(), timeout={seconds})",
        "asyncio.wait([self._task], timeout={seconds})",
        seconds=durations,
        to=_receivers,
        msg=_messages,
    )


# --- Statements


def _timer_statements(durations: Code) -> Code:
    return _code(
        "self.after({seconds}, self.tick)",
        "self.after({seconds}, self.work)",
        "self._timer.reset({seconds})",
        "asyncio.get_running_loop().call_later({seconds}, self.tick)",
        "asyncio.get_running_loop().call_at({seconds}, self.tick)",
        seconds=durations,
    )


_slips = _code(
    "{timer}",
    "self.send({to}, Notice())",
    "self.send('n1', Notice)",
    "self.send(Notice())",
    "self.send('n1', Notice(), 0.2)",
    "self.send('n1', Notice(), timeout=0.2)",
    "self.broadcast('hello')",
    "self.after(0.1, self.tick())",
    "self.every(0, self.tick)",
    "self.answer('n1', Notice())",
    "self.sign(Notice())",
    "self.part('helper', Helper)",
    "self.disk[[1, 2]] = 1",
    "del self.disk['missing']",
    "self.cuont += 1",
    "assert self.count < 0, self.peers",
    "next(iter([]))",
    "raise SystemExit(1)",
    timer=_timer_statements(_wrong_durations),
    to=_wrong_receivers,
)
_plain_statements = _timer_statements(_durations) | _code(
    "self.count += 1",
    "self.value = {value}",
    "self.send({to}, {msg})",
    "self.send(to={to}, msg={msg})",
    "self.broadcast({msg})",
    "self.send({to}, self.sign(Letter(number=self.count)))",
    "self.is_valid = self.verify(self.sign(Letter(number=1)))",
    "self.disk[{key}] = {value}",
    "self.value = self.disk.pop({key}, None)",
    "self.disk.autosync = False",
    "self.disk.sync()",
    "self.note(self.count)",
    "self.note('\\ud800')",
    "self.every({interval}, self.tick)",
    "self._timer.cancel()",
    "self._task = asyncio.create_task(self.work())",
    "self._task.cancel()",
    "self._event.set()",
    "self._queue.put_nowait(self.count)",
    "if self.now > 0.3:\n    {slip}",
    "try:\n    {slip}\nexcept Exception as error:\n    self.note(error)",
    to=_receivers,
    msg=_messages,
    key=_keys,
    value=_values,
    interval=_code("0.3", "1", "np.float32(0.25)", "math.inf"),
    slip=_slips,
)
_waits = _code(
    "with contextlib.suppress(TimeoutError, RemoteError):\n    await {wait}",
    "await asyncio.gather({wait}, self.work(), return_exceptions=True)",
    "try:\n    await {wrong_wait}\nexcept Exception as error:\n    self.note(error)",
    "await {endless_wait}",
    wait=_awaitables(_durations),
    wrong_wait=_awaitables(_wrong_durations),
    endless_wait=_code(
        "self.receive()", "self._queue.get()", "self.call('n2', Request(), timeout=None)"
    ),
)


def _compound(statements: Code) -> Code:
    return _code(
        "try:\n{body}\nfinally:\n    self.report()\n{cleanup}",
        "try:\n{body}\nexcept:\n    self.report()\n{cleanup}",
        "for _ in range(3):\n    try:\n{inner}\n        break\n    except:\n        self.report()",
        "with self.guarded():\n{body}",
        "if self.id == 'n1':\n{body}",
        body=_block(statements),
        cleanup=_block(statements),
        inner=_block(statements, depth=2),
    )


def _async_compound(statements: Code) -> Code:
    return _compound(statements) | _code(
        "async with self._lock:\n{body}",
        "async for _ in self.rounds():\n{body}",
        "async with asyncio.TaskGroup() as group:\n    group.create_task(self.work())\n{body}",
        "with contextlib.suppress(TimeoutError):\n    async with asyncio.timeout({time}):\n{inner}",
        body=_block(statements),
        inner=_block(statements, depth=2),
        time=_durations,
    )


def _evenly(*strategies: Code) -> Code:
    """Choose each strategy equally often. `one_of` would favour those with many alternatives."""
    return st.sampled_from(strategies).flatmap(lambda strategy: strategy)


_plain_body = _block(_evenly(_plain_statements, _compound(_plain_statements)), depth=2)
_async_statements = _evenly(_plain_statements, _waits)
_async_body = _block(_evenly(_async_statements, _async_compound(_async_statements)), depth=2)

programs = _code(
    _PLAYER,
    start=_async_body,
    tick=_plain_body,
    work=_async_body,
    notice=_plain_body,
    request=_async_body,
    reply=_code("Notice(msg.value)", "Notice()", "None", "Error(1, 'no')", "self.count or None"),
)
