"""The unique-ids workload."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.history import answered, node_of
from labkit.maelstrom.protocol import canonical, shortened
from labkit.maelstrom.verdict import CheckReport, count, listed
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload


class UniqueIds(Workload):
    """Asks the nodes for ids, which must all be different."""

    name = "unique-ids"

    def next(self, worker: OperationSource) -> PlannedOp:
        return PlannedOp("generate")

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        reply = await worker.request({"type": "generate"}, fields={"id": None})
        return {"value": reply["id"]}

    def check(self, history: History) -> CheckReport:
        generate_ops = answered(history, "generate")
        nodes_by_id: dict[str, list[str]] = {}
        for op in generate_ops:
            nodes_by_id.setdefault(canonical(op.result), []).append(node_of(history, op))
        duplicated_ids = {id: nodes for id, nodes in nodes_by_id.items() if len(nodes) > 1}
        details = {
            "acknowledged": len(generate_ops),
            "distinct": len(nodes_by_id),
            "duplicated": duplicated_ids,
        }

        if duplicated_ids:
            findings = [
                f"the id {shortened(id, 100)} was given out {len(nodes)} times, by {listed(nodes)}"
                for id, nodes in duplicated_ids.items()
            ]
            summary = f"{count(len(duplicated_ids), 'id')} of {len(nodes_by_id):,} were not unique."
            return CheckReport(False, summary, findings, details)
        if not generate_ops:
            return CheckReport(
                None, "No id was given out, so nothing can be said.", details=details
            )
        return CheckReport(
            True, f"All {count(len(generate_ops), 'id')} were different.", details=details
        )
