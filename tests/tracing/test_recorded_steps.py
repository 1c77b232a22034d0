"""The lines, output, messages and causes of steps, and their numbers."""

import logging
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from labkit import Cluster, Fault, Message, Node, on
from labkit.explore import Choice, Experiment, Plan, Schedule, SystemModel
from labkit.explore.runs import experiment
from labkit.explore.runs.recorded import record_with
from labkit.tracing import Detail, Recorder, detail, leading_up_to, recording_of
from tests.tracing.recording import Ping, changes_of, code_of, in_steps, record_run


class Pong(Message):
    pass


class Caller(Node):
    async def start(self):
        if self.id == "n1":
            await self.sleep(1.0)
            await self.sleep(1.0)
            await self.call("n2", Ping(1), timeout=1.0)
            self.is_done = True

    @on(Ping)
    def ping(self, msg, sender):
        return Pong()


def test_a_coroutine_shows_the_lines_of_each_step_and_depends_on_its_last_one():
    recording = record_run(Caller, size=2)
    _, _, silent, call, request, reply = recording.steps
    assert (silent.kind, silent.cause, silent.first_seq) == ("wakeup", 1, silent.end_seq)
    assert call.cause == silent.number
    assert call.sent[0].received == request.number
    assert request.text == "receives Ping(n=1) from n1"
    assert reply.needs == {request.number: 1, call.number: 1}
    assert code_of(recording, reply) == [
        'await self.call("n2", Ping(1), timeout=1.0)',
        "self.is_done = True",
    ]
    assert [Path(source.label).name for source in recording.sources] == [Path(__file__).name]


def test_a_lost_message_is_a_step_that_leads_to_its_sender_and_to_the_fault():
    recording = record_run(Caller, size=2, faults=[Fault(0.5, "crash", "n2")])
    _, _, crash, _, call, loss, timeout, failure = recording.steps
    assert (call.sent[0].received, call.sent[0].dropped) == (None, "down")
    assert (loss.kind, loss.needs) == ("fault", {call.number: 1, crash.number: 1})
    assert timeout.error.startswith("TimeoutError")
    assert failure.cause == timeout.number


def test_a_client_has_one_step_for_its_request_and_one_for_the_reply():
    cluster = Cluster(Caller, size=2)
    recorder = Recorder()
    with recorder.watch(cluster):
        cluster.client("c1").call("n2", Ping(7))
    *_, request, handler, reply = recorder.recording().steps
    assert (request.kind, request.text) == ("client", "asks n2: Ping(n=7)")
    assert handler.cause == request.number
    assert reply.text == "receives the reply Pong() from n2"
    assert reply.needs == {handler.number: 1, request.number: 1}


def test_events_around_a_loss_in_mid_step_belong_to_the_step():
    class Sender(Node):
        def start(self):
            self.broadcast(Ping())
            self.has_sent = True

    cluster = Cluster(Sender, size=2)
    cluster.link(loss=1.0)
    cluster.run(1.0)
    recording = recording_of(cluster.trace)
    for event in cluster.trace.select("drop", "state"):
        expected_kind = "fault" if event.kind == "drop" else "boot"
        assert recording.step_at(event.seq).kind == expected_kind


def test_what_a_slow_disk_holds_back_belongs_to_the_step_that_made_it():
    class Writer(Node):
        def start(self):
            if self.id == "n1":
                self.after(1.0, self.write)
            else:
                self.after(1.2, self.note, "meanwhile")

        def write(self):
            self.disk["x"] = 1
            self.x = 1
            self.send("n2", Ping())

    cluster = Cluster(Writer, size=2)
    cluster.disk("n1", latency=0.5)
    recorder = Recorder()
    with recorder.watch(cluster):
        cluster.run(3.0)
    recording = recorder.recording()
    *_, late_state = cluster.trace.select("state", node="n1")
    writer = recording.step_at(late_state.seq)
    assert (late_state.time, writer.text) == (1.5, "timer write fires")
    assert recording.steps[-1].cause == writer.number


def test_an_endless_recursion_is_recorded():
    def recurse(self):
        self.depth = len([recurse(self)])

    traced = Experiment(in_steps(recurse), model=SystemModel(clusters=1))
    recording = record_with(Recorder(), traced, traced.run(Plan(0)))
    assert recording.steps[0].error.startswith("RecursionError")


def test_the_line_that_raised_comes_last():
    def divide(self):
        for divisor in (1, 0):
            self.share = 1 / divisor
            self.note("divided")

    recording = record_run(in_steps(divide))
    assert recording.steps[0].error == "ZeroDivisionError: division by zero"
    assert code_of(recording, recording.steps[0])[-1] == "self.share = 1 / divisor"


@pytest.mark.usefixtures("slow")
def test_each_step_has_its_own_output_and_endless_output_is_cut(capsys):
    def talk(self):
        print("out")
        print("err", file=sys.stderr)
        logging.getLogger("node").warning("logged")

    def babble(self):
        for _ in range(20_000):
            print("again")

    program = in_steps(babble, talk)
    traced = Experiment(program, model=SystemModel(clusters=1))
    recording = record_with(Recorder(), traced, traced.run(Plan(0)))
    first, second = recording.steps
    assert len(first.printed) < 2_100
    assert second.printed.startswith("out\nerr\n")
    assert second.printed.endswith("logged\n")
    assert len(recording.notices) == 1 and any(step.is_cut for step in recording.steps)
    assert capsys.readouterr() == ("", "")


def test_the_previous_trace_function_is_restored():
    def outer(frame, event, argument):
        return None

    original = sys.gettrace()
    sys.settrace(outer)
    try:
        record_run(Caller, size=2)
        assert sys.gettrace() is outer
    finally:
        sys.settrace(original)


def test_a_run_that_tracing_changes_has_no_recording():
    def spy(self):
        self.tracer = type(sys.gettrace()).__name__

    traced = Experiment(in_steps(spy), model=SystemModel(clusters=1))
    assert record_with(Recorder(), traced, traced.run(Plan(0))) is None


@pytest.mark.usefixtures("slow")
def test_an_endless_loop_shows_its_lines(monkeypatch):
    monkeypatch.setattr(experiment, "MAX_CPU_SECONDS_PER_STEP", 0.01)

    def spin(self):
        while True:
            self.note("again")
            sum(range(5_000))

    traced = Experiment(
        in_steps(spin),
        model=SystemModel(clusters=1),
        as_written=True,
        workload=lambda s: s.wait(1.0),
    )
    recording = record_with(Recorder(), traced, traced.run(Plan(0)))
    assert recording.steps[0].error.startswith("EndlessLoop")
    assert "while True:" in code_of(recording, recording.steps[0])


def test_only_the_chosen_steps_of_a_long_run_are_traced():
    class Ticker(Node):
        def start(self):
            self.ticks = 0
            self.every(1.0, self.tick)

        def tick(self):
            self.ticks += 1

    cluster = Cluster(Ticker, size=1)
    recorder = Recorder(lambda step, _: Detail.LINES if step.number > 7 else Detail.OUTLINE)
    with recorder.watch(cluster):
        cluster.run(8.0)
    recording = recorder.recording()
    assert [bool(step.lines) for step in recording.steps] == [False] * 7 + [True] * 2
    assert changes_of(recording.steps[7]) == {"self.ticks": ("6", "7")}
    assert recording.steps[7].cause == 1
    assert [step.is_traced for step in recording.steps] == [False] * 7 + [True] * 2


@pytest.mark.usefixtures("slow")
def test_fewer_steps_are_traced_if_they_run_many_lines_or_have_much_state(monkeypatch):
    def traced_steps(iterations, items=0):
        class Busy(Node):
            def start(self):
                self.table = dict.fromkeys(range(items))
                self.every(1.0, self.tick)

            def tick(self):
                for _ in range(iterations):
                    pass

        cluster = Cluster(Busy, size=1)
        cluster.run(50.0)
        last_tick = list(cluster.trace.select("timer"))[-1]
        steps = record_run(Busy, 50.0, leading_up_to([last_tick.seq])).steps
        assert steps[-1].invocations
        return [step for step in steps if step.is_traced]

    monkeypatch.setattr(detail, "LINES_PER_HALVING", 1_000)
    assert len(traced_steps(1)) == 51
    assert len(traced_steps(200)) < 25
    assert len(traced_steps(10, items=2_000)) < len(traced_steps(10))


def test_a_schedule_of_the_exhaustive_search_is_recorded():
    def boot(self):
        print("boots")

    traced = Experiment(in_steps(boot), model=SystemModel(clusters=1))
    schedule = Schedule([Choice("crash", "n1"), Choice("restart", "n1")])
    recording = record_with(Recorder(), traced, traced.run(Plan(0, schedule=schedule)))
    assert [step.printed for step in recording.steps] == ["boots\n", "", "boots\n"]


def test_a_trace_alone_gives_the_steps_without_code():
    cluster = Cluster(Caller, size=2)
    cluster.run(5.0)
    *_, call, request, reply = recording_of(cluster.trace).steps
    assert (request.cause, reply.cause) == (call.number, request.number)
    assert changes_of(reply) == {"self.is_done": (None, "True")}
    assert reply.lines == ()


class Retrier(Node):
    async def start(self):
        self.is_served = True
        await self.ask()
        self.goes_on = self.is_served

    async def ask(self):
        with suppress(TimeoutError):
            await self.call("n2", Ping(1), timeout=1.0)


def test_a_coroutine_is_followed_after_its_helper_has_caught_a_timeout():
    recording = record_run(Retrier, size=2, faults=[Fault(0.0, "crash", "n2")])
    timeout = recording.steps[-1]
    assert "self.goes_on = self.is_served" in code_of(recording, timeout)
    assert "self.is_served" in [read.name for read in timeout.reads]


def test_receiving_a_message_that_was_waiting_leads_to_its_arrival():
    class Busy(Node):
        async def start(self):
            if self.id == "n1":
                for number in range(3):
                    self.send("n2", Ping(number))
                    await self.sleep(0.2)
            else:
                for _ in range(3):
                    await self.receive()
                    await self.sleep(1.0)

    steps = [step for step in record_run(Busy, size=2).steps if step.node == "n2"]
    _, first, second, third, *wakeups = steps
    assert first.reads == ()
    assert [[read.writer for read in step.reads] for step in wakeups] == [
        [second.number],
        [third.number],
        [],
    ]
    assert wakeups[0].reads[0].value == "Ping(n=1) from n1"
    assert second.number in wakeups[0].needs
