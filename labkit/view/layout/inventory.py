"""What a layout must place: the nodes and clients of a run, and the most that each shows."""

from __future__ import annotations

import copy
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypedDict

from labkit.engine.data.kinds import EventKind
from labkit.engine.data.shortening import number_text
from labkit.engine.data.topology import Topology
from labkit.engine.data.values import plain
from labkit.engine.trace.trace import Trace
from labkit.view.layout.plan import (
    MAX_TABLE_COLUMNS,
    MAX_TABLE_TITLE_WIDTH,
    MAX_TITLE_WIDTH,
    SMALL_SIZE,
    STATUS_SIZE,
)
from labkit.view.layout.text import text_width
from labkit.view.layout.you import REQUESTS_SLOT, YOU, is_yours

Element = Mapping[str, Any]  # in the format of `director.drawing_rows`

# More nodes than this are dots, so nothing needs to be known about them.
MAX_NAMED_NODES = 40
# The extent of a live run is not known yet. Its elements get room for at least this many items,
# and then for twice as many each time, so that the cards rarely have to move.
MIN_LIVE_COUNTS = {"records": 4, "queue": 8}
MIN_LIVE_TEXT = "x=00"
MIN_LIVE_WORD = "preparing"  # A state such as "idle" is likely to be followed by a longer one.
LIVE_TABLE_COLUMNS = (4, 7, MAX_TABLE_COLUMNS)  # the steps in which a live table's region grows


@dataclass(frozen=True)
class Demand:
    """The most that the elements in one slot have to show.

    Attributes:
        count: The number of items, or of a tally's slots.
        title_width: The longest title's width in pixels; likewise `item_width` and `note_width`.
        choice_count: On the card "you", the number of nodes to choose from.
        choice_width: The width of their longest name.
        cited_count: How many columns of a table it takes to show what a violation cites.
        used_count: How many columns of a table are in use. The others are room to grow.
        name_lines: For a single value, the number of lines of its name.
        has_changed: Whether a table's items have changed since the nodes booted.
        may_overflow: Whether there can be more items than `count`.
        has_key: Whether its marks need a key.
    """

    count: int = 0
    title_width: int = 0
    item_width: int = 0
    note_width: int = 0
    choice_count: int = 0
    choice_width: int = 0
    cited_count: int = 0
    used_count: int = 0
    name_lines: int = 0
    has_changed: bool = False
    is_log: bool = False
    is_stacked: bool = False
    may_overflow: bool = False
    has_key: bool = False

    def __or__(self, other: Demand) -> Demand:
        if self == other:  # This is usual among replicas, and comparing is faster than merging.
            return self
        return Demand(*map(max, vars(self).values(), vars(other).values()))


class Buttons(TypedDict):
    """The moves in one slot of a card."""

    title: str
    texts: list[str]


class Inventory:
    """Collects what the plan of a picture depends on. Several runs can share one, and its plan.

    Args:
        is_live: Whether the run may go on, so that its elements need room to spare.
        is_challenge: Whether the learner makes moves on the cards, which then keep their avatars.

    Attributes:
        version: Increases whenever the plan may have changed.
        bare_attribute: The attribute whose values stand beside the discs without its name, if any.
        ring_of_arrows: The nodes in the order in which their arrows last formed a ring.
        contacts: The pairs between which a message was sent, each in alphabetical order.
        cut_links: The single links that have been cut, each as a pair in alphabetical order.
        partitions: The sides of each different partition, all in alphabetical order.
        programs: The names of each node's first attributes, which tell its kind.
        demands: The most that each node or client has to show, by slot.
        tables: For each node, the slot and the id of each table that it has shown.
        buttons: The buttons of each node or client in a challenge, by slot.
        log_marks: The marks that a log has shown, out of "commit" and "term".
        pictograms: The names of the pictograms that the messages show.
    """

    def __init__(self, *, is_live: bool = False, is_challenge: bool = False):
        self.is_challenge = is_challenge
        self.is_live = is_live
        self.version = 0
        self.nodes: list[str] = []
        self.clients: list[str] = []
        self.topology: Topology | None = None
        self.bare_attribute = ""
        self.ring_of_arrows: list[str] = []
        self.contacts: set[tuple[str, str]] = set()
        self.cut_links: set[tuple[str, str]] = set()
        self.partitions: list[list[list[str]]] = []
        self.programs: dict[str, tuple[str, ...]] = {}
        self.status_widths: dict[str, int] = defaultdict(int)
        self.demands: dict[str, dict[str, Demand]] = defaultdict(dict)
        self.tables: dict[str, set[tuple[str, str]]] = defaultdict(set)
        self._removed_nodes: set[str] = set()
        self._last_elements: dict[tuple[str, str], Element] = {}  # by id and slot
        self.buttons: dict[str, dict[str, Buttons]] = {}
        self.log_marks: set[str] = set()
        self.pictograms: set[str] = set()

    @property
    def ids(self) -> list[str]:
        return [*self.clients, *self.nodes]

    @property
    def has_requests(self) -> bool:
        """Whether the card "you" takes part."""
        return REQUESTS_SLOT in self.demands.get(YOU, {})

    def read(self, trace: Trace, start: int) -> None:
        """Learn the nodes of a trace, and who sends to whom from the event `start` on."""
        if list(trace.nodes) != self.nodes:
            self._replace_nodes(list(trace.nodes))
        size_before = self._size()
        self.topology = trace.topology
        pairs: dict[tuple[str, str], None] = {}
        rows: Iterable[tuple[EventKind, Any, Any, Any]] = (
            (event.kind, event.node, event.peer, event.data) for event in trace[start:]
        )
        for kind, node, peer, data in rows:
            if kind == "send":
                pairs[node, peer] = None
            elif kind == "link" and data.get("cut") and {node, peer} <= set(self.ids):
                self.cut_links.add((min(node, peer), max(node, peer)))
            elif kind == "partition" and len(self.nodes) <= MAX_NAMED_NODES:
                sides = sorted(sorted(side) for side in data)
                if sides not in self.partitions:
                    self.partitions.append(sides)
            elif kind == "state" and node not in self.programs:
                self.programs[node] = tuple(sorted(plain(data)))

        # The card "you" is linked only to the node that the reader has chosen.
        pairs = {pair: None for pair in pairs if not any(map(is_yours, pair))}
        self._add_clients(id for pair in pairs for id in pair)
        if len(self.nodes) <= MAX_NAMED_NODES:
            self.contacts |= {(min(pair), max(pair)) for pair in pairs if pair[0] != pair[1]}
        if self._size() > size_before:
            self.version += 1

    def _replace_nodes(self, nodes: list[str]) -> None:
        """Follow a join, or another run whose cluster has a different size."""
        self.nodes = nodes
        self.clients = [id for id in self.clients if id not in nodes]
        ids = set(self.ids)
        self.contacts = {pair for pair in self.contacts if ids.issuperset(pair)}
        self.cut_links = {pair for pair in self.cut_links if ids.issuperset(pair)}
        self.version += 1

    def _size(self) -> int:
        return len(self.contacts) + len(self.cut_links) + len(self.partitions) + len(self.programs)

    def _add_clients(self, ids: Iterable[str]) -> None:
        known_ids = set(self.ids)
        if newcomers := [id for id in dict.fromkeys(ids) if id not in known_ids]:
            self.clients += newcomers
            self.version += 1

    def follow_ring(self, order: list[str]) -> None:
        """Sort the nodes in the order of their arrows, if those form a ring."""
        if order and order != self.ring_of_arrows:
            self.ring_of_arrows = order
            self.version += 1

    def reserve_key(self, bare_attribute: str) -> None:
        """Make room for the line that names the values beside the discs."""
        if bare_attribute != self.bare_attribute:
            self.bare_attribute = bare_attribute
            self.status_widths.clear()
            self.version += 1

    def reserve_status(self, id: str, status: str) -> None:
        """Make room for a text beside a name."""
        width = text_width(status, STATUS_SIZE, bold=True)
        if width > self.status_widths[id]:
            self.status_widths[id] = width
            self.version += 1

    def reserve_elements(self, id: str, elements: Iterable[Element]) -> None:
        """Make room for the elements that a node or client shows at one moment."""
        demands = self.demands[id]
        for slot, element in by_slot(elements):
            is_unchanged = element == self._last_elements.get((id, slot))
            if is_unchanged or (is_blank(element) and not self.is_live):
                continue
            self._last_elements[id, slot] = element
            if "table" in element and (slot, element["table"]) not in self.tables[id]:
                self.tables[id].add((slot, element["table"]))
                self.version += 1
            if "commit" in element:
                self._reserve_log_key(element)
            demand = demand_of(element, is_live=self.is_live)
            if demand == demands.get(slot):
                continue
            demand |= demands.get(slot, Demand())
            if demand != demands.get(slot):
                demands[slot] = demand
                self.version += 1

    def _reserve_log_key(self, log: Element) -> None:
        has_terms = any("term" in cell for cell in log["cells"])
        marks = {"commit", "term"} if has_terms else {"commit"}
        if not marks <= self.log_marks:
            self.log_marks |= marks
            self.version += 1

    def unshare_heads(self, node: str) -> None:
        """Note that a node leaves the picture, so that the cards below it need their own heads."""
        self._removed_nodes.add(node)
        self.version += 1

    def shares_heads(self, upper: str, lower: str) -> bool:
        """Return whether the column heads of one card are also those of the card below it."""
        return upper not in self._removed_nodes and self.tables[upper] == self.tables[lower]

    def reserve_buttons(self, id: str, slot: str, texts: Sequence[str], title: str = "") -> None:
        """Make room for the buttons of a challenge, in a slot such as "moves 1"."""
        self.buttons.setdefault(id, {})[slot] = Buttons(title=title, texts=list(texts))
        self.demands[id][slot] = Demand(
            count=len(texts),
            title_width=text_width(title, SMALL_SIZE),
            item_width=max(text_width(text, SMALL_SIZE, bold=True) for text in texts),
        )
        self.version += 1

    def reserve_requests(self, nodes: Sequence[str] = (), texts: Sequence[str] = ()) -> None:
        """Add the card "you", with room for the `nodes` to ask and for buttons with these texts."""
        self._add_clients([YOU])
        previous = self.demands[YOU].get(REQUESTS_SLOT)
        demand = (previous or Demand()) | Demand(
            count=len(texts),
            item_width=max((text_width(text, SMALL_SIZE, bold=True) for text in texts), default=0),
            choice_count=len(nodes),
            choice_width=max((text_width(id, SMALL_SIZE, bold=True) for id in nodes), default=0),
        )
        if demand != previous:
            self.demands[YOU][REQUESTS_SLOT] = demand
            self.version += 1

    def without_request_region(self) -> Inventory:
        """Return an inventory in which the card "you" holds nothing."""
        inventory = copy.copy(self)
        if self.has_requests:
            inventory.demands = defaultdict(dict, self.demands | {YOU: {}})
        return inventory

    def reserve_pictogram(self, name: str) -> None:
        """Include a message's pictogram in the plan."""
        if name not in self.pictograms:
            self.pictograms.add(name)
            self.version += 1


def by_slot(elements: Iterable[Element]) -> Iterator[tuple[str, Element]]:
    """Yield each element with its slot, such as "records 2" for a node's second records."""
    counts: Counter[str] = Counter()
    for element in elements:
        counts[element["kind"]] += 1
        yield f"{element['kind']} {counts[element['kind']]}", element


def is_blank(element: Element) -> bool:
    """Return whether an element has neither a title nor content, so that it is not drawn."""
    has_content = any(element.get(field) for field in ("title", "items", "voters"))
    return element["kind"] in ("records", "tally") and not has_content


def demand_of(element: Element, *, is_live: bool = False) -> Demand:
    """Return the space that an element needs."""
    kind = element["kind"]
    if kind == "cells":
        return _demand_of_cells(element, is_live=is_live)
    items = element.get("items", [])
    count = int(max(element.get("slots", 0), len(items)))
    texts = element.get("voters", [])
    if kind == "records":
        texts = [item_text(item) for item in items]
    elif kind == "chart":
        texts = ["     ".join(f"00{series['text']}" for series in element["series"])]

    may_grow = is_live and kind in MIN_LIVE_COUNTS and "slots" not in element
    if may_grow:
        count = max(MIN_LIVE_COUNTS[kind], 2 ** math.ceil(math.log2(max(1, count))))
        texts = [*texts, MIN_LIVE_TEXT]
    # All digits are equally wide, so a number that changes needs new room only when it gets longer.
    note = "00.00 s" if kind == "countdown" else note_of(element)
    return Demand(
        count=count,
        title_width=min(MAX_TITLE_WIDTH, text_width(element.get("title", ""), SMALL_SIZE)),
        item_width=max((text_width(text, SMALL_SIZE, bold=True) for text in texts), default=0),
        note_width=text_width(note, SMALL_SIZE, bold=True),
        is_stacked="stacked" in element,
        may_overflow=element.get("count", 0) > len(items),
        has_key="patience" in element or any("retry" in item for item in items[-1:]),
    )


def _demand_of_cells(row: Element, *, is_live: bool) -> Demand:
    cells = row["cells"]
    count = max(1, len(cells))
    texts = [cell.get("text", "") for cell in cells]
    if "title" in row:
        texts += [str(cell["head"]) for cell in cells]
    if is_live and "title" in row:
        # A log is certain to grow.
        steps = LIVE_TABLE_COLUMNS[1:] if "commit" in row else LIVE_TABLE_COLUMNS
        count = next(step for step in steps if step >= count)
        texts.append(MIN_LIVE_TEXT if "commit" in row else "00")
    elif is_live:
        is_word = any(text.isalpha() and text.islower() for text in texts)
        texts.append(MIN_LIVE_WORD if is_word else "False")
    title_width = max(text_width(line, SMALL_SIZE) for line in row.get("name") or [row["title"]])
    return Demand(
        count=count,
        title_width=min(MAX_TABLE_TITLE_WIDTH, title_width),
        name_lines=len(row.get("name", ())),
        has_changed="constant" not in row,
        is_log="commit" in row,
        item_width=max((text_width(text, SMALL_SIZE, bold=True) for text in texts), default=0),
        note_width=text_width(f"+{max(row['count'], MAX_TABLE_COLUMNS)}", SMALL_SIZE),
        cited_count=row.get("cited", 0),
        used_count=max(1, len(cells)),
        may_overflow=len(cells) == MAX_TABLE_COLUMNS,
    )


def item_text(item: Element) -> str:
    """Return what is written on a record."""
    text: str = item.get("text", "")
    return f"↻ {text}" if "retry" in item else text


def note_of(element: Element) -> str:
    """Return the amount that stands beside a queue, a tally or a gauge."""
    match element["kind"]:
        case "queue" if element.get("title", "queue") == "queue":
            return f"{element['count']} waiting"
        case "queue":
            return str(element["count"])
        case "tally":
            return f"needs {element['needed']}"
        case "gauge":
            unit = element.get("unit", f"of {number_text(element['maximum'])}")
            return f"{number_text(element['value'])} {unit}"
    return ""
