"""A search prints nothing and stops nowhere, and says how to get a run that does."""

import io
import logging
import pdb
import sys

import pytest

from labkit import Cluster, Node
from labkit.debugger import debug
from labkit.engine.stdlib.quiet import MAX_CHARACTERS_ALOUD
from labkit.errors import LabkitError
from labkit.explore import SystemModel, explore

ALONE = SystemModel(clusters=1, asynchronous=True)
LIMIT = 1


def search(program, **options):
    return explore(program, **{"model": ALONE, "workers": 1, "progress": False} | options)


class Talker(Node):
    def start(self):
        print("printed")
        logging.getLogger("talker").warning("logged")


class Counter(Node):
    async def start(self):
        self.count = 0
        print("booted")
        await self.sleep(0.1)
        self.count += 1
        print("woke up")
        await self.sleep(0.1)
        assert self.count == 0


@pytest.fixture
def type_in(monkeypatch):
    """Returns a function that gives pdb these lines as its input."""
    monkeypatch.delenv("PYTHONBREAKPOINT", raising=False)
    return lambda *lines: monkeypatch.setattr(sys, "stdin", io.StringIO("\n".join([*lines, ""])))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
def test_a_search_hides_output_and_logs_and_says_how_to_see_them(strategy, capsys, caplog):
    report = search(Talker, runs=3, strategy=strategy)
    assert capsys.readouterr() == ("", "") and not caplog.records
    assert "runs=1" in report.remarks[0]


@pytest.mark.usefixtures("slow")
def test_a_single_run_prints_and_logs_once(capsys):
    search(Talker, runs=1)
    printed, logged = capsys.readouterr()
    assert printed == "printed\n" and logged.count("logged") == 1


def test_a_silent_program_gets_no_remark_even_if_it_raises():
    class Fragile(Node):
        def start(self):
            raise ValueError

    assert not any("print" in remark for remark in search(Fragile, runs=2).remarks)


@pytest.mark.usefixtures("slow")
def test_endless_output_is_cut_short(capsys):
    class Chatterbox(Node):
        def start(self):
            for _ in range(100):
                print("x" * 10_000)

    search(Chatterbox, runs=1)
    printed = capsys.readouterr().out
    assert len(printed) < MAX_CHARACTERS_ALOUD + 100 and printed.endswith("is not shown.]\n")


@pytest.mark.usefixtures("slow")
def test_logging_still_works_after_a_search_has_set_it_up(monkeypatch, capsys):
    class Logger(Node):
        def start(self):
            logging.warning("in the search")

    monkeypatch.setattr(logging.root, "handlers", [])
    search(Logger, runs=2)
    logging.warning("afterwards")
    assert capsys.readouterr().err == "WARNING:root:afterwards\n"


@pytest.mark.parametrize("stop", [lambda: breakpoint(), lambda: pdb.Pdb().set_trace()])
def test_a_breakpoint_does_not_stop_a_search_and_the_report_says_how_to_reach_it(stop):
    class Stopper(Node):
        def start(self):
            stop()
            raise ValueError("the bug")

    report = search(Stopper, runs=2)
    assert "the bug" in report.counterexample.violation.message
    assert report.counterexample.recording is not None
    assert "debug(step=1)" in report.remarks[0]


@pytest.mark.usefixtures("slow")
def test_debug_stops_in_a_resumed_coroutine_and_prints_from_there_on(type_in, capsys):
    report = search(Counter, runs=2)
    type_in("p 'count', self.count", "next", "next", "p 'count', self.count", "continue")
    tracer = sys.gettrace()
    steps = report.counterexample.recording.steps
    debug(report, step=next(step.number for step in steps if step.kind == "wakeup"))
    printed = capsys.readouterr().out
    assert printed.index("('count', 0)") < printed.index("('count', 1)")
    assert "woke up\n" in printed and "booted\n" not in printed
    assert sys.gettrace() is tracer


@pytest.mark.usefixtures("slow")
def test_debug_refuses_a_step_that_the_run_does_not_have():
    with pytest.raises(LabkitError, match="from 1 to"):
        debug(search(Counter, runs=2), step=99)


def test_quitting_pdb_ends_a_plain_run_and_crashes_no_node(type_in):
    class Stopper(Node):
        def start(self):
            pdb.Pdb(nosigint=True).set_trace()
            self.note("went on")

    type_in("quit")
    cluster = Cluster(Stopper, size=2)
    tracer = sys.gettrace()
    try:
        with pytest.raises(pdb.bdb.BdbQuit):
            cluster.run(1.0)
    finally:
        sys.settrace(tracer)
    assert not list(cluster.trace.select("error", "note"))


@pytest.mark.usefixtures("slow")
def test_a_log_call_with_wrong_arguments_does_not_crash_its_node():
    class Careless(Node):
        def start(self):
            logging.getLogger("careless").warning("started", self.id)

    assert search(Careless, runs=2).counterexample is None


@pytest.mark.usefixtures("slow")
def test_debug_stops_in_the_program_as_it_was_when_it_failed(type_in, capsys, monkeypatch):
    class Limited(Node):
        def start(self):
            assert LIMIT > 1

    report = search(Limited, runs=2)
    monkeypatch.setitem(globals(), "LIMIT", 2)
    type_in("p 'limit', LIMIT", "continue")
    debug(report, step=1)
    assert "('limit', 1)" in capsys.readouterr().out
    assert LIMIT == 2
