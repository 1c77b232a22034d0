"""The lab two-phase-commit: a bank may learn of an abort from messages of the learner's own."""

import pytest

from labkit.authoring.parts import Part
from tests.harness.suites import lab_suite

pytestmark = pytest.mark.usefixtures("slow")

# Each replaces the coordinator's Decision to abort, and its answer to a DecisionRequest.
NAMES_THE_TRANSACTION = """
class Abort(Message):
    name: str

class Coordinator(Coordinator):
    def send(self, to, msg, *numbers):
        is_abort = isinstance(msg, Decision) and not msg.commit
        super().send(to, Abort(name=msg.transaction) if is_abort else msg, *numbers)

class Participant(Participant):
    @on(Abort)
    def abort(self, msg, sender):
        self.after(0.01, self.decided, Decision(transaction=msg.name, commit=False), sender)
"""
EMPTY_REPLY = """
class Ask(Message):
    name: str

class Unknown(Message):
    pass

class Coordinator(Coordinator):
    def send(self, to, msg, *numbers):
        if not isinstance(msg, Decision) or msg.commit:
            super().send(to, msg, *numbers)

    @on(Ask)
    def asked(self, msg, sender):
        if msg.name not in self.voting and msg.name not in self.committed:
            return Unknown()

class Participant(Participant):
    async def ask(self, transaction):
        while transaction in self.in_doubt:
            try:
                await self.call("coordinator", Ask(name=transaction), timeout=0.1)
            except TimeoutError:
                continue
            await self.sleep(0.01)
            self.decided(Decision(transaction=transaction, commit=False), "coordinator")
"""


@pytest.mark.parametrize("edit", [NAMES_THE_TRANSACTION, EMPTY_REPLY], ids=["name", "reply"])
def test_an_abort_that_another_message_has_announced_is_not_unilateral(edit: str) -> None:
    suite = lab_suite("two-phase-commit")
    run = suite.run(f"{suite.solution}\n{edit}", "down", 0)
    assert run.violation is None
    assert {"Abort", "Unknown"} & {type(event.data).__name__ for event in run.trace.select("send")}


def test_alone_has_so_many_runs_that_asking_an_outsider_fails_in_several() -> None:
    suite = lab_suite("two-phase-commit")
    part = suite.part("alone")
    assert isinstance(part, Part)
    runs = part.all_runs(suite.build(suite.wrong("asks-everybody")), range(part.runs))
    assert sum(run.violation is not None for run in runs) >= 4
