"""`labkit start`."""

import os
from pathlib import Path

import click

from labkit.catalog import read_course
from labkit.catalog.importer import VARIABLE
from labkit.cli.options import reporting_errors
from labkit.course import self_study
from labkit.course.generated import Changes
from labkit.course.release import START


@click.command(context_settings={"ignore_unknown_options": True})
@click.argument("arguments", metavar="[DIR] [JUPYTERLAB OPTIONS]", nargs=-1, type=click.UNPROCESSED)
@click.option(
    "--no-lab", is_flag=True, help="Create or update the folder, but do not open JupyterLab."
)
def start(arguments: tuple[str, ...], no_lab: bool) -> None:
    """Copy the course into DIR, and open JupyterLab on its start page.

    Run it again to continue. That updates the checks and the notebooks that you have not changed,
    and never overwrites your work. If DIR is a folder that your instructor handed out, it is opened
    as it is.

    The default for DIR is the handout or copy that you are in, and otherwise labkit-work. Further
    options, such as --port=8890 or --no-browser, go to JupyterLab.
    """
    with reporting_errors():
        if arguments and not arguments[0].startswith("-"):
            folder = Path(arguments[0]).expanduser().resolve()
            lab_options = arguments[1:]
        else:
            folder = self_study.default_folder(Path.cwd())
            lab_options = arguments
        is_new = not (folder / self_study.ORIGIN).exists()
        changes = self_study.prepare(folder)
        title = read_course(folder).title

    if changes is not None and is_new:
        click.echo(f'Copied the course "{title}" into {folder}. Your work is saved there.')
    elif changes is not None:
        _report_update(folder, changes)
    if not no_lab:
        click.echo(f"Opening JupyterLab in {folder}. To stop it, press Ctrl-C twice.")
        _open_lab(folder, lab_options)


def _report_update(folder: Path, changes: Changes) -> None:
    if updated_count := len(changes.written) + len(changes.removed):
        click.echo(f"Updated {updated_count} of the files in {folder}.")
    else:
        click.echo(f"No file in {folder} was replaced.")
    if changes.conflicts:
        click.echo(
            "You have changed these files, so they were kept, although the course has changed "
            "them too:"
        )
        click.echo("\n".join(f"  {name}" for name in changes.conflicts))
        click.echo("To get the course's version of one, rename yours and run `labkit start` again.")


def _open_lab(folder: Path, options: tuple[str, ...]) -> None:
    from jupyterlab.labapp import LabApp

    os.environ.pop(VARIABLE, None)  # so that each kernel uses the course that holds its notebook
    defaults = {
        "ServerApp.root_dir": folder,
        "LabApp.default_url": f"/lab/tree/{START}" if (folder / START).exists() else "/lab",
        "LabApp.app_settings_dir": Path(__file__).with_name("jupyterlab"),
        "ServerApp.log_level": "WARN",
        "ServerApp.allow_root": True,  # a container usually runs as root
    }
    overridden_settings = {option.partition("=")[0].removeprefix("--") for option in options}
    arguments = [
        f"--{name}={value}" for name, value in defaults.items() if name not in overridden_settings
    ]
    LabApp.launch_instance([*arguments, *options])
