"""Fixtures for the tests of the grader."""

from pathlib import Path

import pytest

from labkit.authoring.parts import RUNS_VARIABLE
from labkit.catalog import use_course
from tests.grade import echo


@pytest.fixture(scope="session")
def echo_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("echo")


@pytest.fixture
def echo_course(echo_folder: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The course of `tests.grade.echo`, with the adversary at full depth.

    Tests share it, and so its fork servers.
    """
    monkeypatch.delenv(RUNS_VARIABLE)
    if not (echo_folder / "course.toml").exists():
        echo.course(echo_folder)
    use_course(echo_folder)
    return echo_folder
