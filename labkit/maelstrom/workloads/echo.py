"""Echo: what a client says must come back unchanged."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.history import answered, node
from labkit.maelstrom.protocol import canonical, shortened
from labkit.maelstrom.verdict import Verdict, count
from labkit.maelstrom.workloads.base import Op, Worker, Workload


class Echo(Workload):
    name = "echo"

    def next(self, worker: Worker) -> Op:
        return Op("echo", f"Please echo {self.rng.randrange(128)}")

    async def run(self, worker: Worker, op: Op) -> dict[str, Any]:
        reply = await worker.client.request(
            worker.node, {"type": "echo", "echo": op.value}, {"echo": None}
        )
        return {"value": reply["echo"]}

    def check(self, history: History) -> Verdict:
        echoes = answered(history, "echo")
        findings = [
            f"{node(history, echo)} was asked to echo {canonical(echo.value)} and answered "
            f"{shortened(canonical(echo.result))}"
            for echo in echoes
            if canonical(echo.result) != canonical(echo.value)
        ]
        if findings:
            return Verdict(
                False,
                f"{len(findings):,} of {count(len(echoes), 'echo', 'echoes')} were wrong.",
                findings,
            )
        if not echoes:
            return Verdict(None, "Nothing was echoed, so nothing can be said.")
        return Verdict(
            True, f"All {count(len(echoes), 'echo', 'echoes')} came back as they were sent."
        )
