"""The programs that the concepts are tried with, read once."""

from functools import cache
from pathlib import Path
from typing import Any

from labkit.catalogue import holding

from labkit.authoring.exercise import Part
from labkit.authoring.labs import exercises
from labkit.authoring.mutation import Program, Trial, of_exercise, of_protocol
from labkit.explore import Report, explore

SOLUTIONS = Path(__file__).parents[2] / "solutions"


@cache
def answers(name: str) -> Trial:
    """The answers to the exercise of this name."""
    return of_exercise(SOLUTIONS / f"{name}.ipynb")


@cache
def protocol(concept: str) -> Trial:
    """The reference protocol of the concept in this folder, with its mistakes."""
    return of_protocol(concept)


def tried_exercises() -> list[Trial]:
    return [answers(name) for name in exercises()]


def tried_protocols() -> list[Trial]:
    return [protocol(concept) for concept in holding("scenarios")]


def search(tried: Trial, program: Program, part: str, **options: Any) -> Report:
    """Let the explorer look for a run of this program that breaks a property of the part."""
    found = tried.part(part)
    assert isinstance(found, Part)
    faults = found.faults if found.storm is None else found.storm.kinds or True  # the explorer draws its own storms
    return explore(found.maker(tried.build(program)), found.drive, found.properties, faults=faults, **options)
