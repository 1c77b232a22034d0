"""The tasks of the unit "Files larger than any disk": replica placement, and a MapReduce job."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from itertools import combinations
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, StepCheck, show
from labkit.protocols.gfs import Files

from .poem import POEM

SERVERS = ["n1", "n2", "n3", "n4", "n5"]
PAGES = [(book, page) for book in range(10) for page in range(10)]


def three_copies(find: Callable[[str], Any]) -> str:
    """Check that every page survives the loss of any two disks, and that the disks are evenly
    loaded.
    """
    place = find("place")
    places = {(book, page): list(place(book, page)) for book, page in PAGES}
    for (book, page), servers in places.items():
        if strange := [server for server in servers if server not in SERVERS]:
            raise AssertionError(
                f"place({book}, {page}) returned {strange[0]!r}, which is not one of the servers"
            )
        if len(servers) > 3:
            raise AssertionError(
                f"Page {page} of book {book} is on {len(servers)} servers. Three replicas are "
                "enough"
            )
        for dead in combinations(SERVERS, 2):
            if set(servers) <= set(dead):
                raise AssertionError(
                    f"Page {page} of book {book} is on {' and '.join(servers)}. "
                    f"If {' and '.join(dead)} fail, it is lost"
                )
    load = Counter(server for servers in places.values() for server in servers)
    full = max(SERVERS, key=lambda server: load[server])
    empty = min(SERVERS, key=lambda server: load[server])
    if load[full] > 2 * load[empty]:
        raise AssertionError(
            f"{full} holds {load[full]} pages, but {empty} only {load[empty]}. Distribute them "
            "evenly"
        )
    return "Every book survives the failure of any two disks."


def count(cluster: Cluster) -> None:
    """The poem is written, and then its words are counted."""
    files = Files(cluster)
    cluster.run(0.2)
    files.write("jabberwocky.txt", POEM)
    with suppress(TimeoutError):  # a bug in map or reduce, which the trace records
        files.mapreduce("jabberwocky.txt", seconds=5.0)


words_counted = Rule(
    "Word count", "The job finishes with the correct count for every word.", "liveness"
)


def result(past: Past) -> dict[str, Any] | None:
    """The counts that the job has returned, if it has ended."""
    return next(
        (call.reply["found"] for call in past.calls if call.reply and call.reply["$"] == "Result"),
        None,
    )


@words_counted.on_end
def _miscounted(past: Past) -> Finding | None:
    if (found := result(past)) is None:
        hint = "reduce gets a word and the list of its values, and returns a number"
        return Finding("after five seconds there is still no result", hint=hint)
    truth = Counter(re.findall(r"[\w'-]+", POEM.lower()))
    for word, number in truth.most_common():
        if found.get(word) != number:
            says = f"your count is {found[word]}" if word in found else "your result omits it"
            hint = "map gets a piece of the text, and yields a pair for each word: yield word, 1"
            return Finding(f"“{word}” occurs {number} times in the poem, but {says}", hint=hint)
    if more := sorted(set(found) - set(truth)):
        text = f"you counted {show(more[0])}, which is not a word in the poem"
        return Finding(text, hint="words(text) gives you the words")
    return None


def counted(trace: Trace) -> str:
    words = len(result(Past.of(trace)) or ())
    return f"Five servers have counted {words} different words, each in its own part of the poem."


WORKERS = {"master": "Master", "coordinator": "Coordinator"} | dict.fromkeys(SERVERS, "Counting")
COUNT = Part("count the words", "Every word is counted", 1, count, (words_counted,), roles=WORKERS)
STEPS = (
    StepCheck("three copies", ("place",), three_copies),
    StepCheck("count the words", ("Counting",), COUNT, counted, seeds=(1,), shrinking=0),
)
