"""Finds out whether a run would be the same in another Python process, and if not, why.

Python gives strings another hash in every process, and most other objects a hash that comes from
their address. The order of a set follows from those hashes, so labkit cannot fix it. Most loops
over sets are harmless, and the source does not tell which. So this module makes an experiment: it
repeats the run with every such set in the opposite order, and reports only a difference that it
has seen.

The experiment misses `dict.fromkeys(a_set)`, and from Python 3.13 on `[*a_set]` and
`a_list.extend(a_set)`, because these read the set's table directly.
"""

from __future__ import annotations

import builtins
import dataclasses
import enum
import linecache
import sys
import threading
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import Any, NamedTuple

import msgspec

from labkit.engine.data.tracebacks import is_hidden
from labkit.engine.stdlib.callers import simulated_process
from labkit.engine.stdlib.interception import Function, replaced_method

_OUTSIDE_STATE = (
    "Two runs with the same seed differ, so a run cannot be replayed. Look for a global variable "
    "or a class attribute that a node changes, for random numbers or times that come from outside "
    "the nodes, and for `id()`."
)
_SET_ORDER = "the order of a set"
_HASH = "the value of hash()"
_ADVICE = {
    _SET_ORDER: "Use `sorted(...)`, or keep the items in a list or a dict.",
    _HASH: "Use `zlib.crc32(text.encode())` or `hashlib` instead.",
}

# The experiment replaces these methods, but needs the real ones itself.
_iterate_set = set.__iter__
_iterate_frozenset = frozenset.__iter__

# If two threads' experiments overlapped, one would restore the other's methods, for good.
_one_experiment_at_a_time = threading.RLock()


def why_irreproducible(run: Callable[[], object], outcome: object = None) -> str | None:
    """Return why a run can differ in another process, as a text for the learner, or else None.

    This takes one further run if the answer is None, and a few if it is not.

    Args:
        run: Makes the run from its start, in this thread. It returns something to compare, such as
            the trace's digest.
        outcome: What `run` has returned before, if it has been called.
    """
    if outcome is None:
        outcome = run()
    with _Experiment().applied() as experiment:
        if run() == outcome:
            return None
    if run() != outcome or not experiment.places:
        return _OUTSIDE_STATE

    places = list(experiment.places)

    def differs_up_to(index: int) -> bool:
        with _Experiment(only=places[: index + 1]).applied():
            return run() != outcome

    # The run differs with the places up to this one, but not without it. So this place matters.
    index = bisect_left(range(len(places) - 1), True, key=differs_up_to)
    return places[index].describe()


class _Place(NamedTuple):
    """A line of a node's code that uses something that differs between processes."""

    what: str
    filename: str
    line: int
    function: str

    def describe(self) -> str:
        where = f"line {self.line}, in {self.function}"
        if source := linecache.getline(self.filename, self.line).strip():
            where += f": `{source}`"
        return (
            f"The program's runs depend on {self.what} ({where}), which differs between Python "
            "processes. The same seed can therefore give another run after Python restarts, or on "
            f"another computer. {_ADVICE[self.what]}"
        )


class _Experiment:
    """Gives nodes other orders of sets and other hashes, as another process might.

    Args:
        only: The places to affect. By default these are all.

    Attributes:
        places: The places that it has affected, in the order of their first use.
    """

    def __init__(self, only: Collection[_Place] | None = None):
        self._only = only
        self._thread = threading.get_ident()
        self.places: dict[_Place, None] = {}

    @contextmanager
    def applied(self) -> Iterator[_Experiment]:
        with _one_experiment_at_a_time, ExitStack() as stack:
            stack.enter_context(replaced_method(set, "__iter__", self._wrap_iter))
            stack.enter_context(replaced_method(frozenset, "__iter__", self._wrap_iter))
            stack.enter_context(replaced_method(set, "pop", self._wrap_pop))
            if sys.version_info >= (3, 13):
                stack.enter_context(replaced_method(list, "__init__", _wrap_list_constructor))
            stack.callback(setattr, builtins, "hash", hash)
            builtins.hash = self._wrap_hash(hash)
            yield self

    def _wrap_iter(self, real_iter: Function) -> Function:
        def iterate(items: Any) -> Any:
            if len(items) > 1 and self._affects(_SET_ORDER, real_iter(items)):
                return _reversed_set(items, [*real_iter(items)])
            return real_iter(items)

        return iterate

    def _wrap_pop(self, real_pop: Function) -> Function:
        def pop(items: set[Any]) -> Any:
            if len(items) > 1 and self._affects(_SET_ORDER, _iterate_set(items)):
                first = real_pop(items)
                second = real_pop(items)
                items.add(first)
                return second
            return real_pop(items)

        return pop

    def _wrap_hash(self, real_hash: Function) -> Function:
        def other_hash(value: Any) -> Any:
            # A `__hash__` method must agree with the sets and dicts that exist already.
            is_for_table = sys._getframe(1).f_code.co_name == "__hash__"
            if not is_for_table and self._affects(_HASH, iter([value])):
                return real_hash(value) + 1  # This changes the remainder for every divisor.
            return real_hash(value)

        return other_hash

    def _affects(self, what: str, values: Iterator[Any]) -> bool:
        """Decide whether to change the result of the current call, and remember its place."""
        if threading.get_ident() != self._thread:
            return False
        frame = _calling_frame()
        if frame is None or is_hidden(frame.f_code.co_filename) or simulated_process() is None:
            return False
        place = _Place(what, frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name)
        if self._only is not None and place not in self._only:
            return False
        if not all(map(_hash_varies, values)):
            return False
        self.places[place] = None
        return True


def _reversed_set(items: Collection[Any], order: list[Any]) -> Iterator[Any]:
    """Iterate backwards, and fail like Python's own iterator if the set changes meanwhile."""
    for item in reversed(order):
        yield item
        if len(items) != len(order):
            raise RuntimeError("Set changed size during iteration")


def _wrap_list_constructor(real_init: Function) -> Function:
    """Make `list(a_set)` iterate over the set, as it did before Python 3.13."""

    def initialize(new_list: list[Any], items: Any = (), /) -> None:
        real_init(new_list, iter(items) if isinstance(items, set | frozenset) else items)

    return initialize


def _calling_frame() -> FrameType | None:
    """Return the innermost frame outside this module and the standard library."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        package, _, _ = str(frame.f_globals.get("__name__")).partition(".")
        if frame.f_globals is not globals() and package not in sys.stdlib_module_names:
            return frame
        frame = frame.f_back
    return None


def _hash_varies(value: Any) -> bool:
    """Return whether a value's hash is known to differ between processes."""
    if isinstance(value, str | bytes):
        return bool(value)
    if value is None or isinstance(value, int | float):
        return False
    if isinstance(value, tuple):
        return any(map(_hash_varies, value))
    if isinstance(value, frozenset):
        return any(map(_hash_varies, _iterate_frozenset(value)))
    hash_method: object = type(value).__hash__
    if hash_method is object.__hash__ or isinstance(value, enum.Enum | msgspec.Struct):
        return True
    if dataclasses.is_dataclass(value):
        fields = [field for field in dataclasses.fields(value) if field.compare]
        return any(_hash_varies(getattr(value, field.name)) for field in fields)
    return False
