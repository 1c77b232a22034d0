"""Checks the isolation of transactions, judging only by what the clients saw.

The method is that of Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental
observations", VLDB 2020, which builds on Adya, "Weak consistency", 1999:

1. Infer the order of each key's versions from the values read (in the module `versions`).
2. Build the graph of dependencies between the transactions, and look for cycles. Each kind of cycle
   is an anomaly that violates certain isolation levels (`labkit.checkers.algorithms.dependencies`).
3. The inferred order can be incomplete. So to prove that a level holds, search for an execution at
   that level that explains every read (`labkit.checkers.algorithms.executions`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any

import networkx as nx

from labkit.checkers.algorithms.dependencies import (
    DATA_KINDS,
    dependency_graph,
    edges_of_kinds,
    find_cycle_anomalies,
)
from labkit.checkers.algorithms.executions import (
    find_serial_order,
    graph_proves_snapshot_isolation,
    has_snapshot_execution,
)
from labkit.checkers.algorithms.review import in_time_order, reviewed
from labkit.checkers.algorithms.versions import VersionHistory, infer_versions
from labkit.checkers.histories.anomalies import ALLOWED_BY, Anomaly, Dependency
from labkit.checkers.histories.diagram import cycle_picture, image
from labkit.checkers.histories.history import History
from labkit.checkers.histories.operation import Op
from labkit.checkers.histories.runner import MAX_STEPS, StepBudget, collector_paused
from labkit.checkers.histories.verdict import (
    HOLDS,
    SIGNS,
    UNKNOWN,
    VIOLATED,
    Verdict,
    html_card,
    html_summary,
)
from labkit.display import markup
from labkit.errors import LabkitError

__all__ = ["LEVELS", "Anomaly", "Dependency", "Isolation", "serializable"]

# The anomalies whose names get a suffix if they depend on process or realtime edges.
_ORDER_ANOMALIES = ("G0", "G1c", "G-single", "G-nonadjacent", "G2-item", "no serial order")
# The isolation levels, weakest first. Each forbids its own anomalies and those of weaker levels.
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
    "strong-session-serializable": tuple(f"{name}-process" for name in _ORDER_ANOMALIES),
    "strict-serializable": tuple(f"{name}-realtime" for name in _ORDER_ANOMALIES),
}
WORKLOADS = ("list-append", "rw-register")

# The levels that require a serial order, strongest first. Each has the kinds of edge that the order
# must respect, and the name and the wording of the anomaly if there is no such order.
_SERIAL_LEVELS = {
    "strict-serializable": (
        (*DATA_KINDS, "realtime"),
        "no serial order-realtime",
        "in serial order that respects real time",
    ),
    "strong-session-serializable": (
        (*DATA_KINDS, "process"),
        "no serial order-process",
        "in serial order that preserves each process's order",
    ),
    "serializable": (DATA_KINDS, "no serial order", "in serial order"),
}

_LEVELS_TABLE = """
<table>
  {% for level, outcome in levels.items() %}
    <tr><td>{{ signs[outcome] }} {{ outcome }}</td><td>{{ level }}</td></tr>
  {% endfor %}
</table>
"""
_EXAMPLE_TEMPLATE = """
<p>{% for line in lines %}{% if not loop.first %}<br>{% endif %}{{ line }}{% endfor %}</p>
{{ image|safe }}
"""


@dataclass(frozen=True, repr=False)
class Isolation(Verdict):
    """A verdict on the isolation of transactions.

    Attributes:
        levels: The outcome for each isolation level, weakest first.
        anomalies: The anomalies found, worst first.
        transactions: The operation of each transaction, by a name such as "T3".
        order: The names in a serial order that explains every read, if one was found.
        involved: The names of the transactions that are in an anomaly, or in any other cycle of
            two transactions.
    """

    levels: dict[str, str]
    anomalies: tuple[Anomaly, ...]
    transactions: dict[str, Op]
    order: tuple[str, ...] = ()
    involved: tuple[str, ...] = ()

    def examples(self) -> dict[str, Anomaly]:
        """Return the simplest anomaly of each kind, by `Anomaly.kind`, worst first.

        A cycle without a common name is left out if an anomaly that has one violates the same
        levels.
        """

        def complexity(anomaly: Anomaly) -> tuple[int, bool, int]:
            has_ww_edge = any(step.kind == "ww" for step in anomaly.steps)
            text_length = sum(len(self.transactions[name].call) for name in anomaly.transactions)
            return len(anomaly.transactions), has_ww_edge, text_length

        levels_with_named_example = {
            _weakest_level_violated(anomaly) for anomaly in self.anomalies if anomaly.known_as
        }
        worst_first = sorted(
            self.anomalies, key=lambda anomaly: (_weakest_level_violated(anomaly), anomaly.rank)
        )
        anomalies_by_kind: dict[str, list[Anomaly]] = {}
        for anomaly in worst_first:
            is_unnamed_cycle = anomaly.steps and not anomaly.known_as
            if is_unnamed_cycle and _weakest_level_violated(anomaly) in levels_with_named_example:
                continue
            anomalies_by_kind.setdefault(anomaly.kind, []).append(anomaly)
        return {
            kind: min(anomalies, key=complexity) for kind, anomalies in anomalies_by_kind.items()
        }

    def explain(self, anomaly: Anomaly) -> str:
        """Describe an anomaly in a few lines: its meaning, its transactions, and what they did."""
        forbidden_by = rules_out(anomaly.name)[0]
        if anomaly.kind in ALLOWED_BY:
            levels = f"Allowed by {ALLOWED_BY[anomaly.kind]}, forbidden by {forbidden_by}."
        else:
            levels = f"Forbidden by {forbidden_by}."
        lines = [f"{anomaly.title}: {anomaly.meaning} {levels}"]

        if not anomaly.exhaustive:
            for name in anomaly.transactions:
                op = self.transactions[name]
                lines.append(f"{name} = process {op.process}: {op.call}")
        if anomaly.steps:
            lines += [f"{number}. {step.words}" for number, step in enumerate(anomaly.steps, 1)]
        else:
            lines.append(anomaly.words)
        return "\n  ".join(lines)

    def text(self) -> str:
        lines = [super().text()]
        lines += [f"  {SIGNS[outcome]} {level}" for level, outcome in self.levels.items()]
        lines += [f"\n{self.explain(anomaly)}" for anomaly in self.examples().values()]
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        return super().document() | {
            "levels": self.levels,
            "anomalies": [_anomaly_document(anomaly) for anomaly in self.anomalies],
            "transactions": {name: op.call for name, op in self.transactions.items()},
            "order": list(self.order),
        }

    def _as_html(self) -> str:
        parts = [
            html_summary(super().text(), self.outcome),
            markup(_LEVELS_TABLE, levels=self.levels, signs=SIGNS),
        ]
        for anomaly in self.examples().values():
            cycle_image = ""
            if anomaly.steps:
                cycle_image = image(cycle_picture(anomaly, self.transactions), anomaly.words)
            lines = self.explain(anomaly).split("\n")
            parts.append(markup(_EXAMPLE_TEMPLATE, lines=lines, image=cycle_image))
        return html_card(*parts)


def _anomaly_document(anomaly: Anomaly) -> dict[str, Any]:
    steps = [
        {"from": step.source, "to": step.target, "kind": step.kind, "words": step.words}
        for step in anomaly.steps
    ]
    return {
        "name": anomaly.name,
        "known_as": anomaly.known_as,
        "transactions": list(anomaly.transactions),
        "words": anomaly.words,
        "rules_out": rules_out(anomaly.name),
        "steps": steps,
    }


def serializable(
    history: History | Iterable[dict[str, Any]],
    model: str | None = None,
    *,
    consistency: str = "serializable",
    linearizable_keys: bool = False,
    max_steps: int = MAX_STEPS,
) -> Isolation:
    """Check whether a history of transactions is serializable, or satisfies another level.

    A key starts with its value in `history.initial`, or else as None. An anomaly is reported only
    if the history proves it. The ten anomalies of Kleppmann's Hermitage
    (https://github.com/ept/hermitage) have these names:

    - G0: write cycle, or dirty write
    - G1a: aborted read
    - G1b: intermediate read
    - G1c: circular information flow
    - OTV: observed transaction vanishes
    - PMP: phantom
    - P4: lost update
    - G-single: read skew
    - G2-item: write skew
    - G2: write skew on a predicate

    Histories have no predicates: write a query as reads of the rows that could match it, with None
    for those that do not exist. Write skew is G2 if `initial` lists the rows that exist, and both
    transactions insert others. With registers, G0 shows only as a mixture of two transactions'
    writes, which proves no more than a violation of snapshot isolation. The levels follow Adya, so
    "read-committed" allows OTV.

    Args:
        history: A `History` of transactions, or the events to make one from.
        model: The workload, "list-append" or "rw-register". By default, it is detected.
        consistency: The level that decides the outcome, although all are checked:
            "read-uncommitted", "read-committed", "snapshot-isolation", "serializable",
            "strong-session-serializable" or "strict-serializable".
        linearizable_keys: Whether each key is known to be linearizable, which constrains the order
            of its versions.
        max_steps: The budget of the search for an execution. If it runs out, the outcome for some
            levels is "unknown".

    Returns:
        The verdict, with the outcome for each level (`levels`) and the `anomalies` found.

    Raises:
        LabkitError: The history does not consist of such transactions, or the same value is written
            to a key twice.
    """
    if not isinstance(history, History):
        history = History(history)
    if consistency not in LEVELS:
        raise LabkitError(
            f"unknown isolation level {consistency!r}: choose one of {', '.join(LEVELS)}"
        )
    if model is None:
        model = _detect_workload(history)
    if model not in WORKLOADS:
        raise LabkitError(
            f"unknown transaction workload {model!r}: choose list-append or rw-register"
        )

    def check(history: History) -> Isolation:
        with collector_paused():
            versions = infer_versions(history, model, linearizable_keys)
            return _check_isolation(versions, model, consistency, StepBudget(max_steps))

    verdict = reviewed(history, model, check, _undecided)
    return _without_doubtful_levels(verdict, history, check)


def _undecided(verdict: Isolation, why: str) -> Isolation:
    levels = dict.fromkeys(LEVELS, UNKNOWN)
    return replace(
        verdict, outcome=UNKNOWN, why=why, levels=levels, anomalies=(), order=(), involved=()
    )


def _without_doubtful_levels(
    verdict: Isolation, history: History, check: Callable[[History], Isolation]
) -> Isolation:
    """Make the other levels unknown whose outcome changes if the events are sorted by time."""
    if not history.time_leap or (sorted_history := in_time_order(history)) is None:
        return verdict
    sorted_levels = check(sorted_history).levels
    levels = {
        level: outcome if outcome == sorted_levels[level] else UNKNOWN
        for level, outcome in verdict.levels.items()
    }
    anomalies = tuple(
        anomaly for anomaly in verdict.anomalies if levels[rules_out(anomaly.name)[0]] == VIOLATED
    )
    involved = verdict.involved if anomalies else ()
    return replace(verdict, levels=levels, anomalies=anomalies, involved=involved)


def rules_out(name: str) -> list[str]:
    """Return the levels that forbid the anomaly with this formal name, weakest first."""
    for level_index, forbidden_names in enumerate(LEVELS.values()):
        if name in forbidden_names:
            return list(LEVELS)[level_index:]
    return []


def _level_number(level: str) -> int:
    """Return the position of an isolation level, where 0 is the weakest."""
    return list(LEVELS).index(level)


def _weakest_level_violated(anomaly: Anomaly) -> int:
    """Return the number of the weakest level that forbids an anomaly. Lower is worse."""
    return len(LEVELS) - len(rules_out(anomaly.name))


def _detect_workload(history: History) -> str:
    for op in history:
        if op.f == "txn" and any(f == "append" for f, _, _ in op.value or ()):
            return "list-append"
    return "rw-register"


def _check_isolation(
    versions: VersionHistory, model: str, consistency: str, budget: StepBudget
) -> Isolation:
    graph = dependency_graph(versions)
    anomalies = [*versions.anomalies, *find_cycle_anomalies(versions, graph)]
    anomalies = _without_repeated_lost_updates(anomalies)

    search = _LevelSearch(versions, graph, anomalies)
    search.run(budget)
    if search.refutation is not None:
        anomalies.append(search.refutation)
    anomalies.sort(key=lambda anomaly: (_weakest_level_violated(anomaly), len(anomaly.steps)))

    outcome = search.levels[consistency]
    if outcome == VIOLATED:
        forbidden_anomalies = [
            anomaly for anomaly in anomalies if consistency in rules_out(anomaly.name)
        ]
        kinds = ", ".join(dict.fromkeys(anomaly.kind for anomaly in forbidden_anomalies))
        why = f"The history contains anomalies that {consistency} forbids: {kinds}."
    elif outcome == HOLDS:
        why = (
            f"The {len(graph)} transactions that took effect contain no anomaly that "
            f"{consistency} forbids."
        )
    else:
        why = "The checker found no anomaly, but also no order that explains every result."

    return Isolation(
        consistency=consistency,
        model=model,
        outcome=outcome,
        why=why,
        levels=search.levels,
        anomalies=tuple(anomalies),
        transactions={txn.name: txn.op for txn in versions.transactions},
        order=search.serial_order,
        involved=_involved_transactions(versions, graph, anomalies),
    )


def _without_repeated_lost_updates(anomalies: list[Anomaly]) -> list[Anomaly]:
    """Keep one report of each lost update, which can be found both directly and as a cycle.

    The cycle explains more, so it is preferred. But a G2-item cycle is dropped instead, because it
    would not show that snapshot isolation is violated.
    """
    anomalies = [
        anomaly
        for anomaly in anomalies
        if not (anomaly.name == "G2-item" and anomaly.known_as == "lost update")
    ]
    shown_as_cycles = {
        frozenset(anomaly.transactions)
        for anomaly in anomalies
        if anomaly.known_as == "lost update"
    }
    return [
        anomaly
        for anomaly in anomalies
        if not (
            anomaly.name == "lost update" and frozenset(anomaly.transactions) in shown_as_cycles
        )
    ]


def _involved_transactions(
    versions: VersionHistory, graph: nx.DiGraph, anomalies: list[Anomaly]
) -> tuple[str, ...]:
    """Return the names of the transactions in an anomaly, or in any other cycle of two."""
    if not anomalies:
        return ()
    names = {
        name for anomaly in anomalies if not anomaly.exhaustive for name in anomaly.transactions
    }
    conflicts = edges_of_kinds(graph, *DATA_KINDS)
    for source, target in conflicts.edges:
        if conflicts.has_edge(target, source):
            names.add(versions.transaction(source).name)
    return tuple(txn.name for txn in versions.transactions if txn.name in names)


class _LevelSearch:
    """Decides the levels that no anomaly violates, by searching for executions.

    Attributes:
        levels: The outcome for each level.
        serial_order: The names of the transactions in a valid serial order, if one was found.
        refutation: An anomaly for the weakest level at which a search proved that no execution
            exists. The stronger levels need none of their own.
    """

    def __init__(self, versions: VersionHistory, graph: nx.DiGraph, anomalies: list[Anomaly]):
        self._versions = versions
        self._graph = graph
        self.serial_order: tuple[str, ...] = ()
        self.refutation: Anomaly | None = None

        self.levels = dict.fromkeys(LEVELS, UNKNOWN)
        for anomaly in anomalies:
            self.levels |= dict.fromkeys(rules_out(anomaly.name), VIOLATED)
        # The two weakest levels need no search. Without their anomalies, the ww and wr edges have
        # no cycle, and any order that respects those edges completes the order of the versions.
        self._prove("read-committed")

    def run(self, budget: StepBudget) -> None:
        """Search from the strongest undecided level downwards, until one holds."""
        candidates = [level for level in _SERIAL_LEVELS if self.levels[level] == UNKNOWN]
        for index, level in enumerate(candidates):
            # Leave equal shares of the budget for the later searches, including that for snapshots.
            searches_left = len(candidates) - index + 1
            allowed_steps = budget.left // searches_left
            level_budget = StepBudget(allowed_steps)
            self._search_serial_order(level, level_budget)
            budget.spend(allowed_steps - level_budget.left)
            if self.levels[level] == HOLDS:
                break

        if self.levels["snapshot-isolation"] == UNKNOWN:
            self._search_snapshot_execution(budget)

    def _search_serial_order(self, level: str, budget: StepBudget) -> None:
        kinds, anomaly_name, manner = _SERIAL_LEVELS[level]
        ordering = find_serial_order(self._versions, edges_of_kinds(self._graph, *kinds), budget)
        if ordering.exists:
            self.serial_order = self._transaction_names(ordering.order)
            self._prove(level)
        elif ordering.exists is False:
            self._refute(anomaly_name, manner)

    def _search_snapshot_execution(self, budget: StepBudget) -> None:
        exists: bool | None = True
        if not graph_proves_snapshot_isolation(self._versions, self._graph):
            exists = has_snapshot_execution(self._versions, self._graph, budget)
        if exists:
            self._prove("snapshot-isolation")
        elif exists is False:
            self._refute("no snapshots", "under snapshot isolation")

    def _prove(self, level: str) -> None:
        """Record that a level and all weaker ones hold, unless an anomaly violates them."""
        for weaker_level in list(LEVELS)[: _level_number(level) + 1]:
            if self.levels[weaker_level] == UNKNOWN:
                self.levels[weaker_level] = HOLDS

    def _refute(self, anomaly_name: str, manner: str) -> None:
        """Record that an exhaustive search found no execution of a certain kind."""
        names = self._transaction_names(sorted(self._graph))
        words = (
            f"no execution of the {len(names)} transactions {manner} explains their reads "
            "(the search was exhaustive)"
        )
        self.refutation = Anomaly(anomaly_name, "", names, words, exhaustive=True)
        self.levels |= dict.fromkeys(rules_out(anomaly_name), VIOLATED)

    def _transaction_names(self, numbers: Iterable[int]) -> tuple[str, ...]:
        return tuple(self._versions.transaction(number).name for number in numbers)
