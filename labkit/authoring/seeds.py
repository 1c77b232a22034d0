"""Secret seeds for grading, so that a program cannot be tailored to its runs.

The course's key gives each lab a secret, from which all its seeds are derived: a whole class gets
the same runs. Each grade records that secret, so it can be reproduced without the key.
"""

import hashlib
import hmac
import json
import os
import secrets
import tempfile
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from labkit.errors import LabkitError

TURNS = 840  # a multiple of every number up to 8
LARGEST = 1 << 53  # what JSON and JavaScript keep exactly; far too many to try them all


def read_key(path: Path) -> str:
    """The key in this file; a new one is written if there is no file.

    Raises LabkitError if it cannot be used.
    """
    try:
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            _create(path, secrets.token_hex(32) + "\n")
        key = path.read_text().strip()
    except (OSError, ValueError) as error:
        raise LabkitError(f"the course's key {path} cannot be read or written: {error}") from None
    if len(key) < 32:
        raise LabkitError(
            f"{path} does not contain a key: use a file with at least 32 characters, or one that "
            "does not exist yet"
        )
    return key


def _create(path: Path, text: str) -> None:
    """Create a file that only its owner can read.

    It appears complete, and one that another process made first stays.
    """
    handle, draft = tempfile.mkstemp(dir=path.parent, prefix=".key-")
    try:
        with open(handle, "w") as file:
            file.write(text)
        try:
            os.link(draft, path)
        except OSError:  # it exists by now, or the file system has no hard links
            if not path.exists():
                os.replace(draft, path)
    finally:
        Path(draft).unlink(missing_ok=True)


@dataclass(frozen=True)
class Seeds:
    """The source of each lab's secret: the course's `key`, or else those `recorded` by lab."""

    key: str = ""
    recorded: Mapping[str, str] | None = None

    def secret(self, lab: str) -> str:
        """The secret of a lab, for `seeds_from`. Raises LabkitError if none was recorded for it."""
        if self.recorded is None:
            return _digest(self.key, lab).hex()
        if lab not in self.recorded:
            raise LabkitError(
                f"the grades to replay contain no seeds for {lab}: was that lab graded?"
            )
        return self.recorded[lab]


def seeds_from(secret: str, purpose: str, numbers: Iterable[int]) -> list[int]:
    """The seeds with these numbers for one purpose, such as a part.

    No seed reveals the secret or another seed. Each has the same remainders as its number, because
    scenarios take turns by `seed % k`.
    """
    return [
        int.from_bytes(_digest(secret, f"{purpose}\0{number}"), "big") % (LARGEST // TURNS) * TURNS
        + number % TURNS
        for number in numbers
    ]


def _digest(key: str, text: str) -> bytes:
    return hmac.digest(key.encode(), text.encode("utf-8", "replace"), hashlib.sha256)


def recorded_seeds(path: Path) -> Seeds:
    """The secrets in a grades.json. Raises LabkitError if it cannot be read."""
    try:
        grades = json.loads(path.read_bytes())["grades"]
        return Seeds(
            recorded={grade["exercise"]: grade["secret"] for grade in grades if grade["secret"]}
        )
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise LabkitError(
            f"{path} cannot be replayed; pass a grades.json written by labkit grade: {error!r}"
        ) from None
