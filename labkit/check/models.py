"""Sequential specifications: how an object behaves when its operations run one at a time.

A model of your own is a class with a start and a step::

    class Counter:
        start = 0                                        # the state before the first operation
        reads = {"read"}                                 # optional: operations that never change the state (for speed)

        def step(self, state, op, value, result):        # the new state, or None if this answer is impossible
            if op == "add":
                return state + value
            if op == "read":
                return state if result == state else None

    linearizable(history, Counter())

`start` may be a method without arguments. States can be hashed (tuples, not lists), and a state is
never None. Lists in `value` and `result` are tuples, and booleans are `Boolean`s, which equal no
number. The result of an operation whose outcome is unknown equals everything. So compare with == or
!=, not with `is`. Operations on different keys concern different objects, unless the model has a
method `partition(op)` that returns something else to tell them apart by (`op` is a
`labkit.check.Op`).
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable
from typing import Any

from labkit.check.history import History
from labkit.check.operation import UNKNOWN, Op, freeze, show
from labkit.errors import LabkitError


class Specification:
    """The base class of the built-in sequential specifications."""

    name = "model"
    reads: frozenset[str] = frozenset()
    operations: tuple[str, ...] = ()

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        """The state after `op` with the argument `value` returns `result` in `state`; None if that
        is impossible.
        """
        raise NotImplementedError

    def argument(self, op: Op) -> Any:
        """The value that `step` gets for the operation `op`."""
        return op.value

    def never_changes(self, op: Op) -> bool:
        """Whether the operation `op`, given its result, leaves every state unchanged."""
        return op.f in self.reads

    def observable(self, operations: list[Op]) -> Callable[[Any], bool] | None:
        """A test of whether some answer among one object's operations may depend on a state; None
        if there is no test.

        The search never lets an indeterminate operation produce a state that fails the test. So the
        test must pass unless every linearization through that state remains valid with the
        operation left out.
        """
        return None

    def show(self, state: Any) -> str:
        """A state in words."""
        return show(state)


class RegisterModel(Specification):
    """A read-write register with an `initial` value (Herlihy and Wing 1990, section 2).

    It also takes get and put.
    """

    name = "register"
    reads = frozenset({"read", "get"})
    operations: tuple[str, ...] = ("read", "write", "get", "put")

    def __init__(self, initial: Any = None):
        self.start = (freeze(initial),)

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        if op == "read" or op == "get":
            return state if state[0] == result else None
        return (value,)

    def puts(self, op: Op) -> tuple[Any] | None:
        """The state after the operation `op` takes effect; None if that depends on the previous
        state.
        """
        return (
            None
            if op.f == "append"
            else (None,)
            if op.f == "delete"
            else (op.value[1] if op.f == "cas" else op.value,)
        )

    def saw(self, op: Op) -> tuple[Any] | None:
        """The state that the operation `op` observed; None if its result does not determine it."""
        if op.completed is None:
            return None
        return (
            (op.result,)
            if op.f in self.reads
            else (op.value[0],)
            if op.f == "cas" and op.result is not False
            else None
        )

    def observable(self, operations: list[Op]) -> Callable[[Any], bool] | None:
        if any(op.f == "cas" and op.result is False for op in operations):
            return None  # a failed cas can depend on a write without revealing it
        seen = {op.result for op in operations if op.f in self.reads and op.type == "ok"}
        seen |= {op.value[0] for op in operations if op.f == "cas"}
        if not any(op.f == "append" for op in operations):
            return lambda state: state[0] in seen
        items = {item for value in seen if isinstance(value, tuple) for item in value}
        is_prefix = _prefix_test(seen | items)

        def may_grow_into_a_result(state: Any) -> bool:
            (value,) = state
            return value[-1] in items if value and isinstance(value, tuple) else is_prefix(value)

        return may_grow_into_a_result

    def show(self, state: Any) -> str:
        return show(state[0])


class CasRegisterModel(RegisterModel):
    """A register with compare-and-set as well: "cas" of [old, new], whose result is False if the
    comparison failed.
    """

    name = "cas-register"
    operations: tuple[str, ...] = ("read", "write", "get", "put", "cas")

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        if op == "cas":
            equal = state[0] == value[0]
            if result is UNKNOWN:
                return (value[1],) if equal else state
            return None if equal is (result is False) else (value[1],) if equal else state
        return super().step(state, op, value, result)

    def never_changes(self, op: Op) -> bool:
        return op.f in self.reads or (op.f == "cas" and op.result is False)


class KeyValueModel(CasRegisterModel):
    """A key-value store: get and put, cas, append and delete; a key that is missing holds None.

    "append" concatenates strings; in a history where some get returned a list, it adds an element
    to a list. In one where gets return "" though nobody put that, and never null, a key that is
    missing holds "".
    """

    name = "kv"
    operations = ("get", "put", "read", "write", "cas", "append", "delete")

    def __init__(self, initial: Any = None, lists: bool = False):
        super().__init__(initial)
        self.lists = lists

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        if op == "append":
            old = state[0]
            if self.lists or not isinstance(value, str) or isinstance(old, tuple):
                return (
                    ((old or ()) + (value,)) if isinstance(old, tuple | None) else (old, value),
                )
            return (value if old is None else f"{old}{value}",)
        return (None,) if op == "delete" else super().step(state, op, value, result)

    def may_begin(self, op: Op, result: Any) -> bool:
        """Whether an operation may leave behind a new value that appends then turn into one that a
        get returns.
        """
        return op.f != "append" and self.leads_to(self.puts(op) or (None,), result)

    def leads_to(self, state: Any, result: Any) -> bool:
        """Whether appends may turn a state into one that a get returns."""
        old = state[0]
        if old is None or type(old) is not type(result):
            return old is None or result is not None
        if isinstance(old, str):
            return bool(result.startswith(old))
        return bool(result[: len(old)] == old) if isinstance(old, tuple) else True


class KeyValueSpec(Specification):
    """The sequential specification of one key: a string, initially "". Get, put and append return
    the new value.
    """

    name = "store"
    reads = frozenset({"get"})
    start = ""

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        state = value if op == "put" else state + value if op == "append" else state
        return state if result is UNKNOWN or result == state else None

    def observable(self, operations: list[Op]) -> Callable[[Any], bool] | None:
        return _prefix_test(op.result for op in operations)


def _prefix_test(values: Iterable[Any]) -> Callable[[Any], bool]:
    """A test that rejects exactly the strings with which none of these values begins."""
    texts = sorted(value for value in values if isinstance(value, str))

    def is_prefix(text: Any) -> bool:
        if not isinstance(text, str):
            return True
        place = bisect_left(texts, text)
        return place < len(texts) and texts[place].startswith(text)

    return is_prefix


class SetModel(Specification):
    """A set: "add" and "remove" (or "delete") of an element, "contains" of one, and "read" of the
    whole.
    """

    name = "set"
    reads = frozenset({"read", "get", "contains"})
    operations = ("add", "remove", "delete", "contains", "read", "get")

    def __init__(self, initial: Iterable[Any] = ()):
        self.start = frozenset(map(freeze, initial or ()))

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        if op == "add":
            return state if value in state else state | {value}
        if op == "remove" or op == "delete":
            return state - {value}
        if op == "contains":
            return state if result == (value in state) else None
        return state if result is UNKNOWN or state == frozenset(result or ()) else None

    def observable(self, operations: list[Op]) -> Callable[[Any], bool] | None:
        unseen = {op.value for op in operations if op.f == "add"} - self.start
        for op in operations:
            if op.type == "ok" and op.f in ("read", "get") and isinstance(op.result, Iterable):
                unseen.difference_update(op.result)
            elif op.type == "ok" and (op.f == "add" or (op.f == "contains" and op.result)):
                unseen.discard(op.value)
        return unseen.isdisjoint


class QueueModel(Specification):
    """A first-in first-out queue: "enqueue" of a value; "dequeue" returns the oldest, or null if
    there is none.
    """

    name = "queue"
    reads = frozenset({"peek"})
    operations = ("enqueue", "dequeue", "peek")

    def __init__(self, initial: Iterable[Any] = ()):
        self.start = tuple(map(freeze, initial or ()))

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        if op == "enqueue":
            return (*state, value)
        head = state[0] if state else None
        if result != head:
            return None
        return state if op == "peek" else state[1:]

    def never_changes(self, op: Op) -> bool:
        return op.f == "peek" or (op.f == "dequeue" and op.result is None)


class LockModel(Specification):
    """A lock: "acquire" is granted when it is free (result False: it was held), "release" when it
    is held.
    """

    name = "lock"
    operations = ("acquire", "release")
    start: Any = "free"

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        free = state == "free"
        if result is UNKNOWN:
            return "free" if op == "release" else "held"
        if op == "acquire":
            return ("held" if free else None) if result is not False else (None if free else state)
        return (
            "free"
            if not free and result is not False
            else state
            if free and result is False
            else None
        )

    def never_changes(self, op: Op) -> bool:
        return op.result is False


class MutexModel(LockModel):
    """A lock with owners: only who acquired it can release it.

    The owner is the operation's value, else its process.
    """

    name = "mutex"
    start = ("free",)

    def argument(self, op: Op) -> Any:
        return op.process if op.value is None else op.value

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        free = state == ("free",)
        mine = state == ("held by", value)
        if op == "acquire":
            granted = ("held by", value) if free else None
            if result is UNKNOWN:
                return granted or state
            return granted if result is not False else (None if free else state)
        if result is UNKNOWN:
            return ("free",) if mine else state
        return (("free",) if mine else None) if result is not False else (None if mine else state)

    def show(self, state: Any) -> str:
        return " ".join(map(str, state))


MODELS: dict[str, Callable[..., Specification]] = {
    kind.name: kind
    for kind in (
        RegisterModel,
        CasRegisterModel,
        KeyValueModel,
        SetModel,
        QueueModel,
        LockModel,
        MutexModel,
    )
}


def find(model: Any, operations: Iterable[Op], history: History | None = None) -> Any:
    """Resolve a model's name, or validate a custom model.

    Raises LabkitError if it is invalid or does not support an operation. history: that of the
    operations; it gives a named model its initial value, and errors their place.
    """
    operations = list(operations)
    if isinstance(model, str):
        model = _named(model, operations, history)
    if isinstance(model, type):
        model = model()
    if not hasattr(model, "start") or not callable(getattr(model, "step", None)):
        raise LabkitError(
            f"{model!r} is not a model: it needs the attribute start and the method step(state, "
            "op, value, result)"
        )
    if start_of(model) is None:
        raise LabkitError(
            f"{type(model).__name__}.start is None, which step returns for an impossible result: "
            "use a different initial state"
        )
    for op in operations:
        if wrong := _unsupported(model, op):
            raise LabkitError(wrong if history is None else f"{history.place(op.invoked)}: {wrong}")
    return model


def _unsupported(model: Any, op: Op) -> str:
    known = getattr(model, "operations", ())
    if known and op.f not in known:
        return f"the model {model.name} has no operation {op.f!r} ({op}); it has {', '.join(known)}"
    if known and op.f == "cas" and not (isinstance(op.value, tuple) and len(op.value) == 2):
        return f"the value of a cas must be [old, new], not {show(op.value)} ({op})"
    if isinstance(model, QueueModel) and op.f == "enqueue" and op.value is None:
        return f"null is what an empty queue returns, so it cannot be enqueued ({op})"
    if isinstance(model, SetModel) and op.f in ("read", "get") and op.type == "ok":
        return (
            ""
            if isinstance(op.result, Iterable | None)
            else f"a read of a set must return a list ({op})"
        )
    return ""


def _named(name: str, operations: list[Op], history: History | None) -> Specification:
    if name not in MODELS:
        raise LabkitError(
            f"unknown model {name!r}: choose one of {', '.join(MODELS)}, or write your own class"
        )
    initial, *others = (
        {history.initial_value(op.key) for op in operations} if history and operations else [None]
    )
    if others:
        raise LabkitError(
            f"the model {name} needs one initial value for all keys; only transactions can have "
            "several"
        )
    if name == "kv":
        return _store_of(operations, initial)
    if initial is None:
        return MODELS[name]()
    if name in ("lock", "mutex"):
        raise LabkitError(f"a {name} starts free, so it can have no initial value")
    if name in ("set", "queue") and not isinstance(initial, tuple | frozenset):
        raise LabkitError(
            f"the initial value of a {name} must be a list, such as [1, 2], not {show(initial)}"
        )
    return MODELS[name](initial)


def _store_of(operations: list[Op], initial: Any) -> KeyValueModel:
    """The key-value store of a history: whether it holds lists, and how a missing key reads."""
    got = [op.result for op in operations if op.f in ("get", "read") and op.type == "ok"]
    put = {op.value for op in operations if op.f in ("put", "write")}
    empty = initial is None and "" in got and None not in got and "" not in put
    return KeyValueModel(
        "" if empty else initial, lists=any(isinstance(value, tuple) for value in got)
    )


def start_of(model: Any) -> Any:
    """The state before the first operation."""
    return model.start() if callable(model.start) else model.start
