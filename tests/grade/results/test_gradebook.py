"""The gradebook keeps every attempt, and never destroys an edited file."""

from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.errors import LabkitError
from labkit.grade.grades import FeedbackDetails, Grade, GradingResult, Submission
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.review import similarity
from labkit.grade.submissions.roster import Roster
from tests.grade.submissions.test_sheets import MOODLE
from tests.harness.suites import lab_suite


def hand_in(book: Gradebook, code: str, **fields: object) -> None:
    submission = Submission(**{"student": "101", "lab": "rpc", "file": code, **fields})
    book.identify([submission])
    book.add([(submission, {"cells": [{"cell_type": "code", "metadata": {}, "source": code}]})])


def test_a_counterexample_in_an_earlier_form_does_not_make_a_result_unreadable(
    tmp_path: Path,
) -> None:
    code = [("cell 1", "a")]
    evidence = FeedbackDetails(
        code=code, counterexamples={"quiet": {"rule": "Progress"}, "lossy": "{}"}
    )
    with Gradebook(tmp_path) as book:
        hand_in(book, "a")
        book.record(1, "key", GradingResult(Grade(status="wrong"), evidence))
        assert book.evidence(1) == FeedbackDetails(code=code, counterexamples={"lossy": "{}"})


def test_a_moodle_student_is_the_same_in_every_assignment(tmp_path: Path) -> None:
    zoe = {"student": "Zoë Doe", "name": "Zoë Doe", "layout": "moodle"}
    with Gradebook(tmp_path) as book:
        hand_in(book, "a", lms_id="1", **zoe)
        book.set_roster("bully", Roster(MOODLE.encode()), "")
        hand_in(book, "b", lms_id="4711", lab="bully", **zoe)
        # in the other assignment, this number is Bo's
        hand_in(book, "c", lms_id="4712", lab="paxos", **zoe)
        assert [one.submission.student for one in book.attempts()] == ["zoe@uni.edu"] * 3


def test_only_a_file_that_was_edited_is_backed_up(tmp_path: Path) -> None:
    with Gradebook(tmp_path) as book:
        assert book.publish("a.csv", b"1") is None and book.publish("a.csv", b"2") is None
        for number in (1, 2):
            (tmp_path / "a.csv").write_text(f"mine {number}")
            assert book.publish("a.csv", b"3") == tmp_path / f"a.edited-{number}.csv"
    assert (tmp_path / "a.edited-1.csv").read_text() == "mine 1"
    assert {path.stat().st_mode & 0o077 for path in (tmp_path / "a.csv", book.file)} == {0}


def test_a_full_disk_is_explained_and_loses_nothing(tmp_path: Path) -> None:
    with (
        pytest.raises(LabkitError, match="run the same command again"),
        Gradebook(tmp_path) as book,
    ):
        hand_in(book, "a")
        book._execute("PRAGMA max_page_count = 1")
        hand_in(book, "b" * 100_000)
    with Gradebook(tmp_path) as book:
        assert [one.submission.file for one in book.attempts()] == ["a"]


@pytest.mark.usefixtures("slow")
def test_a_disguised_copy_is_found_and_untouched_stubs_are_not_paired() -> None:
    course = current_course()
    programs = lab_suite("raft-election")
    renamed = (
        programs.solution.replace("votes", "ballots")
        .replace("peer", "other")
        .replace("#", "# mine:")
    )
    texts = {"ann": programs.solution, "bo": renamed, "cy": programs.stub, "di": programs.stub}
    found = similarity.compare(
        course, course.lab("raft-election"), {k: similarity.tokens([v]) for k, v in texts.items()}
    )
    assert [cluster.students for cluster in found.clusters] == [["ann", "bo"]]
    assert {student: name for student, (_, name) in found.references.items()} == dict.fromkeys(
        ("ann", "bo"), "the reference answer"
    )


def test_answers_that_are_plain_data_are_not_reported_as_copies():
    course = current_course()
    answer = similarity.tokens([lab_suite("choose").solution])
    found = similarity.compare(course, course.lab("choose"), {"ann": answer, "bo": answer})
    assert not found.clusters and not found.references
