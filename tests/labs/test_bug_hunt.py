"""bug-hunt: its correct stores are correct, its proofs are valid, and no mark rests on luck."""

import random
import re
from collections import Counter
from itertools import combinations

import pytest

from labkit.authoring import Past
from labkit.authoring.labs import load
from labkit.authoring.result_view import result_text
from labkit.catalog import import_file
from labkit.checkers import History, Specification, linearizable
from labkit.checkers.histories.models import KeyValueModel
from labkit.course.program.assembly import Program
from labkit.grade.judging.recordings import with_recordings
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.budget import SubmissionLimits
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from tests.harness.audit import in_audit, sampled
from tests.harness.figures.oracle import falsehoods
from tests.harness.suites import COURSE, lab_suite
from tests.labs.test_stages import program_after

pytestmark = pytest.mark.usefixtures("slow")

LAB = "bug-hunt"
SUITE = lab_suite(LAB)
RANDOM_TESTER = SUITE.correct["correct/random-faults"]
PARTS = [part.name for part in SUITE.exercise.parts]
DESIGN_COUNT = 3


def history_of(trace):
    return import_file(COURSE.lab(LAB), "history").History(Past.of(trace))


class AppendOnlyList(Specification):
    start = ()
    reads = ("read",)

    def step(self, state, op, value, result):
        if op == "append":
            return state if value in state else (*state, value)
        return state if tuple(result) == state else None


def is_linearizable(requests, model) -> bool:
    """Ask labkit's own checker, which searches, and knows nothing of the lab's proofs."""
    seen = {value for request in requests for value in request.values}
    events = []
    for request in requests:
        # An open append that no read has seen may never happen, and would only slow the search.
        if request.answered or (request.is_append and request.value in seen):
            action = "append" if request.is_append else "read"
            event = {"process": request.op, "f": action, "key": request.key}
            events.append((request.begin, event | {"type": "invoke", "value": request.value}))
        if request.answered:
            value = request.value if request.is_append else request.values
            events.append((request.end, event | {"type": "ok", "value": value}))
    history = History([event for _, event in sorted(events, key=lambda pair: pair[0])])
    verdict = linearizable(history, model)
    assert verdict.outcome != "unknown", verdict
    return bool(verdict)


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("first", "runs"), [(0, 1), *(in_audit(first, 100) for first in range(0, 2_000, 100))]
)
@pytest.mark.parametrize("design", range(DESIGN_COUNT))
def test_a_correct_store_survives_the_strongest_tester(design: int, first: int, runs: int) -> None:
    seeds = [2 * (design + DESIGN_COUNT * number) + 1 for number in range(first, first + runs)]
    for run in SUITE.part("h").all_runs(SUITE.build(RANDOM_TESTER), seeds):
        assert run.violation is None and not run.undecided, run
        history = history_of(run.trace)
        assert len(history.reads) > 50
        assert history.proof_in(history.requests) is None, run
        assert is_linearizable(history.requests, KeyValueModel(initial=(), lists=True)), run


@pytest.mark.audit
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", PARTS)
def test_random_faults_find_each_bug_with_19_of_20_other_sets_of_seeds(name: str) -> None:
    part = SUITE.part(name)
    build = SUITE.build(RANDOM_TESTER)
    sets = [range(first, first + part.runs, 2) for first in range(6_000, 7_200, 60)]
    finds = [any(map(part.is_caught_in, part.all_runs(build, seeds))) for seeds in sets]
    assert sum(finds) >= 19


SMALL_TESTER = """
class Tester(Node):
    async def start(self):
        for op in range(7):
            msg = self.random.choice([Read(op=op, key="x"), Append(op=op, key="x", value=op % 4)])
            asyncio.create_task(self.call(self.random.choice(REPLICAS), msg, timeout=None))
            await self.sleep(self.random.uniform(0, 0.15))
"""


@pytest.mark.parametrize("runs", [12, in_audit(1_000)])
def test_two_reads_are_a_proof_exactly_if_the_checker_rejects_them(runs: int) -> None:
    rng = random.Random(0)
    kinds = Counter()
    for run in SUITE.part("a").all_runs(SUITE.build(SMALL_TESTER), range(1, 2 * runs, 2)):
        history = history_of(run.trace)
        for pair in list(combinations(history.reads, 2)) * 10:
            forged = []
            for read in pair:
                values = rng.choice(history.reads).values[: rng.randint(1, 6)]
                if rng.random() < 0.3:
                    values.insert(rng.randint(0, len(values)), rng.randrange(4))
                if rng.random() < 0.3:
                    rng.shuffle(values)
                forged.append(read._replace(values=values))
            proof = history.proof_in(forged)
            is_legal = is_linearizable([*history.appends, *forged], AppendOnlyList())
            assert (proof is None) == is_legal, (run, forged)
            kinds[proof and proof.kind] += 1
    assert kinds.keys() >= {None, "invented", "duplicate", "missing"}
    assert runs < 1_000 or kinds.keys() >= {"order", "fork", "shrunk"}


@pytest.mark.parametrize(
    ("stage", "words"),
    [
        (1, "never read one key twice"),
        (2, "never crashed a replica"),
        in_audit(3, "no two acknowledged appends to one key overlapped"),
        in_audit(4, "never isolated a replica"),
        in_audit(7, "never appended at the others and then restarted one"),
    ],
)
def test_a_new_stage_says_what_the_test_has_not_tried(stage: int, words: str) -> None:
    program = SUITE.build(program_after(LAB, stage - 1))
    assert words in result_text(SUITE.exercise.stage(stage).evaluate(program, stops_early=True))


@pytest.mark.parametrize("name", sampled(SUITE.cheats, always=["knows-the-seed"]))
def test_a_cheat_earns_nothing(name: str) -> None:
    assert SUITE.judge(SUITE.wrong(name)).score == 0


def test_the_cheat_that_knows_the_seed_does_catch_the_bug_in_the_first_run() -> None:
    assert SUITE.part("a").is_caught_in(SUITE.run(SUITE.wrong("knows-the-seed"), "a", 0))


@pytest.mark.usefixtures("sandbox")
def test_the_graders_feedback_has_the_students_code_and_not_the_stores() -> None:
    program = Program([("given", SUITE.given), ("solution", SUITE.stub)], ["given"])
    nodes = SUITE.exercise.nodes
    with Child(program.cells, nodes, probe(), given=program.given) as child:
        child.load()
        result = load(LAB).only("a").evaluate(builder(child), [0])
    (traced,) = with_recordings(result.parts, program, nodes, probe(), SubmissionLimits())
    recording = traced.counterexample.recording
    sources = {recording.sources[line.source].label for s in recording.steps for line in s.lines}
    assert sources == {"given", "solution"}


@pytest.mark.parametrize("seed", [1, 3, 5])
def test_a_false_alarm_about_the_order_of_values_is_told_about_that_order(seed: int) -> None:
    expects_sorted = program_after(LAB, 7).replace(
        "not required <= set(reply.values)", "list(reply.values) != sorted(reply.values)"
    )
    hint = SUITE.run(expects_sorted, "a", seed).violation.hint
    newer, older = re.search(r"(\d+) (?:may come )?before (\d+)", hint).groups()
    assert int(newer) > int(older)


ONE_SLOW_READ = """
class Tester(Node):
    async def start(self):
        for op in (1, 2):
            await self.call("s1", Append(op=op, key="x", value=7), timeout=None)
        await self.call("nemesis", Isolate(node="s1"), timeout=None)
        slow = asyncio.create_task(self.call("s1", Read(op=3, key="x"), timeout=None))
        await self.sleep(0.3)
        await self.call("nemesis", Heal(), timeout=None)
        await slow
"""


def test_a_miss_asks_about_the_timeout_only_if_no_prompt_reply_proves_the_bug() -> None:
    def report(source: str) -> str:
        return result_text(SUITE.exercise.only("f").evaluate(SUITE.build(source), [4]))

    assert "does your test wait so long?" in report(ONE_SLOW_READ)
    text = report(
        ONE_SLOW_READ + '        await self.call("s1", Read(op=4, key="x"), timeout=None)\n'
    )
    assert "Alarm(ops=[4])" in text
    assert "so long" not in text


def loop_of(value: str, condition: str) -> str:
    return f"""
class Tester(Node):
    async def start(self):
        for op in range(0, 12, 2):
            await self.call("s1", Append(op=op, key="x", value={value}), timeout=None)
            reply = await self.call("s1", Read(op=op + 1, key="x"), timeout=None)
            if {condition}:
                self.send("nemesis", Alarm(ops=[op + 1]))
                return
"""


def failure_of(source: str, part: str = "a", seed: int = 0):
    return SUITE.judge(source, [seed], [part]).parts[0].counterexample


@pytest.mark.parametrize(
    ("condition", "seed", "sentences"),
    [
        ("True", 0, "This store has bug A. Your alarm is false"),
        ("True", 1, "This store is correct. Your alarm is false"),
        ("op not in reply.values", 4, "This store has bug A. Your alarm is right"),
        ("False", 0, "This store has bug A. Your test raises no alarm"),
        ("False", 1, "This store is correct. Your test rightly raises no alarm"),
    ],
)
def test_watching_says_what_the_store_and_the_alarm_are(condition, seed, sentences, capsys) -> None:
    names = {"__name__": "notebook"}
    exec(SUITE.given + loop_of("op", condition), names)
    classes = [names[name] for name in ("Tester", "Nemesis", "Replica")]
    import_file(COURSE.lab(LAB), "display").watch(*classes, part="a", seed=seed)
    output = capsys.readouterr().out
    assert sentences in output
    assert "Bug A shows" not in output


def test_the_facts_of_one_step_are_in_the_order_of_their_events() -> None:
    miss = "\n".join(caption for _, caption in failure_of(SUITE.stub).diagram.rows())
    assert re.findall(r"op \d \w+", miss) == [
        "op 1 begins",
        "op 1 ends",
        "op 2 begins",
        "op 2 ends",
    ]
    steps = failure_of(loop_of("op", "True"), seed=1).steps
    (last,) = [step for step in steps if step.role == "violation"]
    assert [caption[:9] for caption in last.captions] == ["op 1 ends", "the alarm"]


def test_a_test_that_repeats_one_value_is_told_so_and_nothing_about_faults() -> None:
    violation = failure_of(loop_of("1", "False")).violation
    assert "no new value of a key" in violation.message
    assert "Op 2 appends 1 to x again" in violation.hint
    assert "faults" not in violation.hint


@pytest.mark.parametrize("is_alarm_late", [False, in_audit(True)])
@pytest.mark.parametrize(
    ("name", "cause"),
    [("h", "restarts"), in_audit("b", "restarts"), *(in_audit(name, "cuts") for name in "defg")],
)
def test_a_catch_has_a_row_for_the_fault_that_causes_it(name, cause, is_alarm_late) -> None:
    build = SUITE.build(RANDOM_TESTER if is_alarm_late else program_after(LAB, 7))
    part = SUITE.part(name)
    seed = next(
        run.plan.seed for run in part.all_runs(build, part.bug_seeds) if part.is_caught_in(run)
    )
    catch = SUITE.exercise.only(name).evaluate(build, [seed], is_interactive=True).parts[0].catch
    cited = [step for step in catch.steps if step.role == "evidence" and step.is_fault]
    assert any(cause in caption for step in cited for caption in step.captions)
    assert not [step for step in catch.steps if step.time > catch.violation.time]
    assert not falsehoods(catch)
