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
from labkit.grade.grades import FeedbackDetails, Grade, GradingResult, Submission
from labkit.grade.submissions.collect import Notebook, code_digest
from labkit.grade.submissions.roster import Roster, Student

FILE = "gradebook.sqlite"
SCHEMA_VERSION = 1  # the version of the schema, which is stored as SQLite's `user_version`
LOCK_TIMEOUT = 600.0  # seconds to wait for another grader
SCHEMA = (
    "students (id TEXT PRIMARY KEY, name TEXT NOT NULL)",
    "labs (name TEXT PRIMARY KEY, due REAL, roster BLOB, roster_column TEXT, roster_time REAL)",
    """attempts (
        id INTEGER PRIMARY KEY,
        student TEXT NOT NULL,
        lab TEXT NOT NULL,
        current INTEGER NOT NULL,
        digest TEXT NOT NULL,
        imported REAL NOT NULL,
        submission TEXT NOT NULL,
        notebook BLOB NOT NULL
    )""",
    """results (
        id INTEGER PRIMARY KEY,
        attempt INTEGER NOT NULL REFERENCES attempts,
        key TEXT NOT NULL,
        graded REAL NOT NULL,
        verdict TEXT NOT NULL,
        tokens TEXT NOT NULL,
        evidence BLOB NOT NULL
    )""",
    """defences (
        student TEXT NOT NULL,
        lab TEXT NOT NULL,
        word TEXT NOT NULL,
        marked REAL NOT NULL,
        correct INTEGER,
        asked INTEGER,
        message TEXT NOT NULL
    )""",
    """generated (
        name TEXT NOT NULL,
        digest TEXT NOT NULL,
        inputs TEXT NOT NULL,
        PRIMARY KEY (name, digest)
    )""",
)


@dataclass(frozen=True)
class StoredAttempt:
    """A submission in the gradebook, with its latest result if it has one.

    Attributes:
        imported: When it was added to the gradebook, as a Unix time.
        number: How many attempts the student has made at this lab.
        best_earlier: The highest score of the student's other attempts.
        result: The id of the latest result.
        key: Identifies the versions and the seeds with which that result was made.
    """

    id: int
    submission: Submission
    imported: float
    number: int
    best_earlier: float | None
    result: int | None
    key: str
    verdict: Grade | None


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
            self._db = sqlite3.connect(self.file, timeout=LOCK_TIMEOUT, isolation_level=None)
            with self._transaction():
                if self._query_value("PRAGMA user_version") > SCHEMA_VERSION:
                    raise LabkitError(f"{self.file} was written by a newer labkit. Upgrade labkit.")
                for table in SCHEMA:
                    self._db.execute(f"CREATE TABLE IF NOT EXISTS {table}")
                self._db.execute(
                    "CREATE INDEX IF NOT EXISTS attempts_of ON attempts (student, lab)"
                )
                self._db.execute("CREATE INDEX IF NOT EXISTS results_of ON results (attempt)")
                self._db.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")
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

    def _execute(self, query: str, *values: Any) -> list[Any]:
        """Execute a statement, and return all rows of its result."""
        return self._db.execute(query, values).fetchall()

    def _query_value(self, query: str, *values: Any) -> Any:
        """Return the first value of a query's first row, or None if there is no row."""
        rows = self._execute(query, *values)
        return rows[0][0] if rows else None

    def _insert(self, table: str, **columns: Any) -> None:
        names = ", ".join(columns)
        placeholders = ", ".join("?" for _ in columns)
        self._execute(f"INSERT INTO {table} ({names}) VALUES ({placeholders})", *columns.values())

    # -- students

    def names(self) -> dict[str, str]:
        """The names of all students, by id."""
        return dict(self._execute("SELECT id, name FROM students"))

    def set_roster(self, lab: str, roster: Roster, column: str) -> None:
        """Store a lab's roster, and the header of its column for the marks.

        Attempts and defences stored under a student's name or login move to the id in the roster.
        """
        with self._transaction():
            self._execute("INSERT OR IGNORE INTO labs (name) VALUES (?)", lab)
            update = "UPDATE labs SET roster = ?, roster_column = ?, roster_time = ? WHERE name = ?"
            self._execute(update, roster.data, column, time.time(), lab)

            # `identify` gives Moodle students who share a name an id of the form "name (LMS id)".
            participants = {
                f"{student.name} ({student.lms_id})": student for student in roster.students
            }
            for old_id in self.names():
                student = roster.find(old_id) or participants.get(old_id)
                if student is not None and student.id != old_id:
                    self._change_student_id(old_id, student.id)

            insert = "INSERT OR REPLACE INTO students VALUES (?, ?)"
            for student in roster.students:
                self._execute(insert, student.id, student.name)

    def _change_student_id(self, old_id: str, new_id: str) -> None:
        self._execute("UPDATE attempts SET student = ? WHERE student = ?", new_id, old_id)
        self._execute("UPDATE defences SET student = ? WHERE student = ?", new_id, old_id)
        self._execute("DELETE FROM students WHERE id = ?", old_id)
        # Both ids may have had a current attempt at the same lab. Only the newer stays current.
        newest_ids_query = (
            "SELECT max(id) FROM attempts WHERE student = ?1 AND current GROUP BY lab"
        )
        update = (
            f"UPDATE attempts SET current = 0 WHERE student = ?1 AND id NOT IN ({newest_ids_query})"
        )
        self._execute(update, new_id)

    def roster(self, lab: str | None = None) -> tuple[Roster, str] | None:
        """Return a lab's roster and its column for the marks; without a lab, the latest of any."""
        query = """
            SELECT roster, roster_column FROM labs
            WHERE roster NOTNULL AND name = coalesce(?, name)
            ORDER BY roster_time DESC LIMIT 1
        """
        rows = self._execute(query, lab)
        if not rows:
            return None
        data, column = rows[0]
        return Roster(data), column

    def class_list(self, lab: str | None) -> Roster | None:
        """Return the lab's own roster, or else the latest one of any lab."""
        return self._roster_of(lab) or self._roster_of(None)

    def identify(self, submissions: Sequence[Submission]) -> None:
        """Set each submission's student to the id and the name in the roster, if it lists them."""
        latest_roster = self._roster_of(None)
        labs = {submission.lab for submission in submissions}
        lab_rosters = {lab: self._roster_of(lab) for lab in labs}

        for submission in submissions:
            lab_roster = lab_rosters[submission.lab]
            # Only the lab's own roster may be searched by LMS id: Moodle's differ between labs.
            student = _find_by_lms_id(lab_roster, submission) if lab_roster else None
            if student is None:
                if any(_are_namesakes(submission, other) for other in submissions):
                    submission.student = f"{submission.name} ({submission.lms_id})"
                elif roster := lab_roster or latest_roster:
                    student = roster.find(submission.student)
            if student is not None:
                submission.student = student.id
                submission.name = student.name

    def _roster_of(self, lab: str | None) -> Roster | None:
        roster_and_column = self.roster(lab)
        return roster_and_column[0] if roster_and_column else None

    def set_due(self, lab: str, due: float) -> None:
        """Record a lab's deadline, as a Unix time."""
        upsert = "INSERT INTO labs (name, due) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET due = ?2"
        self._execute(upsert, lab, due)

    def due(self, lab: str) -> float | None:
        """A lab's deadline, if one was recorded."""
        due: float | None = self._query_value("SELECT due FROM labs WHERE name = ?", lab)
        return due

    # -- attempts

    def add(self, submissions_with_notebooks: Iterable[tuple[Submission, Notebook]]) -> None:
        """Add the submissions that are new.

        Each becomes its student's current attempt, unless it is older than the current one.
        """
        insert = "INSERT OR IGNORE INTO students VALUES (?, ?)"
        with self._transaction():
            for submission, notebook in submissions_with_notebooks:
                self._execute(insert, submission.student, submission.name)
                self._add_attempt(submission, notebook)

    def _add_attempt(self, new_submission: Submission, notebook: Notebook) -> None:
        digest = code_digest(notebook) + new_submission.error
        query = "SELECT id, current, digest, submission FROM attempts WHERE student = ? AND lab = ?"
        becomes_current = True
        for id, is_current, old_digest, old_json in self._execute(
            query, new_submission.student, new_submission.lab
        ):
            old_submission = msgspec.json.decode(old_json, type=Submission)
            # The times of plain files are unreliable, so such a file never counts as older.
            is_older = (
                old_submission.layout == new_submission.layout != "plain"
                and new_submission.order < old_submission.order
            )
            if old_digest == digest and is_current and not is_older:
                # The code is the same, so its result stands.
                self._update_submission(id, old_submission, new_submission)
                return
            if (
                old_digest == digest and old_submission.order == new_submission.order
            ):  # It was added before.
                return
            if is_current and is_older:
                becomes_current = False

        if becomes_current:
            update = "UPDATE attempts SET current = 0 WHERE student = ? AND lab = ?"
            self._execute(update, new_submission.student, new_submission.lab)
        self._insert(
            "attempts",
            student=new_submission.student,
            lab=new_submission.lab,
            current=becomes_current,
            digest=digest,
            imported=time.time(),
            submission=msgspec.json.encode(new_submission).decode(),
            notebook=zlib.compress(json.dumps(notebook).encode()),
        )

    def _update_submission(
        self, attempt: int, old_submission: Submission, new_submission: Submission
    ) -> None:
        """Update the details of an attempt whose code was handed in again."""
        if new_submission.layout == "plain" and old_submission.layout != "plain":
            return  # Keep the LMS's details, which a plain copy lacks.
        if (
            new_submission.layout in ("plain", "moodle")
            and old_submission.time
            and new_submission.time
        ):
            # These times come from the files, and copying a file may make it look late.
            new_submission = msgspec.structs.replace(
                new_submission, time=min(old_submission.time, new_submission.time)
            )
        new_json = msgspec.json.encode(new_submission).decode()
        self._execute("UPDATE attempts SET submission = ? WHERE id = ?", new_json, attempt)

    def current(self) -> list[StoredAttempt]:
        """The attempt that counts for each student and lab."""
        rows = self._execute("""
            SELECT a.id, a.student, a.submission, a.imported,
                (SELECT count(*) FROM attempts b WHERE (b.student, b.lab) = (a.student, a.lab)),
                (SELECT max(json_extract(s.verdict, '$.score'))
                    FROM attempts b JOIN results s ON s.attempt = b.id
                    WHERE (b.student, b.lab) = (a.student, a.lab) AND b.id != a.id),
                r.id, r.key, r.verdict
            FROM attempts a
            LEFT JOIN results r ON r.id = (SELECT max(id) FROM results WHERE attempt = a.id)
            WHERE a.current ORDER BY a.lab, a.student
        """)
        attempts = []
        for id, student, submission_json, imported, number, best_earlier, *latest in rows:
            result, key, verdict_json = latest
            submission = msgspec.json.decode(submission_json, type=Submission)
            submission.student = student  # A roster may have changed the id since.
            verdict = msgspec.json.decode(verdict_json, type=Grade) if verdict_json else None
            attempt = StoredAttempt(
                id=id,
                submission=submission,
                imported=imported,
                number=number,
                best_earlier=best_earlier,
                result=result,
                key=key or "",
                verdict=verdict,
            )
            attempts.append(attempt)
        return attempts

    def notebook(self, attempt: int) -> Notebook:
        """An attempt's notebook, without outputs."""
        content = self._query_value("SELECT notebook FROM attempts WHERE id = ?", attempt)
        return json.loads(zlib.decompress(content))  # type: ignore[no-any-return]

    # -- results

    def record(self, attempt: int, key: str, result: GradingResult) -> None:
        """Add a result. Earlier ones stay in the file."""
        self._insert(
            "results",
            attempt=attempt,
            key=key,
            graded=time.time(),
            verdict=msgspec.json.encode(result.verdict).decode(),
            tokens=result.tokens,
            evidence=zlib.compress(msgspec.json.encode(result.evidence)),
        )

    def latest_key(self, attempt: int) -> str | None:
        """The key of an attempt's latest result, which another grader may have added."""
        query = "SELECT key FROM results WHERE attempt = ? ORDER BY id DESC LIMIT 1"
        return self._query_value(query, attempt)  # type: ignore[no-any-return]

    def evidence(self, result: int | None) -> FeedbackDetails:
        """The code and the counterexamples of a result."""
        data = self._query_value("SELECT evidence FROM results WHERE id = ?", result)
        if data is None:
            return FeedbackDetails()
        fields = msgspec.json.decode(zlib.decompress(data))
        # An earlier labkit stored counterexamples in another form. The pages do without those.
        fields["counterexamples"] = {
            part: text for part, text in fields["counterexamples"].items() if isinstance(text, str)
        }
        return msgspec.convert(fields, FeedbackDetails)

    def tokens(self, result: int | None) -> str:
        """The code of a result, in the form in which programs are compared."""
        return self._query_value("SELECT tokens FROM results WHERE id = ?", result) or ""

    def record_defence(self, defence: Defence) -> None:
        """Add the mark of a defence."""
        self._insert("defences", marked=time.time(), **vars(defence))

    def defences(self) -> list[Defence]:
        """The latest defence of each student for each lab and word.

        A failure to mark never replaces a mark.
        """
        # Later rows win, and this order puts the failures before the marks.
        rows = self._execute("""
            SELECT student, lab, word, correct, asked, message FROM defences
            ORDER BY asked NOTNULL, marked
        """)
        latest_defences = {}
        for row in rows:
            defence = Defence(*row)
            latest_defences[defence.student, defence.lab, defence.word] = defence
        return list(latest_defences.values())

    # -- generated files

    @contextmanager
    def publishing(self) -> Iterator[None]:
        """Hold a lock that keeps other graders from writing generated files.

        The lock is released even if the process is killed.
        """
        lock = sqlite3.connect(self.folder / ".lock", timeout=LOCK_TIMEOUT, isolation_level=None)
        with closing(lock):
            lock.execute("BEGIN EXCLUSIVE")
            for draft in self.folder.rglob(".writing-*"):  # An interrupted grader leaves these.
                draft.unlink()
            yield

    def is_generated_from(self, name: str, inputs: str) -> bool:
        """Whether the file `name` in the folder was generated from `inputs`, and is unedited."""
        path = self.folder / name
        query = "SELECT inputs FROM generated WHERE name = ? AND digest = ?"
        return path.is_file() and self._query_value(query, name, _digest(path)) == inputs

    def publish(self, name: str, content: bytes | Path, inputs: str = "") -> Path | None:
        """Write a generated file atomically.

        Args:
            name: The file's path within the gradebook's folder.
            content: Its bytes, or a file that `draft` has created.
            inputs: Identifies what it was generated from, for `is_generated_from`.

        Returns:
            If the existing file was edited by hand, the path to which it was moved; otherwise None.
        """
        if isinstance(content, Path):
            draft = content
        else:
            draft = self.draft(name)
            draft.write_bytes(content)
        insert = "INSERT OR REPLACE INTO generated VALUES (?, ?, ?)"
        self._execute(insert, name, _digest(draft), inputs)

        path = self.folder / name
        backup = None
        if path.exists() and self._was_edited(name):
            backup = path.rename(_unused_backup_path(path))
        os.replace(draft, path)
        return backup

    def _was_edited(self, name: str) -> bool:
        """Whether a file differs from every version of it that was generated."""
        query = "SELECT 1 FROM generated WHERE name = ? AND digest = ?"
        return not self._query_value(query, name, _digest(self.folder / name))

    def draft(self, name: str) -> Path:
        """Create an empty file, which only its owner can read, beside the generated file `name`."""
        folder = (self.folder / name).parent
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        handle, draft = tempfile.mkstemp(dir=folder, prefix=".writing-")
        os.close(handle)
        return Path(draft)


def _find_by_lms_id(roster: Roster, submission: Submission) -> Student | None:
    """Find a submission's student by the LMS's id, if the roster comes from the same LMS."""
    if submission.layout == roster.kind != "plain":
        for student in roster.students:
            if student.lms_id == submission.lms_id:
                return student
    return None


def _are_namesakes(first: Submission, second: Submission) -> bool:
    """Whether two submissions are by different Moodle participants with the same name."""
    return (
        first.layout == second.layout == "moodle"
        and first.name == second.name
        and first.lms_id != second.lms_id
    )


def _unused_backup_path(path: Path) -> Path:
    backups = (path.with_name(f"{path.stem}.edited-{number}{path.suffix}") for number in count(1))
    return next(backup for backup in backups if not backup.exists())


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
