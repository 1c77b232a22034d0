"""Runs a test: starts the programs, sends operations under faults, reads again, and checks."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from labkit.check import History
from labkit.maelstrom import nemesis
from labkit.maelstrom.client import BadAnswer, OperationError
from labkit.maelstrom.cluster import Cluster, NodeExited, NodeProblem
from labkit.maelstrom.figures import PLANNED_FAILURES, figures
from labkit.maelstrom.history import HistoryRecorder
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import NO_SUCH_KEY, PRECONDITION_FAILED
from labkit.maelstrom.store import OutputFolder
from labkit.maelstrom.verdict import CheckReport, count, listed, worst
from labkit.maelstrom.workloads import WORKLOADS
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload

# While all clients are busy, operations fall behind their schedule. At most this many seconds of
# them are made up afterwards, so that a long stall is not followed by a large burst.
MAX_BACKLOG_SECONDS = 0.1

LineWriter = Callable[[str], None]


@dataclass
class FinishedTest:
    """A finished test. `verdicts` holds the outcome of each check, by the name of the check."""

    options: Options
    folder: Path
    valid: bool | None
    verdicts: dict[str, CheckReport]
    statistics: dict[str, Any]
    troubles: list[NodeProblem]
    history: History


async def run(options: Options, announce: LineWriter, echo: LineWriter) -> FinishedTest:
    """Run a test. Whatever happens, no program is left running.

    Args:
        options: What to test, and how.
        announce: Is called with one line at the start of each phase.
        echo: Is called with the nodes' stderr and with messages, if the options ask for them.

    Raises:
        CannotStart: The programs did not start, or did not answer.
    """
    test = _Test(options, announce, echo)
    try:
        await test.prepare()
        with contextlib.suppress(NodeExited):
            await test.operate()
            await test.recover()
    finally:
        await asyncio.shield(test.end())
    return test.judge()


async def run_until_signalled(
    options: Options, announce: LineWriter, echo: LineWriter
) -> FinishedTest:
    """Call `run`, and let SIGTERM and SIGHUP cancel it as Ctrl-C does."""
    task = asyncio.current_task()
    assert task is not None
    if os.name == "posix":
        for signal_number in (signal.SIGTERM, signal.SIGHUP):
            # Signal handlers can only be installed in the main thread.
            with contextlib.suppress(ValueError, RuntimeError, NotImplementedError):
                asyncio.get_running_loop().add_signal_handler(signal_number, task.cancel)
    return await run(options, announce, echo)


class _Test:
    """One test, whose public methods are its phases in order."""

    def __init__(self, options: Options, announce: LineWriter, echo: LineWriter):
        self.options = options
        self.announce = announce
        self.loop = asyncio.get_running_loop()
        self.start_time = self.loop.time()
        self.workload: Workload = WORKLOADS[options.workload](options)
        self.files = OutputFolder(options, echo)
        self.recorder = HistoryRecorder(self._clock, self.files.write_event)
        self.cluster = Cluster(
            options,
            clock=self._clock,
            journal=self.files.write_message,
            logs=self.files.folder / "node-logs",
            echo=echo if options.log_stderr else None,
        )
        self.workers: list[OperationSource] = []
        self.idle_workers: asyncio.Queue[OperationSource] = asyncio.Queue()
        self.running_operations: set[asyncio.Task[None]] = set()

    async def prepare(self) -> None:
        """Start the programs, and assign the workers to the nodes in turn."""
        nodes = self.options.nodes
        self.announce(f"starting {count(len(nodes), 'node')}: {' '.join(self.options.command)}")
        await self.cluster.start(self.workload.setup)
        for number in range(self.options.concurrency):
            node = nodes[number % len(nodes)]
            client = self.cluster.client(self.workload.timeout)
            self.workers.append(OperationSource(number, node, client))

    async def operate(self) -> None:
        """Send operations at the given rate, and inject faults, until the time limit."""
        options = self.options
        line = (
            f"{options.workload} for {options.time_limit:g} s: {options.rate:g} operations a "
            f"second by {count(len(self.workers), 'client')}"
        )
        if options.nemesis:
            line += f", with {' and '.join(options.nemesis)}"
        self.announce(line)

        with nemesis.partitions(options, self.cluster.network, self.recorder):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(options.time_limit):
                    await self.cluster.unless_exited(self._start_operations())
            await asyncio.gather(*self.running_operations)

    async def recover(self) -> None:
        """Pause so that the nodes can converge, and then perform the final reads."""
        if not self.workload.has_final:
            return
        self.announce(f"the network is whole; waiting {self.options.recovery:g} s for recovery")
        await self.cluster.unless_exited(asyncio.sleep(self.options.recovery))

        self.announce("final reads")
        final_reads = [self._perform_final_operations(worker) for worker in self.workers]
        await self.cluster.unless_exited(asyncio.gather(*final_reads))

    async def end(self) -> None:
        """Cancel what is still running, kill the programs and close the files."""
        for task in list(self.running_operations):
            task.cancel()
        await asyncio.gather(*self.running_operations, return_exceptions=True)
        await self.cluster.stop()
        self.files.close()

    def judge(self) -> FinishedTest:
        """Check the history, and write the results file."""
        history = self.recorder.history()
        statistics = figures(history, self.cluster.network)
        problems = list(self.cluster.problems.values())

        verdicts = {
            "workload": self.workload.check(history),
            "operations": self._check_operations(history),
        }
        if self.options.availability is not None:
            verdicts["availability"] = _check_availability(
                required_share=self.options.availability, measured_share=statistics["availability"]
            )
        breaches = [f"{problem.node}: {problem.what}" for problem in problems if problem.breach]
        if breaches:
            summary = f"The programs misbehaved ({listed(breaches, limit=2)})."
            verdicts["programs"] = CheckReport(False, summary)
        valid = worst(*(verdict.valid for verdict in verdicts.values()))

        self.files.write_results(
            {
                "valid": "unknown" if valid is None else valid,
                "options": asdict(self.options),
                "verdicts": {name: asdict(verdict) for name, verdict in verdicts.items()},
                "figures": statistics,
                "troubles": [asdict(problem) for problem in problems],
            }
        )
        return FinishedTest(
            options=self.options,
            folder=self.files.folder,
            valid=valid,
            verdicts=verdicts,
            statistics=statistics,
            troubles=problems,
            history=history,
        )

    def _clock(self) -> float:
        return self.loop.time() - self.start_time

    async def _start_operations(self) -> None:
        """Give operations to idle workers at random intervals, until cancelled."""
        rng = self.options.stream("schedule")
        for worker in rng.sample(self.workers, len(self.workers)):
            self.idle_workers.put_nowait(worker)
        if self.options.rate == 0:
            await asyncio.Event().wait()  # There is nothing to do but wait to be cancelled.

        mean_interval = 1 / self.options.rate
        due = self.loop.time()
        while True:
            due = max(due, self.loop.time() - MAX_BACKLOG_SECONDS) + rng.uniform(
                0, 2 * mean_interval
            )
            await asyncio.sleep(due - self.loop.time())
            worker = await self.idle_workers.get()
            task = asyncio.create_task(self._perform_next_operation(worker))
            self.running_operations.add(task)
            task.add_done_callback(self.running_operations.discard)

    async def _perform_next_operation(self, worker: OperationSource) -> None:
        await self._perform(worker, self.workload.next(worker))
        self.idle_workers.put_nowait(worker)

    async def _perform_final_operations(self, worker: OperationSource) -> None:
        async for op in self.workload.final(worker):
            await self._perform(worker, op)

    async def _perform(self, worker: OperationSource, op: PlannedOp) -> None:
        """Execute an operation, and record its invocation and its completion."""
        process = f"{worker.client.id} on {worker.node}"
        fields: dict[str, Any] = {"node": worker.node, "value": op.value}
        if op.key is not None:
            fields["key"] = op.key
        invocation = dict(fields)
        if op.final:
            invocation["final"] = True
        self.recorder.add(process, "invoke", op.f, **invocation)

        outcome, completion = await self._execute(worker, op)
        self.recorder.add(process, outcome, op.f, **(fields | completion))

        # The operation may still take effect, and a process has only one operation at a time.
        # So the worker continues as a new process.
        if outcome == "info":
            worker.client.close()
            worker.client = self.cluster.client(self.workload.timeout)
            worker.state = {}

    async def _execute(self, worker: OperationSource, op: PlannedOp) -> tuple[str, dict[str, Any]]:
        """Execute an operation, and return its outcome and the fields of its completion."""
        try:
            return "ok", await self.cluster.unless_exited(self.workload.run(worker, op))
        except NodeExited:
            return "info", {"error": "the test was over, because a node's program had ended"}
        except OperationError as error:
            had_no_effect = error.definite or op.f in self.workload.read_only
            outcome = "fail" if had_no_effect else "info"
            return outcome, {"error": error.text, "code": error.code}
        except BadAnswer as error:
            self.cluster.record_problem(worker.node, "its answer breaks the protocol", str(error))
            return "info", {"error": str(error)}
        finally:
            if worker.client.unaddressed:
                description = "it sent a client messages without in_reply_to, which answer nothing"
                self.cluster.record_problem(worker.node, description, breach=False)
                worker.client.unaddressed = 0

    def _check_operations(self, history: History) -> CheckReport:
        """Check that each kind of operation succeeded, since one that never did is untested."""
        attempted_functions = {op.f for op in history if op.f not in PLANNED_FAILURES}
        successful_functions = {op.f for op in history if op.type == "ok"}
        if not attempted_functions:
            return CheckReport(None, "No operation was made: raise --rate or --time-limit.")

        findings = []
        for function in sorted(attempted_functions - successful_functions):
            events = [event for event in history.events if event["f"] == function]
            completions = [event for event in events if event["type"] != "invoke"]
            codes = {event.get("code") for event in completions}
            always_refused = codes <= {NO_SUCH_KEY, PRECONDITION_FAILED}
            if always_refused and function in self.workload.refusable:
                continue
            last_error = completions[-1]["error"] if completions else "no answer"
            findings.append(
                f"no {function} ever succeeded "
                f"({len(completions)} tried; the last error: {last_error})"
            )

        if findings:
            return CheckReport(False, "Some kinds of operation never succeeded.", findings)
        return CheckReport(True, "Every kind of operation succeeded at least once.")


def _check_availability(*, required_share: float, measured_share: float | None) -> CheckReport:
    if measured_share is None:
        return CheckReport(None, "No operation was made, so availability is unknown.")
    summary = (
        f"{measured_share:.2%} of the operations succeeded, {required_share:.2%} were asked for."
    )
    return CheckReport(measured_share >= required_share, summary)
