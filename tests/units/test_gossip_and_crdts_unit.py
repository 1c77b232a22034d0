"""The problems of the unit on gossip and CRDTs."""

import pytest

from labkit import Cluster
from labkit.checkers import History, consistency
from labkit.protocols import abd
from tests.harness.audit import every_nth, in_audit
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, solved


def museum_and_entrance():
    """Return two counting doors, and a function that lets visitors in at the north door."""
    names = solved("gossip-and-crdts")
    museum = Cluster(nodes=dict.fromkeys(("north", "east"), names["CountingDoor"]))

    def admit(count):
        for _ in range(count):
            museum.client("c1").invoke("north", names["Visitor"](), timeout=0.04)
            museum.run(0.05)

    return museum, admit


def final_counts(museum):
    museum.run(3.0)
    return [door.visitors for door in museum.nodes.values()]


def test_problem_1_a_merge_undoes_a_subtraction():
    museum, admit = museum_and_entrance()
    admit(1)
    museum.run(1.2)
    museum.nodes["north"].state = {"north": 0}
    assert final_counts(museum) == [1, 1]


def test_problem_2_counts_that_are_used_twice_are_lost():
    museum, admit = museum_and_entrance()
    admit(3)
    museum.run(1.2)
    museum.restart("north")
    admit(2)
    assert museum.nodes["north"].state == {"north": 2}
    assert final_counts(museum) == [3, 3]


@pytest.mark.parametrize(("city", "seconds"), [("toronto", 0.16), ("singapore", 0.34)])
def test_in_the_design_question_a_write_takes_two_round_trips_to_the_nearest_city(city, seconds):
    cities = dict.fromkeys(("dublin", "toronto", "singapore"), abd.Register)
    site = Cluster(nodes=cities, latency=0.0001)
    site.link("dublin", "toronto", latency=0.040)
    site.link("dublin", "singapore", latency=0.085)
    site.link("toronto", "singapore", latency=0.110)
    site.client("Ann").call(city, abd.Write(key="password", value="new"))
    assert site.now == pytest.approx(seconds, abs=0.001)


@pytest.mark.parametrize(
    ("bob", "is_sequential"),
    [("                      R(x)old R(x)new", True), ("   R(x)new R(x)old", False)],
)
def test_in_the_design_question_only_the_first_history_is_sequential(bob, is_sequential):
    history = History(f"Ann: W(x)old W(x)new-------------\nBob:         {bob}")
    verdicts = consistency(history, "kv")
    assert verdicts["linearizable"].outcome == "violated"
    assert (verdicts["sequential"].outcome != "violated") == is_sequential
    assert (verdicts["monotonic-reads"].outcome != "violated") == is_sequential


MERGE = "def merge(a, b): return {{door: {} for door in {}}}"
LARGER = "max(a.get(door, 0), b.get(door, 0))"
INCREMENT = "def increment(state, door): return state | {{{0}: state.get({0}, 0) + 1}}"
PULLER = """
class Puller(Puller):
    rounds = 0

    def round(self):
        self.rounds += 1
        if {asks}:
            self.send({peer}, Ask())

    def asked(self, msg, sender):
        if self.news and {replies}:
            return Rumour(self.news)
"""
REPLIES_TWENTY_TIMES = """
class Puller(Puller):
    replies = 0

    def asked(self, msg, sender):
        if self.news and self.replies < 20:
            self.replies += 1
            return Rumour(self.news)
"""
REPLIES_WITHOUT_NEWS = """
class Puller(Puller):
    def asked(self, msg, sender):
        return Rumour(self.news or "")
"""


def puller(asks="not self.news", peer="self.random.choice(self.peers)", replies="True"):
    return "pull the news", PULLER.format(asks=asks, peer=peer, replies=replies)


# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("count every visitor", MERGE.format(LARGER, "['north', 'east', 'south']"), "at any door"),
    ("count every visitor", INCREMENT.format("door[0]"), "at any door"),
    (
        "count every visitor",
        MERGE.format(f"min({LARGER}, 255)", "a | b"),
        "visitors enter at north",
    ),
    (*puller(peer="self.peers[self.rounds % len(self.peers)]"), "in a fixed order"),
    (*puller(asks="not self.news and self.rounds < 30"), "still does not know"),
    (*puller(asks="not self.news and self.rounds % 5"), "asks nobody"),
    (*puller(peer="self.random.choice(self.peers[:15])"), "Asks goes to"),
    (*puller(replies="self.rounds % 4"), "does not reply"),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    *(
        in_audit("count every visitor", INCREMENT.format(key), "at any door")
        for key in ("door.lower()", "door[:20]", "door.rstrip('0123456789')", "door.split(':')[0]")
    ),
    in_audit("count every visitor", MERGE.format(LARGER, "list(a | b)[:1000]"), "count 1100"),
    in_audit(
        "count every visitor",
        "def total(state): return sum(state.pop(door) for door in list(state))",
        "changes its argument",
    ),
    in_audit(*puller(asks="not self.news and self.rounds < 200"), "still does not know"),
    in_audit(*puller(peer="self.random.choice([self.id, *self.peers])"), "asks itself"),
    in_audit("pull the news", REPLIES_TWENTY_TIMES, "does not reply"),
    in_audit("pull the news", REPLIES_WITHOUT_NEWS, "knew the news"),
]
OTHER_STYLES = [
    ("count every visitor", INCREMENT.format("'visitors at ' + door")),
    puller(asks="True", peer="self.random.sample(sorted(self.peers), 2)[1]"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("gossip-and-crdts", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("gossip-and-crdts", step, code))
    assert failures_with_other_seeds("gossip-and-crdts", step, code, count=10) == {}


KEEPS_A_TOTAL = """
def with_total(state):
    return state | {"total": sum(count for door, count in state.items() if door != "total")}
def increment(state, door):
    return with_total(state | {door: state.get(door, 0) + 1})
def merge(ours, theirs):
    return with_total({door: max(ours.get(door, 0), theirs.get(door, 0)) for door in ours | theirs})
def total(state):
    return state.get("total", 0)
"""


@pytest.mark.usefixtures("slow")
def test_a_door_may_have_the_name_of_any_entry():
    verdict = rejection("gossip-and-crdts", "count every visitor", KEEPS_A_TOTAL)
    assert "enters at total" in verdict
