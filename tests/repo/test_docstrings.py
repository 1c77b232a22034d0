"""Everything in the API reference has a docstring that mentions each of its parameters."""

import inspect
import re
from collections.abc import Iterator
from typing import Any

import pytest

from labkit.site.api import public_modules, public_names

MODULES = sorted({*public_modules(), "labkit.catalog", "labkit.engine.latency"})


def definitions(value: Any) -> Iterator[Any]:
    """A function, or a class with its public methods and properties, as far as labkit defines them."""
    members = [member for name, member in inspect.getmembers(value) if not name.startswith("_")]
    for one in [value, *(members if inspect.isclass(value) else ())]:
        function = (
            getattr(one, "fget", None)
            or getattr(one, "func", None)
            or getattr(one, "__func__", one)
        )
        defined = inspect.isfunction(function) or (one is value and inspect.isclass(one))
        if defined and function.__module__.startswith("labkit") and function.__name__ != "<lambda>":
            yield function


def gaps(definition: Any) -> list[str]:
    """What a docstring lacks.

    An override may inherit one, and a base class may describe a constructor's parameter.
    """
    text = inspect.getdoc(definition) or ""
    function = definition
    if inspect.isclass(definition):
        own = definition.__doc__ or ""
        function = definition.__init__
        bases = [
            base for base in definition.__mro__[1:] if function is vars(definition).get("__init__")
        ]
        generated = not own or own.startswith(f"{definition.__name__}(")  # by @dataclass
        text = "" if generated else " ".join(one.__doc__ or "" for one in (definition, *bases))
        function = function if bases and inspect.isfunction(function) else None
    if not text:
        return ["a docstring"]
    names = list(inspect.signature(function).parameters) if function else []
    obvious = {"self", "cls"}
    if names[1:] == ["msg", "sender"] or definition.__module__.startswith("labkit.protocols"):
        obvious |= {"msg", "sender"}  # of a handler
    return [name for name in names if name not in obvious and not re.search(rf"(?i)\b{name}", text)]


@pytest.mark.parametrize("module", MODULES)
def test_every_public_name_has_a_docstring_that_mentions_its_parameters(module: str) -> None:
    found = {
        one.__qualname__: gaps(one)
        for value in public_names(module).values()
        for one in definitions(value)
    }
    assert not {name: missing for name, missing in found.items() if missing}


def test_a_missing_docstring_and_an_unmentioned_parameter_are_found() -> None:
    def wait(seconds: float, reason: str) -> None:
        """Wait for `seconds`."""

    assert gaps(wait) == ["reason"]
    assert gaps(lambda: None) == gaps(type("Bare", (), {})) == ["a docstring"]
