"""`labkit check`: judge a history in a file."""

from __future__ import annotations

import json
import sys
from typing import Any

import click

from labkit.check.consistency import IMPLIES, consistency, consistent
from labkit.check.history import History
from labkit.check.models import MODELS
from labkit.check.runner import MAX_STEPS
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED
from labkit.errors import LabkitError

WORKLOADS = ("list-append", "rw-register")  # of transactions
LEVELS = ("read-uncommitted", "read-committed", "snapshot-isolation", "serializable", "strong-session-serializable",
          "strict-serializable")  # fmt: skip
STATUS = {HOLDS: 0, VIOLATED: 1, UNKNOWN: 2}
BAD_INPUT = 3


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
    "--consistency", "level", type=click.Choice([*IMPLIES, *LEVELS, "all"]),
    help="The consistency model to check. Default: linearizable (serializable for transactions). all: a table of "
    "every model.",
)  # fmt: skip
@click.option("--max-steps", type=click.IntRange(min=0), default=MAX_STEPS, show_default=True, metavar="N",
              help="The search's step limit, after which the verdict is unknown.")  # fmt: skip
@click.option("--initial", metavar="JSON", help="The initial value of an object: 0, or [1, 2] for a set or a queue.")
@click.option("--linearizable-keys", is_flag=True, help="rw-register: assume that each key is linearizable on its own.")
@click.option("--independent/--plain", default=None, help="Whether values are pairs [key, value]. Detected by default.")
@click.option("--json", "as_json", is_flag=True, help="Print the verdict with its evidence as JSON.")
def check(file: str, model: str, level: str | None, as_json: bool, **options: Any) -> None:
    """Judge the history in FILE: one event a line, in JSON, as Jepsen writes them.

    Exits with 0 if the history keeps to the consistency model, with 1 if not, with 2 if that is unknown, and with 3 if
    the file is no such history.
    """
    try:
        verdict = judge(file, model, level, **options)
    except LabkitError as error:
        click.echo(f"labkit check: {error}", err=True)
        sys.exit(BAD_INPUT)
    if as_json:
        click.echo(json.dumps(verdict.document(), indent=1))
    else:
        click.echo(verdict.text())
    sys.exit(STATUS[verdict.outcome])


def judge(
    file: str,
    model: str,
    level: str | None,
    max_steps: int,
    initial: str | None,
    linearizable_keys: bool,
    independent: bool | None,
) -> Any:
    """The verdict on a file. Raises LabkitError for what cannot be judged."""
    history = History.open(file, independent=independent)
    if not len(history):
        raise LabkitError(f"{file} has no operations, so there is nothing to check")
    if model in WORKLOADS:
        if level in IMPLIES or level == "all":
            raise LabkitError(f"--model {model} is for transactions: use --consistency {', '.join(LEVELS)}")
        if initial is not None:
            raise LabkitError(f"--initial does not apply to --model {model}: each key starts as null")
        from labkit.check.transactions import serializable

        return serializable(
            history,
            model,
            consistency=level or "serializable",
            linearizable_keys=linearizable_keys,
            max_steps=max_steps,
        )
    if level in LEVELS:
        raise LabkitError(f"--consistency {level} is for transactions: use --model list-append or rw-register")
    chosen: Any = model if initial is None else _beginning(model, initial)
    if level == "all":
        return consistency(history, chosen, max_steps=max_steps)
    return consistent(history, chosen, level or "linearizable", max_steps=max_steps)


def _beginning(model: str, initial: str) -> Any:
    """The model with an initial value. Raises LabkitError if it can have none, or not this one."""
    from labkit.check.operation import freeze

    if model in ("lock", "mutex"):
        raise LabkitError(f"--initial does not apply to --model {model}: the lock starts free")
    try:
        value = freeze(json.loads(initial))
    except ValueError:
        raise LabkitError(f"--initial {initial}: invalid JSON; a string needs double quotes") from None
    if model in ("set", "queue") and not isinstance(value, tuple):
        raise LabkitError(f"--initial {initial}: the initial value of a {model} must be a list, such as [1, 2]")
    return MODELS[model](value)
