"""Who gets the notebook that `playground` in course.toml names."""

from pathlib import Path

import nbformat
import pytest

from labkit.catalog import Course, use_course
from labkit.course.publish import handout, scaffold
from labkit.course.publish.text import START
from tests.harness.courses import labkit, replace_in

pytestmark = pytest.mark.usefixtures("slow")

PATH = "notebooks/sandpit.ipynb"


def with_playground(course: Course, include: list[str]) -> Course:
    nbformat.write(nbformat.v4.new_notebook(), course.root / PATH)
    replace_in(course.file, "include = []", f"playground = {PATH!r}\ninclude = {include}")
    return use_course(course.root)


@pytest.mark.parametrize(
    ("self_study", "include", "is_handed_out"),
    [(True, [], True), (False, [], False), (False, [PATH], True)],
)
def test_a_class_gets_the_playground_and_its_link_only_on_request(
    self_study, include, is_handed_out, course: Course
) -> None:
    files = handout.build(with_playground(course, include), self_study=self_study)
    assert (PATH in files) == is_handed_out
    assert (b"(sandpit.ipynb)" in files[START]) == is_handed_out


def test_a_copy_of_a_course_keeps_the_playground(course: Course, tmp_path: Path) -> None:
    copy = scaffold.new_course(tmp_path / "copy", with_playground(course, []).root)
    assert (copy.root / PATH).is_file()


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        (PATH, "does not exist"),
        (START, "cannot be"),
        ("notebooks/../solutions/labs/first/first.ipynb", "cannot be"),
    ],
)
def test_a_missing_or_misplaced_playground_is_refused(path, problem, course: Course) -> None:
    replace_in(course.file, "include = []", f"playground = {path!r}")
    result = labkit("release")
    assert result.exit_code == 2
    assert problem in result.output
