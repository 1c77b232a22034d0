"""The figures of the unit "Choosing a design". Each takes its data by the name of the design."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.view.figures.style import COLOURS, FAULT, GREY, LINES, MARKERS, rows, use_style

from .experiments import Outcome


def _figure(height: float, *grid: int, **options: Any) -> tuple[Any, Any]:
    import matplotlib.pyplot as plt

    use_style()
    figure, axes = plt.subplots(*grid, figsize=(8, height), layout="constrained", **options)
    plt.close(figure)  # a cell shows it as its value
    return figure, axes


def bars(panels: Mapping[str, Mapping[str, float]], same_scale: bool = False) -> Any:
    """Bar charts, three in a row. panels: for each title, a number for each design."""
    lines = -(-len(panels) // 3)
    figure, axes = _figure(2.2 * lines, lines, 3, sharey=True)
    for ax, (title, values) in zip(axes.flat, panels.items(), strict=True):
        ax.bar_label(
            ax.barh(range(len(values)), list(values.values()), color=COLOURS),
            fmt="{:,g}",
            padding=3,
        )
        rows(ax, list(values))
        longest = max(max(one.values()) for one in (panels.values() if same_scale else [values]))
        ax.set(xticks=[], xlim=(0, 1.35 * longest or 1))
        ax.spines["bottom"].set_visible(False)
        ax.set_title(title, loc="left", fontsize=10)
    return figure


def scaling(rates: Mapping[str, Mapping[int, int]]) -> Any:
    """Throughput against the number of servers.

    rates: for each design, operations per second by that number.
    """
    figure, ax = _figure(3.4)
    for (name, rate), marker, line in zip(rates.items(), MARKERS, LINES, strict=False):
        ax.plot(list(rate), list(rate.values()), marker=marker, linestyle=line, label=name)
        ax.set_xticks(list(rate))
    ax.set(xlabel="servers", ylabel="operations a second (model)", ylim=(0, None))
    figure.legend(loc="outside right center", frameon=False)
    return figure


def timelines(outcomes: Mapping[str, Outcome], clients: tuple[str, ...]) -> Any:
    """When the writer in each of these regions got an acknowledgement, and whether the write
    survived.
    """
    figure, axes = _figure(1 + 0.9 * len(outcomes), len(outcomes), 1, sharex=True)
    for ax, (name, outcome) in zip(axes, outcomes.items(), strict=True):
        ax.axvspan(
            outcome.struck, outcome.until, color=GREY, alpha=0.15, linewidth=0, label="the fault"
        )
        row = {f"{region}-writer": place for region, place in rows(ax, list(clients)).items()}
        kept = [one for one in outcome.writes if one not in outcome.lost]
        for label, writes, marker, colour in (
            ("kept", kept, "o", COLOURS[0]),
            ("lost", outcome.lost, "x", FAULT),
        ):
            times = [one.end for one in writes]
            places = [row[one.client] for one in writes]
            ax.scatter(
                times, places, s=18, marker=marker, color=colour, label=f"acknowledged and {label}"
            )
        ax.set_title(name, loc="left", fontsize=10, fontweight="bold", pad=2)
        ax.tick_params(labelsize=9)
    axes[-1].set_xlabel("seconds")
    figure.legend(
        *axes[0].get_legend_handles_labels(), loc="outside upper center", ncols=3, frameon=False
    )
    return figure
