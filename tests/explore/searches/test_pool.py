"""Workers speed a search up, and never change its result."""

import concurrent.futures
import importlib
import math
import os
import subprocess
import sys
import textwrap
import threading
import time
from contextlib import closing

import psutil
import pytest

from labkit import Cluster, Message, Node
from labkit.engine.trace.trace import Trace
from labkit.explore import Experiment, SystemModel, explore
from labkit.explore.runs.sharing import SharingCheck
from labkit.explore.searches import pool, workers
from labkit.explore.searches.batches import SeedTask
from labkit.protocols.raft import RaftElection
from tests.harness.courses import replace_in
from tests.harness.pool import workers_at_once
from tests.harness.suites import REPOSITORY

# Only a run with the seed LIMIT fails, which is none of those that a worker repeats.
# An edit must change the file's size, or Python takes the .pyc of the same second for current.
OWN_MODULE = """
LIMIT = 999

def workload(s):
    assert s.cluster.seed != LIMIT
"""
SCRIPT = """
import os, sys
from labkit import Node
from labkit.explore import SystemModel, explore
from tests.harness.pool import workers_at_once

print("started", flush=True)
PARENT = os.getpid()
"""


def search(program=Node, workload=None, **options):
    options = {"runs": 30, "workers": 2, "progress": False} | options
    return explore(program, workload, model=SystemModel(), **options)


def note_of(report):
    return next((remark for remark in report.remarks if "one processor" in remark), "")


def worker_ids():
    return [worker._process.pid for worker in pool._workers[:2]]


def in_worker(action):
    """Return a workload that calls `action` in one run, unless this process makes it."""
    parent = os.getpid()

    def workload(s):
        if s.cluster.seed == 20 and os.getpid() != parent:
            action()

    return workload


def wait_until_ended(processes):
    def is_alive(process):
        try:
            return process.status() != psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return False

    deadline = time.monotonic() + 60
    while any(map(is_alive, processes)):
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.fixture
def seeds_given(subprocesses):
    with workers_at_once() as seeds:
        yield seeds


@pytest.fixture
def own_module(tmp_path, monkeypatch):
    (tmp_path / "own_module.py").write_text(OWN_MODULE)
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("own_module")
    del sys.modules["own_module"]


@pytest.fixture
def start_script(subprocesses, tmp_path):
    processes = []

    def start(code):
        (tmp_path / "script.py").write_text(SCRIPT + textwrap.dedent(code))
        process = subprocess.Popen(
            [sys.executable, "script.py"],
            cwd=tmp_path,
            env=os.environ | {"PYTHONPATH": str(REPOSITORY)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        processes.append(process)
        assert process.stdout.readline() == "started\n"
        return process

    yield start
    for process in processes:
        with process:
            process.kill()


def test_workers_serve_several_searches_until_their_surroundings_change(seeds_given, monkeypatch):
    def talks_late(s):
        if s.cluster.seed >= 20:
            print("hello")

    alone = search(RaftElection, talks_late, workers=1)
    shared = search(RaftElection, talks_late)
    assert seeds_given == list(range(1, 30))
    for name in ("outcome", "runs", "events", "coverage", "remarks"):
        assert getattr(shared, name) == getattr(alone, name)
    assert "seed=20" in shared.remarks[0]

    first_ids = worker_ids()
    search()
    assert worker_ids() == first_ids

    def reads_variable(s):
        assert os.environ.get("FAILING_SEED") != str(s.cluster.seed)

    monkeypatch.setenv("FAILING_SEED", "20")
    assert search(workload=reads_variable).counterexample.seed == 20


def test_workers_run_own_code_as_it_is_in_memory(seeds_given, own_module, tmp_path):
    assert search(workload=own_module.workload).counterexample is None

    own_module.LIMIT = 20
    assert search(workload=own_module.workload).counterexample.seed == 20

    replace_in(tmp_path / "own_module.py", "999", "25")
    assert search(workload=own_module.workload).counterexample.seed == 20

    importlib.reload(own_module)
    report = search(workload=own_module.workload)
    assert report.counterexample.seed == 25
    assert not note_of(report)


def test_a_module_that_a_run_imports_is_never_stale(seeds_given, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)

    def imports_late(s):
        if s.cluster.seed >= 10:
            importlib.import_module("late_module").workload(s)

    (tmp_path / "late_module.py").write_text(OWN_MODULE)
    assert search(workload=imports_late).counterexample is None
    sys.modules.pop("late_module", None)
    replace_in(tmp_path / "late_module.py", "999", "25")
    assert search(workload=imports_late).counterexample.seed == 25

    sys.modules["late_module"].LIMIT = 20
    report = search(workload=imports_late)
    del sys.modules["late_module"]
    assert report.counterexample.seed == 20
    assert "`late_module.LIMIT` is not the same" in note_of(report)


def test_a_worker_forgets_a_deleted_attribute(seeds_given):
    class Settings:
        is_lenient = True

    def workload(s):
        assert s.cluster.seed != 20 or hasattr(Settings, "is_lenient")

    assert search(workload=workload).counterexample is None
    del Settings.is_lenient
    assert search(workload=workload).counterexample.seed == 20


@pytest.mark.parametrize("owner", [RaftElection, textwrap])
def test_workers_are_not_used_if_a_library_was_patched(seeds_given, monkeypatch, owner):
    monkeypatch.setattr(owner, "rarely_called", lambda self: None, raising=False)
    assert owner.__name__ in note_of(search(RaftElection, runs=5))
    assert not seeds_given


def test_dependence_on_the_order_of_a_set_is_reported(seeds_given):
    class Unordered(Node):
        def start(self):
            self.order = list({f"item {number}" for number in range(20)})

    report = search(Unordered)
    assert "order of a set of strings" in note_of(report)
    assert report.runs == 30 and not seeds_given


def test_the_workers_of_a_check_have_the_hash_seed_of_the_kernel(seeds_given, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "7")
    task = SeedTask(
        SharingCheck(Experiment(Node, model=SystemModel())), observe=lambda run: hash("text")
    )
    with closing(workers.Workers(task, count=2, is_check=True)) as team:
        _, *reports = team.reports(range(5))
    command = [sys.executable, "-c", "print(hash('text'))"]
    assert {report.observation for report in reports} == {int(subprocess.check_output(command))}


def test_the_workers_of_a_check_do_not_repeat_a_failing_run(seeds_given):
    class Retry(Message):
        pass

    class Mistaken(Node):
        def start(self):
            self.send(self.id, Retry())
            self.start()  # How far this gets depends on the depth of the caller's stack.

    def build(seed, **options):
        return Cluster(Mistaken if seed == 0 else Node, seed=seed, **options)

    task = SeedTask(SharingCheck(Experiment(build, model=SystemModel())), observe=lambda run: None)
    with closing(workers.Workers(task, count=2, is_check=True)) as team:
        failing, *_ = [*team.reports([0]), *team.reports([1, 2])]
    assert failing.summary.violation is not None
    assert (team.notes, seeds_given) == ([], [2])


def test_without_a_hash_seed_the_workers_of_a_check_repeat_even_a_slow_run(
    seeds_given, monkeypatch
):
    class Unordered(Node):
        def start(self):
            self.order = list({f"item {number}" for number in range(20)})

    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    monkeypatch.setattr(workers, "MAX_SECONDS_PER_REPEATED_RUN", -1)
    task = SeedTask(
        SharingCheck(Experiment(Unordered, model=SystemModel())), observe=lambda run: None
    )
    with closing(workers.Workers(task, count=2, is_check=True)) as team:
        list(team.reports(range(3)))
    assert "order of a set of strings" in "".join(team.notes)


def test_a_check_gets_more_workers_when_it_reaches_a_longer_part(seeds_given, monkeypatch):
    # Each run is expected to keep one worker busy, however short the runs so far have been.
    monkeypatch.setattr(workers, "MIN_SECONDS_PER_RUN_OF_CHECK", 1_000)
    monkeypatch.setattr(workers, "MIN_SECONDS_PER_WORKER", 1_000)
    task = SeedTask(SharingCheck(Experiment(Node, model=SystemModel())), observe=lambda run: None)
    sizes = []
    with closing(workers.Workers(task, count=3, is_check=True)) as team:
        for seeds in (range(3), range(3, 9)):
            list(team.reports(seeds))
            sizes.append(team._team.size)
    assert sizes == [2, 3]


def test_workers_go_on_with_later_runs(seeds_given):
    task = SeedTask(SharingCheck(Experiment(Node, model=SystemModel())), observe=lambda run: None)
    with closing(workers.Workers(task, count=2, is_check=True)) as team:
        list(team.reports([0, 1], later=[2, 3, 4]))
        assert seeds_given == [1, 2, 3, 4]
        reports = [*team.reports([8, 9], later=[2, 3, 4]), *team.reports([2, 3, 4])]
    assert [report.summary.seed for report in reports] == [8, 9, 2, 3, 4]
    assert [report.summary.seed for report in reports if report.run] == [8]


def test_workers_run_ahead_while_this_process_does_something_else(seeds_given):
    task = SeedTask(SharingCheck(Experiment(Node, model=SystemModel())), observe=lambda run: None)
    with closing(workers.Workers(task, count=2, is_check=True)) as team:
        list(team.reports([0]))
        team.run_ahead([1, 2])
        assert seeds_given == [1, 2]
        assert not any(report.run for report in team.reports([1, 2]))


@pytest.mark.parametrize(
    ("action", "note"),
    [
        (lambda: os._exit(1), "has ended unexpectedly"),
        (sys.exit, "has ended unexpectedly"),
        (lambda: 1 / 0, "seed 20 raised LabkitError in a worker process, but not in this one"),
        (lambda: exec("assert False"), "seed 20 violated Assertion in a worker process, but not"),
        (threading.Lock().locked, "cannot be sent"),
    ],
)
def test_a_search_goes_on_alone_if_workers_fail(seeds_given, action, note):
    report = search(workload=in_worker(action))
    assert report.runs == 30 and report.counterexample is None
    assert note in note_of(report)


def test_a_worker_that_hangs_is_given_up_and_killed(seeds_given, monkeypatch, tmp_path):
    sign_of_hanging = tmp_path / "hangs"

    def hang():
        sign_of_hanging.touch()
        threading.Event().wait()

    def wait_in_vain_once_it_hangs(futures, timeout):
        while not (sign_of_hanging.exists() or futures[0].done()):
            time.sleep(0.01)
        return concurrent.futures.wait(futures, 0)

    with monkeypatch.context() as patch:
        patch.setattr(workers, "wait", wait_in_vain_once_it_hangs)
        patch.setattr(workers, "STALL_SECONDS", 0)
        patch.setattr(pool, "WIND_DOWN_SECONDS", 0)
        assert "did not answer" in note_of(search(workload=in_worker(hang)))
    # This search needs the place of the worker that hangs.
    assert sign_of_hanging.exists() and not note_of(search())


@pytest.mark.usefixtures("slow")
def test_a_search_that_starts_no_workers_computes_no_digests(monkeypatch):
    monkeypatch.setattr(workers, "SECONDS_BEFORE_POOL", math.inf)
    monkeypatch.delattr(Trace, "digest")
    assert search().runs == 30


def test_a_search_needs_no_processes(seeds_given, monkeypatch):
    monkeypatch.setattr(sys, "executable", "no-such-program")
    report = search()
    assert report.runs == 30
    assert "no worker process can be started" in note_of(report)


def test_a_script_runs_once_and_its_workers_end_with_it_even_in_a_run(start_script, tmp_path):
    process = start_script("""
        def workload(s):
            if s.cluster.seed == 20 and os.getpid() != PARENT:
                open("stuck", "w").close()
                while True:
                    pass

        with open("starts", "a") as file:
            file.write("x")
        with workers_at_once():
            explore(Node, workload, model=SystemModel(), workers=2)
    """)
    while not (tmp_path / "stuck").exists():
        assert process.poll() is None
        time.sleep(0.05)
    children = psutil.Process(process.pid).children()
    process.kill()
    assert len(children) == 2
    wait_until_ended(children)
    assert (tmp_path / "starts").read_text() == "x"


def test_idle_workers_end_and_are_replaced(seeds_given):
    def shortens_idle_time(s):
        if worker_process := sys.modules["__main__"].__dict__.get("main"):
            worker_process.__globals__["IDLE_SECONDS"] = 1.0 if s.cluster.seed >= 20 else 120.0

    search(workload=shortens_idle_time, runs=21)
    deadline = time.monotonic() + 60
    while all(worker.is_running for worker in pool._workers[:2]):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    assert not note_of(search())
