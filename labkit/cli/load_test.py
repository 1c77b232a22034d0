"""`labkit load-test`: a service as real processes, under load, while its servers are killed."""

from __future__ import annotations

import json
import os
import select
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import click

from labkit.cli.options import course_option
from labkit.course.load_testing import service as services
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.runner import BACK, RATE, SECONDS, LoadTest
from labkit.course.load_testing.timing import brief, latency, percentile
from labkit.display import bundle
from labkit.errors import LabkitError

PAGE = """<!doctype html><html lang="en"><meta charset="utf-8"><title>{title}</title>
<meta name="color-scheme" content="light dark"><body style="font:15px system-ui,sans-serif;
max-width:760px;margin:2em auto;padding:0 1em">
<h1>{title}</h1>{result}</body></html>
"""


@click.command()
@click.argument("service", metavar="LAB")
@course_option
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--seconds", type=float, default=SECONDS, show_default=True, help="How long to send requests."
)
@click.option("--rate", type=float, default=RATE, show_default=True, help="Requests per second.")
@click.option(
    "--kill",
    "kills",
    metavar="WHO@SECONDS",
    multiple=True,
    help="A server to kill and when, such as leader@5 or n3@8. Repeatable.",
)
@click.option(
    "--no-kill", is_flag=True, help="Kill no server automatically; use the keyboard or kill -9."
)
@click.option(
    "--back",
    type=float,
    default=BACK,
    show_default=True,
    help="Seconds until a killed server restarts.",
)
@click.option(
    "--fsync",
    is_flag=True,
    help="Sync every write to disk, as is needed to survive a power failure.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    default="load-test.html",
    show_default=True,
    help="The HTML file for the chart.",
)
@click.option(
    "--history",
    type=click.Path(path_type=Path),
    help="Save the history of requests and replies, for labkit check.",
)
def load_test(
    service: str,
    file: Path | None,
    kills: tuple[str, ...],
    no_kill: bool,
    out: Path,
    history: Path | None,
    **options: Any,
) -> None:
    """Run a service as real processes, under load, and kill its servers.

    FILE is your own notebook or Python file of that lab; without it, our solution runs. A request
    is due at its time, whatever became of those before it, and its latency counts from then. All
    processes end with this command.

    \b
    labkit load-test LAB
    labkit load-test LAB LAB.ipynb --rate 50 --kill leader@5
    """
    try:
        found = services.find(service) if file is None else services.of_file(service, file)
        planned_kills = [_planned_kill(kill) for kill in kills] if kills or no_kill else None
        test = LoadTest(found, planned_kills=planned_kills, **options)
        click.echo(f"{service}: starting {len(found.load.nodes)} processes ...")
        with test:
            result = _run(test)
        click.echo("\n".join(result.sentences()))
        out.write_text(
            PAGE.format(title=f"{service} under load", result=bundle(result)["text/html"]), "utf-8"
        )
        click.echo(f"The chart is in {out}")
        if history is not None:
            history.write_text(
                "".join(json.dumps(event) + "\n" for event in result.history.events), "utf-8"
            )
    except OSError as error:
        raise click.ClickException(
            f"{error.filename} cannot be written: {error.strerror}"
        ) from None
    except LabkitError as error:
        raise click.ClickException(str(error)) from None


def _planned_kill(text: str) -> tuple[str, float]:
    who, _, when = text.partition("@")
    with suppress(ValueError):
        return who, float(when)
    raise LabkitError(f"--kill {text}: specify a server and a time, such as leader@5")


def _run(test: LoadTest) -> LoadResult:
    """Run the test until it ends or the user quits, and handle key presses."""
    servers = test.service.load.servers
    digits = [*"123456789"]
    click.echo("  ".join(f"{id}: process {test.processes.pid(id)}" for id in servers))
    with _keys() as key, _interrupts() as interrupted:
        if sys.stdin.isatty():
            leader = ", l for the leader" if test.service.load.role else ""
            click.echo(
                f"Press 1 to {len(servers)} to kill a server{leader}, q to quit; or use kill -9 "
                "yourself."
            )
        pressed = ""
        while not (test.over or interrupted or pressed == "q"):
            test.step()
            pressed = key(0.05)
            if pressed == "l":
                test.kill("leader")
            if pressed in digits[: len(servers)]:
                test.kill(servers[digits.index(pressed)])
            if sys.stdout.isatty():
                click.echo(f"\r\x1b[K{status(test)}", nl=False)
        if sys.stdout.isatty():
            click.echo()
    return test.result()


def status(test: LoadTest) -> str:
    """A status line: recent throughput and latency, pending requests, and the state of each server."""
    now = test.now
    recent = [op for op in test.result().history if (op.end or 0.0) > now - 1.2 and op.type == "ok"]
    times = sorted(map(latency, recent))
    waiting = len(test.asked) - 2 * sum(event["type"] != "invoke" for event in test.asked)
    numbers = (
        f"p50 {brief(percentile(times, 0.5)):>6}   p99 {brief(percentile(times, 0.99)):>6}"
        if times
        else "no answers"
    )
    leader = test.leader
    servers = "  ".join(
        f"{id} leads" if id == leader else id if test.processes.listens(id) else f"{id} ✗"
        for id in test.service.load.servers
    )
    return (
        f"{now:5.1f} s   {len(recent) / 1.2:4.0f} answers/s   {numbers}   {waiting:3} waiting   "
        f"{servers}"
    )


@contextmanager
def _interrupts() -> Iterator[list[int]]:
    """A list that is empty until somebody presses Ctrl-C."""
    found: list[int] = []
    before = signal.signal(signal.SIGINT, lambda number, _: found.append(number))
    try:
        yield found
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def _keys() -> Iterator[Callable[[float], str]]:
    """Yield a function that waits some seconds for a key and returns it, or "". Restores the
    terminal afterwards.
    """
    if not sys.stdin.isatty():
        yield lambda seconds: str(*select.select([], [], [], seconds)[0])
        return
    import termios
    import tty

    before = termios.tcgetattr(0)
    tty.setcbreak(0)
    try:
        yield (
            lambda seconds: (
                os.read(0, 1).decode(errors="replace")
                if select.select([0], [], [], seconds)[0]
                else ""
            )
        )
    finally:
        termios.tcsetattr(0, termios.TCSADRAIN, before)
