"""The gradebook: one SQLite file with every submission and every result.

All tables and pages are generated from it.

Each change is one transaction, so an interruption loses nothing, and several graders can use it at
once.

Attempts and defences keep the id under which they were stored. It is translated to the one in the
lab's roster whenever they are read, so a later roster changes no row.
"""

import hashlib
import json
import os
import sqlite3
import tempfile
import time
import zlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import IntEnum
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from labkit.errors import LabkitError
from labkit.grade.grades import FeedbackDetails, Grade, GradingResult, Submission
from labkit.grade.submissions.adjustments import ADJUSTMENTS, Adjustment, read_adjustments
from labkit.grade.submissions.collect import Notebook, code_digest
from labkit.grade.submissions.identities import author_of, link
from labkit.grade.submissions.layouts import lms_time
from labkit.grade.submissions.roster import Roster, defence_of, numbered

FILE = "gradebook.sqlite"
SCHEMA_VERSION = 3  # the version of the schema, which is stored as SQLite's `user_version`
LOCK_TIMEOUT = 600.0  # seconds to wait for another grader
NO_IMPORT = 0  # the `import_id` of what cannot be undone, such as the rows of an earlier labkit
IS_UNDONE = "import_id IN (SELECT id FROM imports WHERE undone)"
IS_COUNTED = f"attempts.id IN (SELECT attempt FROM origins WHERE NOT {IS_UNDONE})"
SCHEMA = (
    # Only a gradebook that began with version 1 has rows here.
    "labs (name TEXT PRIMARY KEY, due REAL)",
    """imports (
        id INTEGER PRIMARY KEY,
        digest TEXT NOT NULL,
        command TEXT NOT NULL,
        time REAL NOT NULL,
        undone INTEGER NOT NULL DEFAULT 0
    )""",
    """rosters (
        id INTEGER PRIMARY KEY,
        lab TEXT NOT NULL,
        data BLOB NOT NULL,
        marks_column TEXT NOT NULL,
        import_id INTEGER NOT NULL
    )""",
    # The imports that brought each attempt. It counts until all of them have been undone.
    "origins (attempt INTEGER, import_id INTEGER, PRIMARY KEY (attempt, import_id))",
    """attempts (
        id INTEGER PRIMARY KEY,
        student TEXT NOT NULL,
        lab TEXT NOT NULL,
        legacy INTEGER NOT NULL,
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
    "adjustments (key TEXT PRIMARY KEY, out_of REAL NOT NULL)",
    "totals (lab TEXT NOT NULL, points REAL NOT NULL, PRIMARY KEY (lab, points))",
    "doubts (key TEXT PRIMARY KEY)",
    """reported (
        student TEXT NOT NULL,
        lab TEXT NOT NULL,
        mark TEXT NOT NULL,
        PRIMARY KEY (student, lab)
    )""",
    """generated (
        name TEXT NOT NULL,
        digest TEXT NOT NULL,
        inputs TEXT NOT NULL,
        PRIMARY KEY (name, digest)
    )""",
)


class Legacy(IntEnum):
    """What an attempt was in version 1 of the gradebook, in which only the newest counted."""

    NONE = 0
    SUPERSEDED = 1
    COUNTED = 2


@dataclass(frozen=True)
class StoredAttempt:
    """One version of a student's work for an assignment, with its latest result if it has one.

    Attributes:
        digest: Identifies its content.
        submissions: Each way in which a download has described it, in the order of importing.
        imported: When it was first added to the gradebook, as a Unix time.
        result: The id of the latest result.
        key: Identifies the versions and the seeds with which that result was made.
    """

    id: int
    digest: str
    submissions: tuple[Submission, ...]
    imported: float
    legacy: Legacy
    result: int | None
    key: str
    verdict: Grade | None

    @property
    def submission(self) -> Submission:
        """The description that says most: an LMS's rather than a plain copy's."""
        return max(self.submissions, key=_informativeness)


def _informativeness(submission: Submission) -> tuple[bool, bool, float, bytes]:
    is_certain = not submission.is_uncertain
    return is_certain, bool(submission.feedback), submission.order, msgspec.json.encode(submission)


class Import(NamedTuple):
    """A command that has added submissions or a roster, and its Unix time."""

    id: int
    command: str
    time: float
    undone: bool


class _AttemptRow(NamedTuple):
    """A row of the table `attempts`, with its latest result."""

    id: int
    digest: str
    submission: Submission
    imported: float
    legacy: int
    counts: bool
    result: int | None
    key: str | None
    verdict: str | None


def _as_attempt(rows: Sequence[_AttemptRow]) -> StoredAttempt:
    """Merge the rows with the same content. One that was undone contributes only its result."""
    last_graded = max(rows, key=lambda row: row.result or 0)
    rows = [row for row in rows if row.counts]
    verdict = last_graded.verdict
    return StoredAttempt(
        id=rows[0].id,
        digest=rows[0].digest,
        submissions=tuple(row.submission for row in rows),
        imported=min(row.imported for row in rows),
        legacy=Legacy(max(row.legacy for row in rows)),
        result=last_graded.result,
        key=last_graded.key or "",
        verdict=msgspec.json.decode(verdict, type=Grade) if verdict else None,
    )


class ReportedMark(msgspec.Struct, kw_only=True):
    """A mark as `labkit grade` last reported it, from which the next run tells what has changed."""

    score: float | None
    max: float
    status: str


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


class _Rosters:
    """The rosters of a gradebook at one moment.

    Args:
        rows: The assignment, the file's content, the column, and whether it was undone, for each
            in the order of storing. One that was undone still explains the ids that it has left.

    Attributes:
        parsed: Each roster by its content. One that is used again does not move to the end.
        current: The content and the column of each assignment's last roster.
        last_given: The roster that was stored last, even if it has been undone.
        most_trusted_last: All rosters.
    """

    def __init__(self, rows: Sequence[tuple[str, bytes, str, bool]]):
        contents = dict.fromkeys(data for _, data, _, _ in rows)
        self.parsed = {data: Roster(data) for data in contents}
        self.current = {lab: (data, column) for lab, data, column, undone in rows if not undone}
        self._linked: dict[bytes, Roster] = {}

        self.last_given = self.parsed[rows[-1][1]] if rows else None

        # Where two disagree, one that was not undone is believed, and then the one given last.
        trust = dict.fromkeys(contents, 0)
        trust |= {data: rank for rank, (_, data, _, undone) in enumerate(rows, 1) if not undone}
        self.most_trusted_last = [
            self.parsed[data] for data in sorted(trust, key=trust.__getitem__)
        ]

    def link(self, roster: Roster) -> Roster:
        """Return a roster that also finds its students by their ids in these."""
        return link(roster, self.most_trusted_last)

    def linked(self, data: bytes) -> Roster:
        """Return the roster with this content, linked to the others."""
        if data not in self._linked:
            self._linked[data] = self.link(self.parsed[data])
        return self._linked[data]

    def latest(self) -> Roster | None:
        """Return the newest of the rosters that have not been replaced."""
        in_use = {data for data, _ in self.current.values()}
        newest = next((data for data in reversed(self.parsed) if data in in_use), None)
        return None if newest is None else self.linked(newest)


class Gradebook:
    """The gradebook in `folder`, which is created if need be.

    Only its owner can read it, because it holds the seeds.

    As a context manager it closes itself, and turns a database's or a disk's error into a
    `LabkitError`.
    """

    def __init__(self, folder: Path):
        self.folder = folder
        self.file = folder / FILE
        self._cached_rosters: dict[object, _Rosters] = {}  # by the state of their table
        try:
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            self.file.touch(mode=0o600)
            self._db = sqlite3.connect(self.file, timeout=LOCK_TIMEOUT, isolation_level=None)
            with self._transaction():
                version = self._query_value("PRAGMA user_version")
                if version > SCHEMA_VERSION:
                    raise LabkitError(f"{self.file} was written by a newer labkit. Upgrade labkit.")
                for table in SCHEMA:
                    self._db.execute(f"CREATE TABLE IF NOT EXISTS {table}")
                self._db.execute(
                    "CREATE INDEX IF NOT EXISTS attempts_of ON attempts (student, lab)"
                )
                self._db.execute("CREATE INDEX IF NOT EXISTS results_of ON results (attempt)")
                if version in (1, 2):
                    self._upgrade_tables()
                if version == 1:
                    self._upgrade_attempts()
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

    # -- gradebooks of earlier versions

    def _upgrade_tables(self) -> None:
        self._execute("INSERT INTO origins SELECT id, ? FROM attempts", NO_IMPORT)
        copy_rosters = """
            INSERT INTO rosters (lab, data, marks_column, import_id)
            SELECT name, roster, roster_column, ? FROM labs
            WHERE roster NOTNULL ORDER BY roster_time
        """
        self._execute(copy_rosters, NO_IMPORT)
        self._execute("DROP TABLE IF EXISTS students")
        self._execute("DROP TABLE IF EXISTS aliases")

    def _upgrade_attempts(self) -> None:
        """Convert the attempts of version 1, without changing a mark."""
        self._execute("ALTER TABLE attempts RENAME COLUMN current TO legacy")
        update = "UPDATE attempts SET legacy = CASE WHEN legacy THEN ? ELSE ? END"
        self._execute(update, Legacy.COUNTED, Legacy.SUPERSEDED)

        for id, legacy, old_json in self._execute("SELECT id, legacy, submission FROM attempts"):
            submission = _upgraded_submission(json.loads(old_json))
            roster = self._roster_of(submission.lab)
            if roster is not None and legacy == Legacy.COUNTED:
                roster.add_times([submission])
            new_json = msgspec.json.encode(submission).decode()
            self._execute("UPDATE attempts SET submission = ? WHERE id = ?", new_json, id)

        # The marks by hand refer to the points with which their lab was last graded.
        query = """
            SELECT lab, json_extract(verdict, '$.max') AS points
            FROM results JOIN attempts ON attempt = attempts.id WHERE points ORDER BY results.id
        """
        points_of_lab = dict(self._execute(query))
        for row in read_adjustments(self.folder / ADJUSTMENTS, labs=None):
            if row.lab in points_of_lab:
                self._insert("adjustments", key=row.key, out_of=points_of_lab[row.lab])

    def former_due(self, lab: str) -> datetime | None:
        """The deadline that an earlier labkit stored for a lab. It is no longer applied."""
        due = self._query_value("SELECT due FROM labs WHERE name = ?", lab)
        return None if due is None else datetime.fromtimestamp(due).astimezone()

    # -- imports

    def begin_import(self, command: str, digest: str) -> int:
        """Return the id for what a command adds. A repetition, with the same digest, shares it."""
        query = "SELECT id FROM imports WHERE digest = ? AND NOT undone"
        with self._transaction():
            if self._query_value(query, digest) is None:
                self._insert("imports", digest=digest, command=command, time=time.time())
            return int(self._query_value(query, digest))

    def imports(self) -> list[Import]:
        """The imports that have added anything, the oldest first."""
        rows = self._execute("""
            SELECT id, command, time, undone FROM imports
            WHERE id IN (SELECT import_id FROM origins UNION SELECT import_id FROM rosters)
            ORDER BY id
        """)
        return [Import(*row) for row in rows]

    def undo(self, import_id: int) -> None:
        """Take back an import's submissions and rosters, unless another has brought them too."""
        self._execute("UPDATE imports SET undone = 1 WHERE id = ?", import_id)

    # -- students

    def names(self) -> dict[str, str]:
        """The names of all students, by every id that they have had."""
        query = f"""
            SELECT student, json_extract(submission, '$.name') FROM attempts
            WHERE {IS_COUNTED} ORDER BY id DESC
        """
        names = dict(self._execute(query))
        for roster in self._rosters().parsed.values():
            names |= {student.id: student.name for student in roster.students}
        return names

    def set_roster(self, lab: str, roster: Roster, column: str, import_id: int = NO_IMPORT) -> None:
        """Store an assignment's roster, and the header of its column for the marks.

        Raises:
            LabkitError: The marks of a lab and of its defence would overwrite each other.
        """
        self._check_apart_from_defence(lab, roster, column)
        self._insert("rosters", lab=lab, data=roster.data, marks_column=column, import_id=import_id)

    def _check_apart_from_defence(self, name: str, roster: Roster, column: str) -> None:
        for other in self._rosters().current:
            is_pair = other == defence_of(name) or name == defence_of(other)
            stored = self.roster(other) if is_pair else None
            if stored is not None and roster.is_same_assignment(column, *stored):
                raise LabkitError(
                    f"the marks for {name} would replace those for {other}, which go to the same "
                    f"assignment in {roster.name}. In the LMS, give each an assignment of its own. "
                    "Then name it with --column, or give its worksheet to --roster."
                )

    def _rosters(self) -> _Rosters:
        """Return the rosters, which are parsed again only after some grader has changed them."""
        state = tuple(self._execute(f"SELECT id, {IS_UNDONE} FROM rosters ORDER BY id"))
        if state not in self._cached_rosters:
            query = f"SELECT lab, data, marks_column, {IS_UNDONE} FROM rosters ORDER BY id"
            self._cached_rosters = {state: _Rosters(self._execute(query))}
        return self._cached_rosters[state]

    def roster(self, lab: str) -> tuple[Roster, str] | None:
        """Return an assignment's own roster, and its column for the marks."""
        rosters = self._rosters()
        if lab not in rosters.current:
            return None
        data, column = rosters.current[lab]
        return rosters.linked(data), column

    def read_roster(self, file: Path) -> Roster:
        """Read a new roster, which then finds its students by their ids in the stored ones too."""
        return self._rosters().link(Roster(file.read_bytes(), str(file)))

    def last_given_roster(self) -> Roster | None:
        """Return the roster that was stored last, even if it has been undone."""
        return self._rosters().last_given

    def id_on_any_roster(self, text: str) -> str | None:
        """Return the id of the student whom a text names, even if they have left the class."""
        for roster in reversed(self._rosters().most_trusted_last):
            if student := roster.find(text):
                return student.id
        return None

    def class_list(self, lab: str | None) -> Roster | None:
        """Return the lab's own roster, or else the latest one of any lab."""
        own_roster = None if lab is None else self._roster_of(lab)
        return own_roster or self._rosters().latest()

    def id_translator(self) -> Callable[[str, str], str]:
        """Return a function from a student's stored id and a lab to their id in that lab."""
        class_list_of = cache(self.class_list)

        def translate(id: str, lab: str) -> str:
            roster = class_list_of(lab)
            student = roster.find(id) if roster else None
            return student.id if student else id

        return translate

    def identify(self, submissions: Sequence[Submission]) -> None:
        """Set each submission's student to their id on the class list, if they are on it."""
        for submission in submissions:
            if any(_are_namesakes(submission, other) for other in submissions):
                submission.student = numbered(submission.name, submission.lms_id)
        self._set_authors(submissions)

    def _set_authors(self, submissions: Sequence[Submission]) -> None:
        labs = {submission.lab for submission in submissions}
        class_lists = {lab: self.class_list(lab) for lab in labs}
        labs_with_roster = self._rosters().current
        for submission in submissions:
            is_own = submission.lab in labs_with_roster
            submission.student = author_of(submission, class_lists[submission.lab], is_own=is_own)

    def _roster_of(self, lab: str) -> Roster | None:
        roster_and_column = self.roster(lab)
        return roster_and_column[0] if roster_and_column else None

    # -- attempts

    def add(
        self, collected: Iterable[tuple[Submission, Notebook]], import_id: int = NO_IMPORT
    ) -> None:
        """Add the submissions that are new. None replaces or changes an earlier one."""
        with self._transaction():
            for submission, notebook in collected:
                attempt = self._store(submission, notebook)
                self._execute("INSERT OR IGNORE INTO origins VALUES (?, ?)", attempt, import_id)

    def _store(self, submission: Submission, notebook: Notebook) -> int:
        """Return the id of a submission's row, which is created if need be."""
        columns = {
            "student": submission.student,
            "lab": submission.lab,
            "digest": code_digest(notebook) + submission.error,
            "submission": msgspec.json.encode(submission).decode(),
        }
        query = "SELECT id FROM attempts WHERE (student, lab, digest, submission) = (?, ?, ?, ?)"
        if not self._query_value(query, *columns.values()):
            content = zlib.compress(json.dumps(notebook).encode())
            self._insert(
                "attempts", **columns, legacy=Legacy.NONE, imported=time.time(), notebook=content
            )
        return int(self._query_value(query, *columns.values()))

    def attempts(self) -> list[StoredAttempt]:
        """All attempts. A student's submissions with the same content are one attempt."""
        rows = self._attempt_rows()
        self._set_authors([row.submission for row in rows])
        rows.sort(key=lambda row: (row.submission.lab, row.submission.student, row.id))

        copies: dict[tuple[str, str, str], list[_AttemptRow]] = defaultdict(list)
        for row in rows:
            copies[row.submission.lab, row.submission.student, row.digest].append(row)
        return [_as_attempt(each) for each in copies.values() if any(row.counts for row in each)]

    def _attempt_rows(self) -> list[_AttemptRow]:
        # With `max`, SQLite takes the other columns of `results` from that same row.
        query = f"""
            SELECT attempts.id, student, digest, submission, imported, legacy, {IS_COUNTED},
                max(results.id), key, verdict
            FROM attempts LEFT JOIN results ON attempt = attempts.id GROUP BY attempts.id
        """
        rows = []
        for id, student, digest, submission_json, *other_columns in self._execute(query):
            submission = msgspec.json.decode(submission_json, type=Submission)
            submission.student = student  # An earlier labkit changed only this column.
            rows.append(_AttemptRow(id, digest, submission, *other_columns))
        return rows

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

    def replace_defences(self, defences: Sequence[Defence]) -> None:
        """Record defences in place of any with the same student, lab and word."""
        translate = self.id_translator()
        keys = {(each.student, each.lab, each.word) for each in defences}
        with self._transaction():
            query = "SELECT rowid, student, lab, word FROM defences"
            for row_id, student, lab, word in self._execute(query):
                if (translate(student, lab), lab, word) in keys:
                    self._execute("DELETE FROM defences WHERE rowid = ?", row_id)
            for defence in defences:
                self.record_defence(defence)

    def defences(self) -> list[Defence]:
        """The latest defence of each student for each lab and word.

        A failure to mark never replaces a mark.
        """
        # Later rows win, and this order puts the failures before the marks.
        rows = self._execute("""
            SELECT student, lab, word, correct, asked, message FROM defences
            ORDER BY asked NOTNULL, marked
        """)
        translate = self.id_translator()
        latest_defences = {}
        for student, lab, *fields in rows:
            defence = Defence(translate(student, lab), lab, *fields)
            latest_defences[defence.student, defence.lab, defence.word] = defence
        return list(latest_defences.values())

    # -- marks

    def with_totals(
        self, rows: Sequence[Adjustment], points: Mapping[str, float]
    ) -> list[Adjustment]:
        """Note on each adjustment the points that its assignment had when the row was first read.

        Args:
            rows: All adjustments. Any others have been deleted, and are forgotten.
            points: The present points of their assignments, or 0 where they are unknown.

        Raises:
            LabkitError: A new row does not say to which of its assignment's totals it refers.
        """
        with self._transaction():
            self._remember_totals()
            totals = dict(self._execute("SELECT key, out_of FROM adjustments"))
            for key in totals.keys() - {row.key for row in rows}:
                self._execute("DELETE FROM adjustments WHERE key = ?", key)
            for row in rows:
                if row.key not in totals and points[row.lab]:
                    self._check_total_is_clear(row, points[row.lab])
                    self._insert("adjustments", key=row.key, out_of=points[row.lab])
                    totals[row.key] = points[row.lab]
        return [msgspec.structs.replace(row, out_of=totals.get(row.key, 0.0)) for row in rows]

    def _remember_totals(self) -> None:
        """Keep each total that a reported mark or an adjustment has, since both get replaced."""
        self._execute("""
            INSERT OR IGNORE INTO totals
            SELECT lab, json_extract(mark, '$.max') FROM reported
            UNION SELECT json_extract(key, '$[1]'), out_of FROM adjustments
        """)

    def _check_total_is_clear(self, row: Adjustment, points: float) -> None:
        query = "SELECT points FROM totals WHERE lab = ? AND points NOT IN (0, ?) ORDER BY points"
        former_totals = [total for (total,) in self._execute(query, row.lab, points)]
        if former_totals and row.has_implied_total:
            choices = [f"`{row.points} of {total:g}`" for total in (*former_totals, points)]
            raise LabkitError(
                f"{self.folder / ADJUSTMENTS}, line {row.line}: the points of {row.lab} have "
                f"changed, so a new or edited row must name its total. Write "
                f"{' or '.join(choices)}, whichever you mean."
            )

    def replace_doubts(self, keys: set[str]) -> set[str]:
        """Record what the instructor is being warned of, and return the keys that are new."""
        with self._transaction():
            known_keys = {key for (key,) in self._execute("SELECT key FROM doubts")}
            self._execute("DELETE FROM doubts")
            for key in keys:
                self._insert("doubts", key=key)
        return keys - known_keys

    def reported(self) -> dict[tuple[str, str], ReportedMark]:
        """The marks that were last reported, by student and assignment."""
        translate = self.id_translator()
        marks: dict[tuple[str, str], ReportedMark] = {}
        for student, lab, mark in self._execute("SELECT student, lab, mark FROM reported"):
            id = translate(student, lab)
            is_taken = id != student and (id, lab) in marks  # The two ids have merged.
            if not is_taken:
                marks[id, lab] = msgspec.json.decode(mark, type=ReportedMark)
        return marks

    def set_reported(self, marks: Mapping[tuple[str, str], ReportedMark]) -> None:
        """Record marks that have been reported."""
        with self._transaction():
            all_marks = {**self.reported(), **marks}
            self._execute("DELETE FROM reported")
            for (student, lab), mark in all_marks.items():
                self._insert(
                    "reported", student=student, lab=lab, mark=msgspec.json.encode(mark).decode()
                )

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

    def prune(self, folder: str, kept_names: Collection[str]) -> None:
        """Delete a folder's generated files, except those named and those edited by hand."""
        query = "SELECT DISTINCT name FROM generated WHERE name LIKE ?"
        for (name,) in self._execute(query, f"{folder}/%"):
            path = self.folder / name
            if name not in kept_names and path.is_file() and not self._was_edited(name):
                path.unlink()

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


def _upgraded_submission(fields: dict[str, Any]) -> Submission:
    """Convert a submission of version 1, whose time may have been that of a file or of a name."""
    old_time = fields.pop("time", None)
    submission = msgspec.convert(fields, Submission)
    if submission.layout == "nbgrader" and old_time is not None:
        submission.time = datetime.fromtimestamp(old_time, UTC)
    elif submission.layout == "dated":
        submission.time = next(filter(None, map(lms_time, submission.file.split("/"))), None)
    if submission.layout != "canvas":
        submission.late = None
    return submission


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
