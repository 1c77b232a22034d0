"""A started notebook gets the course's new text, and keeps whatever the student has written."""

import copy
import json

import nbformat
import pytest

from labkit.catalog import cells
from labkit.course.updates.merging import NOTE_TITLE, merge_notebook
from labkit.course.updates.notebooks import text_of, texts_of
from tests.course.updates.handouts import (
    ANSWER,
    GAP,
    SOLVED,
    STUB,
    notebook,
    without_ids_and_metadata,
)
from tests.harness.suites import COURSE

TEXT = "Write a server that counts its calls."
NEW_TEXT = "Write a server that counts all its calls."
GIVEN = "class Call(Message):\n    number: int"
ORIGINAL = {"text": TEXT, "given": GIVEN, "task": STUB}
STOP = f"\n\n    def stop(self):\n{GAP}"
NOTE = "a note"


@pytest.fixture(params=[dict, without_ids_and_metadata], ids=["jupyter", "forgetful editor"])
def editor(request):
    return request.param


@pytest.fixture
def merge(editor):
    def merged_texts(students: dict, courses: dict, original: dict = ORIGINAL) -> list[str]:
        saved = editor(notebook(**students))
        merged = merge_notebook(notebook(**original), saved, notebook(**courses))
        nbformat.validate(merged.notebook)
        texts = [NOTE if NOTE_TITLE in text else text for text in texts_of(merged.notebook)]
        assert texts.count(NOTE) == merged.note_count
        return texts

    return merged_texts


@pytest.mark.parametrize(
    "students",
    [
        pytest.param({"given": GIVEN, "mine": "helper = 1", "task": SOLVED}, id="added"),
        pytest.param({"task": SOLVED}, id="deleted"),
        pytest.param({"given": GIVEN, "task": STUB, "copy": SOLVED}, id="pasted"),
        pytest.param({"task": SOLVED, "given": GIVEN}, id="moved"),
        pytest.param({"given": GIVEN, "top": SOLVED, "task": "Server()"}, id="split"),
    ],
)
def test_the_students_cells_stay_as_they_are_when_the_text_changes(students, merge) -> None:
    merged = merge({"text": TEXT} | students, ORIGINAL | {"text": NEW_TEXT})
    assert merged == [NEW_TEXT, *students.values()]


@pytest.mark.parametrize(
    "change",
    [
        lambda code: code.replace("At boot.", "At every boot."),
        lambda code: code + STOP,
        lambda code: code.replace("(Node):", f"(Node):{STOP}\n"),
    ],
)
def test_a_changed_stub_is_combined_with_the_answer(change, merge) -> None:
    merged = merge(ORIGINAL | {"task": SOLVED}, ORIGINAL | {"task": change(STUB)})
    assert merged == [TEXT, GIVEN, change(SOLVED)]


def test_an_answer_stays_in_its_method_when_another_is_inserted_below(merge) -> None:
    rest = "\n\n    def last(self):\n        first()\n        second()\n        third()"
    merged = merge({"task": SOLVED + rest}, {"task": STUB + STOP + rest}, {"task": STUB + rest})
    assert merged == [SOLVED + STOP + rest]


def test_a_new_line_of_the_stub_never_lands_inside_an_answer(merge) -> None:
    answer = f"{SOLVED}\n\n        self.done = False"
    line = "\n        self.ready()"
    tail = "\n\n    def last(self): ..."
    merged = merge({"task": answer + tail}, {"task": STUB + line + tail}, {"task": STUB + tail})
    assert merged == [answer + line + tail]


def test_fields_that_both_added_to_a_given_message_are_combined(merge) -> None:
    students = ORIGINAL | {"given": f"{GIVEN}\n    mine: int = 0"}
    merged = merge(students, ORIGINAL | {"given": f"{GIVEN}\n    term: int"})
    assert merged[1] == f"{GIVEN}\n    term: int\n    mine: int = 0"


@pytest.mark.parametrize(
    ("answer", "stub"),
    [
        (SOLVED.replace("At boot", "Mine"), STUB.replace("At boot", "New")),
        (SOLVED + STOP.replace(GAP, ANSWER), STUB + STOP),
        (SOLVED, f"{STUB}\n        # Then:\n{GAP}"),
        (f"{STUB}\n{ANSWER}", f"{STUB}\n        self.ready()"),
    ],
    ids=["the same line", "the same new method", "a second gap", "the same place"],
)
def test_a_conflict_leaves_the_answer_runnable_and_adds_a_note(answer, stub, merge) -> None:
    merged = merge(ORIGINAL | {"task": answer}, ORIGINAL | {"task": stub})
    assert merged == [TEXT, GIVEN, answer, NOTE]


def test_a_starter_is_shown_beside_a_half_written_answer_and_not_mixed_into_it(editor) -> None:
    starter = STUB + STOP.replace(GAP, "        self.naive = True")
    students = editor(notebook(task=SOLVED + STOP))
    merged = merge_notebook(notebook(task=STUB + STOP), students, notebook(task=starter))
    answer, note = texts_of(merged.notebook)
    assert answer == SOLVED + STOP and starter in note


def test_a_note_shows_what_the_course_has_changed() -> None:
    original, students, courses = (notebook(task=f"LIMIT = {limit}") for limit in (1, 2, 3))
    merged = merge_notebook(original, students, courses)
    assert "\n-LIMIT = 1\n+LIMIT = 3\n" in texts_of(merged.notebook)[1]


@pytest.mark.parametrize("addition", ["  # mine", "\nMINE = floor(2.5)"], ids=["conflict", "name"])
def test_given_code_that_cannot_be_combined_is_replaced_and_the_students_is_shown(addition) -> None:
    old = "from math import floor\nLIMIT = floor(1.5)"
    courses = notebook(given="LIMIT = 1")
    merged = merge_notebook(notebook(given=old), notebook(given=old + addition), courses)
    given, note = texts_of(merged.notebook)
    assert given == "LIMIT = 1"
    assert old + addition in note and "define it in your answer's cell" in note


def test_both_versions_of_a_conflicting_paragraph_are_shown(merge) -> None:
    merged = merge(ORIGINAL | {"text": f"{TEXT} Why?"}, ORIGINAL | {"text": NEW_TEXT})
    assert merged[:3] == [NEW_TEXT, NOTE, f"{TEXT} Why?"]


def test_a_cell_that_the_course_removes_stays_only_if_it_has_work(merge) -> None:
    assert merge(ORIGINAL | {"task": SOLVED}, {"text": TEXT}) == [TEXT, SOLVED]


def test_a_deleted_cell_returns_when_the_course_corrects_it(merge) -> None:
    assert merge({"task": SOLVED}, ORIGINAL | {"text": NEW_TEXT}) == [NEW_TEXT, SOLVED]


def test_own_cells_follow_a_cell_that_the_course_moves(merge) -> None:
    students = ORIGINAL | {"task": SOLVED, "mine": "print(1)"}
    courses = {"given": GIVEN, "task": STUB, "new": "check()", "text": TEXT}
    assert merge(students, courses) == [GIVEN, SOLVED, "print(1)", "check()", TEXT]


def test_a_stub_that_moves_into_a_new_cell_does_not_hide_the_answer(merge) -> None:
    second_stub = STUB.replace("Server", "Client")
    answer = f"{SOLVED}\n{SOLVED.replace('Server', 'Client')}"
    original = {"task": f"{STUB}\n{second_stub}"}
    merged = merge({"task": answer}, {"task": STUB, "second": second_stub}, original)
    assert [text for text in merged if text != NOTE] == [answer]


@pytest.mark.usefixtures("slow")
def test_every_stock_notebook_keeps_its_answers_when_every_cell_changes(editor) -> None:
    def edited(original: dict, edit) -> dict:
        result = copy.deepcopy(original)
        for cell in result["cells"]:
            cell["source"] = edit(text_of(cell))
        return result

    def answer(text: str) -> str:
        text = text.replace("  # Stage", "  # My stage")  # A starter has no gaps.
        return text.replace(cells.COMMENT, "# mine").replace(cells.RAISE, "return 1")

    def correct(text: str) -> str:
        return f"{text}\n# corrected"

    for entry in COURSE.entries:
        original = json.loads(entry.notebook.read_bytes())
        students = edited(original, answer)
        expected = texts_of(edited(students, correct))
        merged = merge_notebook(original, editor(students), edited(original, correct))
        assert texts_of(merged.notebook) == expected, entry.name
