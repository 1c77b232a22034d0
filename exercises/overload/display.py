"""What the live view draws: the database's queue, and the goodput."""

from collections.abc import Mapping
from typing import Any

from labkit import Node
from labkit.view.director import Chart, Element, Item, Queue, Series

CHART_SECONDS = 20
CHART_MAXIMUM = 20  # orders a second, which is the database's capacity

CAPTIONS = {"each_second": "So far, {succeeded} of {placed} orders have succeeded."}


def charted(crowd: type[Node]) -> type[Node]:
    """Return a subclass of the notebook's `Crowd` that counts its orders in each second."""

    class Crowd(crowd):  # type: ignore[valid-type, misc]
        def start(self) -> None:
            super().start()
            self.each_second: list[tuple[int, int]] = []
            self._totals = (0, 0)
            self.every(1.0, self.count)

        def count(self) -> None:
            placed_before, succeeded_before = self._totals
            self._totals = (self.placed, self.succeeded)
            last_second = (self.placed - placed_before, self.succeeded - succeeded_before)
            self.each_second = [*self.each_second, last_second][-CHART_SECONDS:]

    return Crowd


def draw(node: str, state: Mapping[str, Any]) -> list[Element] | None:
    """Draw the queue at the database, and the chart at the crowd."""
    if node == "db":
        return [Queue([Item()] * state["queue"])]
    if "each_second" not in state:
        return None
    series = [
        Series("placed", [placed for placed, _ in state["each_second"]], colour="amber"),
        Series("goodput", [succeeded for _, succeeded in state["each_second"]], colour="green"),
    ]
    return [Chart(series, maximum=CHART_MAXIMUM, capacity=CHART_SECONDS, title="orders a second")]
