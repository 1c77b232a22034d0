"""The room of the card "you". The frontend's requests.css has the same sizes."""

from __future__ import annotations

import math

from labkit.view.layout.cast import Demand
from labkit.view.layout.plan import CELL_GAP, Room
from labkit.view.layout.you import REQUESTS_SLOT

WIDTH = 180  # enough for two buttons such as "Put x=10", or for a request beside its reply
SECTION_GAP = 8
NODE_HEIGHT = 24
NODES_PADDING = 2
TEXT_PADDING = 12  # of a node's name or a request, on both sides together
BUTTON_PITCH = 31
REPLY_PITCH = 24
MAX_NODE_BUTTONS = 12  # among more nodes, one is chosen from a menu


def request_room(demand: Demand, top: int, reply_rows: int) -> Room:
    """Return the room for the names of the nodes, the buttons, and some rows of replies."""
    choice_count = demand.choice_count if demand.choice_count <= MAX_NODE_BUTTONS else 1
    node_columns, node_rows = _grid(choice_count, demand.choice_width)
    button_columns, button_rows = _grid(demand.count, demand.item_width)
    height = reply_rows * REPLY_PITCH - CELL_GAP
    if demand.count:
        height += node_rows * NODE_HEIGHT + 2 * NODES_PADDING + SECTION_GAP
        height += button_rows * BUTTON_PITCH - CELL_GAP + SECTION_GAP
    return Room(
        slot=REQUESTS_SLOT,
        box=[0, top, WIDTH, height],
        columns=button_columns,
        node_columns=node_columns,
        rows=reply_rows,
        title=[],
        note=[],
        has_key=False,
    )


def _grid(count: int, text_width: int) -> tuple[int, int]:
    """Return the numbers of columns and of rows for some buttons. The rows are equally full."""
    max_columns = max(1, (WIDTH + CELL_GAP) // (text_width + TEXT_PADDING + CELL_GAP))
    rows = max(1, math.ceil(count / max_columns))
    return max(1, math.ceil(count / rows)), rows
