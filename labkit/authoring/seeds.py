"""Secret seeds for grading, so that a program cannot be tailored to its runs. They are derived from the course's key,
the exercise and the student. Each grade records them, so it can be reproduced without the key."""

import hashlib
import hmac
import json
import os
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from labkit.errors import LabkitError

TURNS = 420  # a multiple of every number up to 7
LARGEST = 1 << 53  # what JSON and JavaScript keep exactly; far too many to try them all


def read_key(path: Path) -> str:
    """The key in this file; a new one is written if there is no file. Raises LabkitError if it can't be used."""
    try:
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
                file.write(secrets.token_hex(32) + "\n")
        key = path.read_text().strip()
    except (OSError, ValueError) as error:
        raise LabkitError(f"the course's key {path} can't be read or written: {error}") from None
    if len(key) < 32:
        raise LabkitError(f"{path} holds no key: give a file of at least 32 characters, or one that doesn't exist yet")
    return key


class Draw(NamedTuple):
    """The random choices of one grade: the seeds of its runs, and the secret that picks some for spot checks."""

    seeds: list[int]
    spot: int = 0


@dataclass(frozen=True)
class Seeds:
    """The source of each submission's seeds: `key`, or else `recorded` by place. count: overrides their number."""

    key: str = ""
    count: int | None = None
    recorded: Mapping[str, Draw] | None = None

    def of(self, exercise: str, student: str, place: str, usual: int = 1) -> Draw:
        """The seeds of one submission. Raises LabkitError if none were recorded for it."""
        if self.recorded is None:
            numbers = range(self.count or usual)
            seeds = [self._seed("\0".join([exercise, student, str(number)]), number) for number in numbers]
            return Draw(seeds, self._seed("\0".join([exercise, student, "spot"]), 0))
        if place not in self.recorded:
            raise LabkitError(f"the grades to replay hold no seeds for {place}: was it graded then?")
        return self.recorded[place]

    def _seed(self, text: str, number: int) -> int:
        """A secret seed that has the same remainders as its number: scenarios take turns by them."""
        digest = hmac.digest(self.key.encode(), text.encode("utf-8", "replace"), hashlib.sha256)
        return int.from_bytes(digest, "big") % (LARGEST // TURNS) * TURNS + number % TURNS


def recorded_seeds(path: Path) -> Seeds:
    """The seeds in a grades.json. Raises LabkitError if it can't be read."""
    try:
        grades = json.loads(path.read_bytes())["grades"]
        draws = {grade["submission"]: Draw(grade["seeds"], grade.get("spot", 0)) for grade in grades if grade["seeds"]}
        return Seeds(recorded=draws)
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise LabkitError(f"{path} can't be replayed, give a grades.json of labkit grade: {error!r}") from None
