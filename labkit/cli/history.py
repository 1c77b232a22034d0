"""`labkit history`: judge a history in a file."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from labkit.checkers.algorithms.consistency import IMPLIES, consistency, consistent
from labkit.checkers.algorithms.initial_values import find_other_start
from labkit.checkers.algorithms.review import as_command
from labkit.checkers.algorithms.timeline import timeline
from labkit.checkers.histories.history import History
from labkit.checkers.histories.models import MODELS
from labkit.checkers.histories.runner import MAX_STEPS
from labkit.checkers.histories.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict
from labkit.display import bundle
from labkit.errors import LabkitError, writable_suffix

WORKLOADS = ("list-append", "rw-register")  # the models whose operations are transactions
LEVELS = (
    "read-uncommitted",
    "read-committed",
    "snapshot-isolation",
    "serializable",
    "strong-session-serializable",
    "strict-serializable",
)
STATUS = {HOLDS: 0, VIOLATED: 1, UNKNOWN: 2}  # the exit status for each verdict
BAD_INPUT = 3
REGISTER_MODELS = ("register", "cas-register")
PAGE_HEAD = (
    '<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark">'
    "<title>History</title>"
)


class _HistoryCommand(click.Command):
    """A command whose usage errors exit with `BAD_INPUT`, since click's 2 means "unknown" here."""

    def make_context(self, *arguments: Any, **options: Any) -> click.Context:
        try:
            return super().make_context(*arguments, **options)
        except click.UsageError as error:
            error.exit_code = BAD_INPUT  # type: ignore[misc]
            raise


@click.command("history", cls=_HistoryCommand)
@click.argument("file", type=click.Path())
@click.option(
    "--model",
    required=True,
    type=click.Choice([*MODELS, *WORKLOADS]),
    help="The data type that the history operates on.",
)
@click.option(
    "--consistency",
    "level",
    type=click.Choice([*IMPLIES, *LEVELS, "all"]),
    help=(
        "The consistency model to check. Default: linearizable (serializable for transactions). "
        "all: a table of every model."
    ),
)
@click.option(
    "--max-steps",
    type=click.IntRange(min=0),
    default=MAX_STEPS,
    show_default=True,
    metavar="N",
    help="The search's step limit, after which the verdict is unknown.",
)
@click.option(
    "--initial",
    metavar="JSON",
    help="Every key's initial value: 0, or [1, 2] for a set, queue or list. "
    'For transactions also by key: {"x": 10, "y": 20}.',
)
@click.option(
    "--nil",
    type=click.Choice(["value", "unknown"]),
    help="What a read of nil from a register means: "
    "that it is empty, or, as in Knossos, that the result is unknown.",
)
@click.option(
    "--linearizable-keys",
    is_flag=True,
    help="rw-register: assume that each key is linearizable on its own.",
)
@click.option(
    "--independent/--plain",
    default=None,
    help="Whether values are pairs [key, value]. Detected by default.",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print the verdict with its evidence as JSON."
)
@click.option(
    "--picture",
    type=click.Path(path_type=Path),
    help="Also write the history over time to this HTML file.",
)
@as_command()
def command(
    *,
    file: str,
    model: str,
    initial: str | None,
    independent: bool | None,
    as_json: bool,
    picture: Path | None,
    **options: Any,
) -> None:
    """Judge the history in FILE: JSON, EDN or Jepsen's text log (see docs/histories.md).

    Exits with 0 if the history satisfies the consistency model, with 1 if not, with 2 if that is
    unknown, and with 3 if the file cannot be judged.
    """
    try:
        if picture is not None:
            writable_suffix(picture, {".html": "a page with the picture"})
        history = History.open(file, independent=independent, initial=_parse_initial(initial))
        if model == "mutex" and history.from_jepsen and all(op.value is None for op in history):
            model = "lock"  # Jepsen's mutex has no owner
        history, verdict = _judge(history, model, **options)
        if picture is not None:
            chart = timeline(history, model, title=file, max_steps=options["max_steps"])
            picture.write_text(PAGE_HEAD + str(bundle(chart)["text/html"]), encoding="utf-8")
    except (LabkitError, OSError) as error:
        click.echo(f"labkit history: {error}", err=True)
        sys.exit(BAD_INPUT)
    click.echo(json.dumps(verdict.document(), indent=1) if as_json else verdict.text())
    sys.exit(STATUS[verdict.outcome])


def _parse_initial(initial: str | None) -> Any:
    if initial is None:
        return None
    try:
        return json.loads(initial)
    except ValueError:
        raise LabkitError(
            f"--initial {initial}: invalid JSON; a string needs double quotes"
        ) from None


def _judge(
    history: History,
    model: str,
    *,
    level: str | None,
    max_steps: int,
    nil: str | None,
    linearizable_keys: bool,
) -> tuple[History, Any]:
    """Return the history as it was interpreted, and the verdict on it."""
    if nil and model not in REGISTER_MODELS:
        raise LabkitError(f"--nil applies only to --model {', '.join(REGISTER_MODELS)}")
    if model in WORKLOADS:
        return history, _judge_transactions(history, model, level, max_steps, linearizable_keys)
    if level in LEVELS:
        raise LabkitError(
            f"--consistency {level} is for transactions: use --model list-append or rw-register"
        )

    def verdict_on(history: History) -> Any:
        if level == "all":
            return consistency(history, model, max_steps=max_steps)
        return consistent(history, model, level or "linearizable", max_steps=max_steps)

    if nil == "unknown":
        history = history.with_unknown_nil()
    verdict = verdict_on(history)
    nil_is_ambiguous = nil is None and history.from_jepsen and model in REGISTER_MODELS
    if nil_is_ambiguous and verdict.outcome == VIOLATED:
        return _reconsider_nil(history, model, verdict, verdict_on)
    return history, verdict


def _judge_transactions(
    history: History, model: str, level: str | None, max_steps: int, linearizable_keys: bool
) -> Any:
    from labkit.checkers.algorithms.transactions import serializable  # networkx is slow to import

    if level in IMPLIES or level == "all":
        raise LabkitError(
            f"--model {model} is for transactions: use --consistency {', '.join(LEVELS)}"
        )
    return serializable(
        history,
        model,
        consistency=level or "serializable",
        linearizable_keys=linearizable_keys,
        max_steps=max_steps,
    )


def _reconsider_nil(
    history: History, model: str, strict_verdict: Any, verdict_on: Callable[[History], Any]
) -> tuple[History, Any]:
    """Check whether a violation depends on what a read of nil means.

    In Jepsen's files it means either that the register was empty, or that the result is unknown.
    `strict_verdict` is the violation that follows from the first meaning.
    """
    nil_reads = [
        op for op in history if op.type == "ok" and op.f in ("read", "get") and op.result is None
    ]
    if not nil_reads:
        return history, strict_verdict
    lenient_history = history.with_unknown_nil()
    lenient_verdict = verdict_on(lenient_history)
    if lenient_verdict.outcome == VIOLATED:
        # With --initial, reads of nil count as unknown. So only this verdict can point to it.
        if find_other_start(lenient_history, model, _strongest(lenient_verdict), verdict_on):
            return lenient_history, lenient_verdict
        return history, strict_verdict

    blamed_operation = getattr(strict_verdict, "operation", None)
    read = next((op for op in nil_reads if op is blamed_operation), nil_reads[0])
    place = history.place(read.completed or 0)
    if history.initial is not None:  # a register with an initial value is never empty
        click.echo(
            f"labkit history: {place}: reads of nil count as unknown, as in Knossos (see --nil)",
            err=True,
        )
        return lenient_history, lenient_verdict

    explanation = (
        f"{place}: “{read}”. If nil means that the register was empty (--nil value), this is a "
        "violation. If it means that the result is unknown, as in Knossos (--nil unknown), the "
        f"verdict is “{lenient_verdict.outcome}”."
    )
    verdict = _strongest(strict_verdict)
    return history, Verdict(verdict.consistency, verdict.model, UNKNOWN, explanation)


def _strongest(verdict: Any) -> Verdict:
    """Return a verdict itself, or the first of the table that `--consistency all` makes."""
    return verdict if isinstance(verdict, Verdict) else verdict["linearizable"]
