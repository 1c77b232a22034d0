from pathlib import Path

import pytest

from labkit.course.updates import apply_update
from tests.course.updates.handouts import LAB, handout, solve


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A student's folder in week 1, in which the lab is solved."""
    apply_update(tmp_path / "mine", handout())
    solve(tmp_path / "mine" / LAB)
    return tmp_path / "mine"
