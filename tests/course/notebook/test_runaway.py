"""Programs that exceed their budget are stopped early, and the cause is reported with its line."""

import re

import pytest

from labkit.authoring.result_view import result_text
from tests.harness.suites import lab_suite

RAFT = lab_suite("raft-election")
ASKS = "self.broadcast(RequestVote(term=self.term, candidate=self.id))"
LINE_AFTER_ASKS = RAFT.solution[: RAFT.solution.index(ASKS)].count("\n") + 2
PROGRAMS = {
    "a loop that waits for a message": (
        ASKS,
        ASKS + "\n        while self.role == 'candidate':\n            pass",
        f"is stuck in an endless loop (line {LINE_AFTER_ASKS} of its cell, in stand: "
        "`while self.role == 'candidate':`)",
    ),
    "a timer that is never cancelled": (
        "    def heartbeat(self):",
        "    def look(self):\n        self.every(0.05, self.look)\n\n    def "
        "heartbeat(self):\n        self.look()",
        "has 10 timers `look`",
    ),
    "a forgotten await": (
        "    def heartbeat(self):",
        "    async def heartbeat(self):\n        while True:\n            "
        "self.sleep(0.05)\n\n    def unused(self):",
        "(`self.sleep(0.05)`) is missing an `await`",
    ),
}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", PROGRAMS)
def test_a_runaway_program_is_stopped_and_its_cause_is_reported(name: str) -> None:
    line, replacement, expected = PROGRAMS[name]
    text = RAFT.solution.replace(line, replacement, 1)
    result = RAFT.only(["quiet"]).evaluate(RAFT.build(text), range(20), texts=[text])
    (part,) = result.parts
    shown = re.sub(r"<cell \w+>", "its cell", result_text(result))
    assert not part.passed and expected in shown
    assert part.runs == 1, "the next runs would be as endless"
    assert (
        part.counterexample is not None
        and len(part.counterexample.picture["events"]["time"]) < 1000
    )
