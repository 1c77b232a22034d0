"""The mutation suites of the stock course's labs and of the reference protocols, each read once."""

import importlib
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

from labkit.authoring.mutation import MutationSuite
from labkit.authoring.parts import Part
from labkit.authoring.variants import Variant
from labkit.catalog import read_course
from labkit.explore import Report, explore

REPOSITORY = Path(__file__).parents[2]
COURSE = read_course(REPOSITORY)
LABS = [lab.name for lab in COURSE.labs]
STAGED_LABS = [lab.name for lab in COURSE.labs if (lab.solved.parent / "stages").is_dir()]
LABS_WITH_STARTER = [lab.name for lab in COURSE.labs if lab.solved.with_name("opening.py").exists()]
PROTOCOLS = sorted(file.stem for file in (REPOSITORY / "tests/protocols/scenarios").glob("*.py"))


def questions_file(lab: str) -> Path:
    """The path of a lab's supervised questions, which not every lab has."""
    return COURSE.lab(lab).solved.with_name("questions.md")


LABS_WITH_QUESTIONS = [lab for lab in LABS if questions_file(lab).exists()]


@cache
def lab_suite(name: str) -> MutationSuite:
    """The lab of this name, with its correct solutions, mutants and cheats."""
    return MutationSuite.of_lab(name)


@cache
def protocol_suite(name: str) -> MutationSuite:
    """A reference protocol with its scenarios and mutants, from the files of this name in
    `tests/protocols`.
    """
    scenarios, mutants = (
        importlib.import_module(f"tests.protocols.{kind}.{name}")
        for kind in ("scenarios", "mutants")
    )
    package = importlib.import_module(f"labkit.protocols.{name.replace('raft_log', 'raft')}")
    names = dict(vars(package))
    if (REPOSITORY / f"tests/protocols/nodes/{name}.py").exists():  # nodes that only tests use
        names |= vars(importlib.import_module(f"tests.protocols.nodes.{name}"))
    names |= vars(scenarios)
    return MutationSuite(
        replace(scenarios.exercise, name=name), mutants=mutants.MUTANTS, names=names
    )


def search(suite: MutationSuite, program: Variant, part: str, **options: Any) -> Report:
    """Let `explore` search a part's scenario for a violation of its rules."""
    scripted_part = suite.part(part)
    assert isinstance(scripted_part, Part)
    experiment = scripted_part.experiment(suite.build(program))
    model = replace(experiment.model, asynchronous=True)
    return explore(experiment.program, experiment.workload, experiment.rules, model, **options)
