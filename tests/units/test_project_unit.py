"""The tasks and the problem of the unit "Final project"."""

from importlib import import_module

import nbformat
import pytest

from labkit import Cluster, LabkitError
from labkit.explore import explore
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, rematch, solved

CELLS = {cell.id: cell.source for cell in nbformat.read(COURSE.unit("project").solved, 4).cells}
STEP_OF_CELL = {
    "program": "the program",
    "workload": "the workload",
    "rule": "the rule",
    "model": "the system model",
    "fix": "the fix",
}
TRUNCATION = "self.log[:shared]"
KIP_101 = "self.log and self.log[: sum(epoch <= self.log[-1].epoch for epoch in reply.epochs)]"
COMMIT = "self.commit(msg.offset)"
LOG = 'step.after["log"]'
ORDER = "order = yield"
ASK = "reply = await self.ask_leader(AskEpochs(epoch=self.epoch))"
GIVES_UP = """import asyncio
        try:
            reply = await asyncio.wait_for(self.ask_leader(AskEpochs(epoch=self.epoch)), 30)
        except TimeoutError:
            return {}"""
SUBTLE_MISTAKES = [
    ("program", "reply.records", "[Record(self.epoch, r.value) for r in reply.records]", "differs"),
    ("program", "[msg.offset :]", "[msg.offset :][:1000]", "exactly the remaining ones"),
    ("program", COMMIT, f"if msg.offset == len(self.log): {COMMIT}", "should first commit"),
    ("program", COMMIT, "self.commit(min(msg.offset, self.watermark + 8))", "should first commit"),
    ("program", "[: self.watermark]", "[: max(self.watermark, len(self.log) - 100)]", "it keeps"),
    ("workload", "{name} {number}", "{name}{number}", "more than once"),
    ("workload", "{name} {number}", "{number}{name}", "more than once"),
    ("workload", "{name} {number}", "{name[:4]} {number}", "more than once"),
    ("workload", "itertools.count(1)", "range(100_000)", "stops after 100,000 orders"),
    ("workload", ORDER, f"if s.now > 3600: return\n        {ORDER}", "must send orders forever"),
    ("rule", LOG, f'{LOG}[: step.after["watermark"]]', "keeps the guarantee"),
    ("rule", "call.reply and", "(call.reply or call.ended is None) and", "keeps the guarantee"),
    (
        "rule",
        "    for call in",
        "    values = iter(values)\n    for call in",
        "keeps the guarantee",
    ),
    ("rule", "in past.calls", "in past.calls[-1000:]", "Days later"),
    ("rule", "in past.calls", "in past.calls[:100]", "Days later"),
    ("rule", "call.reply and", "call.reply and call.time > past.now - 3600 and", "Days later"),
    ("model", "*network))", "*network), bandwidth=100)", "bandwidth"),
    ("fix", ASK, GIVES_UP.format("None"), "has committed"),
    ("fix", ASK, GIVES_UP.format("await super().truncate()"), "leads without"),
    ("fix", ASK, f"{ASK}\n        if not reply.epochs: return", "has committed"),
    ("fix", TRUNCATION, "self.log[: max(shared, len(self.log) - 100)]", "has committed"),
    ("fix", "in self.log])", "in self.log[:100]])", "leads without"),
]


def edited(cell, old, new):
    assert old in CELLS[cell]
    return CELLS[cell].replace(old, new)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("cell", "old", "new", "expected"),
    [
        ("program", "commit(msg.offset)", "commit(len(self.log))", "have been acknowledged"),
        ("program", "self.leads(msg.epoch)", "self.leads(self.epoch)", "does not lead that epoch"),
        ("program", "= reply.watermark", "= len(self.log)", "before news of the third commit"),
        ("program", "self.save()", "pass", "disk does not hold"),
        ("program", "[: self.watermark]", "", "keeps 4 records"),
        ("program", "reply.records", "reply.entries", "b2 raised AttributeError"),
        ("program", "self.log[: self.watermark]", "self.log[:3]", "After a restart, it keeps"),
        ("program", "+= reply.records", "+= reply.records[:1]", "the same records"),
        ("program", "watermark=self.watermark", "watermark=msg.offset", "a late `Fetch`"),
        ("program", "epoch=self.epoch", "epoch=1", "In epoch 2"),
        in_audit("workload", "itertools.count(1)", "range(1000)", "must send orders forever"),
        in_audit("workload", "{name} {number}", "{name[0]} {number}", "more than once"),
        ("rule", "in past.calls", "in past.calls[-3:]", "these orders were acknowledged"),
        ("rule", "not in values", "not in str(values)", "appended a 0"),
        ("model", "of=BROKERS", "of=BROKERS, downtime=(0, 1)", "any length of time"),
        ("fix", TRUNCATION, "self.log[: max(shared, len(self.log) - 8)]", "has committed"),
        in_audit("fix", TRUNCATION, "self.log[: min(shared, self.watermark + 3)]", "leads without"),
        ("workload", 'f"{name} {number}"', "number", "Expected `str`, got `int`"),
        ("workload", "{name} {number}", "{number}", "more than once"),
        ("workload", "order.reply is None", "False", "While b2 leads"),
        ("rule", "call.reply and ", "", "keeps the guarantee"),
        ("rule", "in past.calls", "in past.calls[-1:]", "did not notice"),
        ("model", "of=BROKERS", "", "lets the controller crash"),
        ("model", "Partitions(), ", "", "be partitioned"),
        ("model", "of=BROKERS", "of=BROKERS, spacing=5", "may follow a restart at once"),
        ("fix", TRUNCATION, "self.log", "has committed"),
        ("fix", TRUNCATION, "self.log[: self.watermark]", "leads without"),
        ("fix", TRUNCATION, KIP_101, "has committed"),
        ("fix", "self.leads(msg.epoch)", "False", "record is acknowledged in"),
        *(in_audit(*case) for case in SUBTLE_MISTAKES),
    ],
)
def test_a_wrong_answer_is_told_its_cause(cell, old, new, expected):
    assert expected in rejection("project", STEP_OF_CELL[cell], edited(cell, old, new))


@pytest.mark.usefixtures("slow")
def test_copying_the_leaders_whole_log_is_a_fix_too():
    code = """
class FixedBroker(Broker):
    async def truncate(self):
        reply = await self.ask_leader(Fetch(epoch=self.epoch, offset=0))
        self.log = list(reply.records)
        self.save()
"""
    assert passes(judge("project", "the fix", code))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("cell", "old", "new"),
    [
        ("program", "self.log = self.log[: self.watermark]", "del self.log[self.watermark :]"),
        in_audit("workload", "order.reply is None", "True"),
        in_audit("workload", "{name} {number}", "{s.random.getrandbits(64)}"),
        in_audit("workload", "{name} {number}", "{name} {s.cluster.now}"),
        in_audit("rule", "in past.calls", "in reversed(past.calls)"),
        ("model", "Crashes(of=BROKERS)", "Crashes(of=('b1',), at_once=1), Crashes(of=('b2',))"),
    ],
)
def test_a_correct_answer_in_another_style_passes(cell, old, new):
    card = judge("project", STEP_OF_CELL[cell], edited(cell, old, new))
    assert passes(card), card.text


def test_kafkas_first_fix_commits_different_records_after_three_failovers():
    names = solved("project", edited("fix", TRUNCATION, KIP_101))
    cluster = Cluster(nodes=names["kafka"](names["FixedBroker"]), seed=1)
    for leader, value in (("b1", "tea"), ("b2", "jam"), ("b1", "figs")):
        cluster.partition({leader})
        cluster.client("ann").invoke(leader, names["Produce"](value=value), timeout=0.1)
        cluster.run(0.6)
    cluster.heal()
    cluster.run(0.6)
    brokers = [cluster.nodes["b1"], cluster.nodes["b2"]]
    assert [broker.watermark for broker in brokers] == [1, 1]
    assert [broker.log[0].value for broker in brokers] == ["tea", "jam"]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [], "high watermark now covers them"),
        (0, [("crash", "b1")], "last message still arrived"),
        (0, [("crash", "b2")], "No other broker has taken over"),
        (0, [("restart", "b2")], "b1 was there to send them again"),
        (0, [("crash", "b2"), ("crash", "b1"), NEXT, ("restart", "b1"), NEXT], "b2 is down"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("project", "lose the figs", goal, moves).loss.reason


def test_the_controller_cannot_be_crashed():
    with pytest.raises(LabkitError, match="spares controller"):
        play("project", "lose the figs", 0, [("crash", "controller")])


@pytest.mark.usefixtures("slow")
def test_never_truncating_stops_the_recorded_attack():
    """The search rejects it all the same: see the table of wrong answers."""
    assert not rematch("project", "the fix", edited("fix", TRUNCATION, "self.log")).still_works


def test_the_follower_can_be_restarted_at_the_pause_after_its_crash():
    moves = [("crash", "b2"), NEXT, ("restart", "b2"), ("crash", "b1")]
    assert play("project", "lose the figs", 0, moves).achievement


def test_an_attempt_with_both_brokers_down_waits_and_can_still_be_won():
    attempt = play("project", "lose the figs", 0, [("crash", "b1"), ("crash", "b2")])
    assert attempt.is_waiting
    attempt.restart("b2")
    attempt.finish()
    assert attempt.achievement


@pytest.mark.usefixtures("slow")
def test_the_diagram_of_the_counterexample_follows_the_record_that_the_rule_misses():
    names = solved("project", "needed = kafka, Broker, workload, durability, system_model")
    program = names["kafka"](names["Broker"])
    report = explore(program, names["workload"], names["durability"], names["system_model"]())
    # A test that opens another course unloads this one's modules and message classes.
    diagrams = import_module("notebooks.support.project.diagrams")
    (axes,) = diagrams.lost_record(report).axes
    times = {text.get_text(): text.xy[0] for text in axes.texts}
    value = report.counterexample.violation.message.partition("without ")[2]
    assert f"what happens to the record {value}" in times
    assert times["stores it"] < times["is told: stored"] < times["deletes it"] < times["leads"]
