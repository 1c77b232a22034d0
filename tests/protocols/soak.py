"""Runs the reference protocols under many seeds: `python -m tests.protocols.soak [NAME] --seeds N`."""

import sys

import click

from labkit.authoring.soak import report
from tests.harness.suites import PROTOCOLS, protocol_suite


@click.command()
@click.argument("name", required=False, type=click.Choice(PROTOCOLS))
@click.option("--seeds", default=200, show_default=True, type=click.IntRange(min=1), help="Runs of each scenario.")
def main(name: str | None, seeds: int) -> None:
    """Run the scenarios of one reference protocol, or of all. Exits with status 1 if a run fails."""
    passed = True
    for protocol in [name] if name else PROTOCOLS:
        for line, good in report(protocol_suite(protocol), range(seeds)):
            click.echo(line)
            passed &= good
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    main()
