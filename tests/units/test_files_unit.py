"""The placement task and the first problem of the unit files."""

from itertools import combinations, starmap
from statistics import mean

import pytest

from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import judge, passes, rejection

ROWS = [(0, 1, 2), (3, 4, 5), (6, 7, 8)]
COLUMNS = [(0, 3, 6), (1, 4, 7), (2, 5, 8)]
TRIOS = list(combinations(range(9), 3))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("disks", "expected"),
    [
        ("[page % 31, 31 + page % 32, 63 + page % 37]", "the risk is at least"),
        ("[(page + copy) % 100 for copy in range(3)]", "shares pages with 4 others"),
        ("[0, 1, 2 + page % 98]", "times the average"),
        ("[page % 100] * 3", "three different disks"),
    ],
)
def test_a_wrong_placement_is_rejected(disks, expected):
    assert expected in rejection("files", "survive the night", f"def spread(page): return {disks}")


@pytest.mark.parametrize(
    ("copysets", "percent"), [(ROWS, 3.6), (ROWS + COLUMNS, 7.1), (TRIOS, 100)]
)
def test_problem_1_placement_changes_the_risk_but_not_the_expected_loss(copysets, percent):
    pages = [copysets[page % len(copysets)] for page in range(8400)]
    losses = [pages.count(failed_disks) for failed_disks in TRIOS]
    assert round(100 * mean(loss > 0 for loss in losses), 1) == percent
    assert mean(losses) == 100


def crashes(*ids):
    return [("crash", id) for id in ids]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, crashes("n1", "n2", "n3"), "n3 had the last copy of chunk 1"),
        (0, crashes("master"), "nobody orders new copies"),
        (0, [], "n4 and n5 are still running"),
        (1, [("crash", "n1"), NEXT, ("crash", "n2")], "still on n3 and n4."),
        (1, crashes("n1", "n2"), "still on n3."),
        (1, crashes("master", "n2", "n3"), "still on n1."),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("files", "last server standing", goal, moves).loss.reason


def test_continuing_after_each_crash_wins_even_when_nothing_is_left_to_repair():
    moves = [move for crash in crashes("n5", "n3", "n1", "n2") for move in (crash, NEXT)]
    assert play("files", "last server standing", 0, moves).achievement


PLACE = "def place(book, page): return [SERVERS[({} + copy) % 5] for copy in range(3)]"
SPREAD = """
def spread(page):
    first, distance = {}
    return [(first + copy * distance) % 100 for copy in range(3)]
"""
COUNT = """
from collections import Counter
class Counting(Counting):
    def map(self, text):
        return {}
"""
ADDS_TO_EARLIER_RESULTS = """
class Counting(Counting):
    def start(self):
        super().start()
        self.totals = {}

    def reduce(self, word, values):
        self.totals[word] = self.totals.get(word, 0) + sum(values)
        return self.totals[word]
"""
LUCKY_ANSWERS = [
    ("three copies", "def place(book, page): return (SERVERS * 4)[book : book + 3]", "of book 18"),
    ("three copies", PLACE.format("(10 * book + page) % 4"), "Distribute them evenly"),
    (
        "survive the night",
        SPREAD.format("page, 1 + page // 100 % 4 if page % 53 == 0 else 0"),
        "three",
    ),
    (
        "survive the night",
        SPREAD.format("page // 331, 1 + (page % 4 if page % 331 else page // 33100)"),
        "for the 1,000,000 pages",
    ),
    (
        "count the words",
        COUNT.format("""[(word, 1) for word in re.findall("[a-z'-]+", text.lower())]"""),
        "in a random text",
    ),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("count the words", ADDS_TO_EARLIER_RESULTS, "in a random text"),
    ("three copies", PLACE.format("min(book, 1000)"), "In a sample"),
    ("three copies", PLACE.format("min(page, 200)"), "In a sample"),
    (
        "survive the night",
        SPREAD.format("page, 0 if page == 500_000 else 1 + page // 100 % 4"),
        "spread(500000)",
    ),
]
OTHER_STYLES = [
    (
        "three copies",
        "from random import Random\ndef place(book, page): return Random(book).sample(SERVERS, 3)",
    ),
    ("three copies", PLACE.format("book")),
    ("survive the night", SPREAD.format("page // 10_000, 1 + page % 5")),
    ("count the words", COUNT.format("Counter(words(text)).items()")),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [*every_nth(3, LUCKY_ANSWERS), *starmap(in_audit, RARELY_WRONG)],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("files", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"), every_nth(2, OTHER_STYLES), ids=lambda value: value[-30:]
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("files", step, code)
    assert passes(card), card.text


@pytest.mark.usefixtures("slow")
def test_an_answer_may_import_what_a_later_cell_imports():
    code = (
        "import random\n"
        "def place(book, page):\n"
        "    return random.Random(f'{book}/{page}').sample(SERVERS, 3)"
    )
    assert passes(judge("files", "three copies", code))
