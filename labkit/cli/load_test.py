"""`labkit load-test`: a service as real processes, under load, while its servers are killed."""

from __future__ import annotations

import json
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import click

from labkit.cli.options import course_option
from labkit.course.load_testing import service as services
from labkit.course.load_testing.result import LoadResult
from labkit.course.load_testing.runner import (
    DEFAULT_RATE,
    DEFAULT_RESTART_DELAY,
    DEFAULT_SECONDS,
    LoadTest,
)
from labkit.course.load_testing.timing import format_duration, latency, percentile
from labkit.display import bundle, markup
from labkit.errors import LabkitError

STDIN = 0  # the file descriptor of standard input
CLEAR_LINE = "\r\x1b[K"
REFRESH_INTERVAL = 0.05  # seconds between two steps of the test, and updates of the status line
STATUS_WINDOW = 1.2  # the status line summarizes the answers of this many recent seconds

PAGE = """
    <!doctype html>
    <html lang="en">
    <meta charset="utf-8">
    <title>{{ title }}</title>
    <meta name="color-scheme" content="light dark">
    <body style="font:15px system-ui,sans-serif;max-width:760px;margin:2em auto;padding:0 1em">
        <h1>{{ title }}</h1>
        {{ chart|safe }}
    </body>
    </html>
"""


@click.command()
@click.argument("service", metavar="LAB")
@course_option
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--seconds",
    type=float,
    default=DEFAULT_SECONDS,
    show_default=True,
    help="How long to send requests.",
)
@click.option(
    "--rate", type=float, default=DEFAULT_RATE, show_default=True, help="Requests per second."
)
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
    default=DEFAULT_RESTART_DELAY,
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
    *,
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
    """  # noqa: D301 (click does not rewrap the paragraph after a real backspace character)
    try:
        program = services.find(service) if file is None else services.from_file(service, file)
        planned_kills = None  # None selects the lab's default kills
        if kills or no_kill:
            planned_kills = [_planned_kill(kill) for kill in kills]
        test = LoadTest(program, planned_kills=planned_kills, **options)

        click.echo(f"{service}: starting {len(program.load.nodes)} processes ...")
        with test:
            result = _run(test)
        click.echo("\n".join(result.sentences()))

        chart = bundle(result)["text/html"]
        out.write_text(markup(PAGE, title=f"{service} under load", chart=chart), "utf-8")
        click.echo(f"The chart is in {out}")
        if history is not None:
            lines = [json.dumps(event) + "\n" for event in result.history.events]
            history.write_text("".join(lines), "utf-8")
    except OSError as error:
        raise click.ClickException(
            f"{error.filename} cannot be written: {error.strerror}"
        ) from None
    except LabkitError as error:
        raise click.ClickException(str(error)) from None


def _planned_kill(text: str) -> tuple[str, float]:
    server, _, seconds = text.partition("@")
    with suppress(ValueError):
        return server, float(seconds)
    raise LabkitError(f"--kill {text}: specify a server and a time, such as leader@5")


def _run(test: LoadTest) -> LoadResult:
    """Run the test until it ends or the user quits, and handle key presses."""
    servers = test.service.load.servers
    victim_of_key = {"l": "leader"} | dict(zip("123456789", servers, strict=False))
    click.echo("  ".join(f"{id}: process {test.processes.pid(id)}" for id in servers))

    with _unbuffered_keyboard(), _catching_interrupts() as interrupted:
        if sys.stdin.isatty():
            leader = ", l for the leader" if test.service.load.role else ""
            click.echo(
                f"Press 1 to {len(servers)} to kill a server{leader}, q to quit; or use kill -9 "
                "yourself."
            )
        key = ""
        while not (test.over or interrupted.is_set() or key == "q"):
            test.step()
            key = _wait_for_key(REFRESH_INTERVAL)
            if key in victim_of_key:
                test.kill(victim_of_key[key])
            if sys.stdout.isatty():
                click.echo(f"{CLEAR_LINE}{status(test)}", nl=False)
        if sys.stdout.isatty():
            click.echo()
    return test.result()


def status(test: LoadTest) -> str:
    """Return a line with recent throughput and latency, the backlog, and the servers' states."""
    now = test.now
    recent_answers = [
        op
        for op in test.result().history
        if op.type == "ok" and (op.end or 0.0) > now - STATUS_WINDOW
    ]
    throughput = len(recent_answers) / STATUS_WINDOW
    if latencies := sorted(map(latency, recent_answers)):
        median = format_duration(percentile(latencies, 0.5))
        p99 = format_duration(percentile(latencies, 0.99))
        percentiles = f"p50 {median:>6}   p99 {p99:>6}"
    else:
        percentiles = "no answers"

    invoked_count = sum(event["type"] == "invoke" for event in test.client_events)
    completed_count = len(test.client_events) - invoked_count
    servers = "  ".join(_server_status(test, id) for id in test.service.load.servers)
    return (
        f"{now:5.1f} s   {throughput:4.0f} answers/s   {percentiles}   "
        f"{invoked_count - completed_count:3} waiting   {servers}"
    )


def _server_status(test: LoadTest, id: str) -> str:
    if id == test.leader:
        return f"{id} leads"
    return id if test.processes.listens(id) else f"{id} ✗"


@contextmanager
def _catching_interrupts() -> Iterator[threading.Event]:
    """Make Ctrl-C set an event instead of raising, so that the test can end in good order."""
    interrupted = threading.Event()
    previous_handler = signal.signal(signal.SIGINT, lambda number, frame: interrupted.set())
    try:
        yield interrupted
    finally:
        signal.signal(signal.SIGINT, previous_handler)


@contextmanager
def _unbuffered_keyboard() -> Iterator[None]:
    """Make a terminal pass on each key at once, without waiting for Enter."""
    if not sys.stdin.isatty():
        yield
        return
    import termios  # Windows has neither module
    import tty

    previous_settings = termios.tcgetattr(STDIN)
    tty.setcbreak(STDIN)
    try:
        yield
    finally:
        termios.tcsetattr(STDIN, termios.TCSADRAIN, previous_settings)


def _wait_for_key(seconds: float) -> str:
    """Return the next key that is pressed, or "" if none is pressed within `seconds`."""
    if not sys.stdin.isatty():
        time.sleep(seconds)
        return ""
    readable, _, _ = select.select([STDIN], [], [], seconds)
    return os.read(STDIN, 1).decode(errors="replace") if readable else ""
