"""A test, from start to verdict: programs, operations with faults, recovery, final reads, check."""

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
from labkit.maelstrom.figures import PLANNED, figures
from labkit.maelstrom.history import Recorder
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import NO_SUCH_KEY, PRECONDITION_FAILED
from labkit.maelstrom.store import Files
from labkit.maelstrom.verdict import Verdict, count, listed, worst
from labkit.maelstrom.workloads import WORKLOADS
from labkit.maelstrom.workloads.base import Op, Worker, Workload

LAG = 0.1  # seconds of operations that are made up for after all clients were busy


@dataclass
class Result:
    """A finished test. `verdicts` are by name: what was checked, and what came out."""

    options: Options
    folder: Path
    valid: bool | None
    verdicts: dict[str, Verdict]
    figures: dict[str, Any]
    troubles: list[NodeProblem]
    history: History


async def run(options: Options, say: Callable[[str], None], echo: Callable[[str], None]) -> Result:
    """Run a test. `say` takes a line for each phase; `echo` takes what the options want logged: the
    nodes' stderr, or the messages.

    Raises CannotStart if the programs do not come up. Whatever happens, no program is left running.
    """
    test = _Test(options, say, echo)
    try:
        await test.prepare()
        with contextlib.suppress(NodeExited):
            await test.operate()
            await test.recover()
    finally:
        await asyncio.shield(test.end())
    return test.judge()


class _Test:
    def __init__(self, options: Options, say: Callable[[str], None], echo: Callable[[str], None]):
        self.options = options
        self.say = say
        self.loop = asyncio.get_running_loop()
        self.zero = self.loop.time()
        self.workload: Workload = WORKLOADS[options.workload](options)
        self.files = Files(options, echo)
        self.recorder = Recorder(self.clock, self.files.history)
        self.cluster = Cluster(
            options,
            clock=self.clock,
            journal=self.files.message,
            logs=self.files.folder / "node-logs",
            echo=echo if options.log_stderr else None,
        )
        self.workers: list[Worker] = []
        self.idle: asyncio.Queue[Worker] = asyncio.Queue()
        self.tasks: set[asyncio.Task[None]] = set()

    def clock(self) -> float:
        return self.loop.time() - self.zero

    # --- phases

    async def prepare(self) -> None:
        nodes = self.options.nodes
        self.say(f"starting {count(len(nodes), 'node')}: {' '.join(self.options.command)}")
        await self.cluster.start(self.workload.setup)
        for number in range(self.options.concurrency):
            self.workers.append(
                Worker(
                    number, nodes[number % len(nodes)], self.cluster.client(self.workload.timeout)
                )
            )

    async def operate(self) -> None:
        """The main part: operations at the given rate, and faults."""
        options = self.options
        clients = count(len(self.workers), "client")
        faults = " and ".join(options.nemesis)
        self.say(
            f"{options.workload} for {options.time_limit:g} s: {options.rate:g} operations a "
            f"second by {clients}{f', with {faults}' if faults else ''}"
        )
        with nemesis.partitions(options, self.cluster.network, self.recorder):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(options.time_limit):
                    await self.cluster.unless_exited(self._schedule())
            await asyncio.gather(*self.tasks)

    async def _schedule(self) -> None:
        """Begin one operation after the other, by whoever is idle, until cancelled."""
        rng = self.options.stream("schedule")
        for worker in rng.sample(self.workers, len(self.workers)):
            self.idle.put_nowait(worker)
        due = self.loop.time()
        while self.options.rate > 0:
            due = max(due, self.loop.time() - LAG) + rng.uniform(0, 2 / self.options.rate)
            await asyncio.sleep(due - self.loop.time())
            task = asyncio.create_task(self._work(await self.idle.get()))
            self.tasks.add(task)
            task.add_done_callback(self.tasks.discard)
        await asyncio.Event().wait()

    async def recover(self) -> None:
        """Quiet, so that the nodes can come to agree; then the final reads."""
        if not self.workload.has_final:
            return
        self.say(f"the network is whole; waiting {self.options.recovery:g} s for recovery")
        await self.cluster.unless_exited(asyncio.sleep(self.options.recovery))
        self.say("final reads")
        await self.cluster.unless_exited(asyncio.gather(*map(self._finish, self.workers)))

    async def end(self) -> None:
        for task in list(self.tasks):
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        await self.cluster.stop()
        self.files.close()

    # --- operations

    async def _work(self, worker: Worker) -> None:
        await self._perform(worker, self.workload.next(worker))
        self.idle.put_nowait(worker)

    async def _finish(self, worker: Worker) -> None:
        async for op in self.workload.final(worker):
            await self._perform(worker, op)

    async def _perform(self, worker: Worker, op: Op) -> None:
        process = f"{worker.client.id} on {worker.node}"
        said: dict[str, Any] = {"node": worker.node, "value": op.value}
        if op.key is not None:
            said["key"] = op.key
        self.recorder.add(process, "invoke", op.f, **said, **({"final": True} if op.final else {}))
        kind, more = await self._carry_out(worker, op)
        self.recorder.add(process, kind, op.f, **said | more)
        if kind == "info":  # nobody knows whether it may still happen: another client goes on
            worker.client.close()
            worker.client = self.cluster.client(self.workload.timeout)
            worker.state = {}

    async def _carry_out(self, worker: Worker, op: Op) -> tuple[str, dict[str, Any]]:
        """How an operation ended, and what is to be recorded of that."""
        try:
            return "ok", await self.cluster.unless_exited(self.workload.run(worker, op))
        except NodeExited:
            return "info", {"error": "the test was over, because a node's program had ended"}
        except OperationError as error:
            harmless = error.definite or op.f in self.workload.idempotent
            return ("fail" if harmless else "info"), {"error": error.text, "code": error.code}
        except BadAnswer as error:
            self.cluster.trouble(worker.node, "its answer breaks the protocol", str(error))
            return "info", {"error": str(error)}
        finally:
            if worker.client.unaddressed:
                what = "it sent a client messages without in_reply_to, which answer nothing"
                self.cluster.trouble(worker.node, what, breach=False)
                worker.client.unaddressed = 0

    # --- the end

    def judge(self) -> Result:
        history = self.recorder.history()
        figured = figures(history, self.cluster.network)
        troubles = list(self.cluster.troubles.values())
        verdicts = {
            "workload": self.workload.check(history),
            "operations": self._check_operations(history),
        }
        if self.options.availability is not None:
            verdicts["availability"] = _check_availability(
                self.options.availability, figured["availability"]
            )
        if breaches := [
            f"{trouble.node}: {trouble.what}" for trouble in troubles if trouble.breach
        ]:
            verdicts["programs"] = Verdict(
                False, f"The programs misbehaved ({listed(breaches, 2)})."
            )
        valid = worst(*(verdict.valid for verdict in verdicts.values()))
        self.files.results(
            {
                "valid": "unknown" if valid is None else valid,
                "options": asdict(self.options),
                "verdicts": {name: asdict(verdict) for name, verdict in verdicts.items()},
                "figures": figured,
                "troubles": [asdict(trouble) for trouble in troubles],
            }
        )
        return Result(self.options, self.files.folder, valid, verdicts, figured, troubles, history)

    def _check_operations(self, history: History) -> Verdict:
        """At least one operation of each kind must have succeeded, or nothing was tested."""
        kinds = {op.f for op in history} - {*PLANNED}
        if not kinds:
            return Verdict(None, "No operation was made: raise --rate or --time-limit.")
        findings = []
        for f in sorted(kinds - {op.f for op in history if op.type == "ok"}):
            ends = [
                event for event in history.events if event["f"] == f and event["type"] != "invoke"
            ]
            refused = all(event.get("code") in (NO_SUCH_KEY, PRECONDITION_FAILED) for event in ends)
            if not (refused and f in self.workload.refusable):
                why = ends[-1]["error"] if ends else "no answer"
                findings.append(f"no {f} ever succeeded ({len(ends)} tried; the last error: {why})")
        if findings:
            return Verdict(False, "Some kinds of operation never succeeded.", findings)
        return Verdict(True, "Every kind of operation succeeded at least once.")


def _check_availability(wanted: float, share: float | None) -> Verdict:
    if share is None:
        return Verdict(None, "No operation was made, so availability is unknown.")
    return Verdict(
        share >= wanted, f"{share:.2%} of the operations succeeded, {wanted:.2%} were asked for."
    )


async def run_until_signalled(
    options: Options, say: Callable[[str], None], echo: Callable[[str], None]
) -> Result:
    """`run`, for a command: SIGTERM and SIGHUP end it as Ctrl-C does."""
    task = asyncio.current_task()
    assert task is not None
    for number in (signal.SIGTERM, signal.SIGHUP) if os.name == "posix" else ():
        # not in the main thread
        with contextlib.suppress(ValueError, RuntimeError, NotImplementedError):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    return await run(options, say, echo)
