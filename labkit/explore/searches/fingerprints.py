"""Fingerprints of loaded modules, with which two processes find out whether their code is the same.

Comparing files would not do. A kernel keeps the code of a file that has been edited since, and a
cell can replace a method or a constant. So a fingerprint describes the objects in memory. Of
Python's own modules and of installed packages, it has only the version and the replaced functions.
"""

from __future__ import annotations

import marshal
import site
import sys
from functools import cached_property, partial
from types import CodeType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any
from zlib import crc32

from labkit.engine.data.definition import MAPPINGS, SCALARS, SEQUENCES, SETS

# A checksum for each global name of a module.
Fingerprint = dict[str, int]

_PLAIN_TYPES = SCALARS | {complex, bytearray}
# Later versions also record which values are shared or interned, which differs between processes.
_MARSHAL_VERSION = 2
# The attributes that hold the code of Python's wrappers.
_WRAPPED = {
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
    MethodType: ("__func__",),
    property: ("fget", "fset", "fdel"),
    cached_property: ("func",),
    partial: ("func", "args", "keywords"),
}
_CODE_TYPES = (FunctionType, type, *_WRAPPED)
# Deeper values are not compared, so that a long chain of objects cannot overflow the stack.
_MAX_DEPTH = 40

_INSTALLATION_FOLDERS = (*site.getsitepackages(), site.getusersitepackages())


def is_library(module: str) -> bool:
    """Return whether a module is Python's, or belongs to an installed package other than labkit."""
    package, _, _ = module.partition(".")
    if package in sys.stdlib_module_names:
        return True
    namespace = _namespace_of(package)
    location = namespace.get("__file__") or next(iter(namespace.get("__path__", ())), "")
    return not _is_labkit(module) and location.startswith(_INSTALLATION_FOLDERS)


def _is_labkit(module: str) -> bool:
    return module.partition(".")[0] == "labkit"


def loaded_fingerprints() -> dict[str, Fingerprint]:
    """Return the fingerprint of each loaded module, other than the notebook or script."""
    return {module: fingerprint(module) for module in list(sys.modules) if module != "__main__"}


def fingerprint(module: str) -> Fingerprint:
    """Return the fingerprint of the loaded module with this name."""
    namespace = _namespace_of(module)
    checksums = _Checksums(module)
    if is_library(module):
        patches = {name: value for name, value in list(namespace.items()) if _is_patch(value)}
        compared = {"__version__": namespace.get("__version__"), **patches}
        return {name: checksums.of(value) for name, value in compared.items()}
    attributes = _attributes(module, dict(namespace))
    if _is_labkit(module):  # Its variables hold caches, and the state of the process.
        attributes = {
            name: value for name, value in attributes.items() if name.isupper() or _is_code(value)
        }
    return {name: checksums.of(attributes[name]) for name in sorted(attributes)}


def _namespace_of(module: str) -> dict[str, Any]:
    loaded = sys.modules.get(module)
    return vars(loaded) if isinstance(loaded, ModuleType) else {}


def _attributes(module: str, attributes: dict[str, Any]) -> dict[str, Any]:
    """Return the attributes to compare, out of all that an object from `module` has."""
    # Python adds some special attributes on their first use, and labkit has private caches.
    prefix = "_" if _is_labkit(module) else "__"
    return {
        name: value
        for name, value in attributes.items()
        if (_is_code(value) or not name.startswith(prefix))
        and not name.startswith("__annotate")
        and not issubclass(type(value), ModuleType)  # A package has those that were imported.
    }


def _is_patch(value: Any) -> bool:
    """Return whether a value in a library's module is a mock, or a function of the user's."""
    if type(value) is not FunctionType:
        return type(value).__module__ == "unittest.mock"
    module = str(value.__globals__.get("__name__"))
    return not (is_library(module) or _is_labkit(module))


def _is_code(value: Any) -> bool:
    return issubclass(type(value), _CODE_TYPES)


class _Checksums:
    """Computes checksums of a module's values that are the same in every process."""

    def __init__(self, module: str):
        self._module = module
        self._depth = 0
        # Each value is kept, so that no other gets its id.
        self._known: dict[int, tuple[Any, int]] = {}

    def of(self, value: Any) -> int:
        kind = type(value)
        if kind in _PLAIN_TYPES:
            return crc32(marshal.dumps(value, _MARSHAL_VERSION))
        if id(value) in self._known:
            return self._known[id(value)][1]
        if self._depth == _MAX_DEPTH:
            return 0

        self._known[id(value)] = (value, 0)  # for a value that contains itself
        self._depth += 1
        parts = [
            part if type(part) in _PLAIN_TYPES else [self.of(part)] for part in self._parts(value)
        ]
        self._depth -= 1
        checksum = crc32(marshal.dumps([kind.__name__, parts], _MARSHAL_VERSION))
        self._known[id(value)] = (value, checksum)
        return checksum

    def _parts(self, value: Any) -> list[Any]:
        kind = type(value)
        if kind is CodeType:
            return [value.co_code, *value.co_consts, *value.co_names, *value.co_varnames]
        if kind is FunctionType:
            return self._parts_of_function(value)
        if issubclass(kind, type):
            return self._parts_of_class(value)
        if kind in _WRAPPED:
            return [getattr(value, name) for name in _WRAPPED[kind]]
        if issubclass(kind, MAPPINGS):
            return sorted(map(self.of, list(value.items())))
        if issubclass(kind, SETS):
            return sorted(map(self.of, list(value)))
        if issubclass(kind, SEQUENCES):
            return list(value)
        if kind in (range, slice):
            return [value.start, value.stop, value.step]
        if is_library(str(kind.__module__)):
            return [vars(value).get("__wrapped__")] if hasattr(kind, "cache_info") else []
        return self._parts_of_instance(value)

    def _parts_of_function(self, function: FunctionType) -> list[Any]:
        if is_library(str(function.__globals__.get("__name__"))):
            return [function.__qualname__, vars(function).get("__wrapped__")]
        attributes = vars(function) or None  # Most have none, and this is faster.
        parts = [function.__code__, function.__defaults__, function.__kwdefaults__, attributes]
        for cell in function.__closure__ or ():
            try:
                parts.append(cell.cell_contents)
            except ValueError:  # The variable has no value.
                parts.append(None)
        return parts

    def _parts_of_class(self, cls: type) -> list[Any]:
        module = str(cls.__module__)
        is_in_its_module = _namespace_of(module).get(cls.__name__) is cls
        if is_library(module) or (module != self._module and is_in_its_module):
            return [module, cls.__qualname__]
        fields = [getattr(cls, name, ()) for name in ("__struct_fields__", "__struct_defaults__")]
        return [cls.__bases__, fields, _attributes(module, dict(vars(cls)))]

    def _parts_of_instance(self, value: Any) -> list[Any]:
        kind = type(value)
        attributes = dict(getattr(value, "__dict__", {}))
        for base in kind.__mro__:
            for name, member in vars(base).items():
                if isinstance(member, cached_property):
                    attributes.pop(name, None)
                elif isinstance(member, MemberDescriptorType):
                    attributes[name] = getattr(value, name, None)
        return [kind, _attributes(str(kind.__module__), attributes)]
