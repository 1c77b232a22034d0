"""`debug` outside a notebook: a session repeats a failing run, and lets the learner change it."""

import pytest

from labkit import LabkitError, Node
from labkit.debugger import debug
from labkit.engine.trace.trace import have_same_prefix
from labkit.explore import Counterexample, Experiment, Plan, SystemModel, explore
from labkit.explore.counterexamples import last_failure
from labkit.shared_memory import Lock, play
from labkit.shared_memory.counterexamples import as_counterexample
from tests.debugger import programs
from tests.debugger.programs import PLANS, Buy, failure, failure_of

KINDS = [*PLANS, "schedule", "deadline"]


def choose(session, text):
    (option,) = [option for option in session.options() if option.text == text]
    return session.choose(option)


def after_first_sale(kind):
    session = debug(failure(kind)).go_to(1)
    while not session.printed:
        session.step()
    return session


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", KINDS)
def test_a_session_opens_at_the_violation_and_goes_back_to_before_it(kind):
    session = debug(failure(kind))
    assert session.violation == failure(kind).violation
    assert "Violation found at" in repr(session)
    assert session.back().violation is None


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("move", [lambda session: session.run(), lambda session: session.step(999)])
def test_left_alone_a_session_repeats_the_run_and_stops_at_its_violation(kind, move):
    original = failure(kind)
    session = move(debug(original).go_to(1))
    assert session.violation == original.violation
    assert session.now == original.violation.time
    assert have_same_prefix(session.trace, original.trace, len(session.trace))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", ["timetable", "schedule"])
def test_steps_have_the_numbers_of_the_report_even_if_they_leave_no_event(kind):
    original = failure(kind)
    for step in original.recording.steps[: original.picture["debugger"]["total"] - 1]:
        session = debug(original).go_to(step.number)
        assert (session.next_step, len(session.trace)) == (step.number, step.first_seq)
        assert session.step().next_step == step.number + 1


def test_the_nodes_are_the_real_objects():
    nodes = debug(failure("scripted")).nodes
    assert isinstance(nodes["n1"], programs.Seller)
    assert [node.sold for node in nodes.values()] == [True, True, False]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", ["timetable", "schedule"])
def test_choosing_a_message_that_was_held_back_avoids_the_violation(kind):
    session = choose(after_first_sale(kind), "n2 receives Sold() from n1")
    assert session.nodes["n2"].is_gone
    assert session.run(0.5).violation is None
    assert len(list(session.trace.select("invoke"))) == 2, "the remaining request is still sent"
    assert session.next_step is None
    assert "only the safety rules" in repr(session)


def test_no_two_options_read_the_same():
    class Repeater(Node):
        async def start(self):
            for _ in range(2):
                self.send("n1", Buy())
                self.after(1.0, print)
                await self.sleep(0.001)
            raise ValueError

    experiment = Experiment(Repeater, model=SystemModel(clusters=1, latency=0.5))
    session = debug(failure_of(experiment, Plan(seed=0))).back()
    assert [option.text for option in session.options()][1:] == [
        "n1 receives Buy() from n1, sent at 0.000 s",
        "n1 receives Buy() from n1, sent at 0.001 s",
        "n1's timer print fires, 1 of 2",
        "n1's timer print fires, 2 of 2",
    ]


def test_a_chosen_timer_fires_at_once_and_the_rules_see_its_effect():
    session = after_first_sale("timetable")
    time = session.now
    choose(session, "n3's timer give_away fires")
    assert (session.violation.property, session.violation.time) == ("sold_once", time)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", ["timetable", "schedule"])
def test_going_back_undoes_a_fault(kind):
    session = after_first_sale(kind).crash("n2")
    assert "n2" not in session.nodes
    assert session.back().run().violation == failure(kind).violation


def test_a_changed_run_stops_at_its_own_violation():
    session = after_first_sale("scripted").back().partition({"n3"}).crash("n2")
    session.run(9.0)
    assert session.violation.time == session.now == pytest.approx(5.06)


def test_a_request_of_the_scenario_waits_while_its_client_is_busy():
    session = debug(failure("timetable")).go_to(5).invoke("c2", "n3", Buy(), timeout=0.5)
    session.run(1.0)
    times = [event.time for event in session.trace.select("invoke", node="c2")]
    assert times[1] == times[0] + 0.5


def test_liveness_is_not_judged_after_an_intervention():
    session = debug(failure("deadline")).go_to(5)
    assert choose(session, "n3's timer give_away fires").run(2.0).violation is None


def test_only_the_steps_that_the_learner_takes_print(capsys):
    original = failure("timetable")
    capsys.readouterr()
    session = debug(original)
    assert session.printed == "n1 sells\nn2 sells\n"
    session.back()
    assert capsys.readouterr().out == ""
    session.step()
    assert capsys.readouterr().out == "n2 sells\n"


def test_a_failure_keeps_its_definitions_when_the_notebook_replaces_them(monkeypatch):
    original = failure("scripted")
    last_failure.remember(original)
    monkeypatch.setattr(programs, "Sold", None)
    assert debug().violation == original.violation
    assert programs.Sold is None


@pytest.mark.usefixtures("slow")
def test_the_last_search_that_failed_is_the_default():
    class Fragile(Node):
        def start(self):
            raise ValueError("no configuration")

    report = explore(Fragile, runs=1, workers=1, progress=False)
    explore(Node, runs=1, workers=1, progress=False)
    assert debug().violation == report.counterexample.violation


@pytest.mark.usefixtures("slow")
def test_an_endless_loop_opens_just_before_its_step(monkeypatch):
    class Stuck(Node):
        def start(self):
            self.after(1.0, self.spin)

        def spin(self):
            while True:
                pass

    monkeypatch.setattr("labkit.explore.runs.experiment.MAX_CPU_SECONDS_PER_STEP", 0.05)
    session = debug(failure_of(Experiment(Stuck, model=SystemModel(clusters=1)), Plan(seed=0)))
    assert "The next step never ends. Go through it with debug(step=2)." in repr(session)


def test_code_that_is_not_deterministic_is_refused():
    class Counting(Node):
        boots = 0

        def start(self):
            Counting.boots += 1
            self.number = Counting.boots
            self.after(1.0, lambda: 1 / 0)

    original = failure_of(Experiment(Counting, model=SystemModel(clusters=1)), Plan(seed=0))
    with pytest.raises(LabkitError, match="not deterministic"):
        debug(original)


def test_shared_memory_gives_the_execution_and_says_how_to_vary_it(capsys):
    class Reckless(Lock):
        async def acquire(self):
            pass

        async def release(self):
            pass

    execution = play(Reckless, 2, [0, 1])
    original = as_counterexample(execution, lambda: execution)
    assert debug(original).schedule == [0, 1]
    assert "play(Reckless, 2, [0, 1]" in capsys.readouterr().out


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: debug(), "there is no failure to debug"),
        (lambda: debug(12), r"write debug\(step=12\)"),
        (lambda: debug("rpc", part="once"), r"Run check\('rpc', part='once'\), and"),
        (lambda: debug(part="once"), "needs the name of a lab"),
        (lambda: debug(failure("schedule")).go_to(0), "there is no step 0: .* steps 1 to 6"),
        (lambda: debug(Counterexample.from_json(failure("schedule").to_json())), "was stored"),
        (lambda: debug(failure("schedule")).partition({"n1"}), "only crash, restart"),
        (lambda: debug(failure("scripted")).choose(99), "not among the options"),
        (lambda: debug(failure("scripted")).crash("n9"), "there is no node 'n9'"),
    ],
)
def test_a_mistake_gets_a_clear_error(call, message, monkeypatch):
    monkeypatch.setattr(last_failure, "_last_counterexample", None)
    with pytest.raises(LabkitError, match=message):
        call()
