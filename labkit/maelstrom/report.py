"""The report that is printed on the terminal after a test."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from labkit.maelstrom.figures import OUTCOMES
from labkit.maelstrom.runner import FinishedTest

# The terminal shows this many findings of each check. The results file has all of them.
SHOWN_FINDINGS = 5
VALIDITY_LABELS = {True: "VALID", False: "INVALID", None: "UNKNOWN"}


def report(result: FinishedTest) -> str:
    """Return the whole report as plain text."""
    return "\n".join(_report_lines(result))


def _report_lines(result: FinishedTest) -> Iterator[str]:
    yield ""
    yield from _figure_lines(result)

    for problem in result.troubles:
        yield ""
        yield from problem.describe()

    for name, verdict in result.verdicts.items():
        if not verdict.findings:
            continue
        title = result.options.workload if name == "workload" else name
        yield ""
        yield f"{title}: {verdict.summary}"
        for finding in verdict.findings[:SHOWN_FINDINGS]:
            yield f"  - {finding}"
        if len(verdict.findings) > SHOWN_FINDINGS:
            yield f"  and {len(verdict.findings) - SHOWN_FINDINGS:,} more, in results.json"

    yield ""
    yield f"{VALIDITY_LABELS[result.valid]}: {_reason(result)}"
    yield f"Everything is kept in {result.folder}"


def _reason(result: FinishedTest) -> str:
    """Return the summaries of the checks that decided the outcome."""
    if result.valid:
        return result.verdicts["workload"].summary
    deciding_verdicts = [
        verdict for verdict in result.verdicts.values() if verdict.valid is result.valid
    ]
    return " ".join(verdict.summary for verdict in deciding_verdicts)


def _figure_lines(result: FinishedTest) -> Iterator[str]:
    statistics = result.statistics
    operations = statistics["operations"]
    messages = statistics["messages"]

    yield f"operations    {_format_counts(operations)}"
    if len(operations["by_f"]) > 1:
        for function, outcome_counts in operations["by_f"].items():
            yield f"  {function:<12}{_format_counts(outcome_counts)}"
    if statistics["availability"] is not None:
        yield f"availability  {statistics['availability']:.1%}"

    if "all" in statistics["latency"]:
        yield f"latency       {_format_quantiles(statistics['latency']['all'])}"
    stable_latency = result.verdicts["workload"].details.get("stable_latency")
    if stable_latency:
        yield f"stable after  {_format_quantiles(stable_latency)}"

    if operations["count"]:
        yield (
            f"messages      {messages['all'] / operations['count']:.2f} for each operation, "
            f"{messages['servers'] / operations['count']:.2f} of them between servers "
            f"({messages['all']:,} and {messages['servers']:,} in all)"
        )
    if messages["dropped"]:
        yield f"lost          {messages['dropped']:,} messages"


def _format_counts(outcome_counts: dict[str, Any]) -> str:
    return ", ".join(f"{outcome_counts[outcome]:,} {outcome}" for outcome in OUTCOMES)


def _format_quantiles(quantiles: dict[str, float]) -> str:
    return ", ".join(f"{name} {seconds * 1000:,.1f} ms" for name, seconds in quantiles.items())
