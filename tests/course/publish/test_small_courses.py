"""Any stock lab or unit makes a course by itself, and its zip is all that a student needs."""

import json
import re
import shutil
import zipfile
from pathlib import Path

import pytest

from labkit.catalog import Course, Lab, Unit, cells, read_course, use_course
from labkit.course.files.dependencies import order_problems
from labkit.course.files.manifest import read_manifest
from labkit.course.files.versions import lab_version
from labkit.course.notebook.hand_in import submit_units
from labkit.course.notebook.unit_work import Participation, judge_unit, run_task
from labkit.course.program.definitions import Cell
from labkit.course.publish.scaffold import new_course
from labkit.course.publish.selection import file_for_entries
from labkit.course.publish.text import CourseText
from tests.harness import term
from tests.harness.audit import sampled
from tests.harness.courses import labkit, replace_in
from tests.harness.leaks import leaks
from tests.harness.suites import COURSE

ALONE = [
    *(f"--unit {unit.name}" for unit in COURSE.units),
    *(f"--lab {lab.name}" for lab in COURSE.labs),
]
COMBINED = [
    "--lab raft-log --unit raft-log",
    "--lab bully --lab fenced-lock --unit elections-and-leases",
    "--unit paxos --unit welcome --lab sharded-store --lab choose --lab choose",
]
# Words that send the reader to another notebook, unless they are a link or say that it is absent.
REFERENCE = re.compile(
    r"\b(the (previous |last |next )?unit|unit \d+|the (previous|last|next) lab)\b", re.IGNORECASE
)
LINK_OR_ABSENT = re.compile(r"\[[^\[\]]*\]\(|[Tt]he unit “[^”]*” \(not part of this course\)")


def selection(*entries: Unit | Lab) -> Course:
    return read_course(COURSE.root, file_for_entries(COURSE, entries))


def names(course: Course) -> list[str]:
    return [entry.name for entry in course.working_order]


def test_a_lab_alone_needs_only_a_few_lines() -> None:
    assert len(file_for_entries(COURSE, [COURSE.lab("raft-election")]).splitlines()) <= 12


@pytest.mark.usefixtures("slow")
def test_outdated_stock_labs_are_named_before_they_fail_to_load(tmp_path: Path) -> None:
    course = new_course(tmp_path / "course", COURSE.root, labs=["quorum-store"])
    assert "Warning" not in labkit("release").output

    major, minor, _ = COURSE.stock.split(".")
    replace_in(course.file, f'stock = "{COURSE.stock}"', f'stock = "{major}.{minor}.99"')
    assert "Warning" not in labkit("release").output

    replace_in(course.file, f'stock = "{major}.{minor}.99"', 'stock = "0.0.1"')
    (course.lab("quorum-store").folder / "checks.py").write_text("from labkit import earlier")
    use_course(course.root.rename(tmp_path / "old"))  # This process has loaded the intact checks.
    assert "ImportError" in labkit("release").output
    for command in (["release"], ["grade", tmp_path], ["export", "gradescope", "quorum-store"]):
        assert "copy of quorum-store is from labkit 0.0.1." in labkit(*command).output


def test_what_a_lab_builds_on_comes_first_and_is_not_released() -> None:
    course = selection(COURSE.lab("raft-snapshots"))
    assert names(course) == ["raft-election", "raft-log", "raft-snapshots"]
    assert [lab.week for lab in course.labs] == [1, 2, 4]
    assert not any(lab.released for lab in course.labs)


@pytest.mark.parametrize("name", ["primary-backup", "replicated-store", "shards", "sharded-store"])
def test_a_lab_on_given_parts_brings_no_other_lab(name: str) -> None:
    assert names(selection(COURSE.lab(name))) == [name]


@pytest.mark.usefixtures("sandbox")
def test_a_lab_that_imports_the_checks_of_an_unlisted_one_is_handed_out_and_graded(
    tmp_path: Path,
) -> None:
    source = term.write_course(tmp_path / "source")
    course = new_course(tmp_path / "course", source.root, labs=["relay"])
    (lab,) = course.labs
    released = labkit("release", "--handout", tmp_path / "out")
    assert released.exit_code == 0 and "Warning" not in released.output
    assert [file.name for file in tmp_path.glob("out/exercises/echo/*")] == ["checks.py"]

    shutil.copy(lab.notebook, tmp_path / "ann.ipynb")
    term.write_cell(tmp_path / "ann.ipynb", "solution", term.RELAY_SOLUTION)
    graded = labkit("grade", tmp_path / "ann.ipynb", "--lab=relay", "--out", tmp_path / "grades")
    assert graded.exit_code == 0, graded.output
    (report,) = tmp_path.rglob("grades.json")
    (mark,) = json.loads(report.read_bytes())["grades"]
    assert mark["score"] == 4

    version = lab_version(course, lab)
    assert version == read_manifest(tmp_path / "out").labs["relay"]
    replace_in(course.root / "exercises/echo/checks.py", "runs=8", "runs=9")
    assert lab_version(course, lab) != version


def test_only_a_unit_that_was_chosen_is_graded() -> None:
    course = selection(COURSE.unit("consensus-numbers"))
    assert names(course) == ["shared-memory", "consensus-numbers"]
    assert [assignment.name for assignment in course.assignments] == ["unit-consensus-numbers"]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--stock --lab raft_election", "Did you mean 'raft-election'?"),
        ("--stock --unit rpc", "has no unit 'rpc'"),
        ("--lab rpc", "add --stock or --from"),
        ("--stock --plan survey --lab rpc", "leave out --lab and --unit"),
    ],
)
def test_a_wrong_choice_is_refused_before_anything_is_written(
    tmp_path: Path, options: str, advice: str
) -> None:
    result = labkit("course", "new", tmp_path / "mine", *options.split())
    assert result.exit_code == 2 and advice in result.output
    assert not list(tmp_path.iterdir())


@pytest.mark.usefixtures("slow")
def test_no_text_of_a_lab_or_unit_alone_relies_on_a_notebook_that_is_absent() -> None:
    references = []
    for chosen in COURSE.entries:
        course = selection(chosen)
        assert not list(order_problems(course))
        owner = course.unit(chosen.name) if isinstance(chosen, Unit) else course.lab(chosen.name)
        for markdown in cells.texts(owner.solved, "markdown"):
            text = CourseText(course).of_cell(markdown, owner)
            text = LINK_OR_ABSENT.sub("", re.sub(r"(?i)unit \d+ \(\[|- Unit \d+", "[", text))
            references += [(owner.name, match[0]) for match in REFERENCE.finditer(text)]
    assert not references


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("options", sampled([*ALONE, *COMBINED], always=["--unit quorums"]))
def test_a_small_course_reaches_a_student_without_any_answer(tmp_path: Path, options: str) -> None:
    folder = tmp_path / "my course"
    archive = tmp_path / "handout.zip"
    created = labkit("course", "new", folder, "--stock", *options.split())
    assert created.exit_code == 0, created.output
    # This refuses a handout with a dead link, or with code that does not load from it alone.
    week = max(entry.week for entry in use_course(folder).entries)
    released = labkit("release", "--course", folder, "--handout", archive, "--week", week)
    assert released.exit_code == 0, released.output
    assert labkit("start", tmp_path / "work", "--from", archive, "--no-lab").exit_code == 0

    copy = use_course(tmp_path / "work")
    for assignment in copy.assignments:
        if not isinstance(assignment, Lab):
            submit_units(copy, assignment, None)
            assert (copy.root / "hand-in" / f"{assignment.name}.ipynb").is_file()

    course = use_course(folder)
    for unit in course.units:
        sources = cells.texts(unit.solved, "code")
        solved = [Cell.parse(str(number), source) for number, source in enumerate(sources)]
        work, _ = judge_unit(unit, solved, Participation({}, []), run_task)
        assert work.counts and all(task.state == "passed" for task in work.tasks), work

    use_course(COURSE.root)
    with zipfile.ZipFile(archive) as opened:
        # test_class_wheel.py searches the whole wheel, of which this one is a part.
        files = {name: opened.read(name) for name in opened.namelist() if not name.endswith(".whl")}
    assert not leaks(files)
    shutil.rmtree(folder)  # The whole table would fill a gigabyte.


@pytest.mark.parametrize("unit", ["project", "welcome"])
def test_a_chosen_unit_says_what_earns_its_mark(unit: str, tmp_path: Path) -> None:
    said = labkit("course", "new", tmp_path / "new", "--stock", "--unit", unit).output
    assert "the tasks that pass" in said
    assert ('does not mark "Your own project"' in said) == (unit == "project")
