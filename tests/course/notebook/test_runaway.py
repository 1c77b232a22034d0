"""Programs that exceed their budget are stopped early, and the cause is reported with its line."""

import re

import pytest

from labkit.authoring.result_view import result_text
from labkit.engine.data.tracebacks import SourceLocation, enclosing_loops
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
    "such a loop inside one that sleeps": (
        "    def heartbeat(self):",
        "    async def heartbeat(self):\n"
        "        while True:\n"
        "            await self.sleep(0.05)\n"
        "            while self.role == 'leader':\n"
        "                pass\n\n"
        "    def unused(self):",
        "in heartbeat: `while self.role == 'leader':`, or line ",
    ),
    "a timer that is never cancelled": (
        "    def heartbeat(self):",
        "    def look(self):\n        self.every(0.05, self.look)\n\n    def "
        "heartbeat(self):\n        self.look()",
        "has 10 timers `look`",
    ),
    "a timer with a tiny delay": (
        "    def start(self):",
        "    def look(self):\n        pass\n\n    def start(self):\n"
        "        self.every(0.00001, self.look)",
        "'s timer `look` (line ",
    ),
    "a loop with a tiny sleep": (
        "    def heartbeat(self):",
        "    async def heartbeat(self):\n        while True:\n"
        "            await self.sleep(0.000001)\n\n    def unused(self):",
        "the nodes wake up again and again, but send ",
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


@pytest.mark.parametrize(
    ("outer", "inner", "lines"),
    [
        ("while a", "while b", [3, 2]),
        ("while a", "for b in c", [2, 3]),
        ("for a in c", "while b", [3, 2]),
    ],
)
def test_each_nested_loop_is_named_once_and_the_likeliest_first(tmp_path, outer, inner, lines):
    file = tmp_path / "program.py"
    file.write_text(f"def f():\n {outer}:\n  {inner}:\n   f()\n")
    recursion = [SourceLocation(str(file), 4, "f")] * 2
    assert [loop.line for loop in enclosing_loops(recursion)] == lines
