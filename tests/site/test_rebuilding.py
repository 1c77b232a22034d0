"""A rebuilt site asks browsers for an update only if its handout has changed."""

from pathlib import Path

from labkit.course.updates import pack
from labkit.site.lite import _renew_manifest
from tests.course.updates.handouts import copy, handout


def test_the_same_course_gives_the_same_handout(tmp_path: Path) -> None:
    def build(name: str, text: str) -> bytes:
        return pack(_renew_manifest(copy(handout(text), tmp_path / name)))

    first = build("first", "Write a server.")
    assert build("again", "Write a server.") == first
    assert build("corrected", "Write a client.") != first
