"""The gradebook: one SQLite file with every submission and every result.

All tables and pages are generated from it.

Each change is one transaction, so an interruption loses nothing, and several graders can use it at
once.
"""

import hashlib
import json
import os
import sqlite3
import tempfile
import time
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import msgspec

from labkit.errors import LabkitError
from labkit.grade.collect import Notebook, code_digest
from labkit.grade.grades import Evidence, Result, Submission, Verdict
from labkit.grade.roster import Roster

FILE = "gradebook.sqlite"
FORMAT = 1
PATIENCE = 600.0  # seconds to wait for another grader
SCHEMA = (
    "students (id TEXT PRIMARY KEY, name TEXT NOT NULL)",
    "labs (name TEXT PRIMARY KEY, due REAL, roster BLOB, roster_column TEXT, roster_time REAL)",
    "attempts (id INTEGER PRIMARY KEY, student TEXT NOT NULL, lab TEXT NOT NULL, current INTEGER "
    "NOT NULL, digest TEXT NOT NULL, imported REAL NOT NULL, submission TEXT NOT NULL, notebook "
    "BLOB NOT NULL)",
    "results (id INTEGER PRIMARY KEY, attempt INTEGER NOT NULL REFERENCES attempts, key TEXT NOT "
    "NULL, graded REAL NOT NULL, verdict TEXT NOT NULL, tokens TEXT NOT NULL, evidence BLOB NOT "
    "NULL)",
    "defences (student TEXT NOT NULL, lab TEXT NOT NULL, word TEXT NOT NULL, marked REAL NOT "
    "NULL, correct INTEGER, asked INTEGER, message TEXT NOT NULL)",
    "generated (name TEXT NOT NULL, digest TEXT NOT NULL, inputs TEXT NOT NULL, PRIMARY KEY "
    "(name, digest))",
)


@dataclass(frozen=True)
class Attempt:
    """A submission in the gradebook, with its latest result if it has one.

    key: identifies the code and the seeds by which that was graded. number: among the student's
    attempts at this lab. best_earlier: the highest score of the others.
    """

    id: int
    submission: Submission
    number: int
    best_earlier: float | None
    result: int | None
    key: str
    verdict: Verdict | None


@dataclass(frozen=True)
class Defence:
    """A marked defence.

    If it could not be marked, `correct` and `asked` are None and `message` says why.
    """

    student: str
    lab: str
    word: str
    correct: int | None
    asked: int | None
    message: str


class Gradebook:
    """The gradebook in `folder`, which is created if need be.

    Only its owner can read it, because it holds the seeds.

    As a context manager it closes itself, and turns a database's or a disk's error into a
    `LabkitError`.
    """

    def __init__(self, folder: Path):
        self.folder = folder
        self.file = folder / FILE
        try:
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            self.file.touch(mode=0o600)
            self._db = sqlite3.connect(self.file, timeout=PATIENCE, isolation_level=None)
            with self._transaction():
                if self._one("PRAGMA user_version") > FORMAT:
                    raise LabkitError(f"{self.file} was written by a newer labkit. Upgrade labkit.")
                for table in SCHEMA:
                    self._db.execute(f"CREATE TABLE IF NOT EXISTS {table}")
                self._db.execute(
                    "CREATE INDEX IF NOT EXISTS attempts_of ON attempts (student, lab)"
                )
                self._db.execute("CREATE INDEX IF NOT EXISTS results_of ON results (attempt)")
                self._db.execute(f"PRAGMA user_version = {FORMAT}")
        except (OSError, sqlite3.Error) as error:
            reason = getattr(error, "strerror", error)
            raise LabkitError(
                f"{self.file} cannot be opened or written ({reason}). Check the folder of --out."
            ) from None

    def __enter__(self) -> "Gradebook":
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._db.close()
        if isinstance(error, sqlite3.DatabaseError | OSError):
            raise LabkitError(
                f"grading into {self.folder} had to stop: {error}. The results so far are in the "
                "gradebook. Remove the cause, such as a full disk, and run the same command "
                "again."
            ) from None

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        self._db.execute("BEGIN IMMEDIATE")
        with self._db:
            yield

    def _all(self, query: str, *values: Any) -> list[Any]:
        return self._db.execute(query, values).fetchall()

    def _one(self, query: str, *values: Any) -> Any:
        return next((row[0] for row in self._all(query, *values)), None)

    # -- students

    def names(self) -> dict[str, str]:
        """The names of all students, by id."""
        return dict(self._all("SELECT id, name FROM students"))

    def set_roster(self, lab: str, roster: Roster, column: str) -> None:
        """Keep a lab's sheet.

        What was filed under a student's name or login moves to the id that it gives.
        """
        with self._transaction():
            self._all("INSERT OR IGNORE INTO labs (name) VALUES (?)", lab)
            update = "UPDATE labs SET roster = ?, roster_column = ?, roster_time = ? WHERE name = ?"
            self._all(update, roster.data, column, time.time(), lab)
            participants = {f"{one.name} ({one.lms_id})": one for one in roster.students}
            for old in self.names():
                student = roster.find(old) or participants.get(old)
                if student is not None and student.id != old:
                    self._rename(old, student.id)
            for student in roster.students:
                self._all("INSERT OR REPLACE INTO students VALUES (?, ?)", student.id, student.name)

    def _rename(self, old: str, new: str) -> None:
        self._all("UPDATE attempts SET student = ? WHERE student = ?", new, old)
        self._all("UPDATE defences SET student = ? WHERE student = ?", new, old)
        self._all("DELETE FROM students WHERE id = ?", old)
        newest = "SELECT max(id) FROM attempts WHERE student = ?1 AND current GROUP BY lab"
        self._all(
            f"UPDATE attempts SET current = 0 WHERE student = ?1 AND id NOT IN ({newest})", new
        )

    def roster(self, lab: str | None = None) -> tuple[Roster, str] | None:
        """A lab's sheet and its column for the marks; without a lab, the latest sheet of any."""
        query = (
            "SELECT roster, roster_column FROM labs WHERE roster NOTNULL AND name = coalesce(?, "
            "name)"
        )
        found = self._all(f"{query} ORDER BY roster_time DESC LIMIT 1", lab)
        return (Roster(found[0][0]), found[0][1]) if found else None

    def identify(self, submissions: Sequence[Submission]) -> None:
        """Replace what the files call each student by the student's id, as far as a roster tells."""
        latest = self.roster()
        rosters = {lab: self.roster(lab) for lab in {one.lab for one in submissions}}
        for one in submissions:
            own = rosters[one.lab]
            numbered = (
                (student for student in own[0].students if student.lms_id == one.lms_id)
                if own
                else ()
            )
            student = (
                next(iter(numbered), None) if own and one.layout == own[0].kind != "plain" else None
            )
            if student is None and any(_namesakes(one, other) for other in submissions):
                one.student = f"{one.name} ({one.lms_id})"
            elif student := student or (
                found[0].find(one.student) if (found := own or latest) else None
            ):
                one.student = student.id
                one.name = student.name

    def set_due(self, lab: str, due: float) -> None:
        """Record a lab's deadline, in seconds since 1970."""
        self._all(
            "INSERT INTO labs (name, due) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET due = ?2",
            lab,
            due,
        )

    def due(self, lab: str) -> float | None:
        """A lab's deadline, if one was recorded."""
        return self._one("SELECT due FROM labs WHERE name = ?", lab)  # type: ignore[no-any-return]

    # -- attempts

    def add(self, collected: Iterable[tuple[Submission, Notebook]]) -> None:
        """Add the submissions that are new.

        Each becomes its student's current attempt, unless it is an older one.
        """
        with self._transaction():
            for submission, notebook in collected:
                self._all(
                    "INSERT OR IGNORE INTO students VALUES (?, ?)",
                    submission.student,
                    submission.name,
                )
                self._add(submission, notebook)

    def _add(self, new: Submission, notebook: Notebook) -> None:
        digest = code_digest(notebook) + new.error
        data = msgspec.json.encode(new).decode()
        whose = (new.student, new.lab)
        rows = self._all(
            "SELECT id, current, digest, submission FROM attempts WHERE student = ? AND lab = ?",
            *whose,
        )
        is_current = True
        for id, current, old_digest, text in rows:
            old = msgspec.json.decode(text, type=Submission)
            is_older = old.layout == new.layout != "plain" and new.order < old.order
            # the same code: its result stands
            if old_digest == digest and current and not is_older:
                if new.layout != "plain" or old.layout == "plain":
                    # copying a file changes its time
                    if new.layout in ("plain", "moodle") and old.time and new.time:
                        data = msgspec.json.encode(
                            msgspec.structs.replace(new, time=min(old.time, new.time))
                        ).decode()
                    self._all("UPDATE attempts SET submission = ? WHERE id = ?", data, id)
                return
            if old_digest == digest and old.order == new.order:
                return
            is_current &= not (current and is_older)
        if is_current:
            self._all("UPDATE attempts SET current = 0 WHERE student = ? AND lab = ?", *whose)
        content = zlib.compress(json.dumps(notebook).encode())
        insert = "INSERT INTO attempts VALUES (NULL, ?, ?, ?, ?, ?, ?, ?)"
        self._all(insert, *whose, is_current, digest, time.time(), data, content)

    def current(self) -> list[Attempt]:
        """The attempt that counts for each student and lab."""
        rows = self._all("""
            SELECT a.id, a.student, a.submission,
                (SELECT count(*) FROM attempts b WHERE (b.student, b.lab) = (a.student, a.lab)),
                (SELECT max(json_extract(s.verdict, '$.score')) FROM attempts b JOIN results s ON s.attempt = b.id
                    WHERE (b.student, b.lab) = (a.student, a.lab) AND b.id != a.id),
                r.id, r.key, r.verdict
            FROM attempts a LEFT JOIN results r ON r.id = (SELECT max(id) FROM results WHERE attempt = a.id)
            WHERE a.current ORDER BY a.lab, a.student
        """)
        found = []
        for id, student, text, number, best, result, key, verdict in rows:
            submission = msgspec.structs.replace(
                msgspec.json.decode(text, type=Submission), student=student
            )
            verdict = verdict and msgspec.json.decode(verdict, type=Verdict)
            found.append(Attempt(id, submission, number, best, result, key or "", verdict))
        return found

    def notebook(self, attempt: int) -> Notebook:
        """An attempt's notebook, without outputs."""
        content = self._one("SELECT notebook FROM attempts WHERE id = ?", attempt)
        return json.loads(zlib.decompress(content))  # type: ignore[no-any-return]

    # -- results

    def record(self, attempt: int, key: str, result: Result) -> None:
        """Add a result. Earlier ones stay in the file."""
        verdict = msgspec.json.encode(result.verdict).decode()
        evidence = msgspec.json.encode(result.evidence)
        insert = "INSERT INTO results VALUES (NULL, ?, ?, ?, ?, ?, ?)"
        self._all(
            insert, attempt, key, time.time(), verdict, result.tokens, zlib.compress(evidence)
        )

    def latest_key(self, attempt: int) -> str | None:
        """The key of an attempt's latest result, which another grader may have added."""
        return self._one(
            "SELECT key FROM results WHERE attempt = ? ORDER BY id DESC LIMIT 1", attempt
        )  # type: ignore[no-any-return]

    def evidence(self, result: int | None) -> Evidence:
        """The code and the counterexamples of a result."""
        data = self._one("SELECT evidence FROM results WHERE id = ?", result)
        return (
            Evidence()
            if data is None
            else msgspec.json.decode(zlib.decompress(data), type=Evidence)
        )

    def tokens(self, result: int | None) -> str:
        """The code of a result, in the form in which programs are compared."""
        return self._one("SELECT tokens FROM results WHERE id = ?", result) or ""

    def record_defence(self, defence: Defence) -> None:
        """Add the mark of a defence."""
        student, lab, word, *mark = vars(defence).values()
        self._all(
            "INSERT INTO defences VALUES (?, ?, ?, ?, ?, ?, ?)",
            student,
            lab,
            word,
            time.time(),
            *mark,
        )

    def defences(self) -> list[Defence]:
        """The latest defence of each student for each lab and word.

        A failure to mark never replaces a mark.
        """
        query = (
            "SELECT student, lab, word, correct, asked, message FROM defences ORDER BY asked "
            "NOTNULL, marked"
        )
        return list({row[:3]: Defence(*row) for row in self._all(query)}.values())

    # -- generated files

    @contextmanager
    def publishing(self) -> Iterator[None]:
        """Keep other graders from writing generated files meanwhile.

        The lock ends with the process.
        """
        with closing(
            sqlite3.connect(self.folder / ".lock", timeout=PATIENCE, isolation_level=None)
        ) as lock:
            lock.execute("BEGIN EXCLUSIVE")
            for draft in self.folder.rglob(".writing-*"):
                draft.unlink()
            yield

    def is_generated_from(self, name: str, inputs: str) -> bool:
        """Whether the file with this path below the folder is there, as it was generated from
        `inputs`.
        """
        path = self.folder / name
        query = "SELECT inputs FROM generated WHERE name = ? AND digest = ?"
        return path.is_file() and self._one(query, name, _digest(path)) == inputs

    def publish(self, name: str, content: bytes | Path, inputs: str = "") -> Path | None:
        """Write a generated file atomically; `content` may be a `draft`.

        If the file there was edited by hand, it is renamed first, and its new path is returned.
        """
        path = self.folder / name
        backup = None
        draft = content if isinstance(content, Path) else self.draft(name)
        if isinstance(content, bytes):
            draft.write_bytes(content)
        self._all("INSERT OR REPLACE INTO generated VALUES (?, ?, ?)", name, _digest(draft), inputs)
        if path.exists() and not self._one(
            "SELECT 1 FROM generated WHERE name = ? AND digest = ?", name, _digest(path)
        ):
            names = (
                path.with_name(f"{path.stem}.edited-{number}{path.suffix}") for number in count(1)
            )
            backup = path.rename(next(one for one in names if not one.exists()))
        os.replace(draft, path)
        return backup

    def draft(self, name: str) -> Path:
        """A new empty file, which only its owner can read, beside the generated file with this
        name.
        """
        (self.folder / name).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        handle, draft = tempfile.mkstemp(dir=(self.folder / name).parent, prefix=".writing-")
        os.close(handle)
        return Path(draft)


def _namesakes(one: Submission, other: Submission) -> bool:
    return (
        one.layout == other.layout == "moodle"
        and one.name == other.name
        and one.lms_id != other.lms_id
    )


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
