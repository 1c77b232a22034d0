"""The handler table of a node class, built from the marks that `@on` puts on its methods."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

from labkit.errors import HandlerError

Handler = Callable[..., Any]  # handler(node, message, sender)
_MARK = "labkit_handles"
_known: WeakKeyDictionary[type, dict[type, str]] = WeakKeyDictionary()


def mark(method: Callable[..., Any], kinds: tuple[type, ...]) -> None:
    """Let a method handle these messages."""
    setattr(method, _MARK, kinds)


def own(program: type) -> dict[type, str]:
    """The messages that a class handles itself, each with the name of the method.

    Raises HandlerError if two methods handle the same.
    """
    found: dict[type, str] = {}
    for name, method in vars(program).items():
        for kind in getattr(method, _MARK, ()):
            if found.get(kind, name) != name:
                raise HandlerError(
                    f"{program.__name__} has two handlers for {kind.__name__}: {found[kind]} and "
                    f"{name}; keep one"
                )
            found[kind] = name
    return found


def handled(program: type) -> dict[type, str]:
    """All messages that nodes of this class handle, with the names of the methods."""
    if program not in _known:
        names: dict[type, str] = {}
        for base in reversed(program.__mro__):
            names |= own(base)
        _known[program] = names
    return _known[program]


def table(program: type) -> dict[type, Handler]:
    """All messages that nodes of this class handle, with the functions."""
    return {kind: getattr(program, name) for kind, name in handled(program).items()}


def by_base(program: type, kind: type) -> Handler | None:
    """The handler of a message whose own class has none, but a base of which has one."""
    names = handled(program)
    name = next((names[base] for base in kind.__mro__[1:] if base in names), None)
    return None if name is None else getattr(program, name)  # type: ignore[no-any-return]


def why_none(program: type, kind: type) -> str:
    """The error text for a message class that `program` has no handler for."""
    name = kind.__name__
    known = handled(program)
    if any(other.__name__ == name for other in known):
        return (
            f"{program.__name__} handles an outdated version of {name}: {name} has since been "
            f"redefined, so run the cell that defines {program.__name__} again"
        )
    names = ", ".join(sorted(other.__name__ for other in known))
    return (
        f"{program.__name__} has no handler for {name} (it handles {names}): add a method with "
        f"@on({name})"
    )
