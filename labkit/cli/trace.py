"""`labkit trace`: inspect a saved trace, or convert it to another format."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from labkit import Trace
from labkit.engine.data.kinds import EVENTS, EventKind
from labkit.engine.trace.descriptions import describe
from labkit.engine.trace.trace import PICTURE_FORMATS
from labkit.errors import LabkitError
from labkit.view.director import transcript
from labkit.view.reprs import trace_text

BAD_INPUT = 3  # the exit status if a file cannot be read or written


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@click.option(
    "--to",
    "target",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Write the run as a page (.html), a still picture (.svg) or JSON lines (.json).",
)
@click.option("--views", help='With --to run.html: what the page shows, such as "cluster,table".')
@click.option(
    "--at",
    type=click.FloatRange(min=0),
    metavar="S",
    help="Print the state at this virtual time; for a page, the time at which it opens.",
)
@click.option("--story", is_flag=True, help="Print the animation's captions.")
@click.option("--events", is_flag=True, help="Print the events, one per line.")
@click.option("--node", help="With --events: only events at this node.")
@click.option(
    "--kind",
    "kinds",
    multiple=True,
    type=click.Choice(sorted(EVENTS)),
    metavar="KIND",
    help="With --events: only events of this kind. Repeatable.",
)
def trace(
    *,
    file: Path,
    target: Path | None,
    views: str | None,
    at: float | None,
    story: bool,
    events: bool,
    node: str | None,
    kinds: tuple[EventKind, ...],
) -> None:
    """Look at the run that `trace.save("run.json")` wrote to FILE, or write it in another form.

    Exits with 3 if the file is no trace, or cannot be written.
    """
    if (node or kinds) and not events:
        raise click.UsageError("--node and --kind require --events")
    if (target is None or target.suffix.lower() not in PICTURE_FORMATS) and views:
        raise click.UsageError("--views requires --to run.html or --to run.svg")
    try:
        run = Trace.open(file)
        if story:
            click.echo(transcript(run))
        elif target is not None:
            _export_run(run, target, views, at)
        elif events:
            _print_events(run, node, kinds, until=at)
        else:
            click.echo(trace_text(run, at))
    except BrokenPipeError:
        raise  # the output went to a program such as `head`, and click ends quietly
    except LabkitError as error:
        click.echo(f"labkit trace: {error}", err=True)
        sys.exit(BAD_INPUT)
    except OSError as error:
        click.echo(f"labkit trace: {target} cannot be written: {error.strerror or error}", err=True)
        sys.exit(BAD_INPUT)


def _export_run(run: Trace, target: Path, views: str | None, at: float | None) -> None:
    if target.suffix.lower() in PICTURE_FORMATS:
        run.save(target, views=views.split(",") if views else None, at=at)
    else:
        run.save(target)
    click.echo(f"{target}: {len(run)} events, {target.stat().st_size / 1000:.0f} KB")


def _print_events(
    run: Trace, node: str | None, kinds: tuple[EventKind, ...], until: float | None
) -> None:
    clients = dict.fromkeys(event.node for event in run.select("invoke") if event.node)
    ids = [*run.nodes, *clients]
    if node is not None and node not in ids:
        raise LabkitError(
            f"there is no node or client {node!r} in this run; the ids are {', '.join(ids)}"
        )
    for event in run.select(*kinds, node=node):
        if until is None or event.time <= until:
            description = describe(event, run)
            click.echo(f"{event.seq:6}  {event.time:10.6f} s  {event.kind:9}  {description}")
