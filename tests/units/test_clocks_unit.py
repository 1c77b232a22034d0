"""The unit on clocks: wrong answers to its tasks, and its problems."""

import pytest

from labkit import Cluster
from tests.harness.audit import in_audit
from tests.harness.units import judge, passes, rejection, solved
from notebooks.support.clocks import diagrams
from notebooks.support.clocks.diagram import EVENTS, causal_past

STAMPS = dict(zip("abcdefghij", (1, 2, 6, 2, 3, 4, 5, 1, 4, 5), strict=True))
FORGETS_INDIRECT_CAUSES = """
class Sharing(Sharing):
    def keep(self, change):
        seen = self.seen | {change.name}
        super().keep(change)
        self.seen = seen
"""


@pytest.mark.parametrize(
    ("mistake", "pair", "expected"),
    [
        ({"d": 1}, "bg", "follows a (timestamp 1)"),
        ({"f": 2}, "bg", "e (timestamp 3) and h (timestamp 1)"),
        ({}, "hc", "h does happen before c"),
        ({}, "gj", "not smaller"),
    ],
)
def test_a_wrongly_stamped_diagram_is_rejected(mistake, pair, expected):
    code = f"def stamp_diagram(): return {STAMPS | mistake}, {tuple(pair)}"
    assert expected in rejection("clocks", "stamp a diagram", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("send", "expected"),
    [
        ("pass", "No Note with the new text"),
        ("self.broadcast(Note(text, 1))", "the timestamp 1, and Bob's phone already has 1."),
    ],
)
def test_a_change_that_does_not_spread_is_explained(send, expected):
    code = f"class Counting(Phone):\n    def write(self, text): self.text = text; {send}"
    assert expected in rejection("clocks", "numbers", code)


@pytest.mark.usefixtures("slow")
def test_a_history_without_indirect_causes_is_rejected():
    assert "replaces it" in rejection("clocks", "seen", FORGETS_INDIRECT_CAUSES)


@pytest.mark.parametrize(
    ("event", "vector"), [("b", [2, 0, 0]), ("g", [1, 4, 1]), ("j", [2, 2, 3])]
)
def test_problem_1_the_vectors_count_the_causal_history(event, vector):
    nodes = [EVENTS[cause].node for cause in causal_past(event) | {event}]
    assert [nodes.count(node) for node in ("ann", "bob", "cleo")] == vector


@pytest.mark.parametrize(("gap", "winner"), [(0.0139, "earlier"), (0.0141, "later")])
def test_problem_2_the_later_write_wins_after_14_ms(gap, winner):
    names = solved("clocks")
    home = Cluster(nodes=dict.fromkeys(("ann", "bob"), names["Phone"]), latency=0.001)
    home.clock("ann", offset=0.002, rate=1 + 50e-6)
    home.clock("bob", offset=-0.002, rate=1 - 50e-6)
    home.run(99.9)
    names["type_on"](home, "ann", "earlier")
    home.run(gap)
    names["type_on"](home, "bob", "later")
    home.run(0.05)
    assert home.nodes["ann"].text == winner


@pytest.mark.parametrize(
    ("arrows", "expected"),
    [
        (
            diagrams.EXAMPLE,
            {
                ("a1", 1, (1, 0, 0)),
                ("b1", 2, (1, 1, 0)),
                ("b2", 3, (1, 2, 0)),
                ("b3", 4, (1, 3, 1)),
                ("c1", 1, (0, 0, 1)),
                ("c2", 4, (1, 2, 2)),
            },
        ),
        (
            diagrams.WORKED_PROBLEM,
            {
                ("p1", 1, (1, 0, 0)),
                ("p2", 4, (2, 1, 2)),
                ("q1", 1, (0, 1, 0)),
                ("q2", 2, (1, 2, 0)),
                ("q3", 3, (1, 3, 0)),
                ("r1", 2, (0, 1, 1)),
                ("r2", 3, (0, 1, 2)),
                ("r3", 4, (1, 3, 3)),
            },
        ),
    ],
)
def test_the_example_and_the_worked_problem_have_the_timestamps_of_the_text(arrows, expected):
    _, stamps = diagrams.stamp(arrows)
    assert set(stamps.values()) == expected


def test_the_ntp_example_overestimates_the_offset_by_ten_milliseconds():
    client = diagrams.ntp_run().nodes["client"]
    assert (client.delay, client.offset) == pytest.approx((0.04, 0.11))


COUNTS_ARRIVALS = """
class Counting(Counting):
    count = 0

    def write(self, text):
        self.stamp = self.count
        self.count += 1
        super().write(text)

    def receive(self, msg, sender):
        self.count += 1
        super().receive(msg, sender)
"""
WRAPS_AROUND = """
class Counting(Counting):
    def write(self, text):
        self.stamp %= 16
        super().write(text)
"""
MERGES_EQUAL_TEXTS = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        names = {text: name for name, text in self.notes.items()}
        self.notes = {name: text for text, name in names.items()}
"""
KEEPS_TWO_VERSIONS = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        self.notes = dict(list(self.notes.items())[-2:])
"""
BIG_STEPS = """
class Counting(Counting):
    def write(self, text):
        self.stamp = 2 * self.stamp + 99
        super().write(text)
"""
FILTERS_THE_SCREEN = """
class Sharing(Sharer):
    def keep(self, change):
        self.notes = {name: text for name, text in self.notes.items() if name not in change.seen}
        if change.name not in self.seen:
            self.notes[change.name] = change.text
        self.seen.update(change.seen, [change.name])
"""
KNOWS_AN_AUTHOR_BY_THE_INITIAL = """
class Sharing(Sharer):
    def keep(self, change):
        if change.name not in self.seen:
            for name in list(self.notes):
                same_author = name[0] == change.name[0]
                if same_author or name in change.seen:
                    del self.notes[name]
            self.notes[change.name] = change.text
        self.seen = self.seen | change.seen | {change.name}
"""
KEEPS_THREE_VERSIONS = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        self.notes = dict(list(self.notes.items())[-3:])
"""
COUNTS_IN_A_BYTE = """
class Counting(Counting):
    def write(self, text):
        self.stamp %= 256
        super().write(text)
"""
IGNORES_AN_EMPTY_LIST = """
class Counting(Counting):
    def write(self, text):
        if text:
            super().write(text)
"""
HIDES_AN_EMPTY_LIST = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        self.notes = {name: text for name, text in self.notes.items() if text}
"""
REMEMBERS_A_HUNDRED_NAMES = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        self.seen = set(sorted(self.seen)[-100:])
"""
FORGETS_AFTER_A_DAY = """
class Sharing(Sharing):
    def keep(self, change):
        super().keep(change)
        self.after(86_400, self.forget, change.name)

    def forget(self, name):
        self.seen.discard(name)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("numbers", COUNTS_ARRIVALS, "still sees"),
        ("numbers", WRAPS_AROUND, "still sees"),
        ("seen", MERGES_EQUAL_TEXTS, "but the rules give"),
        ("seen", KEEPS_TWO_VERSIONS, "but the rules give"),
        in_audit("seen", KNOWS_AN_AUTHOR_BY_THE_INITIAL, ""),
        in_audit("seen", KEEPS_THREE_VERSIONS, ""),
        in_audit("numbers", COUNTS_IN_A_BYTE, "still sees"),
        in_audit("numbers", IGNORES_AN_EMPTY_LIST, "not on the screen"),
        in_audit("seen", HIDES_AN_EMPTY_LIST, "the rules give"),
        in_audit("seen", REMEMBERS_A_HUNDRED_NAMES, "lacks"),
        in_audit("seen", FORGETS_AFTER_A_DAY, "lacks"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("clocks", step, code)


HAS_A_REPEATING_TIMER = """
class Sharing(Sharing):
    def start(self):
        super().start()
        self.every(1.0, self.count_versions)

    def count_versions(self):
        self.has_conflict = len(self.notes) > 1
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("numbers", BIG_STEPS),
        ("seen", FILTERS_THE_SCREEN),
        in_audit("seen", HAS_A_REPEATING_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("clocks", step, code)
    assert passes(card), card.text
