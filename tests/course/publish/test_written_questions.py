"""A written question's model answer reaches no student, and an update keeps their own answer."""

import base64
import io
import json
import sys
import zipfile
from pathlib import Path

import nbformat
import pytest

from labkit.catalog import CourseError, Lab, cells, use_course, written
from labkit.course.files.stage_texts import stages_json
from labkit.course.files.versions import lab_version
from labkit.course.notebook import kept_code
from labkit.course.program.written_answers import Questionnaire
from labkit.course.publish import handout
from labkit.course.publish.markers import refuse_ignored_markers, secret_marker
from labkit.course.updates.merging import merge_notebook
from labkit.course.updates.notebooks import texts_of
from labkit.explore.runs.repeatability import HASH_SEED
from tests.course.updates.handouts import without_ids_and_metadata
from tests.harness.courses import labkit, replace_in, snapshot
from tests.harness.suites import COURSE
from tests.harness.written_lab import (
    QUESTIONS,
    SECRET,
    answered,
    code,
    new_lab,
    question_cells,
    release,
    solved_copy,
    text,
)

MARK = "<!-- written: why -->"
IMAGE = base64.b64encode(b"a picture of the answer").decode()


@pytest.fixture
def first(slow: None, tmp_path: Path) -> Lab:
    return new_lab(tmp_path / "course")


def leaks(files: dict) -> list[str]:
    """The files that hold a model answer, also inside zips and wheels."""
    names = []
    for name, content in files.items():
        if str(name).endswith((".zip", ".whl")):
            with zipfile.ZipFile(io.BytesIO(content)) as archive:
                names += leaks({each: archive.read(each) for each in archive.namelist()})
        elif SECRET.encode() in content or IMAGE.encode() in content:
            names.append(str(name))
    return names


def notebook_of(*all_cells: dict) -> nbformat.NotebookNode:
    return nbformat.from_dict({"cells": list(all_cells), "metadata": {}})


@pytest.mark.usefixtures("subprocesses")
def test_nothing_of_a_model_answer_is_handed_out(first: Lab, tmp_path: Path) -> None:
    model = text(
        f"\n<!--Written:  Why_Not-->\n# {SECRET}\n**Solution:** {{{{x}}}} ![](attachment:a.png)",
        "q-model",
        attachments={"a.png": {"image/png": IMAGE}},
        metadata={"tags": [SECRET], "nbgrader": {"solution": True, "grade_id": SECRET}},
    )
    notebook = release(first, [text("Why not?", "q-1"), model])
    nbformat.validate(notebook)
    assert written.blank_cell("why-not")["source"] in texts_of(notebook)

    zips = [tmp_path / "handout.zip", tmp_path / "autograder.zip"]
    for command in (("release", "--handout"), ("export", "gradescope", "first", "--out")):
        result = labkit(*command, zips[command[0] == "export"])
        assert result.exit_code == 0, result.output
    files = snapshot(first.root) | {file: file.read_bytes() for file in zips}
    assert leaks(files) == [str(first.solved)]


def test_only_a_released_answer_has_the_model_answers(first: Lab) -> None:
    model = text(f"{MARK}\n{SECRET}", "q-1", attachments={"a.png": {"image/png": IMAGE}})
    release(first, [model])
    assert labkit("lab", "new", "second").exit_code == 0
    toml = first.root / "course.toml"
    replace_in(toml, 'name = "second"', 'name = "second"\nbuilds_on = ["first"]')
    files = handout.build(use_course(first.root), self_study=True, hide_answers=True)
    assert ".solutions/labs/first/first.ipynb" in files
    assert leaks(files) == []

    replace_in(toml, "\nreleased = false", "\nreleased = true")
    files = handout.build(use_course(first.root))
    assert leaks(files) == ["solutions/labs/first/first.ipynb"]
    assert SECRET.encode() in files["solutions/labs/first/first.ipynb"]


def test_a_copy_of_a_model_answer_is_not_included() -> None:
    assert MARK in secret_marker(json.dumps({"cells": [text(f"{MARK}\n42")]}).encode())
    assert not secret_marker(json.dumps({"cells": [written.blank_cell("why")]}).encode())


def test_the_task_of_a_stage_has_no_placeholder() -> None:
    notebook = notebook_of(text("## Stage 1: x\n**Do it.** Why?"), written.blank_cell("why"))
    texts = json.loads(stages_json(notebook, ["Stage 1: x"], []))
    assert texts["Stage 1: x"]["task"] == "**Do it.** Why?"


@pytest.mark.parametrize(
    ("wrong_cells", "cause"),
    [
        ([text(MARK, "a"), text("<!-- written: WHY -->", "b")], "'a' already answers"),
        ([text("<!-- written -->\n42")], "needs a name"),
        ([text("<!-- written: -->\n42")], "needs a name"),
        ([text("<!-- written: why not? -->\n42")], "needs a name"),
        ([text("<!-- written: 1 -->\n42")], "begins with a letter"),
        ([text(f"<!-- written: {'a' * 41} -->\n42")], "up to 40"),
        ([text("<!-- written answer: why -->\n42")], "written: why-majority"),
        ([text(f"Why?\n{MARK}\n42")], "a Markdown cell of its own"),
        ([text(f"{MARK}\n42\n<!-- written: how -->\n43")], "several written questions"),
        ([text("# written: why\n42")], "as its first line"),
        ([text("42", metadata={"tags": ["written:why"]})], "not marked there"),
        ([text("42", metadata={"labkit": {"written": "why"}})], "not marked there"),
        ([code(f"{MARK}\n42")], "not a Markdown cell"),
        ([code("# written: why\n# 42")], "not a Markdown cell"),
        ([text(f"{MARK}\n42", cell_type="raw")], "not a Markdown cell"),
    ],
)
def test_a_mark_without_effect_is_refused(wrong_cells: list, cause: str) -> None:
    with pytest.raises(CourseError, match=cause):
        refuse_ignored_markers(COURSE.labs[0], notebook_of(*wrong_cells))


def test_a_unit_has_no_written_questions_but_remarks_are_allowed() -> None:
    with pytest.raises(CourseError, match="a unit is handed in without its text"):
        refuse_ignored_markers(COURSE.units[0], notebook_of(text(f"{MARK}\n42")))
    remarks = notebook_of(
        text(f"<!-- written in May -->\nKeep the line `{MARK}`.\n## Written questions"),
        code("# Written: 2027-01-09\n# written: once for each term\nwritten: int = 0"),
    )
    for owner in (COURSE.labs[0], COURSE.units[0]):
        refuse_ignored_markers(owner, remarks)


def test_questions_and_model_answers_keep_the_labs_version(first: Lab) -> None:
    versions = set()
    generated_code = set()
    for new_cells in (
        [],
        question_cells(QUESTIONS),
        question_cells({"why-disk": "Reworded?"}),
        question_cells(QUESTIONS, model="other\n```python\nimport os\n```"),
        [text(MARK, "q-1")],
    ):
        release(first, new_cells)
        versions.add(lab_version(use_course(first.root), first))
        names = ("given.py", "starter.txt", "examples.txt")
        generated_code.add(tuple((first.folder / name).read_text() for name in names))
    assert len(versions) == len(generated_code) == 1


# --- Updates


def handed_out(questions: dict[str, str]) -> dict:
    all_cells = [text("# The lab", "title")]
    for name, question in questions.items():
        all_cells += [text(question, f"q-{name}"), written.blank_cell(name)]
    all_cells.append(text("## Hand it in", "end"))
    return {"cells": all_cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


CHANGES = {
    "reworded": QUESTIONS | {"why-disk": "Something else entirely."},
    "added": {"why-not": "Why does a replica not forget its number?"} | QUESTIONS,
    "removed": {"why-repeat": QUESTIONS["why-repeat"]},
    "replaced": {"why-not": QUESTIONS["why-disk"], "why-repeat": QUESTIONS["why-repeat"]},
    "reordered": dict(reversed(QUESTIONS.items())),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("habit", ["keeps the mark", "overwrites it", "forgetful editor"])
@pytest.mark.parametrize("knows_original", [True, False])
def test_an_update_keeps_each_answer_under_its_name(change, habit, knows_original, tmp_path):
    answers = {"why-disk": "Write less.", "why-repeat": "Your answer may be lost."}
    students = handed_out(QUESTIONS)
    for name, answer in answers.items():
        blank = "" if habit == "overwrites it" else written.blank_cell(name)["source"]
        answered(students, name, f"{blank}\n{answer}")
    if habit == "forgetful editor":
        students = without_ids_and_metadata(students)
    courses = handed_out(CHANGES[change])

    merged = merge_notebook(handed_out(QUESTIONS) if knows_original else None, students, courses)
    nbformat.validate(merged.notebook)
    names = [name for cell in merged.notebook["cells"] if (name := written.name_of(cell))]
    assert sorted(names) == sorted({*answers, *CHANGES[change]})
    own_texts = {
        written.name_of(cell): written.own_text(cells.source_of(cell))
        for cell in merged.notebook["cells"]
    }
    assert {name: own_texts[name] for name in answers} == answers
    if knows_original:
        assert merged.note_count == 0
        (tmp_path / "lab.ipynb").write_text(json.dumps(courses))
        assert Questionnaire([tmp_path / "lab.ipynb"]).answers_in(merged.notebook) == answers


def test_an_update_removes_a_withdrawn_question_that_has_no_answer() -> None:
    courses = handed_out(CHANGES["removed"])
    merged = merge_notebook(handed_out(QUESTIONS), handed_out(QUESTIONS), courses)
    assert texts_of(merged.notebook) == texts_of(courses)


# --- In a terminal


def test_a_new_source_file_asks_the_questions_and_has_the_saved_answers(first, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", HASH_SEED)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.chdir(first.root)
    answer = "Crashes.\n\n%% of them lose data."
    first.notebook.write_text(json.dumps(answered(solved_copy(first), "why-disk", answer)))

    result = labkit("check", "first", "--submit")
    assert result.exit_code == 0, result.output
    output = " ".join(result.output.split())
    assert "no answer to the written question `why-repeat`" in output
    assert "why-disk" not in output
    source = kept_code.working_file(first).read_text("utf-8")
    assert "# written: why-disk\n# Crashes.\n#\n#  %% of them lose data.\n" in source
    assert source.endswith(
        f"# > {QUESTIONS['why-repeat']}\n# written: why-repeat\n# {written.PLACEHOLDER}\n"
    )
    assert "# written: why-repeat" in (kept_code.folder(first) / "check.html").read_text("utf-8")
