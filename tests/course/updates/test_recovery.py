"""After an interrupted save, a notebook gets its newest readable copy, and no other is lost."""

import errno
import itertools
import json
import os
import time
from functools import cache
from pathlib import Path

import pytest
from jupyter_server.services.contents.fileio import atomic_writing

from labkit.course.updates import apply_update, recover
from tests.course.updates.handouts import LAB, SOLVED, STUB, copy, handout, solve, texts, tree
from tests.harness.courses import labkit

SAFETY_COPY = "exercises/rpc/.~rpc.ipynb"
CHECKPOINT = "exercises/rpc/.ipynb_checkpoints/rpc-checkpoint.ipynb"
BACKUP = f"backups/2027-03-01-120000/{LAB}"


@cache
def work(text: str) -> bytes:
    notebook = json.loads(handout()[LAB])
    notebook["cells"][1]["source"] = text
    return json.dumps(notebook).encode()


def leave(folder: Path, files: dict[str, bytes | None]) -> None:
    """Write or remove files. The first is the newest."""
    for age, (path, content) in enumerate(files.items()):
        (folder / path).unlink(missing_ok=True)
        if content is not None:
            copy({path: content}, folder)
            os.utime(folder / path, (1e9 - age, 1e9 - age))


def save_by_hand(folder: Path) -> None:
    """Save the lab as JupyterLab does, which also replaces its checkpoint."""
    content = (folder / LAB).read_bytes()
    with atomic_writing(str(folder / LAB), text=False) as file:
        file.write(content)
    copy({CHECKPOINT: content}, folder)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("older_paths", list(itertools.permutations([CHECKPOINT, BACKUP])))
def test_the_newest_readable_copy_wins_and_the_others_survive_a_save(
    older_paths, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)  # only for speed
    paths = [LAB, SAFETY_COPY, *older_paths]
    states = [(work(path), work(path)[:-9], b"", None) for path in paths]
    for number, contents in enumerate(itertools.product(*states)):
        files = dict(zip(paths, contents, strict=True))
        readable_paths = [path for path in paths if files[path] == work(path)]
        was_deleted = files[LAB] is None and files[SAFETY_COPY] is None
        if was_deleted or not readable_paths:
            continue
        folder = tmp_path / str(number)
        leave(folder, files)
        notices = recover(folder)
        assert texts(folder / LAB)[1] == readable_paths[0]
        assert recover(folder) == []
        if readable_paths[0] == LAB:
            del files[CHECKPOINT]  # An ordinary save replaces it too.
        else:
            assert "restored from" in notices[0]
        save_by_hand(folder)
        assert set(filter(None, files.values())) <= set(tree(folder).values())


def test_a_blank_notebook_never_wins_over_work(folder: Path) -> None:
    blank = handout()[LAB]
    leave(folder, {LAB: blank, CHECKPOINT: blank, SAFETY_COPY: work("mine")})
    recover(folder)
    assert texts(folder / LAB)[1] == "mine"


def test_a_deleted_notebook_begins_again_and_its_checkpoint_is_kept(folder: Path) -> None:
    leave(folder, {LAB: None, CHECKPOINT: work("mine")})
    assert "look in backups/" in apply_update(folder, handout()).notices[0]
    save_by_hand(folder)
    assert texts(folder / LAB)[1] == STUB
    assert work("mine") in tree(folder).values()


def test_a_unit_is_restored_from_a_backup_under_its_former_number(folder: Path) -> None:
    solve(folder / "notebooks/01-clocks.ipynb")
    files = handout("Corrected.", units=("raft", "clocks"))
    apply_update(folder, files)
    leave(folder, {"notebooks/02-clocks.ipynb": b""})
    apply_update(folder, files)
    assert texts(folder / "notebooks/02-clocks.ipynb") == ["Corrected.", SOLVED]


@pytest.mark.parametrize("name", ["my copy [2].ipynb", "protocol.py"])
@pytest.mark.parametrize("options", [(), ("--from", "missing.zip")])
def test_own_files_are_recovered_even_without_a_handout(name, options, folder: Path) -> None:
    leave(folder, {name: b"", f".~{name}": work("mine")})
    assert "restored from" in labkit("start", folder, "--no-lab", *options).output
    assert (folder / name).read_bytes() == work("mine")


def test_recovery_needs_no_free_space(folder: Path, monkeypatch) -> None:
    def fail(*arguments):
        raise OSError(errno.ENOSPC, "No space left on device")

    leave(folder, {LAB: b"{", SAFETY_COPY: work("newer"), CHECKPOINT: work("older")})
    with monkeypatch.context() as full_disk:
        full_disk.setattr(os, "mkdir", fail)
        full_disk.setattr(Path, "write_bytes", fail)
        recover(folder)
    save_by_hand(folder)
    assert texts(folder / LAB)[1] == "newer"
    assert work("older") in tree(folder).values()


def test_a_save_that_is_under_way_may_finish(folder: Path, monkeypatch) -> None:
    save = atomic_writing(str(folder / LAB), text=False)
    save.__enter__().write(work("latest"))  # This stays in the file's buffer.
    monkeypatch.setattr(time, "sleep", lambda seconds: save.__exit__(None, None, None))
    assert recover(folder) == []
    assert texts(folder / LAB)[1] == "latest"


def test_a_text_file_that_was_cut_short_is_restored(folder: Path) -> None:
    leave(folder, {".~mine.py": b"def f(): pass", "mine.py": b"def f"})
    recover(folder)
    assert (folder / "mine.py").read_bytes() == b"def f(): pass"
    assert b"def f" in tree(folder).values()
