"""The animations of the unit "Distributed file systems and MapReduce".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
)

BOOKS = 10
PAGES = 10  # in each book
COLUMNS = ("librarian c1 coordinator master", "n*")
PICTOGRAMS = {
    "librarian": "library-big",
    "coordinator": "list-checks",
    "master": "folder-tree",
    "n*": "hard-drive",
}


def deal(cluster: Cluster) -> Replay:
    """One crash damages every book that is striped across the servers."""
    surviving_pages: set[tuple[int, ...]] = set()  # pairs of a book and a page
    for node in cluster.nodes.values():
        surviving_pages.update(tuple(page) for page in getattr(node, "pages", ()))
    complete_books = sum(
        all((book, page) in surviving_pages for page in range(PAGES)) for book in range(BOOKS)
    )

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if "pages" not in state:
            return []
        book_counts = Counter(page for _, page in state["pages"])
        if not book_counts:
            return [Records([], stacked=True, durable=True)]
        noun = "page" if len(book_counts) == 1 else "pages"
        books = "every book" if min(book_counts.values()) >= BOOKS else "some books"
        pages = f"{noun} {join_names(map(str, sorted(book_counts)))} of {books}"
        # They stay in the picture after a crash, to show which pages are lost.
        return [Records([pages], stacked=True, durable=True)]

    def tag(flight: SendRecord) -> Tag | None:
        """Follow one book to the server that crashes, since all books are dealt alike."""
        if flight.message["book"] != 0 or cluster.up(flight.receiver):
            return None
        return Tag(f"book 0, page {flight.message['number']}")

    def caption_page(step: NarratedStep) -> str | None:
        if step.flight is None or tag(step.flight) is None:
            return None
        return f"{step.node} stores page {step.message['number']} of book 0."

    def crash(step: NarratedStep) -> str | None:
        pages = step.before["pages"]
        books = {book for book, _ in pages}
        return f"{step.node}'s disk dies, with pages from {len(books)} books."

    outcome = (
        f"{complete_books} of the {BOOKS} books are complete.",
        f"Yet {len(surviving_pages)} of the {BOOKS * PAGES} pages have survived.",
    )
    return Replay(
        cluster,
        title="How many books does one disk take with it?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={"Page": caption_page, "crash": crash},
        outcome=outcome,
    )


def chunks(handles: Iterable[Any], title: str, colour: str | None = None) -> Records:
    """Draw a box with the number of each chunk. After a crash, they show what was lost."""
    numbers = sorted(int(handle) for handle in handles)
    return Records(
        [Item(str(number), colour=colour) for number in numbers], title=title, durable=True
    )


def word_count(cluster: Cluster, correct: bool) -> Replay:
    """The map tasks of a crashed worker are run again."""
    crash = next(cluster.trace.select("crash"), cluster.trace[-1])

    def tag(flight: SendRecord) -> Tag | None:
        # The first map tasks all start at once, and are too many to label.
        if flight.name == "Map" and flight.time > crash.time:
            return Tag(f"map {flight.message['handle']}", colour="amber", retry=True)
        if flight.name == "Error" and flight.message["text"] == crash.node:
            return Tag(f"{crash.node} is silent")
        return None

    def caption_mapping(step: NarratedStep) -> str | None:
        before = step.before["mapped"] or ()
        after = step.changed["mapped"] or ()
        # The coordinator's `mapped` says which worker has mapped each chunk.
        if step.node == "coordinator" and after:
            for chunk in before:
                if chunk not in after:
                    return f"The coordinator reassigns {before[chunk]}'s chunks."
        if step.message.get("$") != "Map":
            return None
        if step.time < crash.time:
            return "The workers map their chunks."
        return "Another worker maps a lost chunk again."

    says = {
        "mapped": caption_mapping,
        "crash": "{node} crashes, and its results are lost.",
        "Result": "The workers reduce the pairs to word counts.",
    }
    sends = cluster.trace.select("send")
    map_times = [event.time for event in sends if type(event.data).__name__ == "Map"]
    return Replay(
        cluster,
        title="Does MapReduce survive a worker's crash?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=_count_mapped,
        draw=_draw_mapped,
        messages=tag,
        says=says,
        start=min(map_times, default=crash.time),
        outcome=f"The word counts are {'correct' if correct else 'wrong'}.",
    )


def _count_mapped(node: str, state: Mapping[str, Any]) -> Label:
    if node != "coordinator":
        return "metadata" if node == "master" else "", None
    return f"{len(state['mapped'])} mapped", "blue"


def _draw_mapped(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node == "coordinator" or not state.get("mapped"):
        return []
    return [chunks(state["mapped"], "mapped", colour="green")]
