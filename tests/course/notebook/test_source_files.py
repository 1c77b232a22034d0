"""`labkit check LAB [FILE]`: a lab in a source file has the track and the records of a notebook."""

import os
import re
import runpy
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import click
import nbformat
import pytest
from bs4 import BeautifulSoup
from nbformat.v4 import new_code_cell, new_markdown_cell

from labkit import LabkitError
from labkit.authoring.labs import load
from labkit.catalog import Lab, cells, import_file
from labkit.course import check
from labkit.course.files.sealed import rendered
from labkit.course.files.stage_texts import read_stage_texts
from labkit.course.notebook import kept_code, terminal
from labkit.course.notebook.judging import Judging
from labkit.course.program import source_file
from labkit.course.program.assembly import read_notebook, saved_program
from labkit.explore.runs.repeatability import HASH_SEED
from labkit.grade.submissions.answers import BlankAssignment
from tests.harness.audit import every_nth
from tests.harness.courses import labkit, replace_in
from tests.harness.staged_lab import (
    CLASSES,
    GIVEN,
    Student,
    class_source,
    new_student,
    recorded_shares,
    write_lab,
)
from tests.harness.suites import COURSE

FILE = Path("my-code", "first.py")


@pytest.fixture(scope="module")
def lab(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Lab:
    return write_lab(tmp_path_factory.mktemp("staged") / "course")


@pytest.fixture(autouse=True)
def _in_this_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONHASHSEED", HASH_SEED)
    monkeypatch.setattr(sys, "path", list(sys.path))


@pytest.fixture
def student(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> Iterator[Student]:
    monkeypatch.chdir(lab.root)
    blank_notebook = lab.notebook.read_bytes()
    with new_student(lab) as new:
        yield new
    lab.notebook.write_bytes(blank_notebook)


def write(*bugs: str, file: Path = FILE) -> Path:
    file.parent.mkdir(exist_ok=True)
    classes = [class_source(name, bugs) for name in CLASSES]
    file.write_text("\n\n".join([source_file.header("first"), GIVEN, *classes]) + "\n")
    return file


def test_the_starter_is_written_once_and_erases_no_points(student: Student) -> None:
    student.write()
    student.check()
    shares = recorded_shares()

    result = labkit("check", "first")
    assert result.exit_code == 1 and "It contains the starter" in result.output
    assert recorded_shares() == shares and set(shares.values()) == {1}
    FILE.write_text("mine = (")
    assert labkit("check", "first").exit_code == 2 and FILE.read_text() == "mine = ("


def test_the_file_begins_with_the_work_in_the_saved_notebook(student: Student) -> None:
    student.write("safe wrong")
    student.save()
    result = labkit("check", "first")
    assert "your code from exercises/first/first.ipynb" in result.output
    assert "the bug is safe wrong" in result.output
    assert runpy.run_path(str(FILE))["Server"]


def test_a_failure_has_its_task_and_a_page_and_a_pass_is_recorded_and_kept(student) -> None:
    write("safe wrong")
    result = labkit("check", "first")
    assert result.exit_code == 1 and "This is task 2" in result.output
    assert "`labkit check first my-code/first.py --stage 3`" in result.output
    page = kept_code.folder(student.lab) / terminal.PAGE
    assert page.resolve().as_uri() in result.output
    for text in ("he bug is safe wrong", "This is hint 2", 'id="Stage-4:-Four"'):
        assert text in page.read_text("utf-8")

    FILE.write_text(f"{write().read_text()}\nif __name__ == '__main__':\n    print(Server)\n")
    assert labkit("check", "first").exit_code == 0
    assert set(recorded_shares().values()) == {1}
    *_, kept_file = sorted(page.parent.glob("kept-*"))
    assert kept_file.read_bytes() == FILE.read_bytes()
    assert labkit("check", "first", kept_file, "--submit").exit_code == 0


@pytest.mark.parametrize("options", ["--stage 3", "--all-parts", "--submit"])
def test_a_failure_is_printed_before_the_other_parts_are_judged(student, monkeypatch, options):
    write("polite wrong")
    log = import_file(student.lab, "checks").RUNS = []
    monkeypatch.setattr(click, "echo", log.append)
    result = labkit("check", "first", *options.split())
    assert "Violated: Wrong: the bug is polite wrong" in result.output

    first_text = next(text for text in log if "the bug is polite wrong" in text)
    later_entries = log[log.index(first_text) + 1 :]
    assert {"lean", "steady"} & set(later_entries)
    evidence = next(line for line in first_text.splitlines() if "n1" in line)
    assert not any(evidence in text for text in later_entries)


def test_workers_begin_the_adversary_while_a_missed_cost_is_traced(student: Student) -> None:
    write("quiet costly")
    with patch.object(Judging, "run_ahead") as run_ahead:
        result = labkit("check", "first")
    run_ahead.assert_called_once_with(["adversary"])
    assert "Violated: Costly" in result.output


@pytest.mark.parametrize("bugs", [(), ("safe wrong",), ("lean costly", "quiet wrong")])
@pytest.mark.parametrize(
    "options", ["", "--stage 3", "--all-parts", "--part safe", "--seed 1", "--seeds 2", "--submit"]
)
def test_no_message_speaks_of_cells_or_calls(bugs, options: str, student: Student) -> None:
    write(*bugs)
    labkit("check", "first")  # The second check also notes that the code is unchanged.
    result = labkit("check", "first", *options.split())
    assert result.exit_code in (0, 1)
    output = result.output.replace(str(student.lab.root), "")
    assert not [word for word in ("cell", "notebook", "check(", "=True", "why(") if word in output]


def test_a_file_of_another_lab_is_refused(student: Student) -> None:
    replace_in(write(), "lab: first", "lab: second")
    result = labkit("check", "first")
    assert result.exit_code == 2 and "`# labkit lab: first`" in result.output


def test_an_assertion_fails_with_the_report(student: Student, capsys) -> None:
    assert check("first", write())
    with pytest.raises(AssertionError):
        assert check("first", write("safe wrong"))
    assert "the bug is safe wrong" in capsys.readouterr().err


def test_a_script_that_checks_itself_is_assembled_as_the_grader_would(student: Student) -> None:
    FILE.parent.mkdir()
    FILE.write_text(
        f"{GIVEN}\nfrom labkit.protocols.raft import Raft as Server\ncheck('first', part='lean')"
    )
    with pytest.raises(LabkitError, match=r"imports labkit\.protocols\.raft"):
        runpy.run_path(str(FILE))


@pytest.mark.parametrize(
    ("kept_bugs", "file"),
    [((), "my-code/first/kept-1-"), (("lean rare", "safe rare"), "exercises/first/first.ipynb")],
)
def test_submit_names_kept_code_only_if_it_still_earns_more(kept_bugs, file, student) -> None:
    student.write(*kept_bugs)
    student.check()
    student.write("quiet wrong")
    student.save()
    result = student.submit()
    first_notice = [*result.texts("warning"), *result.texts("note")][0]
    assert first_notice.lower().startswith(f"hand in the file {file}")
    assert result.score == sum(recorded_shares().values()) * 2  # They remain the notebook's.


def test_submit_of_a_fresh_starter_names_the_kept_code(student: Student) -> None:
    student.write()
    student.check()
    output = labkit("check", "first", "--submit").output
    assert "Hand in the file my-code/first/kept-1-" in " ".join(output.split())


def test_submit_shows_no_ticks_of_the_kept_code(student: Student) -> None:
    student.write()
    student.check()
    student.write("safe wrong")
    student.save()
    student.submit()
    screens = [card.html for card, _ in student.outputs]
    first = next(index for index, html in enumerate(screens) if "your earlier code" in html)
    assert "✓" in "".join(screens[:first]) and "✓" not in "".join(screens[first:])


@pytest.mark.usefixtures("subprocesses")
def test_the_command_restarts_itself_with_the_graders_hash_seed(student: Student) -> None:
    replace_in(write("safe wrong"), "class Server", "SALT = print(hash('a'))\n\nclass Server")
    replace_in(FILE, "self.bugs =", "self.salt = SALT\n        self.bugs =")

    def run(*arguments: str, seed: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        command = [sys.executable, *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    process = run("-m", "labkit", "check", "first", seed="7")
    assert process.returncode == 1, process.stderr
    assert process.stdout.startswith(run("-c", "print(hash('a'))", seed=HASH_SEED).stdout)


# --- The stock labs


def text_of(lab: Lab) -> str:
    return "\n".join(cells.texts(lab.notebook, "markdown"))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("stock_lab", every_nth(4, COURSE.labs), ids=lambda lab: lab.name)
def test_a_stock_labs_file_is_blank_at_first_and_can_hold_the_reference(stock_lab: Lab) -> None:
    names = load(stock_lab.name).nodes
    blank = BlankAssignment(COURSE, stock_lab.name)
    if not stock_lab.builds_on:
        file = kept_code.working_file(stock_lab)
        terminal.create_source_file(stock_lab, file)
        starter = source_file.as_notebook(file.read_bytes(), "file")
        assert not blank.is_changed_in(starter)
        assert not saved_program(stock_lab, names, starter).missing
        assert 'id="Hand-it-in"' in terminal.write_page(stock_lab, FILE, "").read_text("utf-8")

    code_cells = cells.read_cells(stock_lab.solved, "code")
    reference = "\n\n".join(cells.source_of(cell) for cell in code_cells if cells.solved_role(cell))
    answer = source_file.as_notebook(reference.encode(), "file")
    solved = saved_program(stock_lab, names, read_notebook(stock_lab.solved.read_bytes()))
    assert blank.is_answered_in(answer)
    assert saved_program(stock_lab, names, answer).digest == solved.digest


@pytest.mark.usefixtures("slow")
def test_a_lab_continues_the_file_that_was_saved_last() -> None:
    election = COURSE.lab("raft-election")
    result = labkit("check", "raft-log")
    assert result.exit_code == 2 and "run `labkit check raft-election`" in result.output

    file = kept_code.working_file(election)
    terminal.create_source_file(election, file)
    replace_in(file, "0.150, 0.300", "0.151, 0.300")
    result = labkit("check", "raft-log")
    assert result.exit_code == 1 and f"from {file.resolve()}" in result.output
    continued = kept_code.working_file(COURSE.lab("raft-log")).read_text("utf-8")
    assert "0.151" in continued and continued.count("# labkit lab:") == 1
    saved = source_file.as_notebook(continued.encode(), "file")
    assert not BlankAssignment(COURSE, "raft-log").is_answered_in(saved)


def test_a_file_is_checked_in_its_own_course_from_any_folder(
    student: Student, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = write().resolve()
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("LABKIT_COURSE", raising=False)
    assert labkit("check", "first", file).exit_code == 0


def new_file(lab: Lab) -> Path:
    """Create a lab's file. One that continues another lab begins with that lab's reference."""
    for earlier_lab in map(COURSE.lab, lab.builds_on):
        earlier_file = kept_code.working_file(earlier_lab)
        earlier_file.parent.mkdir(parents=True, exist_ok=True)
        earlier_file.write_text("\n\n".join(cells.read_sources(earlier_lab.solved)), "utf-8")
    file = kept_code.working_file(lab)
    terminal.create_source_file(lab, file)
    return file


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("stock_lab", every_nth(4, COURSE.labs), ids=lambda lab: lab.name)
def test_a_stock_labs_file_runs_as_a_script_and_is_untouched(stock_lab: Lab, capsys) -> None:
    file = new_file(stock_lab)
    runpy.run_path(str(file), run_name="__main__")
    assert (" nodes at " in capsys.readouterr().out) == ("## Watch it" in text_of(stock_lab))

    source = file.read_text("utf-8")
    # This process has found the course already, and a new one must do so first.
    before, course_import, _ = source.partition("from exercises")
    assert not course_import or "labkit.course" in before
    versions = [source, source.replace("seed=1", "seed=2"), source.replace("\n", "\r\n")]
    if not stock_lab.builds_on:
        own_code = source.partition("# --- Your code")[2]
        assert not re.search(r"@on\(.*\n.*\(self, msg,", own_code), "a handler's msg has no type"
        versions.append(source.replace(own_code, re.sub(r"msg: [\w| ]+,", "msg,", own_code)))
    blank = BlankAssignment(COURSE, stock_lab.name)
    for version in versions:
        assert not blank.is_answered_in(source_file.as_notebook(version.encode(), "file"))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("stock_lab", every_nth(4, COURSE.labs), ids=lambda lab: lab.name)
def test_a_stock_labs_page_has_nothing_about_cells_and_no_dead_link(stock_lab: Lab) -> None:
    hints = "".join(hint for text in read_stage_texts(stock_lab).values() for _, hint in text.hints)
    page = terminal.write_page(stock_lab, FILE, rendered(hints))
    text = BeautifulSoup(page.read_bytes(), "html.parser").get_text()
    assert not re.findall(
        r".*(?:\bcells?\b|Shift\+|notebook|Jupyter|debug\(|check\(|Start page).*", text
    )
    assert text.count("Lab: ") == 1
    assert ("A new file ends with" in text) == ("## Watch it" in text_of(stock_lab))

    for file in page.parent.glob("*.html"):
        document = BeautifulSoup(file.read_bytes(), "html.parser")
        addresses = {str(link["href"]) for link in document.select("a[href]:not([href^=http])")}
        pages = {other.name for other in page.parent.glob("*.html")}
        assert addresses <= pages | {f"#{each['id']}" for each in document.select("[id]")}
        for address in ("node-reference.html", "#Watch-it"):
            is_linked = address.removesuffix("html") in text_of(stock_lab)
            assert file != page or (address in addresses) == is_linked


@pytest.mark.usefixtures("slow")
def test_the_first_check_begins_with_the_labs_subject_and_is_not_stuck_yet() -> None:
    output = labkit("check", "mapreduce").output
    assert output.startswith("Lab: MapReduce\n\nA text is too large") and "Stuck?" not in output
    page = (kept_code.folder(COURSE.lab("mapreduce")) / terminal.PAGE).read_text("utf-8")
    assert page.index("A text is too large") < page.index("Your task")
    assert 'href="when-a-check-fails.html"' in page and "assumes a notebook" not in page


@pytest.mark.parametrize("code", ["cluster = (", "%time Server", "# nothing"])
def test_a_file_compiles_whatever_the_learner_wrote_under_watch_it(code, student: Student) -> None:
    notebook = cells.read(student.lab.notebook)
    notebook.cells += [new_markdown_cell("## Watch it"), new_code_cell(code)]
    nbformat.write(notebook, student.lab.notebook)
    terminal.create_source_file(student.lab, FILE)
    compile(FILE.read_text("utf-8"), FILE, "exec")


def test_the_pages_commands_work_in_the_folder_of_the_check(student, monkeypatch) -> None:
    root = student.lab.root
    monkeypatch.chdir(root.parent)
    monkeypatch.setenv("PATH", "")
    page = terminal.write_page(student.lab, root / FILE, "").read_text("utf-8")
    assert f" {root.name}/my-code/first.py</code>" in page
    assert f"{Path(sys.executable).with_name('labkit')} check first --submit" in page

    page = terminal.write_page(student.lab, root / "a b.py", "").read_text("utf-8")
    text = BeautifulSoup(page, "html.parser").text
    assert f"check first '{root.name}/a b.py' --submit" in text and "first.py" not in text


def test_a_kept_file_is_in_the_encoding_that_it_declares(student: Student) -> None:
    source = write().read_text().replace(source_file.header("first"), "# coding: cp1252\n# café")
    FILE.write_bytes(source.encode("cp1252"))
    assert labkit("check", "first").exit_code == 0
    (kept_file,) = kept_code.folder(student.lab).glob("kept-*")
    assert kept_file.read_bytes().startswith(FILE.read_bytes())
    assert source_file.lab_in(kept_file.read_text("cp1252")) == "first"


@pytest.mark.usefixtures("subprocesses")
def test_a_script_in_my_code_finds_its_course_from_any_folder(student, monkeypatch) -> None:
    script = student.lab.root / "my-code" / "jobs.py"
    script.parent.mkdir(exist_ok=True)
    script.write_text("import labkit.course\nimport exercises.first")
    monkeypatch.delenv("LABKIT_COURSE", raising=False)
    subprocess.run([sys.executable, script], cwd=script.anchor, check=True)


def test_the_main_block_does_not_replace_the_class_that_the_learner_edits(student: Student) -> None:
    notebook = cells.read(student.lab.notebook)
    code = "class Server(Node):\n    is_older = True\n\nprint(Server)"
    notebook.cells += [new_markdown_cell("## Watch it"), new_code_cell(code)]
    nbformat.write(notebook, student.lab.notebook)
    terminal.create_source_file(student.lab, FILE)
    _, main_block = FILE.read_text("utf-8").split("if __name__")
    assert "print(Server)" in main_block and "is_older" not in main_block
