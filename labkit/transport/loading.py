"""Loads a class that a command names as module:Class or file.py:Class."""

from __future__ import annotations

import importlib
import importlib.util
import sys
from pathlib import Path
from typing import Any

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
    sys.path.insert(0, "")
    try:
        if source.endswith(".py"):
            module = _from_file(Path(source))
        else:
            module = importlib.import_module(source)
    except (ImportError, OSError, SyntaxError) as error:
        raise LabkitError(f"{source} cannot be imported: {error}") from None

    subclasses = {
        attribute: value
        for attribute, value in vars(module).items()
        if isinstance(value, type) and issubclass(value, base)
    }
    if name in subclasses:
        return subclasses[name]
    message = f"{source} has no {name} that derives from {base.__name__}"
    if own := [other for other, cls in subclasses.items() if cls.__module__ == module.__name__]:
        message += f"; it has {', '.join(own)}"
    raise LabkitError(message)


def _from_file(path: Path) -> Any:
    spec = importlib.util.spec_from_file_location(path.stem, path)
    if spec is None or spec.loader is None or not path.is_file():
        raise OSError("no such file")
    module = importlib.util.module_from_spec(spec)
    # Type hints and the values on a disk look up their classes there.
    sys.modules[path.stem] = module
    sys.path.insert(0, str(path.absolute().parent))
    spec.loader.exec_module(module)
    return module
