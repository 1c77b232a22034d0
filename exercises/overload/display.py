"""What the live view draws: the database's queue, and the goodput."""

from collections.abc import Mapping
from typing import Any

from labkit import Node
from labkit.view.director import Chart, Element, Item, Queue, Records, Series
from labkit.view.totals import with_rates

CHART_SECONDS = 20
CHART_MAXIMUM = 20  # orders a second, which is the database's capacity

CAPTIONS = {"each_second": "So far, {succeeded} of {placed} orders have succeeded."}


def charted(crowd: type[Node]) -> type[Node]:
    """Return a subclass of the notebook's `Crowd` that counts its orders in each second."""
    return with_rates(crowd, ("placed", "succeeded"), CHART_SECONDS)


def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the database's queue, the crowd's chart, and the numbers that the other nodes keep."""
    if node == "db":
        return [Queue([Item()] * state["queue"])]
    if "each_second" not in state:
        numbers = [name for name in state if type(state[name]) in (int, float)]
        texts = [f"{name} {round(state[name], 1):g}" for name in numbers]
        return [Records(texts)] if texts else []
    series = [
        Series("placed", [placed for placed, _ in state["each_second"]], colour="amber"),
        Series("goodput", [succeeded for _, succeeded in state["each_second"]], colour="green"),
    ]
    return [Chart(series, maximum=CHART_MAXIMUM, capacity=CHART_SECONDS, title="orders a second")]
