"""`labkit maelstrom test`: test node programs as Maelstrom does."""

from __future__ import annotations

import asyncio
import random
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import click

from labkit.check.checkers.transactions import LEVELS
from labkit.errors import LabkitError
from labkit.maelstrom.nemesis import FAULTS
from labkit.maelstrom.network import DISTRIBUTIONS, is_client
from labkit.maelstrom.options import Options
from labkit.maelstrom.report import report
from labkit.maelstrom.runner import run_until_signalled
from labkit.maelstrom.services import SERVICES
from labkit.maelstrom.topology import GRAPHS
from labkit.maelstrom.workloads import WORKLOADS

# The command's exit statuses.
VALID = 0
INVALID = 1
UNKNOWN = 2
BAD_INPUT = 3
INTERRUPTED = 130
STATUS_BY_VALIDITY = {True: VALID, False: INVALID, None: UNKNOWN}

NON_NEGATIVE = click.FloatRange(0)
POSITIVE = click.FloatRange(0, min_open=True)
COUNT = click.IntRange(1)


class _Command(click.Command):
    """A command that exits with `BAD_INPUT` after a usage error.

    Click would exit with 2, which here means that the outcome is unknown.
    """

    def make_context(
        self, info_name: str | None, args: list[str], *rest: Any, **options: Any
    ) -> click.Context:
        try:
            return super().make_context(info_name, args, *rest, **options)
        except click.UsageError as error:
            error.show()
            sys.exit(BAD_INPUT)


def _split_at_commas(text: str) -> tuple[str, ...]:
    return tuple(part.strip() for part in text.split(",") if part.strip())


def _subset_parser(known_names: Collection[str]) -> Callable[..., tuple[str, ...]]:
    """Return the callback for an option that takes a comma-separated list of known names."""

    def parse(ctx: click.Context, param: click.Parameter, text: str) -> tuple[str, ...]:
        for part in _split_at_commas(text):
            if part not in known_names:
                raise click.BadParameter(f"{part!r} is not one of {', '.join(known_names)}.")
        return _split_at_commas(text)

    return parse


def _parse_nodes(ctx: click.Context, param: click.Parameter, text: str) -> list[str]:
    nodes = list(_split_at_commas(text))
    if not nodes or len(set(nodes)) < len(nodes):
        raise click.BadParameter("give different names with commas between them, such as n1,n2,n3.")
    if any(is_client(node) or node in SERVICES or "/" in node for node in nodes):
        raise click.BadParameter(
            "clients have the names that begin with c, and services have theirs; take n1,n2,n3."
        )
    return nodes


def _parse_concurrency(ctx: click.Context, param: click.Parameter, text: str) -> tuple[int, bool]:
    """Parse "6" or "2n" into the number of clients, and whether that number is per node."""
    count_text = text.removesuffix("n")
    if not count_text.isdecimal() or not int(count_text):
        raise click.BadParameter(
            f"{text!r} is neither a number of clients, nor a number for each node such as 2n."
        )
    return int(count_text), text.endswith("n")


def _parse_availability(
    ctx: click.Context, param: click.Parameter, text: str | None
) -> float | None:
    if text is None:
        return None
    if text == "total":
        return 1.0
    unparsed_text: Any = text  # Click parses strings, although its annotation asks for a float.
    return float(click.FloatRange(0, 1).convert(unparsed_text, param, ctx))


@click.command(cls=_Command, context_settings={"show_default": True})
@click.option(
    "-w", "--workload", required=True, type=click.Choice(sorted(WORKLOADS)), help="What to test."
)
@click.option("--bin", "program", required=True, metavar="FILE", help="The program of a node.")
@click.argument("args", nargs=-1, type=click.UNPROCESSED)
@click.option("--node-count", type=COUNT, help="How many nodes: n0, n1, and so on.")
@click.option(
    "--nodes",
    default="n1,n2,n3,n4,n5",
    callback=_parse_nodes,
    help="The nodes by name, without --node-count.",
)
@click.option("--time-limit", default=60.0, type=NON_NEGATIVE, help="Seconds of operations.")
@click.option("--rate", default=5.0, type=NON_NEGATIVE, help="Operations a second, in all.")
@click.option(
    "--concurrency",
    default="1n",
    callback=_parse_concurrency,
    help="Clients; 2n means two for each node.",
)
@click.option(
    "--latency", default=0.0, type=NON_NEGATIVE, help="Mean latency between nodes, in ms."
)
@click.option(
    "--latency-dist",
    default="constant",
    type=click.Choice(list(DISTRIBUTIONS)),
    help="Its distribution.",
)
@click.option(
    "--nemesis",
    default="",
    metavar="FAULTS",
    show_default=False,
    callback=_subset_parser(FAULTS),
    help="Faults: partition.",
)
@click.option(
    "--nemesis-interval",
    default=10.0,
    type=POSITIVE,
    help="Seconds from fault to repair, on average.",
)
@click.option(
    "--topology",
    default="grid",
    type=click.Choice(list(GRAPHS)),
    help="What broadcast nodes are told.",
)
@click.option("--key-count", type=COUNT, help="Keys in use at a time (txn and kafka workloads).")
@click.option("--max-txn-length", default=4, type=COUNT, help="Operations in a transaction.")
@click.option(
    "--max-writes-per-key", type=COUNT, help="Writes to a key before it is replaced by a new one."
)
@click.option(
    "--consistency-models",
    default="strict-serializable",
    callback=_subset_parser(LEVELS),
    metavar="MODELS",
    help="What transactions must satisfy, with commas.",
)
@click.option(
    "--availability",
    callback=_parse_availability,
    help="The share of operations that must succeed, or total.",
)
@click.option("--timeout", type=POSITIVE, help="Seconds that a client waits for an answer.")
@click.option(
    "--recovery", default=10.0, type=NON_NEGATIVE, help="Quiet seconds before the final reads."
)
@click.option("--log-stderr", is_flag=True, help="Show what the nodes write to stderr.")
@click.option("--log-net-send", is_flag=True, help="Show messages as they are sent.")
@click.option("--log-net-recv", is_flag=True, help="Show messages as they are received.")
@click.option(
    "--seed",
    type=int,
    help="For the same operations, delays and faults again (the run is in real time).",
)
@click.option(
    "--store", default="store", type=click.Path(path_type=Path), help="Where results are kept."
)
def test(
    *,
    program: str,
    args: tuple[str, ...],
    node_count: int | None,
    nodes: list[str],
    concurrency: tuple[int, bool],
    latency: float,
    seed: int | None,
    **options: Any,
) -> None:
    """Test a node program, in any language, as Maelstrom does.

    \b
    labkit maelstrom test -w echo --bin ./echo.py --node-count 1 --time-limit 10
    labkit maelstrom test -w broadcast --bin node -- broadcast.js --verbose

    Starts the program once for each node; it reads messages from stdin, writes messages to stdout,
    and logs to stderr. What follows -- is given to it.

    Exits with 0 if the outcome is valid, 1 if it is invalid, 2 if it is unknown, and 3 if the
    programs could not be started or the command makes no sense.
    """  # noqa: D301 (click does not rewrap the paragraph after a real backspace character)
    if node_count is not None:
        nodes = [f"n{number}" for number in range(node_count)]
    client_count, is_per_node = concurrency
    if is_per_node:
        client_count *= len(nodes)
    if seed is None:
        seed = random.SystemRandom().getrandbits(32)
    test_options = Options(
        command=[program, *args],
        nodes=nodes,
        concurrency=client_count,
        latency=latency / 1000,  # The option is in milliseconds.
        seed=seed,
        **options,
    )

    try:
        running_test = run_until_signalled(
            test_options,
            announce=lambda line: click.echo(f"- {line}"),
            echo=lambda line: click.echo(line, err=True),
        )
        result = asyncio.run(running_test)
        click.echo(report(result))
        status = STATUS_BY_VALIDITY[result.valid]
    except LabkitError as error:
        click.echo(f"labkit maelstrom test: {error}", err=True)
        status = BAD_INPUT
    except (KeyboardInterrupt, asyncio.CancelledError):
        click.echo("labkit maelstrom test: interrupted; all node programs were ended", err=True)
        status = INTERRUPTED
    sys.exit(status)
