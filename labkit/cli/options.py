"""The options and the error handling that the course commands share."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click

from labkit.catalog import use_course
from labkit.errors import LabkitError


@contextmanager
def reporting_errors(status: int = 2) -> Iterator[None]:
    """Print a `LabkitError` or an `OSError` as one message, and exit with `status`.

    Also works as a decorator.
    """
    try:
        yield
    except (LabkitError, OSError) as error:
        click.echo(f"{click.get_current_context().command_path}: {error}", err=True)
        sys.exit(status)


def _select_course(context: click.Context, parameter: click.Parameter, folder: Path | None) -> None:
    if folder is not None:
        with reporting_errors():
            use_course(folder)


course_option: Callable[[Any], Any] = click.option(
    "--course",
    type=click.Path(path_type=Path),
    callback=_select_course,
    expose_value=False,
    help="The course's folder.  [default: the nearest one with a course.toml]",
)

out_option: Callable[[Any], Any] = click.option(
    "--out",
    type=click.Path(path_type=Path),
    help="The folder for marks and feedback.  [default: grades/ in the course]",
)

stage_option: Callable[[Any], Any] = click.option(
    "--stage",
    metavar="N",
    type=click.IntRange(1),
    help="A checkpoint: judge only the lab's stages 1 to N.",
)
