"""The region of the card "you". The frontend's requests.css has the same sizes."""

from __future__ import annotations

import math

from labkit.view.layout.inventory import Demand
from labkit.view.layout.plan import CELL_GAP, Region
from labkit.view.layout.you import REQUESTS_SLOT

MIN_WIDTH = 180  # enough for two buttons such as "Put (x, 10)", or a request beside its reply
MAX_WIDTH = 280  # a longer request wraps, so that the nodes keep their room
SECTION_GAP = 8
NODE_HEIGHT = 24
NODES_PADDING = 2
TEXT_PADDING = 12  # of a node's name or a request, on both sides together
BUTTON_PITCH = 31
LINE_PITCH = 14
WRAPPED_LINE_SHARE = 0.85  # of a button's width that a line fills, since it ends between words
REPLY_PITCH = 24
MAX_NODE_BUTTONS = 12  # among more nodes, one is chosen from a menu


def request_region(demand: Demand, top: int, reply_rows: int, max_width: int) -> Region:
    """Return the region for the names of the nodes, the buttons, and some rows of replies."""
    width = max(MIN_WIDTH, min(demand.item_width + TEXT_PADDING, max_width, MAX_WIDTH))
    choice_count = demand.choice_count if demand.choice_count <= MAX_NODE_BUTTONS else 1
    node_columns, node_rows = _grid(choice_count, demand.choice_width, width)
    button_columns, button_rows = _grid(demand.count, demand.item_width, width)
    height = reply_rows * REPLY_PITCH - CELL_GAP
    if demand.count:
        height += node_rows * NODE_HEIGHT + 2 * NODES_PADDING + SECTION_GAP
        height += button_rows * _button_pitch(demand.item_width, width) - CELL_GAP + SECTION_GAP
    return Region(
        slot=REQUESTS_SLOT,
        box=[0, top, width, height],
        columns=button_columns,
        node_columns=node_columns,
        rows=reply_rows,
        title=[],
        note=[],
        has_key=False,
    )


def _button_pitch(text_width: int, width: int) -> int:
    """Return the distance between rows of buttons, whose texts may take several lines."""
    line_width = width - TEXT_PADDING
    if text_width <= line_width:
        return BUTTON_PITCH
    line_count = math.ceil(text_width / (WRAPPED_LINE_SHARE * line_width))
    return BUTTON_PITCH + (line_count - 1) * LINE_PITCH


def _grid(count: int, text_width: int, width: int) -> tuple[int, int]:
    """Return the numbers of columns and of rows for some buttons. The rows are equally full."""
    max_columns = max(1, (width + CELL_GAP) // (text_width + TEXT_PADDING + CELL_GAP))
    rows = max(1, math.ceil(count / max_columns))
    return max(1, math.ceil(count / rows)), rows
