"""A stand-in for matplotlib, for a site that was built without it.

A cell that draws usually computes something too, such as the answer to a prediction, so it must run
to its end. The stand-in accepts every call and draws nothing. In place of each figure, it shows the
one that the book has for the cell.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from IPython.display import display

from labkit.display import markup

FROM_BOOK = (
    "This site has no matplotlib, so this is the book's figure. It does not reflect changes to "
    "the code."
)
NOT_DRAWN = "This site has no matplotlib. To see this figure, install labkit on your computer."

PACKAGES = ("matplotlib", "matplotlib_inline", "mpl_toolkits", "cycler")

# The number of values that common methods return. Any other result has one element, so that `max`
# finds something. A cell can unpack any result (see `unpacking`), but an imported module, or a call
# such as `print(*axes.get_xlim())`, gets these lengths.
RESULT_LENGTHS = {
    "get_xlim": 2,
    "get_ylim": 2,
    "set_xlim": 2,
    "set_ylim": 2,
    "xlim": 2,
    "ylim": 2,
    "get_size_inches": 2,
    "get_legend_handles_labels": 2,
    "hist": 3,
}

_FIGURE = """
    {% if url %}
        <a href="{{ url }}" target="_blank"><img alt="The figure in the book" src="{{ url }}"></a>
    {% endif %}
    <p><small>{{ notice }}</small></p>
"""


class Blank:
    """Any object of matplotlib. Its attributes, elements and results are blanks too.

    Args:
        figure: The figure that the object belongs to.
        shape: The object's shape as an array, which says how many elements iteration yields.
    """

    def __init__(self, figure: Figure | None = None, shape: tuple[int, ...] = ()):
        self.figure = figure
        self._shape = shape

    def __getattr__(self, name: str) -> Blank:
        if name.startswith("_"):
            raise AttributeError(name)
        if name in ("flat", "flatten", "ravel"):
            return Blank(self.figure, (math.prod(self._shape),))
        if name in RESULT_LENGTHS:
            return Blank(self.figure, (RESULT_LENGTHS[name],))
        return Blank(self.figure)

    def __call__(self, *arguments: Any, **options: Any) -> Blank:
        return Blank(self.figure, self._shape)

    __setitem__ = __delitem__ = __enter__ = __call__
    __neg__ = __pos__ = __abs__ = __invert__ = __round__ = __call__
    __add__ = __radd__ = __sub__ = __rsub__ = __call__
    __mul__ = __rmul__ = __truediv__ = __rtruediv__ = __call__
    __floordiv__ = __rfloordiv__ = __mod__ = __rmod__ = __pow__ = __rpow__ = __call__
    __and__ = __rand__ = __or__ = __ror__ = __matmul__ = __rmatmul__ = __call__

    def _compare(self, other: Any) -> bool:
        return False  # so that a loop such as `while tick < high` ends

    __lt__ = __le__ = __gt__ = __ge__ = _compare

    # As a number it is 1, which is safe as a divisor, a step, and the argument of a logarithm.
    def __index__(self) -> int:
        return 1

    def __format__(self, specification: str) -> str:
        return ""

    def __instancecheck__(self, instance: Any) -> bool:
        return isinstance(instance, Blank)

    def __mro_entries__(self, bases: tuple[Any, ...]) -> tuple[type, ...]:
        """Let a class derive from one of matplotlib's, such as `Formatter`."""
        return (_BlankBase,)

    def __exit__(self, *error: Any) -> None:
        pass

    def __getitem__(self, index: Any) -> Blank:
        if isinstance(index, slice) and self._shape:
            length = len(range(self._shape[0])[index])
            return Blank(self.figure, (length, *self._shape[1:]))
        return Blank(self.figure, self._shape[1:])

    def __len__(self) -> int:
        return self._shape[0] if self._shape else 1

    def __iter__(self) -> Iterator[Blank]:
        return (self[index] for index in range(len(self)))

    def __repr__(self) -> str:
        return ""


class _BlankBase(Blank):
    """Any class of matplotlib, as the base of a learner's class."""

    figure = None
    _shape = ()

    def __init__(self, *arguments: Any, **options: Any):
        pass


class Figure(Blank):
    """A figure. It is displayed as the picture at `next_url()`, or as a notice if that is empty."""

    def __init__(self, next_url: Callable[[], str]):
        super().__init__(self)
        self._next_url = next_url
        self.closed = False

    def subplots(
        self, nrows: int = 1, ncols: int = 1, *, squeeze: bool = True, **options: Any
    ) -> Blank:
        """Return a grid of axes, in the shape that matplotlib would give it."""
        if squeeze and 1 in (nrows, ncols):
            return Blank(self, (nrows * ncols,))
        return Blank(self, (nrows, ncols))

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        self.closed = True
        url = self._next_url()
        notice = FROM_BOOK if url else NOT_DRAWN
        return {"text/html": str(markup(_FIGURE, url=url, notice=notice)), "text/plain": notice}


class MissingMatplotlib:
    """An importer that provides matplotlib's modules, and the state of `pyplot`.

    `site` is the address of the site, with a final slash.
    """

    def __init__(self, site: str):
        self._site_url = site
        self._urls: Iterator[str] = iter(())
        self._figures: list[Figure] = []

    def begin_cell(self, figures: Sequence[str]) -> None:
        """Note the book's figures for the next cell, as addresses relative to the site."""
        self._urls = (self._site_url + figure for figure in figures)

    # --- The functions of pyplot that keep track of figures

    def figure(self, *arguments: Any, **options: Any) -> Figure:
        figure = Figure(lambda: next(self._urls, ""))
        self._figures.append(figure)
        return figure

    def subplots(self, nrows: int = 1, ncols: int = 1, **options: Any) -> tuple[Figure, Blank]:
        figure = self.figure()
        return figure, figure.subplots(nrows, ncols, **options)

    def subplot_mosaic(self, *arguments: Any, **options: Any) -> tuple[Figure, Blank]:
        figure = self.figure()
        return figure, Blank(figure)

    def close(self, figure: Any = None) -> None:
        if isinstance(figure, Figure):
            figure.closed = True
        elif self._figures:
            self._figures[-1].closed = True

    def show(self) -> None:
        """Display the figures that are still open, as a notebook does when a cell ends."""
        while self._figures:
            figure = self._figures.pop(0)
            if not figure.closed:
                display(figure)  # type: ignore[no-untyped-call]

    # --- The importer

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        if name.partition(".")[0] not in PACKAGES:
            return None
        return ModuleSpec(name, self, is_package=True)  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = lambda name: self._module_attribute(module.__name__, name)

    def _module_attribute(self, module: str, name: str) -> Any:
        if module == "matplotlib" and name == "pyplot":
            raise AttributeError(name)  # so that `from matplotlib import pyplot` imports it
        if module != "matplotlib.pyplot" or name.startswith("_") or name in ("rcParams", "style"):
            return getattr(Blank(), name)
        if name in ("figure", "subplots", "subplot_mosaic", "close", "show"):
            return getattr(self, name)
        # Any other function of pyplot draws in the current figure, and creates one if necessary.
        current_figure = self._figures[-1] if self._figures else self.figure()
        return getattr(Blank(current_figure), name)
