"""Isolation of transactions, judged from what clients saw (Kingsbury and Alvaro, "Elle: inferring
isolation anomalies from experimental observations", VLDB 2020; Adya, "Weak consistency", 1999).
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from html import escape
from typing import Any

import networkx as nx

from labkit.check.anomalies import ALLOWED, Anomaly, Dependency
from labkit.check.dependencies import cycles, dependencies, part
from labkit.check.executions import serial_order, snapshot_order, versions_known
from labkit.check.history import History
from labkit.check.operation import Op
from labkit.check.runner import MAX_STEPS, Budget, collector_paused
from labkit.check.verdict import HOLDS, SIGNS, UNKNOWN, VIOLATED, Verdict
from labkit.check.versions import VersionHistory, gather
from labkit.errors import LabkitError

CYCLES = ("G0", "G1c", "G-single", "G-nonadjacent", "G2-item")
# What each level rules out, beyond the levels above it.
LEVELS: dict[str, tuple[str, ...]] = {
    "read-uncommitted": ("G0", "duplicate elements", "cyclic versions", "garbage read"),
    "read-committed": ("G1a", "G1b", "G1c", "dirty update", "incompatible order", "future read"),
    "snapshot-isolation": (
        "internal",
        "G-single",
        "G-nonadjacent",
        "lost update",
        "fractured read",
        "no snapshots",
    ),
    "serializable": ("G2-item", "G2", "no serial order"),
    "strong-session-serializable": tuple(
        f"{name}-process" for name in (*CYCLES, "no serial order")
    ),
    "strict-serializable": tuple(f"{name}-realtime" for name in (*CYCLES, "no serial order")),
}
WORKLOADS = ("list-append", "rw-register")


@dataclass(frozen=True, repr=False)
class Isolation(Verdict):
    """A verdict on the isolation of transactions.

    levels: for each level whether it holds ("holds", "violated" or "unknown"), weakest first.
    anomalies: what was found, worst first; an anomaly's steps are the edges of its cycle. order:
    the transactions by name in an order that explains every answer, where one was found. involved:
    the transactions that are in one of the anomalies or on any other cycle of two.
    """

    levels: dict[str, str]
    anomalies: tuple[Anomaly, ...]
    transactions: dict[str, Op]
    order: tuple[str, ...] = ()
    involved: tuple[str, ...] = ()

    def examples(self) -> dict[str, Anomaly]:
        """The simplest anomaly of each kind, by its common name or else Adya's, worst first.

        A cycle without a common name is left out if an anomaly that has one rules out the same
        levels.
        """

        def size(anomaly: Anomaly) -> tuple[int, bool, int]:
            calls = (self.transactions[name].call for name in anomaly.transactions)
            return (
                len(anomaly.transactions),
                any(step.kind == "ww" for step in anomaly.steps),
                sum(map(len, calls)),
            )

        named = {rules_out(anomaly.name)[0] for anomaly in self.anomalies if anomaly.known_as}
        kinds: dict[str, list[Anomaly]] = {}
        for anomaly in sorted(self.anomalies, key=lambda a: (-len(rules_out(a.name)), a.rank)):
            if anomaly.known_as or not anomaly.steps or rules_out(anomaly.name)[0] not in named:
                kinds.setdefault(anomaly.kind, []).append(anomaly)
        return {kind: min(some, key=size) for kind, some in kinds.items()}

    def explain(self, anomaly: Anomaly) -> str:
        """An anomaly in a few lines: its names and meaning, its transactions, and what they did."""
        names = () if anomaly.exhaustive else anomaly.transactions
        lines = [
            f"{name} = process {self.transactions[name].process}: {self.transactions[name].call}"
            for name in names
        ]
        lines += [f"{n}. {step.words}" for n, step in enumerate(anomaly.steps, 1)] or [
            anomaly.words
        ]
        allowed = (
            f"Allowed by {ALLOWED[anomaly.kind]}, forbidden"
            if anomaly.kind in ALLOWED
            else "Forbidden"
        )
        return "\n  ".join(
            [
                f"{anomaly.title}: {anomaly.meaning} {allowed} by {rules_out(anomaly.name)[0]}.",
                *lines,
            ]
        )

    def text(self) -> str:
        lines = [super().text()]
        lines += [f"  {SIGNS[outcome]} {level}" for level, outcome in self.levels.items()]
        return "\n".join(
            lines + [f"\n{self.explain(anomaly)}" for anomaly in self.examples().values()]
        )

    def document(self) -> dict[str, Any]:
        return super().document() | {
            "levels": self.levels,
            "anomalies": [
                {
                    "name": a.name,
                    "known_as": a.known_as,
                    "transactions": list(a.transactions),
                    "words": a.words,
                    "rules_out": rules_out(a.name),
                    "steps": [
                        {"from": s.source, "to": s.target, "kind": s.kind, "words": s.words}
                        for s in a.steps
                    ],
                }
                for a in self.anomalies
            ],
            "transactions": {name: op.call for name, op in self.transactions.items()},
            "order": list(self.order),
        }

    def _as_html(self) -> str:
        from labkit.check.diagram import cycle_picture, image
        from labkit.display import STYLE

        rows = "".join(
            f"<tr><td>{SIGNS[o]} {o}</td><td>{escape(level)}</td></tr>"
            for level, o in self.levels.items()
        )
        parts = [
            f'<p class="said {self.outcome}">{SIGNS[self.outcome]} {escape(super().text())}</p>'
        ]
        parts.append(f"<table>{rows}</table>")
        for anomaly in self.examples().values():
            words = escape(self.explain(anomaly)).replace("\n", "<br>")
            drawn = (
                image(cycle_picture(anomaly, self.transactions), anomaly.words)
                if anomaly.steps
                else ""
            )
            parts.append(f"<p>{words}</p>{drawn}")
        return f'<div class="labkit-verdict"><style>{STYLE}</style>{"".join(parts)}</div>'


def serializable(
    history: History | Iterable[dict[str, Any]],
    model: str | None = None,
    *,
    consistency: str = "serializable",
    linearizable_keys: bool = False,
    max_steps: int = MAX_STEPS,
) -> Isolation:
    """Check whether the transactions of a history are serializable, or satisfy another isolation
    level.

    consistency: the level that decides the verdict, although all are checked: "read-uncommitted",
    "read-committed", "snapshot-isolation", "serializable", "strong-session-serializable" or
    "strict-serializable". model: "list-append" or "rw-register"; None detects it.
    linearizable_keys: whether each key is known to be linearizable, which constrains the order of
    its versions. max_steps: the budget of the search that an ambiguous history needs; beyond it the
    verdict is "unknown".

    A key starts with its value in `history.initial`, or as null. An anomaly is reported only if the
    history proves it. Raises LabkitError for other kinds of history, and if the same value is
    written to a key twice.
    """
    history = history if isinstance(history, History) else History(history)
    if consistency not in LEVELS:
        raise LabkitError(
            f"unknown isolation level {consistency!r}: choose one of {', '.join(LEVELS)}"
        )
    if model is None:
        appends = any(
            step[0] == "append" for op in history if op.f == "txn" for step in op.value or ()
        )
        model = "list-append" if appends else "rw-register"
    if model not in WORKLOADS:
        raise LabkitError(
            f"unknown transaction workload {model!r}: choose list-append or rw-register"
        )
    with collector_paused():
        return _judge(history, model, consistency, linearizable_keys, Budget(max_steps))


def _judge(
    history: History, model: str, consistency: str, linearizable_keys: bool, budget: Budget
) -> Isolation:
    facts = gather(history, model, linearizable_keys)
    graph = dependencies(facts)
    found = _sorted(_without_doubles([*facts.anomalies, *cycles(facts, graph)]))
    levels, order, more = _levels(facts, graph, found, budget)
    found = _sorted([*found, *more])
    outcome = levels[consistency]
    against = [anomaly for anomaly in found if consistency in rules_out(anomaly.name)]
    if outcome == VIOLATED:
        names = ", ".join(dict.fromkeys(anomaly.kind for anomaly in against))
        why = f"The history contains anomalies that {consistency} forbids: {names}."
    elif outcome == HOLDS:
        why = (
            f"The {len(graph)} transactions that took effect contain no anomaly that "
            f"{consistency} forbids."
        )
    else:
        why = "The checker found no anomaly, but also no order that explains every result."
    named = {txn.name: txn.op for txn in facts.txns}
    conflicts = part(graph, "ww", "wr", "rw") if found else nx.DiGraph()
    blamed = {facts.txns[a - 1].name for a, b in conflicts.edges if conflicts.has_edge(b, a)}
    blamed |= {name for anomaly in found if not anomaly.exhaustive for name in anomaly.transactions}
    involved = tuple(name for name in named if name in blamed)
    return Isolation(
        consistency, model, outcome, why, levels, tuple(found), named, tuple(order), involved
    )


def rules_out(name: str) -> list[str]:
    """The levels that an anomaly rules out, weakest first."""
    first = next((n for n, names in enumerate(LEVELS.values()) if name in names), len(LEVELS))
    return list(LEVELS)[first:]


def level_number(level: str) -> int:
    return list(LEVELS).index(level)


def _sorted(anomalies: list[Anomaly]) -> list[Anomaly]:
    return sorted(anomalies, key=lambda a: (-len(rules_out(a.name)), len(a.steps)))


def _without_doubles(anomalies: list[Anomaly]) -> list[Anomaly]:
    """A lost update is told once: with its cycle, if that rules out as much."""
    anomalies = [a for a in anomalies if (a.name, a.known_as) != ("G2-item", "lost update")]
    told = {frozenset(a.transactions): a for a in anomalies if a.known_as == "lost update"}
    return [
        a for a in anomalies if not (a.name == "lost update" and frozenset(a.transactions) in told)
    ]


def _levels(
    facts: VersionHistory, graph: nx.DiGraph, anomalies: list[Anomaly], budget: Budget
) -> tuple[dict[str, str], list[str], list[Anomaly]]:
    """What holds; an order that explains every answer, if one was found; and what the searches for
    one proved.

    A level is violated by an anomaly, or where no execution at all explains the answers. It holds
    where the order of all versions is known and shows none, or where an execution was found.
    """
    violated = {level for anomaly in anomalies for level in rules_out(anomaly.name)}
    # any order that keeps the edges gives the versions one
    proved = {"read-uncommitted", "read-committed"}
    order: list[str] = []
    more: list[Anomaly] = []
    orders = {
        "strict-serializable": "realtime",
        "strong-session-serializable": "process",
        "serializable": "",
    }
    left = [level for level in orders if level not in violated]
    for level in left:
        allowed = budget.left // (len(left) - left.index(level) + 1)
        share = Budget(allowed)
        kinds = ["ww", "wr", "rw", *filter(None, [orders[level]])]
        found = serial_order(facts, part(graph, *kinds), share)
        budget.spend(allowed - share.left)
        if found.found:
            order = [facts.txns[n - 1].name for n in found.order]
            proved |= set(list(LEVELS)[: level_number(level) + 1])
            break
        if found.found is False:
            more.append(_impossible("no serial order", orders[level], graph, facts))
            violated |= set(rules_out(more[-1].name))
    if "snapshot-isolation" not in violated | proved:
        snapshots = (
            True if versions_known(facts, graph) else snapshot_order(facts, graph, budget).found
        )
        if snapshots:
            proved.add("snapshot-isolation")
        elif snapshots is False:
            more.append(_impossible("no snapshots", "", graph, facts))
            violated |= set(rules_out(more[-1].name))
    more = sorted(more, key=lambda a: -len(rules_out(a.name)))[:1]  # the strongest says it all
    outcomes = {
        name: VIOLATED if name in violated else HOLDS if name in proved else UNKNOWN
        for name in LEVELS
    }
    return outcomes, order, more


def _impossible(name: str, time_kind: str, graph: nx.DiGraph, facts: VersionHistory) -> Anomaly:
    """What the search for an execution proved by trying them all."""
    names = tuple(facts.txns[n - 1].name for n in sorted(graph))
    what = "in serial order" if name == "no serial order" else "under snapshot isolation"
    time_words = {
        "process": " that preserves each process's order",
        "realtime": " that respects real time",
    }.get(time_kind, "")
    words = f"no execution of the {len(names)} transactions {what}{time_words} explains their reads"
    words += " (the search was exhaustive)"
    return Anomaly(f"{name}-{time_kind}" if time_kind else name, "", names, words, exhaustive=True)


__all__ = ["LEVELS", "Anomaly", "Dependency", "Isolation", "serializable"]
