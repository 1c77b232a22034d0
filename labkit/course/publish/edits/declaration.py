"""Reads `edits.toml`, in which a lab declares what its page allows and what it fixes.

The file stands beside the solved notebook, so students do not get it, and it is no part of the
lab's version.
"""

import tomllib
from enum import StrEnum
from pathlib import Path

import msgspec

from labkit.catalog import CourseError, current_course

FILE = "edits.toml"


class Edit(StrEnum):
    """A change to a program that keeps its behaviour. Several are applied in this order."""

    RENAMED_MESSAGES = "renamed-messages"
    UNUSED_FIELDS = "unused-fields"
    SUBCLASSES = "subclasses"
    COROUTINES = "coroutines"
    UNUSED_MESSAGE = "unused-message"
    RENAMED_ATTRIBUTES = "renamed-attributes"
    PRIVATE_ATTRIBUTES = "private-attributes"
    RENAMED_DISK_KEYS = "renamed-disk-keys"
    ONE_DISK_KEY = "one-disk-key"


class Fixed(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The names that a lab's page prescribes, and that no edit touches.

    Attributes:
        attributes: The attributes that a node must have.
        messages: The messages that must be used as they are.
        disk_keys: The keys under which a node must store something.
    """

    attributes: frozenset[str] = frozenset()
    messages: frozenset[str] = frozenset()
    disk_keys: frozenset[str] = frozenset()


class Declaration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What a lab's page allows and fixes.

    Attributes:
        forbidden: The edits that the page does not allow. It allows all others.
        fixed: The names that it prescribes.
    """

    forbidden: frozenset[Edit] = frozenset()
    fixed: Fixed = Fixed()

    @property
    def allowed(self) -> list[Edit]:
        """The edits to test, in the order in which they are applied."""
        return [edit for edit in Edit if edit not in self.forbidden]


def declaration_file(lab: str) -> Path:
    """Return the path of the file for a lab of the current course."""
    return current_course().lab(lab).solved.with_name(FILE)


def read_declaration(file: Path) -> Declaration | None:
    """Return the declaration in a file, or None if there is no such file.

    Raises:
        CourseError: The file cannot be read.
    """
    if not file.exists():
        return None
    try:
        return msgspec.convert(tomllib.loads(file.read_text(encoding="utf-8")), Declaration)
    except (ValueError, OSError, msgspec.ValidationError) as error:
        raise CourseError(
            f"{file}: {error}. It can have the lists fixed.attributes, fixed.messages and "
            f"fixed.disk_keys, and the list forbidden, with any of: {', '.join(Edit)}."
        ) from None
