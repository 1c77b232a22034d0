"""What an update does with each file of a student's folder, and what it says."""

import json
import os
from pathlib import Path

import pytest

from labkit.catalog import CourseError
from labkit.course.notebook.notices import recent_notices
from labkit.course.updates import apply_update, pack, repair
from labkit.site.browser.updating import STORED_HANDOUT, plan_update
from tests.course.updates.handouts import (
    CHECKS,
    LAB,
    SOLVED,
    STUB,
    copy,
    handout,
    solve,
    texts,
    tree,
    without_ids_and_metadata,
)
from tests.harness.courses import labkit

UNIT = "notebooks/01-clocks.ipynb"
MOVED_UNIT = "notebooks/02-clocks.ipynb"
LATER_WORK = f"{SOLVED}\n        self.later = 1"


def test_an_update_names_the_news_and_backs_up_a_started_notebook(folder: Path) -> None:
    work = (folder / LAB).read_bytes()
    third_week = handout("Corrected.", units=("clocks", "paxos", "raft"), week=3)
    report = apply_update(folder, third_week)
    assert report.lines()[:2] == ["New: unit paxos, unit raft.", "Changed: unit clocks, lab rpc."]
    assert texts(folder / LAB) == ["Corrected.", SOLVED]
    assert (folder / report.backup / LAB).read_bytes() == work

    before = tree(folder)
    assert apply_update(folder, third_week).lines() == []
    assert tree(folder) == before


def test_a_notebook_that_was_only_run_keeps_its_outputs_without_a_notice(folder: Path) -> None:
    notebook = json.loads((folder / UNIT).read_bytes())
    notebook["cells"][1]["outputs"] = [{"output_type": "stream", "text": "printed \ud83d"}]
    (folder / UNIT).write_text(json.dumps(notebook))
    report = apply_update(folder, handout("Corrected."))
    assert texts(folder / UNIT) == ["Corrected.", STUB]
    assert b"printed" in (folder / UNIT).read_bytes()
    assert not any("clocks" in notice for notice in report.notices)


def test_a_renumbered_unit_moves_with_its_answers(folder: Path) -> None:
    solve(folder / UNIT)
    apply_update(folder, handout("Corrected.", units=("raft", "clocks")))
    assert texts(folder / MOVED_UNIT) == ["Corrected.", SOLVED]
    assert not (folder / UNIT).exists()


def test_a_dropped_unit_stays_only_if_it_has_work_and_can_return(folder: Path) -> None:
    apply_update(folder, handout(units=("clocks", "raft")))
    solve(folder / UNIT)
    assert apply_update(folder, handout(units=())).removed == ["unit:clocks", "unit:raft"]
    assert os.listdir(folder / "notebooks") == ["dropped-clocks.ipynb"]
    apply_update(folder, handout("Corrected.", units=("raft", "clocks")))
    assert texts(folder / MOVED_UNIT) == ["Corrected.", SOLVED]
    assert sorted(os.listdir(folder / "notebooks")) == ["01-raft.ipynb", "02-clocks.ipynb"]


@pytest.mark.parametrize("path", [LAB, UNIT])
def test_a_renamed_notebook_is_named_until_it_is_moved_back(path: str, folder: Path) -> None:
    solve(folder / path)
    renamed = (folder / path).rename(folder / "exercises" / "mine.ipynb")
    for files in (handout(), handout("Corrected.")):
        notices = apply_update(folder, files).notices
        (notice,) = [notice for notice in notices if "exercises/mine.ipynb" in notice]
        assert f"move it to {path}" in notice
    assert apply_update(folder, files).lines() == []

    renamed.replace(folder / path)
    apply_update(folder, files)
    assert texts(folder / path) == ["Corrected.", SOLVED]


@pytest.mark.parametrize("damaged", [b"", b'{"cells": [{"cell_'])
@pytest.mark.parametrize(
    ("text", "units", "new_path"),
    [
        ("Write a server.", ("clocks",), UNIT),
        ("Corrected.", ("clocks",), UNIT),
        ("Corrected.", ("raft", "clocks"), MOVED_UNIT),
        ("Write a server.", (), "notebooks/dropped-clocks.ipynb"),
    ],
)
def test_a_damaged_notebook_is_restored_from_its_checkpoint(
    damaged: bytes, text: str, units: tuple[str, ...], new_path: str, folder: Path
) -> None:
    solve(folder / UNIT)
    checkpoint = "notebooks/.ipynb_checkpoints/01-clocks-checkpoint.ipynb"
    copy({checkpoint: (folder / UNIT).read_bytes(), UNIT: damaged}, folder)
    report = apply_update(folder, handout(text, units=units))
    assert texts(folder / new_path) == [text, SOLVED]
    assert any("Jupyter's checkpoint" in notice for notice in report.notices)
    assert not damaged or damaged in tree(folder / "backups").values()


@pytest.mark.parametrize("path", ["notes.md", "notebooks/02-raft.ipynb"])
def test_an_own_file_is_renamed_when_the_course_needs_its_name(path: str, folder: Path) -> None:
    copy({path: b"mine", path.replace(".", "_mine."): b"also mine"}, folder)
    files = handout(units=("clocks", "raft"), extra={"notes.md": b"theirs"})
    apply_update(folder, files)
    assert (folder / path).read_bytes() == files[path]
    assert (folder / path.replace(".", "_mine_2.")).read_bytes() == b"mine"


def test_edited_checks_are_restored_but_other_edited_files_stay(folder: Path) -> None:
    files = handout(extra={"project.md": b"Describe it."})
    apply_update(folder, files)
    copy({CHECKS: b"# easier", "project.md": b"mine"}, folder)
    report = apply_update(folder, files)
    assert (folder / CHECKS).read_bytes() == files[CHECKS]
    assert (folder / report.backup / CHECKS).read_bytes() == b"# easier"
    apply_update(folder, handout())
    assert (folder / "project.md").read_bytes() == b"mine"


def test_an_unreadable_notebook_is_backed_up(folder: Path) -> None:
    (folder / LAB).write_text("<<<<<<< HEAD")
    assert "cannot be read" in apply_update(folder, handout()).notices[0]
    report = apply_update(folder, handout("Corrected."))
    assert (folder / report.backup / LAB).read_text() == "<<<<<<< HEAD"


@pytest.mark.parametrize("line_ending", [b"\n", b"\r\n"])
def test_a_folder_that_was_only_copied_can_be_updated(line_ending: bytes, tmp_path: Path) -> None:
    copy({path: text.replace(b"\n", line_ending) for path, text in handout().items()}, tmp_path)
    solve(tmp_path / LAB)
    assert len(apply_update(tmp_path, handout("Corrected.")).notices) == 1
    assert texts(tmp_path / LAB) == ["Corrected.", SOLVED]


def test_a_copy_without_its_hidden_files_keeps_its_answers(tmp_path: Path) -> None:
    copy({path: text for path, text in handout().items() if path[0] != "."}, tmp_path)
    solve(tmp_path / UNIT)
    apply_update(tmp_path, handout("Corrected.", units=("raft", "clocks")))
    assert {"Corrected.", SOLVED} <= set(texts(tmp_path / MOVED_UNIT))
    assert texts(tmp_path / LAB) == ["Corrected.", STUB]


@pytest.mark.parametrize("editor", [dict, without_ids_and_metadata])
@pytest.mark.parametrize(("path", "new_path"), [(LAB, LAB), (UNIT, MOVED_UNIT)])
def test_old_text_that_an_open_editor_saves_is_merged_again_offline(
    path: str, new_path: str, editor, folder: Path
) -> None:
    open_notebook = editor(json.loads((folder / path).read_bytes()))
    apply_update(folder, handout("Corrected.", units=("raft", "clocks")))
    (folder / path).write_text(json.dumps(open_notebook))
    solve(folder / path, LATER_WORK)
    repair(folder)
    assert texts(folder / new_path) == ["Corrected.", LATER_WORK]
    assert repair(folder).lines() == []


def test_work_under_both_names_of_a_moved_unit_is_kept(folder: Path) -> None:
    apply_update(folder, handout(units=("raft", "clocks")))
    copy({UNIT: handout()[UNIT]}, folder)
    solve(folder / UNIT, LATER_WORK)
    solve(folder / MOVED_UNIT)
    assert "under its old name too" in repair(folder).notices[0]
    assert [texts(folder / path)[1] for path in (UNIT, MOVED_UNIT)] == [LATER_WORK, SOLVED]


def test_an_older_handout_or_another_courses_needs_force(folder: Path) -> None:
    uncorrected = handout(week=2)
    apply_update(folder, handout("Corrected.", week=2), source="usual.zip")
    before = tree(folder)
    for files, problem in [
        (uncorrected, "is older"),
        (handout(week=1), "ends with week 1"),
        (handout(title="Compilers", week=2), "another course"),
    ]:
        with pytest.raises(CourseError, match=problem):
            apply_update(folder, files, source="other.zip")
    assert tree(folder) == before
    apply_update(folder, uncorrected, force=True)
    assert texts(folder / LAB) == ["Write a server.", SOLVED]


def test_the_usual_source_may_rename_the_course_and_take_back_a_week(folder: Path) -> None:
    apply_update(folder, handout(units=("clocks", "raft"), week=2), source="usual.zip")
    report = apply_update(folder, handout(title="Systems II"), source="usual.zip")
    assert report.removed == ["unit:raft"]


def test_a_folder_that_cannot_be_read_is_left_alone(tmp_path: Path) -> None:
    files = {
        "course.toml": b'units = [{ number = 1, name = "welcome" }]',
        ".labkit-handout.json": b'{"course.toml": "4d952b0439c817eb"}',
        "exercises/02-rpc/rpc.ipynb": b"my work",
    }
    folder = copy(files, tmp_path / "mine")
    before = tree(folder)
    result = labkit("start", folder, "--no-lab")
    assert result.exit_code == 2
    assert "course.toml" in result.output
    assert tree(folder) == before


def test_the_browser_edition_keeps_its_news_with_the_progress(tmp_path: Path, monkeypatch) -> None:
    update = plan_update({STORED_HANDOUT: pack(handout())}, pack(handout("Corrected.")))
    monkeypatch.setenv("LABKIT_PROGRESS", str(copy(update["written"], tmp_path) / ".progress"))
    assert list(recent_notices()[0].lines) == ["Changed: unit clocks, lab rpc."]
