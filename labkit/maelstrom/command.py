"""`labkit maelstrom test`: test node programs as Maelstrom does."""

from __future__ import annotations

import asyncio
import random
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import click

from labkit.check.transactions import LEVELS
from labkit.errors import LabkitError
from labkit.maelstrom.nemesis import FAULTS
from labkit.maelstrom.network import DISTRIBUTIONS, is_client
from labkit.maelstrom.options import Options
from labkit.maelstrom.report import report
from labkit.maelstrom.runner import run_until_signalled
from labkit.maelstrom.services import SERVICES
from labkit.maelstrom.topology import GRAPHS
from labkit.maelstrom.workloads import WORKLOADS

VALID = 0
INVALID = 1
UNKNOWN = 2
BAD_INPUT = 3
INTERRUPTED = 130
STATUS = {True: VALID, False: INVALID, None: UNKNOWN}

AMOUNT = click.FloatRange(0)
TIME = click.FloatRange(0, min_open=True)
COUNT = click.IntRange(1)


class _Command(click.Command):
    """A command whose usage errors have the status of bad input; click's own, 2, means that the
    outcome is unknown.
    """

    def make_context(
        self, info_name: str | None, args: list[str], *rest: Any, **options: Any
    ) -> click.Context:
        try:
            return super().make_context(info_name, args, *rest, **options)
        except click.UsageError as error:
            error.show()
            sys.exit(BAD_INPUT)


def _split(text: str) -> tuple[str, ...]:
    return tuple(part.strip() for part in text.split(",") if part.strip())


def _some_of(known: Collection[str]) -> Callable[..., tuple[str, ...]]:
    """Reads an option that takes some of these, with commas between them."""

    def read(ctx: click.Context, param: click.Parameter, text: str) -> tuple[str, ...]:
        for part in _split(text):
            if part not in known:
                raise click.BadParameter(f"{part!r} is not one of {', '.join(known)}.")
        return _split(text)

    return read


def _nodes(ctx: click.Context, param: click.Parameter, text: str) -> list[str]:
    nodes = list(_split(text))
    if not nodes or len(set(nodes)) < len(nodes):
        raise click.BadParameter("give different names with commas between them, such as n1,n2,n3.")
    if any(is_client(node) or node in SERVICES or "/" in node for node in nodes):
        raise click.BadParameter(
            "clients have the names that begin with c, and services have theirs; take n1,n2,n3."
        )
    return nodes


def _concurrency(ctx: click.Context, param: click.Parameter, text: str) -> tuple[int, bool]:
    """The number, and whether it is for each node."""
    number = text.removesuffix("n")
    if not number.isdecimal() or not int(number):
        raise click.BadParameter(
            f"{text!r} is neither a number of clients, nor a number for each node such as 2n."
        )
    return int(number), text != number


def _availability(ctx: click.Context, param: click.Parameter, text: str | None) -> float | None:
    share: Any = "1" if text == "total" else text
    return None if share is None else click.FloatRange(0, 1).convert(share, param, ctx)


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
    callback=_nodes,
    help="The nodes by name, without --node-count.",
)
@click.option("--time-limit", default=60.0, type=AMOUNT, help="Seconds of operations.")
@click.option("--rate", default=5.0, type=AMOUNT, help="Operations a second, in all.")
@click.option(
    "--concurrency",
    default="1n",
    callback=_concurrency,
    help="Clients; 2n means two for each node.",
)
@click.option("--latency", default=0.0, type=AMOUNT, help="Mean latency between nodes, in ms.")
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
    callback=_some_of(FAULTS),
    help="Faults: partition.",
)
@click.option(
    "--nemesis-interval", default=10.0, type=TIME, help="Seconds from fault to repair, on average."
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
    callback=_some_of(LEVELS),
    metavar="MODELS",
    help="What transactions must satisfy, with commas.",
)
@click.option(
    "--availability",
    callback=_availability,
    help="The share of operations that must succeed, or total.",
)
@click.option("--timeout", type=TIME, help="Seconds that a client waits for an answer.")
@click.option("--recovery", default=10.0, type=AMOUNT, help="Quiet seconds before the final reads.")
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
    """
    if node_count is not None:
        nodes = [f"n{number}" for number in range(node_count)]
    clients, for_each_node = concurrency
    chosen = Options(
        command=[program, *args],
        nodes=nodes,
        concurrency=clients * len(nodes) if for_each_node else clients,
        latency=latency / 1000,
        seed=random.SystemRandom().getrandbits(32) if seed is None else seed,
        **options,
    )
    try:
        test = run_until_signalled(
            chosen, lambda line: click.echo(f"- {line}"), lambda line: click.echo(line, err=True)
        )
        result = asyncio.run(test)
        click.echo(report(result))
        status = STATUS[result.valid]
    except LabkitError as error:
        click.echo(f"labkit maelstrom test: {error}", err=True)
        status = BAD_INPUT
    except (KeyboardInterrupt, asyncio.CancelledError):
        click.echo("labkit maelstrom test: interrupted; all node programs were ended", err=True)
        status = INTERRUPTED
    sys.exit(status)
