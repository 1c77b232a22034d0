"""`Opaque`: what a snapshot holds in place of a value that is not data, such as a timer."""

from __future__ import annotations

from typing import Any, NoReturn

from labkit.errors import Unreadable


class Opaque:
    """Replaces a value that was not recorded. Every use of it raises `Unreadable`.

    Args:
        place: The attribute that holds the value.
        kind: The name of the value's class, or another short description.
    """

    __slots__ = ("_kind", "_place")

    def __init__(self, place: str, kind: str):
        self._place = place
        self._kind = kind

    def refuse(self, *_: Any) -> NoReturn:
        """Raise `Unreadable`."""
        raise Unreadable(
            f"`{self._place}` holds a value that rules cannot read ({self._kind}). Keep what they "
            "need in a public attribute, as numbers, strings, collections or dataclasses"
        )

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # Libraries probe for these.
            raise AttributeError(name)
        self.refuse()

    def __repr__(self) -> str:
        return f"<{self._kind}>"

    __eq__ = __ne__ = __lt__ = __le__ = __gt__ = __ge__ = refuse
    __bool__ = __len__ = __iter__ = __contains__ = __getitem__ = __call__ = refuse
    __add__ = __radd__ = __sub__ = __rsub__ = __and__ = __rand__ = __or__ = __ror__ = refuse
    __hash__ = refuse
