"""On a full disk, a command announces nothing and leaves no empty file, and its repeat works."""

import errno
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from labkit.catalog import Course
from labkit.cli.keys import FINGERPRINT
from labkit.course.notebook import terminal
from labkit.course.publish.handout import KEY
from labkit.course.publish.lock import LOCK
from tests.harness.courses import labkit

pytestmark = pytest.mark.usefixtures("subprocesses")


@contextmanager
def no_room_for(is_too_much: Callable[[Path, bytes], bool]) -> Iterator[None]:
    """As on a full disk, such a file is created, but stays empty."""
    write_bytes = Path.write_bytes

    def write(path: Path, content: bytes) -> int:
        if is_too_much(path, content):
            path.touch()
            raise OSError(errno.ENOSPC, "No space left on device")
        return write_bytes(path, content)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Path, "write_bytes", write)
        yield


@pytest.mark.parametrize(
    ("name", "start"), [(".whl", b"PK"), (LOCK, b"# The labkit"), (FINGERPRINT, b"# Identifies")]
)
def test_a_release_that_cannot_lock_can_be_repeated(
    name: str, start: bytes, course: Course, tmp_path: Path
) -> None:
    command = ("release", "--course", course.root, "--handout", tmp_path / "for-students")
    with no_room_for(
        lambda path, content: course.root in path.parents and content.startswith(start)
    ):
        result = labkit(*command)
    assert result.exit_code == 2 and f"{name}'" in result.output
    assert "for-students" not in result.output

    result = labkit(*command)
    assert result.exit_code == 0 and "for-students: " in result.output
    assert all((course.root / each).stat().st_size for each in (LOCK, KEY, FINGERPRINT))


def test_no_empty_source_file_remains(course: Course) -> None:
    file = course.root / "my-code/first.py"
    with no_room_for(lambda *_: True), pytest.raises(OSError, match=r"first\.py"):
        terminal.create_source_file(course.lab("first"), file)
    assert not list(file.parent.iterdir())

    terminal.create_source_file(course.lab("first"), file)
    assert "class " in file.read_text()
