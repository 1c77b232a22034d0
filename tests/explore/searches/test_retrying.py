"""A failure is tried again after an edit, in runs that every correct program passes."""

import msgspec
import pytest

from labkit import Fault, Faults, Message, Node, on
from labkit.check import Rule, Violation
from labkit.explore import Crashes, Delays, Experiment, Plan, SystemModel, Timetable, retry
from labkit.explore.runs.saved_plan import SavedPlan
from labkit.explore.scenarios.script import Script
from labkit.explore.searches.retrying import Outline, retry_similar

MODEL = SystemModel(clusters=2, faults=(Crashes(), Delays()), asynchronous=True)


class Offer(Message):
    pass


class Accept(Message):
    pass


def program(delay: float, *, is_correct: bool) -> type[Node]:
    """n1 makes an offer after a delay. It fails if it restarts before the offer is accepted."""

    class Trader(Node):
        def start(self):
            self.has_offered = is_correct and "offered" in self.disk
            if self.id == "n1" and "offered" not in self.disk:
                self.after(delay, self.offer)

        def offer(self):
            self.disk["offered"] = True
            self.has_offered = True
            self.send("n2", Offer())

        @on(Offer)
        def offered(self, msg, sender):
            self.send(sender, Accept())

        @on(Accept)
        def accepted(self, msg, sender):
            assert self.has_offered

    return Trader


@pytest.mark.usefixtures("slow")
def test_a_shrunk_run_is_retimed_for_a_changed_timeout_and_a_fix_passes_it():
    plan = Plan(
        seed=0,
        faults=Faults([Fault(0.115, "restart", "n1")]),
        schedule=Timetable([("n1", "n2", "Offer", 1, 0.01), ("n2", "n1", "Accept", 1, 0.01)], None),
        script=Script(seconds=0.2),
    )
    failure = Experiment(program(0.1, is_correct=False), model=MODEL).run(plan)

    def retried(edited):
        experiment = Experiment(edited, model=MODEL)
        return retry_similar(experiment, plan, similar=2, outline=Outline.of(failure))

    still_buggy = retried(program(0.37, is_correct=False))
    assert still_buggy.violation.cause == failure.violation.cause
    assert "another course" in still_buggy.account and "the same order" in still_buggy.account
    assert retried(program(0.37, is_correct=True)).violation is None


@pytest.mark.usefixtures("slow")
def test_faults_that_were_timed_for_the_old_program_do_not_count_once_the_run_diverges():
    def experiment_with(delay):
        class Timed(Node):
            def start(self):
                assert self.now == 0
                self.after(delay, self.note, "rings")

        return Experiment(Timed, model=SystemModel(clusters=1))

    # The model has no faults, so this restart stands for one that is unfair to another program.
    plan = Plan(0, faults=Faults([Fault(0.5, "restart", "n1")]), scripted=True)
    outline = Outline.of(experiment_with(0.1).run(plan))
    assert retry_similar(experiment_with(0.1), plan, similar=1, outline=outline).violation
    assert not retry_similar(experiment_with(0.2), plan, similar=1, outline=outline).violation


def test_a_variation_keeps_the_workloads_choices_and_changes_the_nodes_random_numbers():
    draws = []

    class Drawer(Node):
        def start(self):
            self.draw = self.random.random()

    def workload(s):
        s.wait(0.1)
        draws.append((s.random.random(), s.state("n1")["draw"]))

    experiment = Experiment(Drawer, workload, model=SystemModel(clusters=1), as_written=True)
    experiment.run(Plan(7))
    experiment.run(Plan(7, variation=1))
    (choice, draw), (varied_choice, varied_draw) = draws
    assert choice == varied_choice and draw != varied_draw


def test_a_saved_request_is_restored_in_the_message_class_of_the_edited_program():
    def define_program():
        class Put(Message):
            pair: tuple[int, str]

        class Server(Node):
            @on(Put)
            def put(self, msg, sender):
                return msg

        return Server, Put

    _, old_class = define_program()
    saved = SavedPlan.of(Plan(0, script=Script(c1=[("n1", old_class(pair=(1, "a")))])))
    saved = msgspec.json.decode(msgspec.json.encode(saved), type=SavedPlan)
    server, new_class = define_program()
    (request,) = saved.restored(Experiment(server)).script.requests
    assert request.message == new_class(pair=(1, "a"))


def test_retry_goes_on_to_ordinary_runs_and_says_what_it_tried():
    retrial = retry(Experiment(Node, model=SystemModel(clusters=1)), Plan(0), runs=2)
    assert retrial.runs == 1 + 4 + 2
    assert retrial.account.endswith("So did 2 ordinary runs.")


def test_retry_reports_the_shrunk_run_if_that_still_fails():
    class Broken(Node):
        def start(self):
            raise ValueError

    plan = Plan(0, schedule=Timetable(rest=None), script=Script(seconds=0.1))
    assert retry(Experiment(Broken, model=MODEL), plan, runs=1).failing_run.plan == plan


def test_a_program_is_not_blamed_for_retrying_while_its_messages_are_withheld():
    class Persistent(Node):
        def start(self):
            self.timer = self.every(0.05, self.send, self.peers[0], Offer())

        @on(Offer)
        def offered(self, msg, sender):
            self.timer.cancel()

    model = SystemModel(clusters=2, asynchronous=True)
    experiment = Experiment(Persistent, model=model, steps=100, as_written=True)
    plan = Plan(0, schedule=Timetable(rest=None), script=Script(seconds=10))
    assert experiment.run(plan).violation.property == "Bounded work"
    assert retry_similar(experiment, plan, similar=1).violation is None


def test_liveness_is_not_judged_if_withheld_messages_make_an_expectation_fail():
    progress = Rule("Progress", "An offer arrives within a second.", kind="liveness")

    @progress.on_step
    def is_late(past, step):
        return Violation("no offer has arrived") if step.time > 1 else None

    def workload(s):
        s.wait_until(lambda: False, 3.0, expecting="an offer arrives")

    slow_trader = program(2.0, is_correct=True)
    experiment = Experiment(slow_trader, workload, [progress], MODEL, as_written=True)
    assert experiment.run(Plan(0)).violation.property == "Progress"
    assert experiment.run(Plan(0, schedule=Timetable(rest=None))).violation is None


@pytest.mark.usefixtures("slow")
def test_another_course_is_described_by_the_words_that_differ():
    class Order(Message):
        number: int
        text: str

    def run_with(word):
        class Sender(Node):
            def start(self):
                self.send("n2", Order(1, f"{'very ' * 20}{word} {'tea ' * 20}"))
                assert self.id == "n1"

        return Experiment(Sender, model=SystemModel(2)).run(Plan(0))

    outline = Outline.of(run_with("hot"))
    stored = msgspec.json.decode(msgspec.json.encode(outline), type=Outline)
    assert stored.divergence(run_with("hot").trace) == ""
    assert stored.divergence(run_with("cold").trace) == (
        "at 0.000 s n1 sends `Order(...)` to n2, with `… very very cold tea tea …` instead of "
        "`… very very hot tea tea …` in `text`"
    )


def test_a_tiny_change_of_a_float_is_another_course():
    def run_with(stamp):
        class Stamper(Node):
            def start(self):
                self.disk["stamps"] = [stamp]
                raise ValueError

        return Experiment(Stamper, model=SystemModel(clusters=1)).run(Plan(0))

    divergence = Outline.of(run_with(1.0)).divergence(run_with(1.0 + 1e-9).trace)
    assert "`[1.000000001]` instead of `[1.0]`" in divergence
