"""The unit on consistency models: its examples, its tasks, and its problems."""

from itertools import product

import nbformat
import pytest

from labkit import Cluster
from labkit.checkers import History, consistency
from tests.harness.audit import in_audit
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, solved
from notebooks.support.consistency import diagrams

NOT_CAUSAL = {"linearizable", "sequential", "causal"}
LOCAL = """
class Local(Local):
    @on(Write)
    async def write(self, msg, sender):
        note = Note(msg.key, msg.value, self.now)
        {}
        return note

    @on(Read)
    async def read(self, msg, sender):
        {}
        return City.read(self, msg, sender)
"""
KEEP = "self.keep(note, sender)"
COPY = "await self.copy_to_tokyo(note)"
BUSY_WRITE = f"self.busy = True; {COPY}; {KEEP}; self.busy = False"
FORWARD = "return await self.call(self.peers[0], msg, timeout=None)"
WAITS_FOR_EQUAL_TIMES = """
class SessionCity(City):
    @on(Read)
    async def read(self, msg, sender):
        while self.times.get(msg.key, 0) != msg.since:
            await self.sleep(0.1)
        return City.read(self, msg, sender)
"""
WITH_LIMA = """
import asyncio

class Local(Local):
    async def copy_to_tokyo(self, note):
        await asyncio.gather(*[self.call(city, Copy(note), timeout=None) for city in self.peers])
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("write", "read", "expected"),
    [
        (f"{KEEP}; {COPY}", "", "Cho had already read"),
        (f"{COPY}; {KEEP}", "", "Bob had already read"),
        (BUSY_WRITE, "if self.busy: await self.sleep(1)", "Bob had already read"),
        (KEEP, f"if self.id == 'tokyo': {FORWARD}", "no write is in progress"),
        (f"self.busy = True; {COPY}; {KEEP}", "while self.busy: await self.sleep(1)", "no reply"),
    ],
)
def test_stale_or_slow_reads_are_rejected(write, read, expected):
    assert expected in rejection("consistency", "fast reads", LOCAL.format(write, read))


@pytest.mark.usefixtures("slow")
def test_a_city_must_not_wait_when_it_is_ahead_of_the_client():
    assert "Cho asked Paris" in rejection("consistency", "fresh", WAITS_FOR_EQUAL_TIMES)


@pytest.mark.usefixtures("slow")
def test_paris_may_ask_tokyo_during_a_write():
    code = LOCAL.format(BUSY_WRITE, f"if self.busy: {FORWARD}")
    assert passes(judge("consistency", "fast reads", code))


def violated_models(history):
    verdicts = consistency(history, "kv").verdicts
    return {model for model in verdicts if verdicts[model].outcome == "violated"}


def cell_with(text):
    notebook = nbformat.read(COURSE.unit("consistency").solved, as_version=4)
    (source,) = [cell.source for cell in notebook.cells if text in cell.source]
    return source


@pytest.mark.parametrize(
    ("title", "violated"),
    [
        ("Ann looks three times", NOT_CAUSAL | {"pram", "read-your-writes", "monotonic-reads"}),
        ("The cat", NOT_CAUSAL | {"writes-follow-reads"}),
        ("First!", {"linearizable", "sequential"}),
        ("The phone call", {"linearizable"}),
    ],
)
@pytest.mark.usefixtures("slow")
def test_each_story_violates_the_models_that_its_text_says(title, violated):
    names = solved("consistency")
    names["predict"] = lambda *options, **outcome: None
    exec(cell_with(f'title="{title}"'), names)
    assert violated_models(History.of(names["app"], initial="nothing")) == violated


@pytest.mark.parametrize("cut", [False, True])
@pytest.mark.parametrize(
    ("city", "violated"), [("SessionCity", {"linearizable"}), ("ForwardingCity", set())]
)
@pytest.mark.usefixtures("slow")
def test_only_the_store_that_asks_paris_behaves_like_a_single_copy(city, violated, cut):
    names = solved("consistency")
    app, _ = names["dinner"](names[city], cut)
    assert violated_models(History.of(app)) == violated


@pytest.mark.parametrize(("shift", "violated"), [(0, set()), (20, {"linearizable"})])
def test_the_drawn_read_is_stale_only_after_the_write_has_ended(shift, violated):
    drawings = []
    exec(cell_with("draw_history("), {"draw_history": drawings.append})
    dragged = drawings[0].replace("R(", " " * shift + "R(")
    assert violated_models(History(dragged)) == violated


def history_of(*operations):
    events = []
    for process, function, key, value, start, end in operations:
        operation = {"process": process, "f": function, "key": key, "value": value}
        events.append(operation | {"type": "invoke", "time": start})
        events.append(operation | {"type": "ok", "time": end})
    return History(sorted(events, key=lambda event: event["time"]))


@pytest.mark.parametrize(
    ("other_reads", "expected"),
    [
        ([], {(1, 1, 1), (2, 1, 1), (2, 2, 1), (2, 2, 2)}),
        ([("Dan", "read", "x", 2, 8, 9)], {(2, 2, 1), (2, 2, 2)}),
    ],
)
def test_problem_1_lists_all_linearizable_results(other_reads, expected):
    allowed = set()
    for results in product((None, 1, 2), repeat=3):
        history = history_of(
            ("Ann", "write", "x", 1, 0, 10),
            ("Bob", "write", "x", 2, 1, 3),
            ("Cho", "read", "x", results[0], 4, 5),
            ("Cho", "read", "x", results[1], 6, 7),
            ("Cho", "read", "x", results[2], 11, 12),
            *other_reads,
        )
        if "linearizable" not in violated_models(history):
            allowed.add(results)
    assert allowed == expected


def test_problem_2_a_third_city_breaks_linearizability():
    names = solved("consistency", WITH_LIMA)
    app = Cluster(nodes=dict.fromkeys(("paris", "tokyo", "lima"), names["Local"]))
    app.client("Ann").call("paris", names["Write"]("dinner", "sushi"))
    app.link("paris", "tokyo", latency=1.0)
    app.link("paris", "lima", latency=5.0)
    app.client("Ann").invoke("paris", names["Write"]("dinner", "pizza"), timeout=None)
    app.run(2.0)
    app.client("Bob").call("tokyo", names["Read"]("dinner"))
    app.client("Cho").call("lima", names["Read"]("dinner"))
    app.run(10.0)
    assert violated_models(History.of(app)) == {"linearizable"}


@pytest.mark.usefixtures("slow")
def test_a_city_that_only_sleeps_for_a_moment_is_rejected():
    code = """
class SessionCity(City):
    @on(Read)
    async def read(self, msg, sender):
        await self.sleep(0.1)
        return City.read(self, msg, sender)
"""
    assert "Ann had written pizza" in rejection("consistency", "fresh", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("condition", "client"), [("msg.since", "Ann"), ("not msg.since", "Bob")])
def test_a_city_that_sleeps_before_it_looks_is_rejected(condition, client):
    code = f"""
class SessionCity(SessionCity):
    @on(Read)
    async def read(self, msg, sender):
        if {condition}:
            await self.sleep(0.1)
        return await super().read(msg, sender)
"""
    assert f"made {client} wait" in rejection("consistency", "fresh", code)


@pytest.mark.parametrize(
    ("example", "violated"),
    [
        (diagrams.SESSION_KEPT, {"linearizable"}),
        (diagrams.SESSION_VIOLATED, NOT_CAUSAL | {"pram", "read-your-writes", "monotonic-reads"}),
        (diagrams.CAUSAL, {"linearizable"}),
        (diagrams.NOT_CAUSAL, NOT_CAUSAL | {"writes-follow-reads"}),
        (diagrams.SEQUENTIAL, {"linearizable"}),
        (diagrams.NOT_SEQUENTIAL, {"linearizable", "sequential"}),
        (diagrams.LINEARIZABLE, set()),
        (diagrams.STALE, {"linearizable"}),
        (diagrams.INVERTED, {"linearizable"}),
    ],
)
def test_each_example_violates_the_models_that_its_caption_says(example, violated):
    assert violated_models(example.history()) == violated


@pytest.mark.parametrize(
    ("first_read", "second_read", "violated"),
    [
        (("x", 0), ("y", 1), {"linearizable"}),
        (("y", 1), ("x", 0), NOT_CAUSAL),
    ],
)
def test_the_worked_problem_depends_on_the_order_of_chos_reads(first_read, second_read, violated):
    history = history_of(
        ("Ann", "write", "x", 1, 0, 10),
        ("Bob", "read", "x", 1, 1, 2),
        ("Bob", "write", "y", 1, 3, 4),
        ("Cho", "read", *first_read, 5, 6),
        ("Cho", "read", *second_read, 7, 8),
    )
    assert violated_models(History(history.events, initial=0)) & NOT_CAUSAL == violated


SESSION = """
class SessionCity(City):
    @on(Read)
    async def read(self, msg, sender):
        {}
        return City.read(self, msg, sender)
"""
TELLS_NEWCOMERS_NOTHING = """
class SessionCity(SessionCity):
    async def read(self, msg, sender):
        return await super().read(msg, sender) if msg.since else Note(msg.key, "nothing", 0.0)
"""
SKIPS_EQUAL_VALUES = """
class ConvergingCity(ConvergingCity):
    def keep(self, note, sender):
        if note.value != self.notes.get(note.key):
            super().keep(note, sender)
"""
ROUNDS_THE_TIME = """
class ConvergingCity(ConvergingCity):
    def keep(self, note, sender):
        if round(note.time, 1) > round(self.times.get(note.key, -1), 1):
            City.keep(self, note, sender)
"""
BEHIND = "self.times.get(msg.key, 0) < msg.since"
KEEPS = """
class ConvergingCity(SessionCity):
    def keep(self, note, sender):
        time = self.times.get(note.key, 0)
        if {}:
            City.keep(self, note, sender)
"""
KEEPS_ITS_OWN_TIMES = """
class ConvergingCity(SessionCity):
    def keep(self, note, sender):
        self.latest = getattr(self, "latest", {})
        if note.time > self.latest.get(note.key, 0):
            self.latest[note.key] = note.time
            self.notes[note.key] = note.value
"""
STOPS_COPYING = "await asyncio.wait([asyncio.create_task(self.copy_to_tokyo(note))], timeout=3600)"


def waits(condition, sleep="0.1"):
    """Return a loop that can use its start `began`, its `tries`, and the city's `waiting` reads."""
    return f"""began, tries = self.now, 0
        self.waiting = getattr(self, "waiting", 0) + 1
        while {condition}:
            tries += 1
            await self.sleep({sleep})
        self.waiting -= 1"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        (
            "fresh",
            SESSION.format("while msg.since and msg.key not in self.notes: await self.sleep(0.1)"),
            " says ",
        ),
        (
            "fresh",
            SESSION.format("if self.times.get(msg.key, 0) < msg.since: await self.sleep(8.9)"),
            "Ann had written",
        ),
        (
            "fresh",
            SESSION.format("self.times[msg.key] = max(msg.since, self.times.get(msg.key, 0))"),
            "Ann had written pizza",
        ),
        ("fresh", TELLS_NEWCOMERS_NOTHING, "not its own"),
        ("agree", SKIPS_EQUAL_VALUES, "diverge"),
        in_audit("agree", ROUNDS_THE_TIME, "diverge"),
        in_audit("agree", KEEPS.format("note.time > time or self.now > time + 3600"), "diverge"),
        in_audit("agree", KEEPS.format("note.time > time + 0.0001"), "diverge"),
        in_audit(
            "agree", KEEPS.format("not self.notes.get(note.key) or note.time > time"), "empty"
        ),
        in_audit("agree", KEEPS_ITS_OWN_TIMES, "lacks the timestamp"),
        in_audit("fresh", SESSION.format(waits(f"{BEHIND} - 0.001")), "Ann had written"),
        in_audit(
            "fresh", SESSION.format(waits(f"{BEHIND} and self.now < began + 86400")), " says "
        ),
        in_audit("fresh", SESSION.format(waits(f"{BEHIND} and tries < 600")), " says "),
        in_audit("fresh", SESSION.format(waits(f"{BEHIND} and self.waiting < 6")), " says "),
        *(
            in_audit("fast reads", LOCAL.format(BUSY_WRITE, waits(condition)), "had already read")
            for condition in (
                "self.busy and self.now < began + 86400",
                "self.busy and tries < 600",
                "self.busy and self.waiting < 6",
            )
        ),
        in_audit(
            "fast reads",
            LOCAL.format(BUSY_WRITE.replace("True", "msg.value"), waits("self.busy")),
            "had already read ''",
        ),
        in_audit(
            "fast reads",
            "import asyncio"
            + LOCAL.format(BUSY_WRITE.replace(COPY, STOPS_COPYING), waits("self.busy")),
            "had already written",
        ),
        in_audit(
            "fast reads",
            LOCAL.format(
                BUSY_WRITE, "while self.busy and msg.key == 'dinner': await self.sleep(0.1)"
            ),
            "had already read",
        ),
        (
            "fast reads",
            LOCAL.format(BUSY_WRITE, "while await self.sleep(0.05) or self.busy: pass"),
            "no write is in progress",
        ),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("consistency", step, code)


HAS_A_REPEATING_TIMER = """
class ConvergingCity(ConvergingCity):
    def start(self):
        super().start()
        self.every(0.05, self.count_notes)

    def count_notes(self):
        self.note_count = len(self.notes)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        (
            "fresh",
            SESSION.format("while self.times.get(msg.key, 0) < msg.since: await self.sleep(2)"),
        ),
        in_audit("fast reads", LOCAL.format(BUSY_WRITE, "while self.busy: await self.sleep(0.01)")),
        in_audit("fresh", SESSION.format(waits(BEHIND, sleep="0.01 * 2**tries"))),
        in_audit("agree", KEEPS.format("note.time >= time")),
        in_audit("agree", HAS_A_REPEATING_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("consistency", step, code)
    assert passes(card), card.text
