"""A notebook's cells read few files, because each access is slow in JupyterLite."""

import json
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.course.files import sealed
from labkit.course.notebook.challenges import challenges_of
from labkit.course.notebook.steps import find_step
from labkit.course.program.definitions import Cell
from labkit.course.program.skipped_cells import needed_names
from tests.harness.challenges import find_challenge


def test_after_one_lookup_the_others_stay_in_that_unit(monkeypatch):
    course = current_course()
    unit = course.unit("retry-storms")
    name = challenges_of(unit)[0].name
    entries = json.loads((unit.folder / "sealed.json").read_bytes())
    find_challenge(name)

    folders = set()
    open_file = Path.open

    def note_and_open(file, *arguments, **options):
        folders.add(file.parent)
        return open_file(file, *arguments, **options)

    monkeypatch.setattr(Path, "open", note_and_open)
    assert find_challenge(name)
    for step in entries["steps"]:
        assert find_step(step) and sealed.step(step).code
    for question in entries["predictions"]:
        assert sealed.prediction_code(question) and sealed.explanation(question)
    assert folders == {course.root, unit.folder}


@pytest.mark.parametrize(
    "source",
    [
        "[f(x) for x in xs]",
        "{f(x) for x in xs}",
        "{x: [y for y in f(x)] for x in xs}",
        "def make(x):\n    class Made:\n        value = f(x, xs)",
    ],
)
def test_local_variables_are_not_looked_for_in_the_notebook(source):
    assert needed_names(Cell.parse("", source)) == {"f", "xs"}
