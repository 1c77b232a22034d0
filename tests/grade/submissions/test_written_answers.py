"""Written answers are read as students save them, change no mark, and reach the staff's page."""

import copy
import json
import zipfile
from pathlib import Path

import pytest
from bs4 import BeautifulSoup

from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import Lab, cells, current_course, use_course, written
from labkit.course.program import source_file
from labkit.course.program.assembly import saved_program
from labkit.course.program.starter import with_checksum
from labkit.course.program.written_answers import MAX_CHARACTERS
from labkit.course.program.written_comments import block
from labkit.grade.grades import MISSING, Grade, Submission, WrittenAnswer, digest_of
from labkit.grade.results.marks import Mark
from labkit.grade.results.written import WRITTEN, written_page
from labkit.grade.submissions.answers import BlankAssignment
from labkit.grade.submissions.attempts import Attempt
from labkit.grade.submissions.collect import collect
from tests.course.updates.handouts import without_ids_and_metadata
from tests.harness.courses import labkit, replace_in
from tests.harness.written_lab import (
    QUESTIONS,
    SECRET,
    answered,
    code,
    new_lab,
    place_of,
    question_cells,
    release,
    solved_copy,
    text,
)

BLANK = written.blank_cell("why-disk")
MARK = written.mark("why-disk")
QUESTION = text(QUESTIONS["why-disk"], "q-why-disk")
QUOTED_CODE = 'Mine has\nclass Replica(Node):\nand calls\ncheck("other")\nat the end.'
HOSTILE = "</div><script>document.title='owned'</script><img src=x> **not bold**"


@pytest.fixture(scope="module")
def shared_lab(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Lab:
    return new_lab(tmp_path_factory.mktemp("written") / "course")


@pytest.fixture
def first(shared_lab: Lab) -> Lab:
    return use_course(shared_lab.root).lab("first")


@pytest.fixture
def hand_in(first: Lab, tmp_path_factory: pytest.TempPathFactory):
    def attempt_with(**files: dict | str) -> Attempt:
        folder = tmp_path_factory.mktemp("ann")
        save(folder, **files)
        return collect([folder], current_course(), lab="first", authors=["ann"]).attempts["ann"]

    return attempt_with


def save(folder: Path, **files: dict | str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        if isinstance(content, str):
            (folder / f"{name}.py").write_bytes(content.encode())
        else:
            (folder / f"{name}.ipynb").write_text(json.dumps(content))


def texts(attempt: Attempt) -> dict[str, str]:
    return {name: answer.text for name, answer in attempt.first.written.items()}


def program(lab: Lab) -> str:
    return "\n\n".join([source_file.header(lab.name), *cells.read_sources(lab.solved)]) + "\n"


def cell(source: str, **fields: object) -> dict:
    return BLANK | {"source": source} | fields


# What stands in place of the first question and its blank cell, and the answer in that.
SAVED_CELLS = {
    "untouched": ([QUESTION, BLANK], ""),
    "emptied": ([QUESTION, cell(" \n")], ""),
    "deleted": ([QUESTION], ""),
    "typed below": ([QUESTION, cell(f"{BLANK['source']}\r\nOne.\r\nTwo.")], "One.\nTwo."),
    "overwritten": ([QUESTION, cell("One.")], "One."),
    "duplicated": ([QUESTION, cell("One."), cell("One.", id="copy")], "One."),
    "duplicated blank": ([QUESTION, BLANK, cell(f"{MARK}\nOne.", id="copy")], "One."),
    "split": ([QUESTION, cell(f"{MARK}\nOne."), text("## Two")], "One.\n\n## Two"),
    "new cell": ([QUESTION, BLANK, text(""), text("One.")], "One."),
    "new code cell": ([QUESTION, BLANK, code("# It is one.")], "It is one."),
    "experiment": ([QUESTION, cell("One."), code("x = 1"), text("My notes")], "One."),
    "raw": ([QUESTION, cell("One.", cell_type="raw")], "One."),
    "code": ([QUESTION, cell("It is one.", cell_type="code")], "It is one."),
    "code that compiles": ([QUESTION, cell("No", cell_type="code")], "No"),
    "comments": ([QUESTION, cell("# written: why-disk\n# One.", cell_type="code")], "One."),
    "in the question": ([QUESTION | {"source": f"{QUESTION['source']}\n\nOne."}, BLANK], "One."),
    "merged": ([cell(f"{QUESTION['source']}\n\n{MARK}\nOne.")], "One."),
    "withdrawn question": ([QUESTION, cell("One."), text("Old?"), written.blank_cell("x")], "One."),
    "half a surrogate": ([QUESTION, cell("One \ud83d")], "One ?"),
}


@pytest.mark.parametrize("editor", [dict, without_ids_and_metadata])
@pytest.mark.parametrize("habit", SAVED_CELLS)
def test_an_answer_is_read_from_a_notebook(habit: str, editor, first: Lab, hand_in) -> None:
    saved_cells, expected = SAVED_CELLS[habit]
    notebook = answered(solved_copy(first), "why-repeat", "Losses.")
    place = place_of(notebook, "why-disk")
    notebook["cells"][place - 1 : place + 1] = copy.deepcopy(saved_cells)
    if editor is not dict and habit == "code that compiles":
        notebook["cells"][place]["source"] = f"{MARK}\nNo"
    answers = texts(hand_in(work=editor(notebook)))
    assert answers == {"why-repeat": "Losses."} | ({"why-disk": expected} if expected else {})


COMMENTS = {
    block("why-disk", "Why?\nwritten: x", ""): "",
    "# written: why-disk\n# One.\n#\n#   Two.": "One.\n\n  Two.",
    "#written:why-disk\r\n#One.\r\n#Two.\r\n": "One.\nTwo.",
    "if True:\n\t## Written : Why_Disk \n\t# One.\n\tpass\n# Other": "One.",
    "# written: why-disk: One,\n# two.": "One,\ntwo.",
    "# written: why-disk\n\n# One.\n\n# Two.\n\n# About x\nx = 1": "One.\n\nTwo.",
    "# written: why-disk\n# One.\n\n# Two.\n# --- Your code": "One.\n\nTwo.",
    "# written: why-disk\n# One.\n# written: why-repeat\n": "One.",
    '# written: why-disk\n"""\nOne.\n\n# Two.\n"""\nx = 1': "One.\n\n# Two.",
    f"# {MARK}\n# \n# One.\n\n# ## System model": "One.",
    "def broken(:\n  'x\n# written: why-disk\n# One.": "One.",
    'x = """\n# written: why-disk\n# No.\n"""': "",
    "# Written: 2027-01-09\n# Author: Ann": "",
    "# written: by both of us\n# in May": "",
}


@pytest.mark.parametrize("comments", COMMENTS)
def test_an_answer_is_read_from_a_source_file(comments: str, first: Lab, hand_in) -> None:
    expected = {"why-disk": COMMENTS[comments]} if COMMENTS[comments] else {}
    assert texts(hand_in(work=program(first) + comments)) == expected


@pytest.mark.parametrize("kind", ["markdown", "raw", "code", "file"])
def test_editing_the_text_changes_nothing_that_is_graded(kind: str, first: Lab, hand_in) -> None:
    digests = set()
    fingerprints = set()
    for answer in ("", "One.", QUOTED_CODE, "A long line of text.\n" * 30_000):
        if kind == "file":
            work = program(first) + block("why-disk", answer[:20], answer)
            saved = source_file.as_notebook(work.encode(), "work.py")
        else:
            work = saved = answered(solved_copy(first), "why-disk", answer) | {"metadata": {}}
            work["cells"][place_of(work, "why-disk")]["cell_type"] = kind
        attempt = hand_in(work=work)
        assert not attempt.first.submission.error
        assert texts(attempt).get("why-disk", "")[:MAX_CHARACTERS] == answer[:MAX_CHARACTERS]
        digests.add(digest_of(attempt.first.notebook))
        checked = saved_program(first, ["Replica"], saved)  # as `submit` judges it
        fingerprints.add((tuple(checked.own), *checked.compile_errors, *checked.notes))
    assert len(digests) == len(fingerprints) == 1
    assert texts(attempt)["why-disk"].endswith("[The original file has 529,999 more characters.]")


def test_a_program_in_a_copy_of_the_cell_is_still_graded(first: Lab, hand_in) -> None:
    notebook = json.loads(first.notebook.read_bytes())
    notebook["cells"].append(cell(cells.read_sources(first.solved)[1], cell_type="code", id="x"))
    graded = hand_in(work=notebook).first.notebook
    assert BlankAssignment(current_course(), "first").is_answered_in(graded)


def test_text_does_not_turn_the_copy_of_an_earlier_lab_into_an_answer(first: Lab, hand_in) -> None:
    copied_code = with_checksum(cells.read_sources(first.solved)[1])
    source = f"{source_file.header('first')}\n{copied_code}\n\n{block('why-disk', 'Why?', 'One.')}"
    graded = hand_in(work=source).first.notebook
    assert not BlankAssignment(current_course(), "first").is_answered_in(graded)


@pytest.mark.parametrize("with_text", ["a", "b", "blank"])
def test_text_does_not_choose_the_file_that_counts(with_text: str, first: Lab, hand_in) -> None:
    files = {"a": solved_copy(first), "b": solved_copy(first)}
    files["blank"] = json.loads(first.notebook.read_bytes())
    answered(files[with_text], "why-disk", QUOTED_CODE)
    attempt = hand_in(**files)
    assert attempt.paths == ["b.ipynb"]
    assert attempt.first.written == {"why-disk": WrittenAnswer(QUOTED_CODE, f"{with_text}.ipynb")}


def test_the_released_answer_is_nobodys_text(first: Lab, hand_in) -> None:
    released = json.loads(first.solved.read_bytes())
    released["metadata"]["labkit"] = {cells.RELEASED_ANSWER: True}
    assert texts(hand_in(work=solved_copy(first), model=released)) == {}


# --- The page


@pytest.mark.usefixtures("sandbox")
def test_grade_writes_the_page_for_the_staff_alone(tmp_path: Path, monkeypatch) -> None:
    first = new_lab(tmp_path / "course")
    monkeypatch.delenv(RUNS_VARIABLE)
    replace_in(first.folder / "checks.py", "runs=200", "runs=2")
    release(first, question_cells(QUESTIONS))
    download = tmp_path / "download"
    blank = json.loads(first.notebook.read_bytes())
    save(download, ann_11_1_first=answered(solved_copy(first), "why-disk", "Ann's reason."))
    save(
        download, bob_12_2_first=program(first), bob_12_3_text=answered(blank, "why-disk", "Bob's.")
    )
    save(download, cy_13_4_first=f"{program(first)}# written: wy-disk\n# Cy's.")
    result = labkit("grade", download, "--lab", "first", "--jobs", 1)
    folder = first.root / "grades" / "first"
    assert f"Written answers: {folder / WRITTEN}" in result.output.replace("\n ", "")

    page = BeautifulSoup((folder / WRITTEN).read_text("utf-8"), "html.parser")
    disk, repeat, strays = page.select("section")
    answers = [each.text for each in disk.select("article .text")]
    assert answers == [f"The {SECRET} of why-disk.", "Ann's reason.", "Bob's."]
    (origin,) = disk.select(".origin")
    assert origin.text.startswith("This text is from bob_12_3_text.ipynb.")
    assert [len(each.select(".failed a")) for each in (disk, repeat)] == [1, 3]
    assert "wy-disk" in strays.text
    assert all((folder / link["href"]).is_file() for link in page.select("section a"))
    with zipfile.ZipFile(folder / "feedback.zip") as archive:
        returned = [archive.read(name) for name in archive.namelist()]
    returned += [file.read_bytes() for file in folder.glob("feedback/*")]
    assert len(returned) == 6
    assert not any(SECRET.encode() in content for content in returned)

    marks = (folder / "grades.csv").read_bytes()
    release(first, [])
    assert "Written answers" not in labkit("grade", download, "--lab", "first", "--jobs", 1).output
    assert not (folder / WRITTEN).exists()
    assert (folder / "grades.csv").read_bytes() == marks


def test_the_page_shows_plain_text_on_a_phone(first: Lab, page, tmp_path: Path) -> None:
    long_name = "x" * 200
    answer = WrittenAnswer(f"{HOSTILE}\n{long_name}", long_name)
    ann = Mark("ann", HOSTILE, "first", Grade(status="ok"), Submission(student="ann", file="a.py"))
    ann.written = {"why-disk": answer}
    damaged = Submission(student="bob", file="b.ipynb", error="it is corrupt")
    bob = Mark("bob", "", "first", Grade(status="unreadable"), damaged)
    cy = Mark("cy", "", "first", Grade(status=MISSING))
    (tmp_path / WRITTEN).write_text(
        written_page(current_course(), "first", [ann, bob, cy]), "utf-8"
    )

    page.set_viewport_size({"width": 390, "height": 700})
    page.goto((tmp_path / WRITTEN).as_uri())
    shown = page.locator("#question-why-disk").inner_text()
    assert answer.text in shown
    assert "the file is unusable: bob" in shown
    assert "Nothing handed in: cy" in shown
    assert page.locator("main img, main script").count() == 0
    widest = "Math.max(...[...document.querySelectorAll('*')].map(each => each.scrollWidth))"
    assert page.evaluate(widest) <= 390
