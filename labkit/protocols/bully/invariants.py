"""Properties of the bully algorithm (Garcia-Molina 1982).

Nodes have the public attributes `role` and `leader`.
"""

from __future__ import annotations

from collections.abc import Callable

from labkit.check import Finding, Past, Rule, Step


def rank(id: str) -> tuple[int, str]:
    """The order of ids: n9 comes before n10."""
    return len(id), id


def one_leader(grace: float = 0.0) -> Rule:
    """The rule that two running nodes never both lead for longer than `grace` seconds, the time
    that is allowed for announcing a leader.
    """
    rule = Rule(
        "One leader", f"No two nodes are leaders at the same time for more than {grace:g} s."
    )

    @rule.on_change("role")
    def _elected(past: Past, step: Step) -> None:
        past.memory[step.node] = step if step.after["role"] == "leader" else None

        def overlap() -> Finding | None:
            leading = [
                one
                for id, one in past.memory.items()
                if one and id in past.up and one.seq <= step.seq
            ]
            if step not in leading or len(leading) < 2:
                return None
            first = min(leading, key=lambda one: one.seq).node
            return Finding(
                f"{first} and {step.node} are both still leaders", [first, step.node], at=step
            )

        past.after(grace, overlap)

    return rule


def highest_leads(
    within: float,
    explain: Callable[[Past, str, str], tuple[str, str]] = lambda past, node, highest: ("", ""),
) -> Rule:
    """The rule that, after `within` seconds of a stable period, every running node follows the
    highest one.

    explain: `explain(past, node, highest)` gives a diagnosis and a hint for a node that does not.
    """
    statement = (
        f"From {within:g} s after the last crash or restart, every node follows the highest "
        "running node."
    )
    rule = Rule("Highest node leads", statement, "liveness")

    @rule.on_stable(within)
    def _disagrees(past: Past) -> Finding | None:
        nodes = sorted(past.up, key=rank, reverse=True)
        for node in nodes if past.connected(*nodes) else ():
            if (leader := past.state[node]["leader"]) != nodes[0]:
                what = "has no leader" if leader is None else f"regards {leader} as the leader"
                text = (
                    f"{past.stable_for:.1f} s after the last fault, {nodes[0]} is the highest "
                    "running node"
                )
                diagnosis, hint = explain(past, node, nodes[0])
                return Finding(f"{text}, but {node} {what}", [node, nodes[0]], hint, diagnosis)
        return None

    @rule.on_change("leader")
    def _changes_again(past: Past, step: Step) -> Finding | None:
        return _disagrees(past) if past.stable_for > within else None

    return rule
