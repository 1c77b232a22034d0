"""Rules of the MapReduce lab. They read only the given messages, and their times."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from labkit.authoring import Amount, Call, Envelope, Past, Rule, Violation, cite

from .diagnose import CLIENT, COORDINATOR, first_call, why_miscounted, why_slow, why_unfinished

correct_counts = Rule(
    "Correct counts",
    "A `Result` has every word of the input with its count, and no other word. The counts come "
    "from `Reduced` replies that the coordinator has received.",
)


@correct_counts.on_send("Result")
def _check_counts(past: Past, result: Envelope) -> Violation | None:
    if not any(call.kind == "Run" for call in past.calls):
        text = "sends a Result before any job has been submitted"
        evidence = [cite(result, f"{COORDINATOR} {text}")]
        return Violation(f"the coordinator {text}", [COORDINATOR], evidence=evidence)
    chunks = first_call(past, "Load").request["chunks"]
    expected = Counter(" ".join(chunks.values()).split())
    counts = result["counts"]
    for word in [*expected, *counts]:
        if counts.get(word) != expected.get(word):
            return why_miscounted(past, result, word, expected[word])
    return _check_reported(past, result)


def _check_reported(past: Past, result: Envelope) -> Violation | None:
    """Refuse counts that are right, but are recited from an earlier run with the same seed."""
    # A design may reduce a few chunks at a time, so the replies are added up.
    reported: Counter[str] = Counter()
    for reply in past.received(COORDINATOR, "Reduced"):
        reported.update(reply["counts"])
    for word, count in result["counts"].items():
        if count > reported[word]:
            claim = f'has {count} for "{word}"'
            return Violation(
                f"the Result {claim}, although the workers have reported only {reported[word]}",
                [COORDINATOR],
                diagnosis="not-reported",
                evidence=[cite(result, f"{COORDINATOR} sends a Result that {claim}")],
            )
    return None


def finishes(seconds: float) -> Rule:
    """Return the rule that the job ends in time, whatever faults the scenario injects."""
    statement = (
        f"The client gets a `Result` within {seconds:g} s of its first `Run`. The scripted faults "
        "are short enough for that."
    )
    return _progress(statement, Past.after, seconds, f"after {seconds:g} s")


def finishes_after_faults(seconds: float) -> Rule:
    """Return the rule that the job ends in time once the faults have ended."""
    statement = f"The client gets a `Result` within {seconds:g} s of the end of the faults."
    return _progress(statement, Past.when_stable, seconds, f"{seconds:g} s after the last fault")


def _progress(statement: str, schedule: Callable[..., None], seconds: float, when: str) -> Rule:
    rule = Rule("Progress", statement, "liveness")

    @rule.on_request("Run")
    def start_clock(past: Past, call: Call) -> None:
        if call.seq == first_call(past, "Run").seq:
            schedule(past, seconds, lambda: check_finished(past))

    def check_finished(past: Past) -> Violation | None:
        if past.sent(COORDINATOR, "Result", to=CLIENT):
            return None
        return why_unfinished(past).violation(f"the job is not finished {when}")

    return rule


def quick(title: str, target: float, statement: str) -> Rule:
    """Return the cost target that the job takes at most `target` seconds."""
    rule = Rule(title, statement, "cost")

    @rule.on_send("Result")
    def check_duration(past: Past, result: Envelope) -> Violation | None:
        is_first = past.sent(COORDINATOR, "Result")[0].seq == result.seq
        seconds = round(result.time - first_call(past, "Run").time, 2)
        if not is_first or seconds <= target:
            return None
        return why_slow(past, result).violation(
            f"the job takes {seconds} s instead of at most {target:g} s",
            amount=Amount(seconds, limit=target, unit="seconds"),
        )

    return rule
