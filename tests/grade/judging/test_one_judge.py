"""The sandbox and `--unsafe` give a program the same result, and `check` agrees on its own runs."""

import json
import re

import pytest
from msgspec.structs import replace

from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import cells
from labkit.grade.grades import Job
from labkit.grade.judging import grader
from labkit.grade.sandboxing.sandbox import NO_SANDBOX
from tests.harness.audit import in_audit
from tests.harness.courses import notebook as kernel
from tests.harness.suites import COURSE, LABS, lab_suite

RUNS = 2  # for each part
KINDS = ("reference", "other design", "first mutant", "second mutant", "global")
SAMPLE = {("bully", "global")}
CASES = [
    (lab, kind) if (lab, kind) in SAMPLE else in_audit(lab, kind) for lab in LABS for kind in KINDS
]


def program(lab, kind):
    suite = lab_suite(lab)
    _, reference = cells.read_sources(COURSE.lab(lab).solved)
    if kind == "reference":
        return reference
    if kind == "other design":
        return str(next(iter(suite.correct.values())))
    if kind == "global":
        on_disk = re.sub(r"self\.disk\b(?!\.sync)", "DISKS.setdefault(self.id, {})", reference)
        start = r"(?m)^( +)(async )?def start\(self\):\n"
        counting = re.sub(start, r"\g<0>\1    DISKS[0] = self.id\n", on_disk)
        return f"DISKS = {{}}\n{counting}"

    # Prefer those that so few runs catch, and then those that lose the fewest parts.
    def rank(mutant):
        is_missed = all(suite.known_seed(mutant, part) >= RUNS for part in mutant.loses)
        return is_missed, len(mutant.loses)

    # A storm of messages exceeds the grader's memory at no fixed moment.
    calm = [mutant for mutant in suite.mutants.values() if "Bounded work" not in str(mutant.loses)]
    mutants = sorted(calm, key=rank)
    return str(mutants[0 if kind == "first mutant" else 1].program)


def notebook_with(lab, source):
    notebook = json.loads(COURSE.lab(lab).notebook.read_bytes())
    given = [cell for cell in notebook["cells"] if cells.role(cell) == "given"]
    answer = {"cell_type": "code", "id": "answer", "metadata": {}, "source": source}
    return notebook | {"cells": [*given, answer]}


def checked(lab, notebook):
    with kernel() as session:
        for cell in notebook["cells"]:
            session.run("".join(cell["source"]))
        call = f"check({lab!r}, seeds={RUNS}, all_parts=True)"
        return session.run(f"from labkit.course import check\n{call}")


@pytest.mark.parametrize(("lab", "kind"), CASES)
def test_the_judges_agree(lab, kind, sandbox, monkeypatch):
    monkeypatch.setenv(RUNS_VARIABLE, str(RUNS))
    notebook = notebook_with(lab, program(lab, kind))
    job = Job(lab, notebook, "secret", RUNS)
    confined, unconfined = (grader.grade(job, place) for place in (sandbox, NO_SANDBOX))

    measured = {"seconds": 0, "cpu": 0, "sandbox": ""}
    assert replace(unconfined.verdict, **measured) == replace(confined.verdict, **measured)
    assert unconfined.evidence == confined.evidence
    if kind in ("reference", "other design"):
        assert confined.verdict.score == confined.verdict.max

    # The grader also makes secret runs, so it may find a failure that `check` cannot.
    for graded, own in zip(confined.verdict.parts, checked(lab, notebook).parts, strict=True):
        has_secret_failure = graded.seed in confined.verdict.seeds
        if not has_secret_failure and graded.status != "skipped":
            assert own.passed == graded.passed, graded.name
