"""A stand-in for matplotlib, for a site that was built without it.

A cell that draws usually computes something too, such as the answer to a prediction, so it must run
to its end. The stand-in accepts every call and draws nothing. In place of each figure, it shows the
one that the book has for the cell.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Callable, Iterator, Sequence
from html import escape
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from IPython.display import display

FROM_BOOK = (
    "This site has no matplotlib, so this is the book's figure. It does not reflect changes to "
    "the code."
)
NOT_DRAWN = "This site has no matplotlib. To see this figure, install labkit on your computer."


class Blank:
    """Any object of matplotlib.

    `figure` is the figure that it belongs to, and `count` its length as a sequence.
    """

    def __init__(self, figure: Figure | None = None, count: int = 0):
        self.figure = figure
        self._count = count

    def __getattr__(self, name: str) -> Blank:
        if name.startswith("_"):
            raise AttributeError(name)
        return Blank(self.figure, self._count)

    def __call__(self, *arguments: Any, **options: Any) -> Blank:
        return Blank(self.figure, self._count)

    __getitem__ = __setitem__ = __enter__ = __neg__ = __call__
    __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = __truediv__ = __rtruediv__ = (
        __call__
    )

    def __exit__(self, *error: Any) -> None:
        pass

    def __iter__(self) -> Iterator[Blank]:
        # `low, high = axes.get_xlim()` gets as many values as it asks for
        caller = sys._getframe(1)
        operation, argument = caller.f_code.co_code[caller.f_lasti : caller.f_lasti + 2]
        return iter(
            [self()] * (argument if dis.opname[operation] == "UNPACK_SEQUENCE" else self._count)
        )

    def __repr__(self) -> str:
        return ""


class Figure(Blank):
    """A figure, which is displayed as the picture at `next_url()`, or as a notice if that is empty."""

    def __init__(self, next_url: Callable[[], str]):
        super().__init__(self)
        self._next_url = next_url
        self.closed = False

    def subplots(self, nrows: int = 1, ncols: int = 1, **options: Any) -> Blank:
        return Blank(self, nrows * ncols)

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        self.closed, url = True, escape(self._next_url())
        picture = (
            f'<a href="{url}" target="_blank"><img alt="The figure in the book" src="{url}"></a>'
            if url
            else ""
        )
        notice = FROM_BOOK if url else NOT_DRAWN
        return {"text/html": f"{picture}<p><small>{notice}</small></p>", "text/plain": notice}


class MissingMatplotlib:
    """An importer that provides matplotlib's modules.

    `site` is the address of the site, with a final slash.
    """

    def __init__(self, site: str):
        self._site = site
        self._urls = iter(list[str]())
        self._figures: list[Figure] = []

    def begin_cell(self, figures: Sequence[str]) -> None:
        """Note the figures that the book has for the next cell, as addresses relative to the site."""
        self._urls = (self._site + figure for figure in figures)

    def figure(self, *arguments: Any, **options: Any) -> Figure:
        self._figures.append(Figure(lambda: next(self._urls, "")))
        return self._figures[-1]

    def subplots(self, nrows: int = 1, ncols: int = 1, **options: Any) -> tuple[Figure, Blank]:
        figure = self.figure()
        return figure, figure.subplots(nrows, ncols)

    def close(self, figure: Any = None) -> None:
        for one in [figure] if isinstance(figure, Figure) else self._figures[-1:]:
            one.closed = True

    def show(self) -> None:
        """Display the figures that the cell has not displayed itself, as a notebook does when a
        cell ends.
        """
        while self._figures:
            if not (figure := self._figures.pop(0)).closed:
                display(figure)  # type: ignore[no-untyped-call]

    def _attribute(self, module: str, name: str) -> Any:
        if module == "matplotlib.pyplot" and name in ("figure", "subplots", "close", "show"):
            return getattr(self, name)
        if (
            module == "matplotlib.pyplot"
            and not name.startswith("_")
            and name not in ("rcParams", "style")
        ):
            # it draws in the current figure
            return Blank(self._figures[-1] if self._figures else self.figure())
        if (module, name) == ("matplotlib", "pyplot"):
            raise AttributeError(name)  # so that it is imported
        return getattr(Blank(), name)

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        provided = name.partition(".")[0] in ("matplotlib", "matplotlib_inline", "cycler")
        return ModuleSpec(name, self, is_package=True) if provided else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = lambda name: self._attribute(module.__name__, name)
