"""Checks for the tasks of the unit "Distributed file systems and MapReduce".

The tasks: two placements of replicas, and a MapReduce job.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import combinations
from math import comb
from random import Random
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Evidence,
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_value,
    show,
)
from labkit.protocols.gfs import Files
from labkit.view.director import join_names

from .poem import POEM

SERVERS = ["n1", "n2", "n3", "n4", "n5"]
TEN_BOOKS = [10] * 10  # the number of pages of each book
# How far a disk's load may be from the average. In a small library, chance matters more.
SMALL_LIBRARY_TOLERANCE = 0.4
LARGE_LIBRARY_TOLERANCE = 0.2
# Of a library with so many books, and so many pages in each, only a sample of pages is placed.
HUGE_LIBRARY = 10_000
HUGE_SAMPLE_SIZE = 5_000
HUGE_SAMPLING_ERROR = 0.05  # four standard deviations of a load in that sample

DISKS = range(100)
PAGES = range(1_000_000)
SAMPLE_SIZE = 30_000  # keeps the check quick, and has about 20 pages for each allowed set of disks
MAX_RISK = 0.01
MAX_LOAD = 2.0  # times the average
LOAD_SAMPLING_ERROR = 0.2  # four standard deviations of such a load in a sample
MIN_PARTNERS = 10

STORY_SEED = 1
FAST_LINKS = (0.0005, 0.002)  # seconds; most steps of a slower run would be heartbeats
LETTERS = "abcdeéXYZ019_"
SEPARATORS = (" ", "  ", "\t", ", ", ". ", "/", "; ", " (", ") ", "…", '"', "+", "*")


def _servers_of(place: Callable[[int, int], Any], book: int, page: int) -> list[str]:
    """Return a page's servers, after checking that it survives the loss of any two disks."""
    servers = list(place(book, page))
    for server in servers:
        assert server in SERVERS, (
            f"place({book}, {page}) returned {server!r}, which is not one of the servers"
        )
    assert len(servers) <= 3, (
        f"Page {page} of book {book} is on {count_of(len(servers), 'server')}. Three replicas are "
        "enough"
    )
    assert servers, f"Page {page} of book {book} is on no server"
    if len(set(servers)) < 3:
        failed_servers = next(pair for pair in combinations(SERVERS, 2) if {*servers} <= {*pair})
        raise AssertionError(
            f"Page {page} of book {book} is on {join_names(servers)}. "
            f"If {join_names(failed_servers)} fail, it is lost"
        )
    return servers


def _pages_of(books: list[int]) -> list[tuple[int, int]]:
    """Return each book and page of a library whose books have these numbers of pages."""
    return [(book, page) for book, page_count in enumerate(books) for page in range(page_count)]


def _check_load(
    place: Callable[[int, int], Any], pages: list[tuple[int, int]], tolerance: float, library: str
) -> None:
    """Place these pages, and check that the load is even. `library` begins the verdict."""
    load = Counter(server for book, page in pages for server in _servers_of(place, book, page))
    average = load.total() / len(SERVERS)
    outlier = max(SERVERS, key=lambda server: abs(load[server] - average))
    assert abs(load[outlier] - average) <= tolerance * average, (
        f"{library}, {outlier} holds {load[outlier]:,} pages, although the average is "
        f"{average:,.0f}. Distribute them evenly"
    )


def check_placement(find: Callable[[str], Any], rng: Random) -> str:
    """Place the story's books, then a large library, and then pages with ever higher numbers."""
    place = find("place")
    _check_load(place, _pages_of(TEN_BOOKS), SMALL_LIBRARY_TOLERANCE, "With 10 books")
    books = [rng.randint(100, 200) for _ in range(rng.randint(200, 250))]
    _check_load(place, _pages_of(books), LARGE_LIBRARY_TOLERANCE, f"With {len(books)} books")
    sample = [
        (rng.randrange(HUGE_LIBRARY), rng.randrange(HUGE_LIBRARY)) for _ in range(HUGE_SAMPLE_SIZE)
    ]
    _check_load(
        place,
        sorted(sample),
        LARGE_LIBRARY_TOLERANCE + HUGE_SAMPLING_ERROR,
        f"In a sample from {HUGE_LIBRARY:,} books of {HUGE_LIBRARY:,} pages",
    )
    for limit in range(1_000, 100_000, 1_000):
        _servers_of(place, rng.randrange(limit), rng.randrange(limit))
    return (
        f"In the library of {len(TEN_BOOKS)} books, and in one of {len(books)}, every book "
        "survives the failure of any two disks."
    )


def _count_pages(spread: Callable[[int], Any], pages: Iterable[int]) -> Counter[frozenset[int]]:
    """Return how many of these pages are on each set of disks."""
    page_counts: Counter[frozenset[int]] = Counter()
    all_disks = set(DISKS)
    for page in pages:
        disks = list(spread(page))
        copyset = frozenset(disks)
        assert len(disks) == len(copyset) == 3 and copyset <= all_disks, (
            f"spread({page}) returned {disks}. It should return three different disks from 0 to 99"
        )
        page_counts[copyset] += 1
    return page_counts


def _risk(page_counts: Counter[frozenset[int]]) -> float:
    return len(page_counts) / comb(len(DISKS), 3)


def _fullest_disk(page_counts: Counter[frozenset[int]]) -> tuple[int, float]:
    """Return the disk with the most pages, and its load as a multiple of the average."""
    loads: Counter[int] = Counter()
    for copyset, count in page_counts.items():
        loads.update(dict.fromkeys(copyset, count))
    fullest = max(DISKS, key=lambda disk: loads[disk])
    return fullest, loads[fullest] * len(DISKS) / loads.total()


def _is_conclusive(sample: Counter[frozenset[int]]) -> bool:
    """Return whether all pages would get the same verdict as this sample of them."""
    if _risk(sample) >= MAX_RISK:
        return True
    has_rare_sets = min(sample.values()) == 1  # then it has probably missed others
    _, load = _fullest_disk(sample)
    return not has_rare_sets and abs(load - MAX_LOAD) > LOAD_SAMPLING_ERROR


def check_copysets(find: Callable[[str], Any], rng: Random) -> str:
    """Check that few sets of disks are used, evenly, and that each disk has enough partners."""
    spread = find("spread")
    # Mistakes gather at the ends, and around round numbers.
    _count_pages(spread, sorted({*PAGES[:1000], *PAGES[-1000:], *PAGES[::1000], *PAGES[999::1000]}))
    page_counts = _count_pages(spread, sorted(rng.sample(PAGES, SAMPLE_SIZE)))
    if not _is_conclusive(page_counts):
        page_counts = _count_pages(spread, PAGES)
    tried = f"the {page_counts.total():,} pages that were tried"

    risk = _risk(page_counts)
    assert risk < MAX_RISK, (
        f"Your placement uses {len(page_counts):,} different sets of disks for {tried}, so the "
        f"risk is at least {risk:.1%}"
    )
    fullest, load = _fullest_disk(page_counts)
    assert load <= MAX_LOAD, f"Disk {fullest} holds {load:.2f} times the average share of {tried}"
    for disk in DISKS:
        partners = set().union(*(copyset for copyset in page_counts if disk in copyset)) - {disk}
        assert len(partners) >= MIN_PARTNERS, (
            f"Among {tried}, disk {disk} shares pages with {count_of(len(partners), 'other')}. A "
            f"fast repair needs {MIN_PARTNERS}"
        )
    return (
        f"For {tried}, the risk is {risk:.2%}, because you use only {len(page_counts):,} sets of "
        "disks, which are called copysets. If one of them does fail, it takes more pages with it."
    )


def _draw_text(rng: Random) -> str:
    """Return lines that each fit into a chunk, with words and punctuation that the poem lacks."""
    vocabulary = ["".join(rng.choices(LETTERS, k=length)) for length in (1, 2, 3, 4, 7, 15)]
    vocabulary += [vocabulary[2].swapcase(), "1871", "it's", "'so'", "x-ray", "-"]
    lines = [f"{word}{rng.choice(SEPARATORS)}{word}" for word in vocabulary]
    lines += [separator.join(rng.sample(vocabulary, 3)) for separator in SEPARATORS]
    lines += [" ".join(rng.choice("io") * 30)] * rng.randint(5, 9)  # a frequent word
    lines += ["", "." * 63, "".join(rng.choices(LETTERS, k=40))]
    rng.shuffle(lines)
    return "\n".join([*lines, rng.choice(vocabulary)])


def count_words(s: Scenario) -> None:
    """Count the words of the poem, or twice those of a drawn text, since tasks may be repeated."""
    text = POEM if s.seed == STORY_SEED else _draw_text(s.random)
    files = Files(s.cluster)
    s.cluster.run(0.2)
    files.write("text.txt", text)
    with suppress(TimeoutError):  # a bug in map or reduce, which the trace records
        files.mapreduce("text.txt", seconds=5.0)
        if s.seed != STORY_SEED:
            files.mapreduce("text.txt", seconds=5.0)


words_counted = Rule(
    "Word count", "The job finishes with the correct count for every word.", "liveness"
)


def _job_result(past: Past) -> dict[str, Any] | None:
    """Return the counts that the last finished job has found, or None if there is none."""
    for call in reversed(past.calls):
        if call.reply and call.reply["$"] == "Result":
            word_counts: dict[str, Any] = call.reply["found"]
            return word_counts
    return None


def _written_text(past: Past) -> str:
    """Return the file's text. Its chunks were written before any fault, so each was pushed once."""
    return "".join(call.request["data"] for call in past.calls if call.kind == "Push")


def _map_outputs(past: Past, word: str) -> dict[Step, list[Any]]:
    """Return the step that mapped each chunk, with the values that it yielded for a word."""
    steps_by_chunk = {
        step.message["handle"]: step
        for step in past.steps()
        if step.message and step.message.kind == "Map" and "mapped" in step.changed
    }
    return {
        step: [value for part in step.after["mapped"][chunk] for value in part.get(word, [])]
        for chunk, step in steps_by_chunk.items()
    }


def _cite_word(past: Past, word: str) -> list[Evidence]:
    """Cite the step that reduced a word, and what the steps that mapped it have yielded."""
    evidence = [
        cite(result, f"{result.sender} reduces “{word}” to {describe_value(result['found'][word])}")
        for result in past.sent(kind="Result", to="coordinator")
        if word in result["found"]
    ]
    outputs = _map_outputs(past, word)
    steps_with_word = [step for step, values in outputs.items() if values]
    for step in steps_with_word or outputs:
        values = describe_value(outputs[step]) if outputs[step] else "nothing"
        evidence.append(cite(step, f"{step.node} maps a chunk, and yields {values} for “{word}”"))
    return evidence


def _explain_miscount(past: Past, word: str, expected_count: int) -> str:
    """Return a hint at the function that has miscounted a word, if its values show which."""
    values = [value for output in _map_outputs(past, word).values() for value in output]
    if not all(type(value) is int for value in values):
        return ""
    if sum(values) == expected_count:
        return "The values that `map` yields for it add up to that. What does `reduce` return?"
    if len(values) != expected_count:
        return f"The values for it add up to {sum(values)}. Which pairs does `map` yield?"
    return ""


@words_counted.on_end
def _find_miscount(past: Past) -> Violation | None:
    word_counts = _job_result(past)
    if word_counts is None:
        text = "after five seconds there is still no result"
        return Violation(text, evidence=cite_stall(past, "coordinator"))

    written_text = _written_text(past)
    source = "the poem" if written_text == POEM else "a random text"
    expected = Counter(re.findall(r"[\w'-]+", written_text.lower()))
    for word, expected_count in expected.most_common():
        if word_counts.get(word) != expected_count:
            actual = (
                f"your count is {word_counts[word]}"
                if word in word_counts
                else "your result omits it"
            )
            frequency = "once" if expected_count == 1 else f"{expected_count} times"
            return Violation(
                f"“{word}” occurs {frequency} in {source}, but {actual}",
                hint=_explain_miscount(past, word, expected_count),
                evidence=_cite_word(past, word),
            )

    extra_words = set(word_counts) - set(expected)
    if extra_words:
        word = min(extra_words)
        text = f"you counted {show(word)}, which is not a word in {source}"
        hint = "words(text) gives you the words"
        return Violation(text, hint=hint, evidence=_cite_word(past, word))
    return None


def report_words(trace: Trace) -> str:
    words = len(_job_result(Past.of(trace)) or ())
    return (
        f"Five servers have counted {words} different words, each in its own part of the poem. "
        "They have counted a random text correctly too."
    )


ROLES = {"master": "Master", "coordinator": "Coordinator"} | dict.fromkeys(SERVERS, "Counting")
COUNT = Part(
    "count the words",
    "Every word is counted",
    points=1,
    scenario=count_words,
    rules=(words_counted,),
    latency=FAST_LINKS,
    roles=ROLES,
)
STEPS = (
    StepCheck("three copies", ("place",), Seeded(check_placement)),
    StepCheck("survive the night", ("spread",), Seeded(check_copysets)),
    StepCheck(
        "count the words", ("Counting",), COUNT, report_words, seeds=(STORY_SEED, 2), shrinking=0
    ),
)
