from pathlib import Path

import pytest

from labkit.catalog import Course, use_course
from tests.harness.courses import labkit


@pytest.fixture
def course(tmp_path: Path) -> Course:
    """A new course with the template lab "first", as the current course."""
    assert labkit("course", "new", tmp_path / "course").exit_code == 0
    assert labkit("lab", "new", "first").exit_code == 0
    return use_course(tmp_path / "course")
