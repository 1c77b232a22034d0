"""The style of labkit's figures: colours that suit colour-blind readers, markers and lines."""

from __future__ import annotations

import io
from typing import TYPE_CHECKING, Any

from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

# These can be told apart with any colour vision: Okabe and Ito, "Color Universal Design", 2008.
COLOURS = ("#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000")
MARKERS = ("o", "D", "^", "s", "h", "v", "P")
LINES = ("-", "--", "-.", ":", (0, (5, 1, 1, 1, 1, 1)), (0, (7, 2)), (0, (1, 3)))
GREY = "#767676"
FAULT = "#d55e00"

# On a dark page, this inverts a figure's brightness and keeps its hues. It names a class, because
# some hosts put the SVG straight into the page, where the rule would reach every other picture.
_FIGURE_CLASS = "labkit-figure"
_DARK_STYLE = (
    "<style>@media (prefers-color-scheme:dark)"
    f"{{.{_FIGURE_CLASS}{{filter:invert(1) hue-rotate(180deg)}}}}</style>"
)


def use_style() -> None:
    """Set matplotlib's defaults to labkit's colours and sizes.

    In a notebook, figures are then shown as SVG, which follows the theme, and is the same each
    time a cell is run.
    """
    import matplotlib as mpl
    from cycler import cycler

    mpl.rcParams.update(
        {
            "axes.prop_cycle": cycler(color=COLOURS),
            "axes.spines.right": False,
            "axes.spines.top": False,
            "figure.figsize": (7.0, 3.2),
            "figure.facecolor": "white",
            "font.size": 11,
            "lines.linewidth": 2,
            "svg.fonttype": "none",  # store text as text, which is smaller than its outlines
            "svg.hashsalt": "labkit",  # without a salt, the ids in an SVG file are random
        }
    )
    try:
        from IPython import get_ipython
        from matplotlib_inline.backend_inline import set_matplotlib_formats
    except ImportError:
        return
    shell = get_ipython()  # type: ignore[no-untyped-call]
    if shell is not None:
        set_matplotlib_formats()  # none of matplotlib's own, which are white on a dark page
        formatter = shell.display_formatter.formatters["image/svg+xml"]
        formatter.for_type("matplotlib.figure.Figure", themed_svg)


def themed_svg(figure: Figure) -> str:
    """Return a `figure` as SVG that turns dark on a dark page."""
    buffer = io.StringIO()
    figure.savefig(buffer, format="svg", bbox_inches="tight", metadata={"Date": None})
    svg = buffer.getvalue().replace("<svg ", f'<svg class="{_FIGURE_CLASS}" ', 1)
    return svg.replace("<defs>", f"{_DARK_STYLE}<defs>", 1)


def axes(ax: Axes | None, width: float, height: float) -> Axes:
    """Return the axes to draw on.

    Args:
        ax: The caller's axes, or None to create a new figure.
        width: The new figure's width in inches.
        height: The new figure's height in inches.
    """
    if ax is not None:
        return ax
    import matplotlib.pyplot as plt

    _, new_axes = plt.subplots(figsize=(width, height), layout="constrained")
    return new_axes


def trace_of(run: Any) -> Trace:
    """Return the trace of a cluster, a trace or a trace's document.

    Raises:
        LabkitError: `run` is none of these.
    """
    if isinstance(run, dict):
        return Trace.from_document(run)
    trace = getattr(run, "trace", run)
    if not isinstance(trace, Trace):
        raise LabkitError(
            f"a figure is drawn from a Cluster or its trace, not from {type(run).__name__}"
        )
    return trace


def rows(ax: Axes, names: list[str]) -> dict[str, int]:
    """Label the y axis with names, the first at the top.

    Returns:
        The y coordinate of each name.
    """
    ax.set_yticks(range(len(names)), names)
    ax.set_ylim(len(names) - 0.4, -0.6)
    ax.tick_params(axis="y", length=0)
    for side in ("left", "right", "top"):
        ax.spines[side].set_visible(False)
    return {name: row for row, name in enumerate(names)}
