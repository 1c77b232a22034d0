"""The echo workload."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.history import answered, node_of
from labkit.maelstrom.protocol import canonical, excerpt
from labkit.maelstrom.verdict import CheckReport, count
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload


class Echo(Workload):
    """Sends strings, each of which must come back unchanged."""

    name = "echo"

    def next(self, worker: OperationSource) -> PlannedOp:
        return PlannedOp("echo", f"Please echo {self.rng.randrange(128)}")

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        reply = await worker.request({"type": "echo", "echo": op.value}, fields={"echo": None})
        return {"value": reply["echo"]}

    def check(self, history: History) -> CheckReport:
        echoes = answered(history, "echo")
        if not echoes:
            return CheckReport(None, "Nothing was echoed, so nothing can be said.")

        findings = [
            f"{node_of(history, echo)} was asked to echo {canonical(echo.value)} and answered "
            f"{excerpt(echo.result)}"
            for echo in echoes
            if canonical(echo.result) != canonical(echo.value)
        ]
        echo_count_text = count(len(echoes), "echo", "echoes")
        if findings:
            return CheckReport(
                False, f"{len(findings):,} of {echo_count_text} were wrong.", findings
            )
        return CheckReport(True, f"All {echo_count_text} came back as they were sent.")
