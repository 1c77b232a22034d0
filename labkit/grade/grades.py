"""The values that grading passes around: a submission, and the verdict on it."""

from typing import Any

import msgspec

INFRASTRUCTURE = "infrastructure error"
# statuses without a score
UNSCORED = (INFRASTRUCTURE, "lab error", "undecided", "unreadable", "missing", "pending")
STATUSES = ("ok", "wrong", "timeout", "out of memory", "crashed", "tampered", *UNSCORED)


class Submission(msgspec.Struct, kw_only=True):
    """What one student has handed in for one lab, in one download."""

    student: str
    lab: str
    file: str  # its path in the download
    name: str = ""  # the student's
    layout: str = "plain"  # of the download: "canvas", "moodle", "nbgrader" or "plain"
    # Canvas's user id, or Moodle's participant id, which differs between assignments
    lms_id: str = ""
    feedback: str = ""  # the path that the LMS expects for the feedback page
    order: float = 0.0  # a later submission in the same layout has a higher one
    time: float | None = None  # of handing in, in seconds since 1970, if the download says
    late: bool = False  # according to the LMS
    error: str = ""  # why it cannot be read
    others: list[str] = []  # the student's other files with an answer, which were not graded


class PartGrade(msgspec.Struct):
    """The grade of one part."""

    name: str
    title: str
    points: float | None  # None: no score
    max: float
    passed: bool
    message: str
    seed: int | None = None  # of the run that failed
    status: str = ""  # "skipped", one of UNSCORED, or none
    cause: tuple[str, str] | None = None  # the rule that was violated, and the diagnosis


class Verdict(msgspec.Struct, kw_only=True):
    """The autograder's result for one submission.

    `status` says how grading went, `score` what the answer earns.
    """

    status: str
    message: str = ""
    score: float | None = None
    max: float = 0.0
    notes: list[str] = []
    # whether the notebook may hold a better answer than the one that was graded
    ambiguous: bool = False
    ran: bool = False  # whether its cells ran, so that the parts could be judged
    parts: list[PartGrade] = []
    events: int = 0
    seconds: float = 0.0
    # seconds of processor time, without the start of the sandbox, which all submissions share
    cpu: float = 0.0
    sandbox: str = ""
    secret: str = ""  # from which all seeds of the lab are derived
    seeds: list[int] = []  # drawn for its strict runs
    strict_runs: int = 0  # the adversary's runs that the referee observed,
    search_runs: int = 0  # and those that the untrusted search made
    provisional: bool = False  # whether it had fewer runs than the lab asks for
    version: str = ""  # of labkit and of the lab


class Counterexample(msgspec.Struct):
    """A failing run, as a feedback page shows it. document: its replay, as JSON."""

    rule: str
    statement: str
    message: str
    hint: str
    test: str
    document: str


class Evidence(msgspec.Struct, kw_only=True):
    """The bulky part of a result, which only the pages need."""

    title: str = ""  # of the lab
    code: list[tuple[str, str]] = []  # the student's cells as they were graded: (name, source)
    counterexamples: dict[str, Counterexample] = {}  # by part
    slip: str = ""
    traceback: str = ""
    printed: list[str] = []


class Result(msgspec.Struct):
    """All that grading a submission yields.

    tokens: its code in the form in which programs are compared.
    """

    verdict: Verdict
    evidence: Evidence = msgspec.field(default_factory=Evidence)
    tokens: str = ""


class Job(msgspec.Struct):
    """What a worker needs to grade a submission, besides the course.

    notebook: its JSON data. secret: the lab's. runs: the most runs for each part; None for as many
    as the lab asks for.
    """

    lab: str
    notebook: dict[str, Any]
    secret: str
    runs: int | None = None
