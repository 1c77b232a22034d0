"""Draws the contents of the card "you" in a picture that cannot be clicked."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.view.layout.plan import CELL_GAP, SMALL_SIZE, Room
from labkit.view.layout.request_card import BUTTON_PITCH, REPLY_PITCH, TEXT_PADDING
from labkit.view.layout.text import clipped, text_width
from labkit.view.pictures import svg
from labkit.view.pictures.svg import Box

REPLY_RADIUS = 6


def request_shapes(
    offer: Mapping[str, Any] | None, requests: Sequence[Mapping[str, str]], room: Room
) -> list[str]:
    """Draw the latest requests with their replies or, before the first, the buttons on offer."""
    box = Box.of(room["box"])
    if not requests:
        texts = [button["text"] for button in offer["buttons"]] if offer else []
        rows = _rows(box, BUTTON_PITCH)
        return [_button(text, row) for text, row in zip(texts, rows, strict=False)]

    rows = _rows(box, REPLY_PITCH)
    shown = list(requests)
    while sum(_row_count(request, box) for request in shown) > len(rows):
        del shown[0]
    shapes = []
    for request in shown:
        own_rows = [rows.pop(0) for _ in range(_row_count(request, box))]
        words = clipped(_question(request), box.width, SMALL_SIZE)
        _, y = own_rows[0].centre
        shapes.append(svg.text(words, (box.left, y), size=SMALL_SIZE, anchor="start"))
        shapes.append(_reply(request, own_rows[-1]))
    return shapes


def _rows(box: Box, pitch: int) -> list[Box]:
    tops = (box.top + row * pitch for row in range(int(box.height + CELL_GAP) // pitch))
    return [box._replace(top=top, bottom=top + pitch - CELL_GAP) for top in tops]


def _question(request: Mapping[str, str]) -> str:
    return f"{request['to']}: {request['request']}"


def _reply_width(request: Mapping[str, str]) -> int:
    return text_width(request["reply"], SMALL_SIZE, bold=True) + TEXT_PADDING


def _row_count(request: Mapping[str, str], box: Box) -> int:
    """A reply that has no room beside its request stands below it."""
    width = text_width(_question(request), SMALL_SIZE) + CELL_GAP + _reply_width(request)
    return 1 if width <= box.width else 2


def _reply(request: Mapping[str, str], row: Box) -> str:
    cell = row._replace(left=max(row.left, row.right - _reply_width(request)))
    paint = {"fill": "cell"}
    if request["state"] == "waiting":
        paint = {"fill": "none", "stroke": "amber", "stroke_dasharray": "4 2"}
    words = clipped(request["reply"], cell.width, SMALL_SIZE, bold=True)
    text = svg.text(words, cell.centre, size=SMALL_SIZE, bold=True)
    return svg.rectangle(cell, rx=REPLY_RADIUS, **paint) + text


def _button(text: str, row: Box) -> str:
    words = clipped(text, row.width - TEXT_PADDING, SMALL_SIZE, bold=True)
    pill = svg.rectangle(row, rx=row.height / 2, fill="raised", stroke="line")
    return pill + svg.text(words, row.centre, size=SMALL_SIZE, bold=True, colour="muted")
