import itertools
import os
import signal
import subprocess
import sys
import textwrap
import threading

import pytest

from labkit import LabkitError
from labkit.checkers import Violation, linearizable
from labkit.explore import Crashes, Delays, NodeLoss, Partitions, SystemModel, explore, invariant
from labkit.protocols.raft import RaftElection
from labkit.protocols.raft.invariants import election_safety, terms_only_grow
from tests.explore.samples import Door, Forgetful, all_orders, elect, nobody_passes, play
from tests.harness.pool import workers_at_once

MODEL = SystemModel(faults=(Crashes(), Partitions()), asynchronous=True)


def search(program=Forgetful, rules=(election_safety,), workload=elect, **options):
    options = {"model": MODEL, "runs": 600, "workers": 1} | options
    return explore(program, workload, rules, **options)


@pytest.fixture
def pool_at_once():
    """Let even a short search use its worker processes."""
    with workers_at_once():
        yield


@pytest.mark.usefixtures("slow")
def test_a_search_finds_shrinks_and_reports_a_violation():
    report = search()
    counterexample = report.counterexample
    assert report.outcome == "violated" and not report
    assert counterexample.violation.property == "Election Safety"
    assert counterexample.original_length > counterexample.length
    assert counterexample.replay().violation == counterexample.violation
    assert counterexample.trace.marks[0]["seq"] == counterexample.violation.seq
    for part in ("Violated: Election Safety", "two leaders in term", "votes for"):
        assert part in str(report)


@pytest.mark.usefixtures("slow")
def test_a_correct_program_holds_and_the_report_gives_the_extent_of_the_search():
    report = search(RaftElection, [election_safety, terms_only_grow], runs=40)
    assert report and report.runs == 40 and report.counterexample is None
    assert "No violation in 40 runs: Election Safety, Monotonic terms" in str(report)
    assert "not a proof" in str(report)
    assert " ".join(MODEL.describe()) in str(report)
    assert len(report.coverage.states) > 10 and "crash" in report.coverage.faults


@pytest.mark.usefixtures("subprocesses")
def test_the_first_counterexample_does_not_depend_on_the_number_of_workers(pool_at_once):
    found = [search(workers=count).counterexample for count in (1, 3)]
    assert len({counterexample.seed for counterexample in found}) == 1
    assert len({repr(counterexample.run.plan) for counterexample in found}) == 1
    assert len({counterexample.trace.digest() for counterexample in found}) == 1


@pytest.mark.usefixtures("subprocesses")
def test_the_first_counterexample_does_not_depend_on_the_hash_seed():
    program = (
        "from tests.explore.test_explore import search; f = search(workers=2).counterexample; "
        "print(f.seed, f.run.plan)"
    )
    outputs = {
        subprocess.run(
            [sys.executable, "-c", program],
            env=os.environ | {"PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            timeout=120,
            check=True,
        ).stdout
        for seed in ("0", "1")
    }
    assert len(outputs) == 1 and "Timetable" in outputs.pop()


@pytest.mark.usefixtures("slow")
def test_history_properties_and_workload_assertions_give_violations():
    def linear(history):
        return linearizable(history, "register")

    def never_led(s):
        s.wait(1.0)
        assert all(node.role != "leader" for node in s.cluster.nodes.values()), "somebody leads"

    assert search(RaftElection, [linear], runs=3).counterexample is None
    report = search(RaftElection, [linear], workload=never_led, runs=3)
    assert report.counterexample.violation.property == "Assertion"
    assert "somebody leads" in report.counterexample.violation.message


@pytest.mark.usefixtures("slow")
def test_an_exception_in_a_node_is_always_a_violation():
    class Broken(RaftElection):
        def count_votes(self):
            raise ValueError("no votes")

    report = search(Broken, runs=3)
    assert report.counterexample.violation.property == "No exceptions"
    assert report.counterexample.seed == 0


@pytest.mark.usefixtures("slow")
def test_messages_are_reordered_if_the_model_allows_delays():
    report = search(Door, nobody_passes, play, model=SystemModel(faults=(Delays(),)))
    assert report.counterexample.violation.property == "Nobody passes"


@pytest.mark.usefixtures("slow")
def test_the_exhaustive_strategy_returns_the_same_kind_of_report():
    report = all_orders(Door, None, nobody_passes, depth=40)
    assert report.strategy == "exhaustive" and report.counterexample is not None, report
    assert report.counterexample.replay().violation == report.counterexample.violation
    assert "Choice(" in report.counterexample.as_test()
    assert "Found by exhaustive search" in str(report)

    @invariant
    def closed_at_first(moment):
        return moment.state.get("n1", {}).get("passed") in (None, False)

    held = all_orders(Door, rules=closed_at_first)
    assert held.outcome == "holds" and held.unit == "states", held


@pytest.mark.usefixtures("slow")
def test_a_liveness_violation_is_not_shrunk_by_withholding_messages():
    """Without any messages nobody can lead, so such a counterexample would show no bug."""

    def somebody_leads(trace):
        leaders = [event for event in trace.select("state") if event.data.get("role") == "leader"]
        return (
            None
            if leaders
            else Violation(
                property="Somebody leads",
                message="nobody ever led",
                seq=len(trace) - 1,
                time=trace.now,
            )
        )

    class Shy(RaftElection):
        def count_votes(self):
            if len(self.votes) == 3:
                super().count_votes()

    report = search(Shy, [somebody_leads], model=SystemModel(faults=(NodeLoss(),)))
    schedule = report.counterexample.schedule
    assert schedule is None or schedule.rest is not None
    assert report.counterexample.faults or schedule.deliveries


# --- what cannot be searched


@pytest.mark.usefixtures("slow")
def test_nondeterminism_is_reported_with_the_first_differing_event():
    hidden = threading.local()  # labkit cannot look inside this
    hidden.timeouts = itertools.count()

    class Dice(Forgetful):
        def election_timeout(self):
            return 0.15 + next(hidden.timeouts) / 1e5

    def calm(trace):
        if len(trace) > 50:
            return Violation(property="Calm", message="it goes on", seq=50, time=trace[50].time)
        return None

    counterexample = search(Dice, [calm], runs=3).counterexample
    assert (
        "not deterministic" in counterexample.nondeterminism
        and "event" in counterexample.nondeterminism
    )
    assert "not shrunk" in str(counterexample)


@pytest.mark.usefixtures("slow")
def test_nondeterminism_from_a_modified_global_gets_a_hint():
    hidden = threading.local()
    hidden.votes = []

    class Shared(Forgetful):
        def start(self):
            super().start()
            hidden.votes.append(self.id)
            self.seen = len(hidden.votes)

    def calm(trace):
        return (
            Violation(property="Calm", message="it goes on", seq=50, time=trace[50].time)
            if len(trace) > 50
            else None
        )

    assert "such as a global dict" in search(Shared, [calm], runs=3).counterexample.nondeterminism


@pytest.mark.usefixtures("slow")
def test_a_rule_that_raises_is_named_with_its_line_and_the_seed():
    def wrong(trace):
        return {}["role"]

    with pytest.raises(
        LabkitError,
        match=r"rule wrong failed \(seed 0\): KeyError: 'role' \(line \d+ of .*, in wrong",
    ):
        search(rules=[wrong])


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("count", [1, 2])
def test_a_workload_that_raises_in_a_later_run_is_reported(count, pool_at_once):
    def wrong(s):
        s.wait(0.2)
        if s.cluster.seed == 7:
            raise RuntimeError("seven")

    with pytest.raises(
        LabkitError, match=r"workload wrong failed \(seed 7, at 0.2 s\): RuntimeError: seven"
    ):
        search(workload=wrong, workers=count, rules=())


@pytest.mark.usefixtures("slow")
def test_a_workload_may_run_into_a_timeout():
    def asks(s):
        s.wait(0.1)
        raise TimeoutError("n1 did not answer")

    report = search(RaftElection, workload=asks, runs=5)
    assert report
    assert "In 5 of the runs the workload ended early, with TimeoutError" in str(report)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"program": 5}, "5 is not a subclass of Node"),
        ({"program": int}, "not a subclass of Node"),
        ({"program": lambda **options: 3}, "not a Cluster"),
        ({"program": lambda: 3}, "failed to create a cluster"),
        ({"workload": 3}, "3 is not a workload"),
        ({"workload": lambda cluster: cluster.run(1.0)}, "A workload gets a Scenario"),
        ({"workload": lambda s: (yield 1.0)}, "must be a plain function"),
        ({"rules": [3]}, "3 is not a rule"),
        ({"rules": [lambda trace: True]}, "returned True: .* must return None if it holds"),
        ({"rules": [lambda moment: moment.state]}, "decorate it with @invariant"),
        ({"rules": [lambda h: linearizable(h)]}, "not a history.* name its parameter `history`"),
        ({"rules": [lambda h: h.operations]}, "name its parameter `history`"),
        ({"model": 3}, "pass a SystemModel"),
        ({"runs": 0}, "runs=0"),
        ({"seconds": "x"}, "seconds='x'"),
        ({"strategy": "luck"}, "unknown strategy"),
        ({"size": 3}, r"no argument size=. Pass model=SystemModel\(clusters=3"),
        ({"faults": False}, r"no argument faults=. Pass .* SystemModel\(\) for none"),
        ({"latency": 0.01}, r"no argument latency=. Pass model=SystemModel\(latency="),
        ({"luck": 1}, "no argument luck="),
        ({"crashes": 1}, 'applies only to strategy="exhaustive"'),
    ],
)
def test_invalid_arguments_are_refused_with_an_explanation(arguments, message):
    with pytest.raises(LabkitError, match=message):
        search(**arguments)


# --- interrupts, notebooks


@pytest.mark.usefixtures("slow")
def test_an_interrupt_gives_the_report_so_far():
    def patient(s):
        if s.cluster.seed == 9:
            raise KeyboardInterrupt
        s.wait(0.2)

    report = search(RaftElection, workload=patient)
    assert report.interrupted and 0 < report.runs <= 10
    assert "interrupted" in str(report)


PROGRAM = textwrap.dedent("""
    from labkit import Message, Node, on
    from labkit.checkers import Violation
    from labkit.explore import SystemModel, explore

    class Hello(Message):
        n: int = 1

    class Greeter(Node):
        def start(self):
            self.heard = 0
            self.broadcast(Hello())

        @on(Hello)
        def hello(self, msg, sender):
            self.heard += msg.n

    def heard_once(trace):
        for event in trace.select("state"):
            if event.data.get("heard", 0) > MOST:
                return Violation("twice", property="Heard once", seq=event.seq, time=event.time)

    def drive(s):
        s.wait(1.0)
""")


@pytest.mark.usefixtures("subprocesses")
def test_classes_of_a_notebook_are_searched_by_other_processes():
    program = PROGRAM + (
        "from tests.harness.pool import workers_at_once\nMOST = 2\n"
        "with workers_at_once() as seeds:\n"
        "    r = explore(Greeter, drive, heard_once, workers=2, runs=500)\n"
        "assert r.counterexample.seed in seeds\nprint(r.text())\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=120, check=True
    )
    assert "Violated: Heard once" in done.stdout, done.stdout + done.stderr


@pytest.mark.usefixtures("subprocesses")
def test_classes_of_a_notebook_can_be_pickled():
    send = PROGRAM + textwrap.dedent("""
        import sys
        from labkit.explore.runs.experiment import Experiment
        from labkit.explore.searches.pickling import pack
        MOST = 5
        sys.stdout.buffer.write(pack(Experiment(Greeter, drive, [heard_once], SystemModel())))
    """)
    receive = textwrap.dedent("""
        import sys
        from labkit.engine.faults.faults import Faults
        from labkit.explore.runs.experiment import Plan
        from labkit.explore.searches.pickling import unpack
        run = unpack(sys.stdin.buffer.read()).run(Plan(3, Faults()))
        heard = [event.data.get("heard") for event in run.trace.select("state", node="n1")]
        print(heard, run.violation)
    """)
    packed = subprocess.run(
        [sys.executable, "-c", send], capture_output=True, timeout=120, check=True
    ).stdout
    done = subprocess.run(
        [sys.executable, "-c", receive], input=packed, capture_output=True, timeout=120, check=False
    )
    assert done.stdout.decode() == "[0, 1, 2] None\n", done.stderr.decode()


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.skipif(sys.platform == "win32", reason="signals")
def test_ctrl_c_ends_a_search_by_several_workers_with_its_report():
    program = PROGRAM + textwrap.dedent("""
        MOST = 9**9
        from tests.harness.pool import workers_at_once
        from labkit.explore.searches import pool
        import sys, threading, time
        pool.WIND_DOWN_SECONDS = 3600
        def tell():
            while len(seeds) < 10:
                time.sleep(0.01)
            print("taken", file=sys.__stdout__, flush=True)
        with workers_at_once() as seeds:
            threading.Thread(target=tell).start()
            r = explore(Greeter, drive, heard_once, SystemModel(), workers=2, runs=10**9)
            first_processes = [worker._process for worker in pool._workers]
            # This would replace a worker that the signal has reached.
            explore(Greeter, drive, heard_once, SystemModel(), workers=2, runs=5)
        survivors = [worker for worker in pool._workers if worker._process in first_processes]
        print(r.interrupted, r.runs > 0, len(survivors))
    """)
    process = subprocess.Popen(
        [sys.executable, "-c", program],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    try:
        assert process.stdout.readline() == "taken\n"
        os.killpg(process.pid, signal.SIGINT)
        out, errors = process.communicate(timeout=60)
    finally:
        process.kill()
    assert out.splitlines()[-1] == "True True 2", errors


@pytest.mark.usefixtures("slow")
def test_a_search_that_runs_out_of_time_says_so():
    report = search(RaftElection, seconds=1e-9)
    assert "no violation in 1 run, but the time limit of 1e-09 s was reached" in report.headline()
