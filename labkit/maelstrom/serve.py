"""`labkit maelstrom serve`: run a labkit node as a program that Maelstrom can test.

This command has a module of its own so that a node does not import the checkers when it starts.
"""

from __future__ import annotations

import sys
from pathlib import Path

import click

from labkit.errors import LabkitError
from labkit.transport import stdio

BAD_INPUT = 3
INTERRUPTED = 130


@click.command()
@click.argument("program", metavar="MODULE:CLASS")
@click.option(
    "--data",
    type=click.Path(path_type=Path),
    help="A folder for the node's disk; else it is in memory.",
)
def serve(program: str, data: Path | None) -> None:
    """Run a labkit node as a Maelstrom node, on stdin and stdout.

    PROGRAM is a class that derives from Node, in a module or in a file: mypackage.echo:Echo, or
    echo.py:Echo.
    """
    try:
        status = stdio.serve(program, data)
    except LabkitError as error:
        click.echo(f"labkit maelstrom serve: {error}", err=True)
        status = BAD_INPUT
    except KeyboardInterrupt:
        status = INTERRUPTED
    sys.exit(status)
