"""Intercepts calls of the standard library's functions, however the caller refers to them.

Assigning to `time.time` misses every reference that was taken earlier: `from time import time`, a
default argument, a `default_factory`. freezegun searches all modules for such references, which is
slow and still misses the last two. time-machine and madsim intercept the function itself, in C and
at link time. This module does that in Python: it changes the function *object*, once, so that it
calls a `Forwarder`. The object keeps its identity, name, documentation and pickle.

Only this module and `freezing` depend on how CPython lays out its objects. Pyodide is CPython too.
"""

from __future__ import annotations

import builtins
import ctypes
import gc
import operator
import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.errors import LabkitError

Function = Callable[..., Any]
# Receives the real function, and returns the one to call instead.
Wrap = Callable[[Function], Function]

# METH_VARARGS | METH_KEYWORDS: the C function takes `(self, args, kwargs)`.
_TAKES_ARGS_AND_KEYWORDS = 0x3


class Patch(NamedTuple):
    """An attribute `owner.name` that has another value while a cluster runs."""

    owner: Any
    name: str
    value: Any


class Patched:
    """A context in which some patches are applied.

    It may be entered again from within, or in another thread. So the first to enter applies the
    patches, and the last to leave removes them.

    Args:
        get_patches: Returns the patches, whenever they are about to be applied.
    """

    def __init__(self, get_patches: Callable[[], list[Patch]]):
        self._get_patches = get_patches
        self._lock = threading.Lock()
        self._depth = 0
        self._originals: list[Patch] = []

    def __enter__(self) -> None:
        with self._lock:
            if self._depth == 0:
                patches = self._get_patches()
                self._originals = [
                    Patch(owner, name, getattr(owner, name)) for owner, name, _ in patches
                ]
                for owner, name, value in patches:
                    setattr(owner, name, value)
            self._depth += 1

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self._depth -= 1
            if self._depth == 0:
                for owner, name, original in self._originals:
                    setattr(owner, name, original)


class Forwarder(ModuleType):
    """The target of an intercepted function. Calling it calls either `real` or `replacement`.

    It is a module because Python prints and pickles a built-in function by its name only if the
    function's `__self__` is one.
    """

    __slots__ = ("real", "replacement")

    def __init__(self, name: str, real: Function, replacement: Function):
        super().__init__(name)
        self.real = real
        self.replacement = replacement


# `__call__` is the descriptor of one of the two slots. One assignment thus switches all forwarders,
# and between runs no Python code stands between a caller and the real function.
Forwarder.__call__ = vars(Forwarder)["real"]  # type: ignore[method-assign]
USE_REPLACEMENTS = Patch(Forwarder, "__call__", vars(Forwarder)["replacement"])


def intercept(owner: Any, name: str, wrap: Wrap) -> list[Patch]:
    """Make `owner.name` call `wrap(real function)` while `USE_REPLACEMENTS` is applied.

    Returns:
        The patches that must be applied too. There is one if the function cannot be changed in
        place, because it is a method of a class or someone has already wrapped it.
    """
    function = getattr(owner, name, None)
    if function is None:  # This platform or version of Python lacks it.
        return []

    if isinstance(function, BuiltinFunctionType):
        real = _copy_builtin(function)
        _forward_builtin(function, Forwarder(name, real, wrap(real)))
        return []
    is_plain_function = isinstance(function, FunctionType) and not function.__closure__
    if is_plain_function and not isinstance(owner, type):
        real = _copy_function(function)
        _forward_function(function, Forwarder(name, real, wrap(real)))
        return []
    return [Patch(owner, name, wrap(function))]


# --- functions that are written in Python


def _copy_function(function: FunctionType) -> Function:
    copy = FunctionType(function.__code__, function.__globals__, argdefs=function.__defaults__)
    copy.__kwdefaults__ = function.__kwdefaults__
    return copy


def _forward_function(function: FunctionType, forwarder: Forwarder) -> None:
    # The new code runs with the function's old globals, so it gets the forwarder as a default.
    def forward(*args: Any, _forwarder: Any, **options: Any) -> Any:
        return _forwarder(*args, **options)

    function.__kwdefaults__ = {**(function.__kwdefaults__ or {}), "_forwarder": forwarder}
    function.__code__ = forward.__code__
    function.__wrapped__ = forwarder.real  # type: ignore[attr-defined]


# --- functions that are written in C


class _MethodDefinition(ctypes.Structure):
    """CPython's `PyMethodDef`."""

    _fields_ = (
        ("name", ctypes.c_void_p),
        ("c_function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_void_p),
    )


class _BuiltinFunction(ctypes.Structure):
    """CPython's `PyCFunctionObject`, without the header that all objects have."""

    _fields_ = (
        ("definition", ctypes.c_void_p),
        ("self", ctypes.c_void_p),
        ("module", ctypes.c_void_p),
        ("weak_references", ctypes.c_void_p),
        ("vectorcall", ctypes.c_void_p),
    )


def _c_api(name: str, result_type: Any, *argument_types: Any) -> Any:
    """Return a function of CPython's C API, without changing the shared `ctypes.pythonapi`."""
    return ctypes.PYFUNCTYPE(result_type, *argument_types)((name, ctypes.pythonapi))


def _fields_of(function: BuiltinFunctionType) -> _BuiltinFunction:
    """Return a view of a built-in function's memory."""
    return _BuiltinFunction.from_address(id(function) + object.__basicsize__)


def _copy_builtin(function: BuiltinFunctionType) -> Function:
    fields = _fields_of(function)
    pointer = ctypes.c_void_p
    new_function = _c_api("PyCFunction_NewEx", ctypes.py_object, pointer, pointer, pointer)
    return new_function(fields.definition, fields.self, fields.module)  # type: ignore[no-any-return]


def _forward_builtin(function: BuiltinFunctionType, forwarder: object) -> None:
    """Make a built-in function call `forwarder`.

    CPython calls such a function as `c_function(self, args, kwargs)`, and that is also the
    signature of `PyObject_Call`. With it as the C function, a call of the function calls `self`.
    """
    fields = _fields_of(function)
    definition = _MethodDefinition.from_buffer_copy(
        _MethodDefinition.from_address(fields.definition)
    )
    definition.c_function = ctypes.cast(ctypes.pythonapi.PyObject_Call, ctypes.c_void_p).value
    definition.flags = _TAKES_ARGS_AND_KEYWORDS
    keep_forever = _c_api("Py_IncRef", None, ctypes.py_object)
    keep_forever(definition)
    keep_forever(forwarder)

    # The function's hash changes, and `os` keeps some of its functions in sets.
    feature_sets = (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks)
    containing_sets = [functions for functions in feature_sets if function in functions]
    for functions in containing_sets:
        functions.remove(function)

    # All fields are written at once, because another thread may call the function at any moment.
    ctypes.pointer(fields)[0] = _BuiltinFunction(
        definition=ctypes.addressof(definition),
        self=id(forwarder),
        module=fields.module,
        weak_references=fields.weak_references,
        vectorcall=None,
    )

    for functions in containing_sets:
        functions.add(function)


# --- classes that are written in C


def set_class_attribute(cls: type, name: str, value: Any) -> None:
    """Do what `setattr` refuses to do to a built-in class, such as `datetime`."""
    (namespace,) = gc.get_referents(vars(cls))
    forget_cached_lookups = _c_api("PyType_Modified", None, ctypes.py_object)
    try:
        namespace[name] = value
    finally:  # The cache does not keep the old value alive, so not even Ctrl-C may skip this.
        forget_cached_lookups(cls)


# CPython calls a special method through a pointer in the class's `PyTypeObject`. These are the
# positions of those pointers, counted in words from the end of the header.
_SLOT_POSITIONS = {
    "__iter__": (24,),  # tp_iter
    "__init__": (34, 47),  # tp_init, and tp_vectorcall, which would bypass it
}


@contextmanager
def replaced_method(cls: type, name: str, wrap: Wrap) -> Iterator[None]:
    """Replace a method of a built-in class for a while. It may be `__iter__` or `__init__`."""
    real = vars(cls)[name]
    replacement = wrap(real)
    # A class that is written in Python has the pointers that look the method up by its name.
    model = type("Model", (), {name: replacement})
    real_slots = {
        position: _slot(cls, position).value for position in _SLOT_POSITIONS.get(name, ())
    }

    try:
        set_class_attribute(cls, name, replacement)
        for position in real_slots:
            _slot(cls, position).value = _slot(model, position).value
        yield
    finally:
        for position, pointer in real_slots.items():
            _slot(cls, position).value = pointer
        set_class_attribute(cls, name, real)


def _slot(cls: type, position: int) -> ctypes.c_void_p:
    word_size = ctypes.sizeof(ctypes.c_void_p)
    header_size = object.__basicsize__ + word_size  # A class also has a length, like a tuple.
    return ctypes.c_void_p.from_address(id(cls) + header_size + position * word_size)


def rebind_class_methods(cls: type, names: set[str]) -> None:
    """Update the references to built-in class methods that `set_class_attribute` has replaced.

    Each evaluation of `datetime.now` creates a new object. Those that are still in use, as in
    `default_factory=datetime.now`, are found among the objects that refer to the class.
    """
    classes = [cls]
    for known_class in classes:
        classes += type.__subclasses__(known_class)

    # The collector does not list the objects that a program has frozen.
    was_frozen = gc.get_freeze_count() > 0
    gc.unfreeze()
    referrers = gc.get_referrers(*classes)
    if was_frozen:
        gc.freeze()

    for referrer in referrers:
        if type(referrer) is BuiltinFunctionType and referrer.__name__ in names:
            _forward_builtin(referrer, _ClassMethodForwarder(referrer.__self__, referrer.__name__))


class _ClassMethodForwarder:
    """The target of an old reference to a class method. It calls the class's current method."""

    def __init__(self, cls: Any, name: str):
        self._class = cls
        self._name = name

    def __call__(self, *args: Any, **options: Any) -> Any:
        return getattr(self._class, self._name)(*args, **options)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle as the class, because the reference pickles as an attribute of this object."""
        return operator.getitem, ([self._class], 0)


# --- the interpreter

# The numbers by which `PyType_GetSlot` knows `tp_iter` and `tp_init`. They are in the stable ABI.
_SLOT_NUMBERS = {"__iter__": 62, "__init__": 60}


def check_interpreter() -> None:
    """Raise LabkitError unless objects are laid out as this module assumes. This only reads."""
    if sys.implementation.name != "cpython" or not _has_known_layout():
        raise LabkitError(
            f"labkit cannot simulate clocks and random numbers on {sys.implementation.name} "
            f"{sys.version.split()[0]}: use CPython 3.11 to 3.15"
        )


def _has_known_layout() -> bool:
    expected_size = object.__basicsize__ + ctypes.sizeof(_BuiltinFunction)
    if BuiltinFunctionType.__basicsize__ != expected_size:
        return False
    fields = _fields_of(len)  # type: ignore[arg-type]
    if fields.self != id(builtins) or fields.module != id(len.__module__):
        return False

    get_slot = _c_api("PyType_GetSlot", ctypes.c_void_p, ctypes.py_object, ctypes.c_int)
    return all(
        _slot(set, _SLOT_POSITIONS[name][0]).value == get_slot(set, number)
        for name, number in _SLOT_NUMBERS.items()
    )
