"""The lab vector-clocks: trivial programs score zero, and failures are small and reproducible."""

import re

import pytest

from labkit.authoring.result_view import result_text
from tests.harness.suites import lab_suite

CHAT = lab_suite("vector-clocks")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "body",
    [
        "pass",
        "self.show(Said(self.id, text, {}))",
        "self.broadcast(Said(self.id, text, {self.id: 1}))",
    ],
    ids=["says nothing", "tells nobody", "shows nothing"],
)
def test_trivial_member_scores_zero(body):
    result = CHAT.judge(
        f"class Member(Chatter):\n    def say(self, text):\n        {body}", range(2)
    )
    assert result.score == 0, result_text(result)


@pytest.mark.usefixtures("slow")
def test_other_parts_pass_before_compare_is_written():
    source = CHAT.solution
    start = source.index("        smaller = any(")
    end = source.index("\n    @on(Said)", start)
    unfinished = source[:start] + "raise NotImplementedError\n".rjust(34) + source[end:]
    result = CHAT.judge(unfinished, range(4))
    assert {part.name for part in result.parts if part.passed} >= {
        "stamps",
        "causes",
        "once",
        "restart",
    }


@pytest.mark.usefixtures("slow")
def test_failure_is_shrunk_and_reproducible():
    forgetful = CHAT.wrong("forgets-what-waits")
    (part,) = CHAT.judge(forgetful, range(6), {"restart"}, shrinking=50_000).parts
    counterexample = part.counterexample
    assert sum(fault.action == "restart" for fault in counterexample.faults) == 1, (
        "shrunk to the restart that matters"
    )
    with pytest.raises(AssertionError, match=re.escape(counterexample.violation.message)):
        exec(counterexample.test, CHAT.namespace(forgetful))
    exec(counterexample.test, CHAT.namespace(CHAT.solution))  # without the bug it passes


def test_given_message_has_the_documented_fields():
    assert CHAT.namespace("")["Said"].__struct_fields__ == ("origin", "text", "vt")
