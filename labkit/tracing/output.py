"""Captures what a program prints or logs, step by step."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout

from labkit.engine.stdlib.quiet import quietly

# About a screenful. With a bound on each step, the last steps have their output however much the
# earlier ones printed.
MAX_PRINTED_PER_STEP = 2_000


class Output(io.TextIOBase):
    """A text stream that keeps the beginning of what is written to it.

    Attributes:
        was_cut: Whether any text has been left out so far.
    """

    def __init__(self) -> None:
        self._pieces: list[str] = []
        self._room = 0
        self._is_collecting = False
        self.was_cut = False

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        if not isinstance(text, str):
            raise TypeError(f"string argument expected, got {type(text).__name__!r}")
        if self._is_collecting and self._room >= 0:
            self._pieces.append(text[: self._room])
            self._room -= len(text)
        return len(text)

    def begin(self) -> None:
        """Collect what is written from now on."""
        self._pieces = []
        self._room = MAX_PRINTED_PER_STEP
        self._is_collecting = True

    def end(self) -> str:
        """Return what was written since `begin`, and discard whatever follows."""
        self._is_collecting = False
        # A lone surrogate cannot be encoded for a page.
        text = "".join(self._pieces).encode(errors="replace").decode()
        if self._room < 0:
            self.was_cut = True
            return f"{text}…"
        return text

    @contextmanager
    def capturing(self) -> Iterator[None]:
        """Send standard output, standard error and all logs here, and ignore breakpoints."""
        with quietly(), redirect_stdout(self), redirect_stderr(self):
            yield
