"""An update that fails, is killed or meets another one leaves no half-updated folder behind."""

import errno
import itertools
import os
import shutil
import signal
import sys
from functools import partial
from pathlib import Path

import pytest

from labkit.catalog import CourseError
from labkit.course.updates import apply_update, undo_interrupted_update
from tests.course.updates.handouts import LAB, SOLVED, STUB, handout, solve, texts, tree
from tests.harness.courses import labkit

CHANGING_EVENTS = ("os.rename", "os.remove", "os.mkdir", "os.rmdir")


@pytest.fixture
def files(folder: Path) -> dict[str, bytes]:
    """A handout that adds, replaces, merges and moves files, and displaces one of the student's."""
    (folder / "notes.md").write_text("mine")
    solve(folder / "notebooks/01-clocks.ipynb")
    return handout("Corrected.", units=("raft", "clocks"), extra={"notes.md": b"theirs"})


def fork(action, is_fatal=lambda: False) -> int:
    """Start an action in a process that gets SIGKILL before a change to a file, if `is_fatal()`."""
    if pid := os.fork():
        return pid

    def audit(event: str, arguments: tuple) -> None:
        is_write = event == "open" and arguments[2] & os.O_WRONLY
        if (is_write or event in CHANGING_EVENTS) and is_fatal():
            os.kill(os.getpid(), signal.SIGKILL)

    try:
        os.fsync = lambda descriptor: None  # slow, and makes no difference to a killed process
        sys.addaudithook(audit)
        action()
        os._exit(0)
    finally:
        os._exit(1)


def exit_code(pid: int) -> int:
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def after(call_count: int):
    calls = itertools.count()
    return lambda: next(calls) == call_count


def without_backups(folder: Path) -> dict:
    """Return the tree without the backups, whose names depend on the time."""
    return {path: text for path, text in tree(folder).items() if not path.startswith("backups")}


@pytest.mark.usefixtures("subprocesses")
def test_a_kill_at_any_step_gives_the_old_folder_or_the_new_one(folder: Path, files) -> None:
    victim = shutil.copytree(folder, folder.with_name("victim"))
    apply_update(victim, files)
    updated = without_backups(victim)
    for step in itertools.count():
        shutil.rmtree(victim)
        shutil.copytree(folder, victim)
        status = exit_code(fork(lambda: apply_update(victim, files), after(step)))
        if status == 0:
            break
        assert status == -signal.SIGKILL
        assert SOLVED in texts(victim / LAB)
        exit_code(fork(lambda: undo_interrupted_update(victim), after(step // 2)))
        undo_interrupted_update(victim)
        assert tree(victim) == tree(folder) or without_backups(victim) == updated, step
    assert step > len(files)


@pytest.mark.usefixtures("subprocesses")
def test_a_first_start_that_was_killed_at_any_step_can_be_repeated(tmp_path: Path, monkeypatch):
    monkeypatch.setattr("labkit.course.publish.self_study.build", lambda *_: handout())
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)  # only for speed
    labkit("start", "--help")  # so that no child has to import it
    for step in itertools.count():
        start = partial(labkit, "start", tmp_path / str(step), "--no-lab")
        if exit_code(fork(start, after(step))) == 0:
            break
        assert start().exit_code == 0, step
        assert texts(tmp_path / str(step) / LAB) == ["Write a server.", STUB]
    assert step > len(handout())


@pytest.mark.usefixtures("subprocesses")
def test_work_between_a_kill_and_the_next_start_is_kept(folder: Path, files) -> None:
    pid = fork(lambda: apply_update(folder, files), lambda: "Corrected." in texts(folder / LAB))
    assert exit_code(pid) == -signal.SIGKILL
    solve(folder / LAB, "later = 1")
    (folder / "notes.md").write_text("later notes")
    apply_update(folder, files)
    assert texts(folder / LAB) == ["Corrected.", "later = 1"]
    assert {b"mine", b"later notes"} <= set(tree(folder).values())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("function", ["fsync", "replace"])
def test_a_full_disk_at_any_step_changes_nothing(
    function, folder: Path, files, monkeypatch
) -> None:
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)  # only for speed
    real_function = getattr(os, function)

    def failing_function(*arguments):
        if is_full():
            raise OSError(errno.ENOSPC, "No space left on device")
        return real_function(*arguments)

    monkeypatch.setattr(os, function, failing_function)
    before = tree(folder)
    for step in itertools.count():
        is_full = after(step)
        try:
            apply_update(folder, files)
            break
        except OSError:
            assert tree(folder) == before, step
    assert step > len(files)


def test_a_notebook_that_is_saved_during_an_update_wins(folder: Path, files, monkeypatch) -> None:
    monkeypatch.setattr(os, "fsync", lambda descriptor: solve(folder / LAB, f"{STUB} # saved"))
    with pytest.raises(CourseError, match="was saved during the update"):
        apply_update(folder, files)
    assert texts(folder / LAB) == ["Write a server.", f"{STUB} # saved"]


@pytest.mark.usefixtures("subprocesses")
def test_simultaneous_updates_take_turns(folder: Path, files) -> None:
    pids = [fork(lambda: apply_update(folder, files)) for _ in range(4)]
    assert [exit_code(pid) for pid in pids] == [0] * 4
    assert texts(folder / LAB) == ["Corrected.", SOLVED]
    assert len(list((folder / "backups").iterdir())) == 1
