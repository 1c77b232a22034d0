"""`labkit check`: judge a history in a file."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from labkit.check.consistency import IMPLIES, consistency, consistent
from labkit.check.history import History
from labkit.check.models import MODELS
from labkit.check.runner import MAX_STEPS
from labkit.check.timeline import timeline
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict
from labkit.display import bundle
from labkit.errors import LabkitError

WORKLOADS = ("list-append", "rw-register")  # of transactions
LEVELS = (
    "read-uncommitted",
    "read-committed",
    "snapshot-isolation",
    "serializable",
    "strong-session-serializable",
    "strict-serializable",
)
STATUS = {HOLDS: 0, VIOLATED: 1, UNKNOWN: 2}
BAD_INPUT = 3
REGISTERS = ("register", "cas-register")
PAGE = '<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark"><title>History</title>'


class CheckCommand(click.Command):
    """A command whose wrong options are bad input too."""

    def make_context(self, *arguments: Any, **options: Any) -> click.Context:
        try:
            return super().make_context(*arguments, **options)
        except click.UsageError as error:
            error.exit_code = BAD_INPUT  # type: ignore[misc]
            raise


@click.command(cls=CheckCommand)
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
def check(
    file: str,
    model: str,
    initial: str | None,
    independent: bool | None,
    as_json: bool,
    picture: Path | None,
    **how: Any,
) -> None:
    """Judge the history in FILE: JSON, EDN or Jepsen's text log (see docs/histories.md).

    Exits with 0 if the history satisfies the consistency model, with 1 if not, with 2 if that is
    unknown, and with 3 if the file cannot be judged.
    """
    try:
        history = History.open(file, independent=independent, initial=_parsed(initial))
        if not len(history):
            raise LabkitError(f"{file} has no operations, so there is nothing to check")
        if model == "mutex" and history.from_jepsen and all(op.value is None for op in history):
            model = "lock"  # Jepsen's mutex has no owner
        history, verdict = judge(history, model, **how)
        if picture is not None:
            page = bundle(timeline(history, model, title=file, max_steps=how["max_steps"]))[
                "text/html"
            ]
            picture.write_text(PAGE + page, encoding="utf-8")
    except (LabkitError, OSError) as error:
        click.echo(f"labkit check: {error}", err=True)
        sys.exit(BAD_INPUT)
    click.echo(json.dumps(verdict.document(), indent=1) if as_json else verdict.text())
    sys.exit(STATUS[verdict.outcome])


def _parsed(initial: str | None) -> Any:
    try:
        return None if initial is None else json.loads(initial)
    except ValueError:
        raise LabkitError(
            f"--initial {initial}: invalid JSON; a string needs double quotes"
        ) from None


def judge(
    history: History,
    model: str,
    level: str | None,
    max_steps: int,
    nil: str | None,
    linearizable_keys: bool,
) -> tuple[History, Any]:
    """The history as it was understood, and the verdict.

    Raises LabkitError for what cannot be judged.
    """
    if nil and model not in REGISTERS:
        raise LabkitError(f"--nil applies only to --model {', '.join(REGISTERS)}")
    if model in WORKLOADS:
        if level in IMPLIES or level == "all":
            raise LabkitError(
                f"--model {model} is for transactions: use --consistency {', '.join(LEVELS)}"
            )
        from labkit.check.transactions import serializable

        level = level or "serializable"
        return history, serializable(
            history,
            model,
            consistency=level,
            linearizable_keys=linearizable_keys,
            max_steps=max_steps,
        )
    if level in LEVELS:
        raise LabkitError(
            f"--consistency {level} is for transactions: use --model list-append or rw-register"
        )

    def verdict_on(history: History) -> Any:
        if level == "all":
            return consistency(history, model, max_steps=max_steps)
        return consistent(history, model, level or "linearizable", max_steps=max_steps)

    history = history.with_unknown_nil() if nil == "unknown" else history
    verdict = verdict_on(history)
    if nil is None and history.from_jepsen and model in REGISTERS and verdict.outcome == VIOLATED:
        return _either_nil(history, verdict, verdict_on)
    return history, verdict


def _either_nil(
    history: History, strict: Any, verdict_on: Callable[[History], Any]
) -> tuple[History, Any]:
    """Jepsen's files use nil in two senses.

    `strict` is the violation that follows if it is a value.
    """
    reads = [
        op for op in history if op.type == "ok" and op.f in ("read", "get") and op.result is None
    ]
    if (
        not reads
        or (lenient := verdict_on(knossos := history.with_unknown_nil())).outcome == VIOLATED
    ):
        return history, strict
    read = next((op for op in reads if op is getattr(strict, "operation", None)), reads[0])
    place = history.place(read.completed or 0)
    if history.initial is not None:  # then the register is never empty
        click.echo(
            f"labkit check: {place}: reads of nil count as unknown, as in Knossos (see --nil)",
            err=True,
        )
        return knossos, lenient
    why = (
        f"{place}: “{read}”. If nil means that the register was empty (--nil value), this is a "
        "violation. If it means that the result is unknown, as in Knossos (--nil unknown), the "
        f"verdict is “{lenient.outcome}”."
    )
    first = strict if isinstance(strict, Verdict) else strict["linearizable"]
    return history, Verdict(first.consistency, first.model, UNKNOWN, why)
