"""The elements of a picture as JSON data. The frontend's drawings.js reads the same format.

A *row* is `[seq, subject, content]`, and applies once the event `seq` has happened. If the subject
is a message's id, the content is its tag. If it is a node's id, the content lists the node's
elements, each as its difference from the element at the same position in the node's previous row:

- `UNCHANGED` stands for that element.
- "items" is `[dropped, kept, *added]`: of that element's items, the first `dropped` are gone, the
  next `kept` remain, and `added` follow them.
- In "cells" (see `tables`), a number stands for that element's cell at this position.

So a queue or a log costs a constant amount for each step, however long it is.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from numbers import Real
from typing import Any

from labkit.engine.data.shortening import number_text
from labkit.errors import LabkitError
from labkit.view.director.colours import check_colour
from labkit.view.director.elements import Chart, Countdown, Gauge, Item, Queue, Records, Tag, Tally
from labkit.view.layout.inventory import note_of
from labkit.view.layout.pictograms import pictogram_path

Row = list[Any]
# An element with all of its items. Fields that have their default are left out.
ElementData = dict[str, Any]

UNCHANGED = 0
# No picture has room for more items than this. The others are only counted.
MAX_RECORDS = 30
MAX_QUEUE_ITEMS = 600
# Numbers are rounded to keep the document small. For a time, this is a microsecond.
DECIMALS = 6


def elements_data(elements: Any) -> list[ElementData]:
    """Check the result of a `draw` function, and convert it.

    Raises:
        LabkitError: The result is not a list of valid elements.
    """
    if not isinstance(elements, list | tuple):
        raise LabkitError(
            f"it returned a {type(elements).__name__}; return a list of elements, or None"
        )
    return [_without_defaults(_element_data(element)) for element in elements]


def tag_data(tag: Any) -> dict[str, Any]:
    """Check the result of a `messages` function, and convert it.

    Raises:
        LabkitError: The result is not a valid tag.
    """
    if not isinstance(tag, Tag):
        raise LabkitError(f"it returned {tag!r}; return a Tag, or None")
    check_colour(tag.colour)
    if tag.pictogram is not None:
        pictogram_path(tag.pictogram)
    return _without_defaults(
        {
            "text": str(tag.text),
            "colour": tag.colour,
            "retry": bool(tag.retry),
            "pictogram": tag.pictogram,
        }
    )


def _element_data(element: Any) -> ElementData:
    match element:
        case Records():
            data = _records_data(element)
        case Queue():
            data = _queue_data(element)
        case Tally():
            data = _tally_data(element)
        case Gauge():
            data = _gauge_data(element)
        case Chart():
            data = _chart_data(element)
        case Countdown():
            data = _countdown_data(element)
        case _:
            raise LabkitError(
                f"{element!r} is not an element; use Records, Queue, Tally, Gauge, Chart or "
                "Countdown"
            )
    return data | {"title": str(element.title)}


def _records_data(records: Records) -> ElementData:
    items = _as_list(records.items, "Records.items")
    return {
        "kind": "records",
        "items": [_record_data(item) for item in items[-MAX_RECORDS:]],
        "count": records.earlier + len(items),
        "stacked": bool(records.stacked),
        "slots": _optional_number(records.capacity, "Records.capacity"),
    }


def _record_data(item: Any) -> dict[str, Any]:
    if isinstance(item, str):
        item = Item(item)
    _check_item(item)
    return _without_defaults(
        {
            "text": str(item.text),
            "colour": item.colour,
            "tentative": bool(item.tentative),
            "retry": bool(item.retry),
        }
    )


def _queue_data(queue: Queue) -> ElementData:
    items = _as_list(queue.items, "Queue.items")
    return {
        "kind": "queue",
        "items": [_waiting_item_data(item) for item in items[:MAX_QUEUE_ITEMS]],
        "count": len(items),
        "patience": _optional_number(queue.patience, "Queue.patience"),
        "slots": _optional_number(queue.capacity, "Queue.capacity"),
    }


def _waiting_item_data(item: Any) -> dict[str, Any]:
    _check_item(item)
    since = _optional_number(item.since, "Item.since")
    return _without_defaults({"colour": item.colour, "since": since, "retry": bool(item.retry)})


def _tally_data(tally: Tally) -> ElementData:
    voters = [str(voter) for voter in _as_list(tally.voters, "Tally.voters")]
    if isinstance(tally.voters, set | frozenset):
        voters.sort()  # the order of a set differs between processes
    needed = int(_number(tally.needed, "Tally.needed"))
    out_of = int(_number(tally.out_of, "Tally.out_of"))
    if not 0 <= needed <= out_of:
        raise LabkitError(f"a Tally cannot need {needed} votes out of {out_of}")
    return {"kind": "tally", "voters": voters, "needed": needed, "slots": max(out_of, len(voters))}


def _gauge_data(gauge: Gauge) -> ElementData:
    check_colour(gauge.colour)
    maximum = _exact_number(gauge.maximum, "Gauge.maximum")
    if maximum <= 0:
        raise LabkitError(f"Gauge.maximum is {maximum:g}, but must be positive")
    return {
        "kind": "gauge",
        "value": _exact_number(gauge.value, "Gauge.value"),
        "maximum": maximum,
        "unit": str(gauge.unit),
        "threshold": _optional_number(gauge.threshold, "Gauge.threshold"),
        "colour": gauge.colour,
    }


def _chart_data(chart: Chart) -> ElementData:
    maximum = _number(chart.maximum, "Chart.maximum")
    capacity = int(_number(chart.capacity, "Chart.capacity"))
    if maximum <= 0 or capacity <= 0:
        raise LabkitError("a Chart's maximum and capacity must be positive")

    all_series = []
    for series in _as_list(chart.series, "Chart.series"):
        check_colour(series.colour)
        latest_values = _as_list(series.values, "Series.values")[-capacity:]
        values = [_number(value, "a value of a Series") for value in latest_values]
        text = str(series.name)
        if values:
            text = f"{number_text(float(latest_values[-1]))} {text}"
        all_series.append({"text": text, "values": values, "colour": series.colour})
    return {
        "kind": "chart",
        "series": all_series,
        "maximum": maximum,
        "slots": capacity,
        "threshold": _optional_number(chart.threshold, "Chart.threshold"),
    }


def _countdown_data(countdown: Countdown) -> ElementData:
    start = _optional_number(countdown.start, "Countdown.start")
    end = _optional_number(countdown.end, "Countdown.end")
    if (start is None) != (end is None) or (start is not None and countdown.timer):
        raise LabkitError("give a Countdown both `start` and `end`, or a `timer`, or none of them")
    timer = None if countdown.timer is None else str(countdown.timer)
    return {"kind": "countdown", "start": start, "end": end, "timer": timer}


def _check_item(item: Any) -> None:
    if not isinstance(item, Item):
        raise LabkitError(f"{item!r} is not an Item")
    check_colour(item.colour)


def _as_list(values: Any, name: str) -> list[Any]:
    if isinstance(values, str) or not isinstance(values, Iterable):
        raise LabkitError(f"{name} is {values!r}, but must be a list")
    return list(values)


def _number(value: Any, name: str) -> float:
    """Return a number that is only drawn, so that a few decimals are enough."""
    return round(_exact_number(value, name), DECIMALS)


def _exact_number(value: Any, name: str) -> float:
    if not isinstance(value, float | int | Real) or not math.isfinite(value):
        raise LabkitError(f"{name} is {value!r}, but must be a finite number")
    return float(value)


def _optional_number(value: Any, name: str) -> float | None:
    return None if value is None else _number(value, name)


def _without_defaults(fields: dict[str, Any]) -> dict[str, Any]:
    # A zero is equal to False, but must stay.
    return {
        name: value
        for name, value in fields.items()
        if value is not None and value is not False and value != ""
    }


def differences(old: Sequence[ElementData], new: Sequence[ElementData]) -> list[Any]:
    """Return the content of the row that turns a node's `old` elements into its `new` ones."""
    content: list[Any] = []
    for position, element in enumerate(new):
        previous = old[position] if position < len(old) else {}
        if element == previous:
            content.append(UNCHANGED)
        elif "cells" in element:
            old_cells = previous.get("cells", [])
            cells = [
                old_cells.index(cell) if cell in old_cells else cell for cell in element["cells"]
            ]
            content.append(element | {"cells": cells})
        elif "items" in element:
            content.append(
                element | {"items": _splice(previous.get("items", []), element["items"])}
            )
        else:
            content.append(element)
    return content


def _splice(old: list[Any], new: list[Any]) -> list[Any]:
    """Describe `new` as a stretch of `old` followed by further items."""
    if not new or new[0] not in old:
        return [0, 0, *new]
    dropped = old.index(new[0])
    kept = 0
    for old_item, new_item in zip(old[dropped:], new, strict=False):
        if old_item != new_item:
            break
        kept += 1
    return [dropped, kept, *new[kept:]]


def element_changes(rows: Iterable[Row]) -> Iterator[tuple[int, str, list[ElementData]]]:
    """Yield the seq, the node and all of its elements, for each row about a node."""
    elements: dict[str, list[ElementData]] = {}
    for seq, subject, content in rows:
        if isinstance(subject, str):
            elements[subject] = _apply_differences(elements.get(subject, []), content)
            yield seq, subject, elements[subject]


def elements_after(rows: Iterable[Row], count: int) -> dict[str, list[ElementData]]:
    """Return each node's elements after the first `count` events."""
    earlier_rows = takewhile(lambda row: row[0] < count, rows)
    return {node: elements for _, node, elements in element_changes(earlier_rows)}


def _apply_differences(old: list[ElementData], content: list[Any]) -> list[ElementData]:
    new = []
    for position, difference in enumerate(content):
        previous = old[position] if position < len(old) else {}
        if difference == UNCHANGED:
            new.append(previous)
        elif "cells" in difference:
            cells = [
                previous["cells"][cell] if isinstance(cell, int) else cell
                for cell in difference["cells"]
            ]
            new.append(difference | {"cells": cells})
        elif "items" in difference:
            dropped, kept, *added = difference["items"]
            kept_items = previous.get("items", [])[dropped : dropped + kept]
            new.append(difference | {"items": kept_items + added})
        else:
            new.append(difference)
    return new


def without_first_events(rows: list[Row], count: int) -> list[Row]:
    """Return the rows for a recording that has `count` fewer events at its beginning."""
    opening_rows = [
        [0, node, differences([], elements)]
        for node, elements in elements_after(rows, count).items()
    ]
    later_rows = [[seq - count, subject, content] for seq, subject, content in rows if seq >= count]
    return opening_rows + later_rows


def describe_nodes(by_node: dict[str, list[ElementData]], time: float) -> dict[str, str]:
    """Put each node's elements into words, at a virtual time."""
    descriptions = {}
    for node, elements in by_node.items():
        texts = [_describe(element, time) for element in elements]
        if any(texts):
            descriptions[node] = "; ".join(text for text in texts if text)
    return descriptions


def _describe(element: ElementData, time: float) -> str:
    """Put an element into words. The result is "" if it has nothing to say."""
    match element["kind"]:
        case "records":
            text = _describe_records(element)
        case "cells":
            text = _describe_cells(element)
        case "queue":
            text = f"{element['count']} waiting"
        case "tally" if element["voters"] or "title" in element:
            text = f"{', '.join(element['voters']) or 'none'} ({element['needed']} needed)"
        case "gauge":
            text = note_of(element)
        case "chart":
            text = ", ".join(series["text"] for series in element["series"])
        case "countdown" if "end" in element:
            text = f"{max(0, element['end'] - time):.2f} s left"
        case _:
            return ""
    if "title" in element:
        return f"{element['title']}: {text or 'none'}"
    return text


def _describe_cells(row: ElementData) -> str:
    texts = [_describe_cell(cell) for cell in row["cells"] if "text" in cell]
    if row["count"] > len(texts):
        texts.append(f"{row['count'] - len(texts)} more")
    return ", ".join(texts)


def _describe_cell(cell: dict[str, Any]) -> str:
    remarks = []
    if "term" in cell:
        remarks.append(f"term {cell['term']}")
    if "tentative" in cell:
        remarks.append("not committed")
    text = f"{cell['head']}: {cell.get('whole', cell['text'])}"
    return f"{text} ({', '.join(remarks)})" if remarks else text


def _describe_records(records: ElementData) -> str:
    texts = [_describe_record(item) for item in records["items"]]
    if records["count"] > len(texts):
        texts.insert(0, f"{records['count'] - len(texts)} earlier")
    return ", ".join(texts)


def _describe_record(item: dict[str, Any]) -> str:
    text = item.get("text", "")
    return f"{text} (tentative)" if item.get("tentative") else text
