"""Loads a class that a command names as module:Class or file.py:Class."""

from __future__ import annotations

import importlib
import importlib.util
import sys
from pathlib import Path
from typing import Any, TypeGuard

from labkit.errors import LabkitError


def load(location: str, base: type[Any]) -> type[Any]:
    """Return the class at "module:Class" or "file.py:Class".

    Raises:
        LabkitError: There is no such class, or it does not derive from `base`.
    """
    source, _, name = location.rpartition(":")
    if not source or not name.isidentifier():
        raise LabkitError(
            f"{location!r}: write module:{base.__name__} or file.py:{base.__name__}, with your own "
            "names"
        )
    sys.path.insert(0, "")  # so that modules in the working directory are found
    try:
        if source.endswith(".py"):
            module = _import_file(Path(source))
        else:
            module = importlib.import_module(source)
    except (ImportError, OSError, SyntaxError) as error:
        raise LabkitError(f"{source} cannot be imported: {error}") from None

    def is_subclass(value: Any) -> TypeGuard[type[Any]]:
        return isinstance(value, type) and issubclass(value, base)

    requested_class = getattr(module, name, None)
    if is_subclass(requested_class):
        return requested_class

    alternatives = [
        attribute
        for attribute, value in vars(module).items()
        if is_subclass(value) and value.__module__ == module.__name__
    ]
    message = f"{source} has no {name} that derives from {base.__name__}"
    if alternatives:
        message += f"; it has {', '.join(alternatives)}"
    raise LabkitError(message)


def _import_file(path: Path) -> Any:
    spec = importlib.util.spec_from_file_location(path.stem, path)
    if spec is None or spec.loader is None or not path.is_file():
        raise OSError("no such file")
    module = importlib.util.module_from_spec(spec)
    # Classes in type hints, and those of the values on a disk, are looked up in `sys.modules`.
    sys.modules[path.stem] = module
    sys.path.insert(0, str(path.absolute().parent))
    spec.loader.exec_module(module)
    return module
