"""`labkit load-test`: real processes, an open-loop load, and servers that are killed."""

import inspect
import os
import signal
import subprocess
import sys
import time

import pytest
from click.testing import CliRunner

from labkit.catalog import current_course, reference_module
from labkit.check import History, KeyValueSpec, linearizable
from labkit.cli import main
from labkit.course.load_testing.result import LoadResult
from tests.harness.suites import COURSE

solution = reference_module(current_course().lab("rpc"))


def load_result(requests, *kills, model=None):
    """Make a result from pairs of request and reply times, and from kills and restarts."""
    events = [
        {"process": number, "f": "put", "key": "x", "value": "v", "type": kind, "time": when}
        for number, times in enumerate(requests)
        for kind, when in zip(("invoke", "ok"), times, strict=False)
    ]
    events += [
        {"process": "nemesis", "type": "info", "f": f, "value": id, "time": when}
        for f, id, when in kills
    ]
    return LoadResult(
        "a store", History(sorted(events, key=lambda event: event["time"])), 10, 10.0, model
    )


def test_latency_is_measured_from_when_a_request_was_due():
    outage = [(n / 20, max(n / 20 + 0.01, 7.0 if n > 100 else 0)) for n in range(200)]
    result = load_result(outage, ("kill", "n2", 5.03), ("start", "n2", 6.9))
    assert result.percentile(0.5) == pytest.approx(0.01) and result.percentile(
        0.99
    ) == pytest.approx(1.85)
    first, kill, waiting = result.sentences()
    assert (
        first
        == "200 requests, all of them answered. Latency: p50 10 ms, p99 1.85 s, maximum 1.95 s."
    )
    assert (
        kill
        == "n2 was killed at 5.0 s and restarted at 6.9 s. The service was unavailable for 1.99 s."
    )
    # A closed-loop client sends only one of its 161 requests during the outage.
    assert "would have measured a p99 of 10 ms" in waiting


def test_a_kill_without_a_gap_in_replies_is_not_reported_as_downtime():
    steady = [(n / 10, n / 10 + 0.01) for n in range(100)]
    result = load_result([*steady, (9.95,)], ("kill", "n2", 5.05), ("kill", "n3", 9.97))
    first, quiet, last = result.sentences()
    assert "1 of them unanswered" in first
    assert quiet == (
        "n2 was killed at 5.0 s. The service stayed available: the longest gap between two "
        "replies was 100 ms."
    )
    assert last == "n3 was killed at 10.0 s. No request was served after that."


@pytest.mark.usefixtures("subprocesses")
def test_a_server_that_loses_writes_when_killed_fails_linearizability(tmp_path):
    """The learner's own server replies without writing to its disk, so `kill -9` loses data."""
    text = inspect.getsource(solution)
    own = tmp_path / "mine.py"
    own.write_text(text.replace('self.disk["store"] = vars(self.store)', "pass"))
    page = tmp_path / "page.html"
    history = tmp_path / "history.jsonl"
    options = ["--seconds", "4", "--rate", "30", "--kill", "server@1.5", "--back", "0.2"]
    invocation = CliRunner().invoke(
        main,
        ["load-test", "rpc", str(own), *options, "--out", str(page), "--history", str(history)],
    )
    assert invocation.exit_code == 0, invocation.output
    assert (
        "The server was killed at 1." in invocation.output
        and "✗ The clients' history is not" in invocation.output
    )
    assert "data:image/svg+xml" in page.read_text("utf-8")
    assert linearizable(History.open(history), KeyValueSpec()).outcome == "violated"


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize(
    ("service", "victim"), [("sharded-store", "leader"), ("file-system", "master")]
)
def test_a_service_recovers_from_a_kill_and_stays_linearizable(tmp_path, service, victim):
    history = tmp_path / "history.jsonl"
    options = [
        "--seconds",
        "6",
        "--rate",
        "10",
        "--kill",
        f"{victim}@1.5",
        "--back",
        "0.2",
        "--history",
        str(history),
    ]
    invocation = CliRunner().invoke(
        main, ["load-test", service, *options, "--out", str(tmp_path / "page.html")]
    )
    assert invocation.exit_code == 0, invocation.output
    assert (
        "was killed at" in invocation.output
        and "No request was served after that" not in invocation.output
    )
    assert linearizable(History.open(history), KeyValueSpec()).outcome == "holds"


@pytest.mark.usefixtures("subprocesses")
def test_node_processes_end_when_their_parent_is_killed():
    """The parent gets no chance to clean up, as when a kernel is killed."""
    code = """if True:
        import time
        from labkit.course import load_test
        test = load_test("rpc", kill=[]).test
        while not test.client_events:
            time.sleep(0.05)
        print(*(test.processes.pid(id) for id in ("server", "client", "load")), flush=True)
        input()
    """
    notebook = subprocess.Popen(
        [sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    pids = list(map(int, notebook.stdout.readline().split()))
    assert len(pids) == 3 and all(map(alive, pids))
    notebook.send_signal(signal.SIGKILL)
    notebook.communicate()
    end = time.monotonic() + 20
    while any(map(alive, pids)) and time.monotonic() < end:
        time.sleep(0.05)
    assert not any(map(alive, pids))


def alive(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (["nothing"], "unknown service 'nothing'; the services are rpc"),
        (["rpc", "--kill", "leader@2"], "'leader' cannot be killed in rpc: choose one of server"),
        (["rpc", "--kill", "server"], "specify a server and a time, such as leader@5"),
        (["rpc", "--rate", "0"], "a load test can run for at most 3600 seconds"),
        (["rpc", "nowhere.ipynb"], "nowhere.ipynb cannot be read: No such file"),
        (
            ["replicated-store", str(COURSE.lab("rpc").solved)],
            "has no class Clerk, which replicated-store needs",
        ),
    ],
)
def test_invalid_arguments_get_an_error_message_without_a_traceback(arguments, why):
    invocation = CliRunner().invoke(main, ["load-test", *arguments])
    assert (
        invocation.exit_code and why in invocation.output and "Traceback" not in invocation.output
    )
