"""The lab file-system: the assumptions that its rules rely on."""

import pytest

from labkit.checkers import Past
from tests.harness.suites import lab_suite

FILES = lab_suite("file-system")


@pytest.mark.usefixtures("slow")
def test_a_boot_from_a_corrupted_disk_is_read_as_one_step() -> None:
    past = Past.of(FILES.run(FILES.solution, "corruption", 0).trace)
    assert any(event.kind == "damage" for event in past.faults)
    assert all(step.after for step in past.boots())


@pytest.mark.usefixtures("slow")
def test_the_audit_alone_exposes_copies_that_are_not_on_the_disks() -> None:
    run = FILES.run(FILES.wrong("shows-copies-that-it-does-not-keep"), "master", 0)
    assert run.violation is not None and run.violation.cause == ("Replication", "audit")


@pytest.mark.usefixtures("slow")
def test_the_time_to_heal_does_not_include_garbage_collection() -> None:
    result = FILES.judge(FILES.wrong("never-tidies-up"), parts=["one dies"])
    assert result.score == result.max, result.parts[0].message


@pytest.mark.usefixtures("slow")
def test_a_missing_replica_cites_the_crash_that_lost_it() -> None:
    run = FILES.run(FILES.wrong("doesnt-replace-lost-copies"), "all but two", 0)
    crash = next(run.trace.select("crash"))
    assert run.violation is not None
    assert crash.seq in [fact.seq for fact in run.violation.evidence]


@pytest.mark.usefixtures("slow")
def test_a_greeting_at_the_boot_and_a_piece_sent_to_oneself_are_no_second_copy() -> None:
    greeter = """
class Hello(Message):
    text: str

class ChunkServer(ChunkServer):
    def start(self):
        self.send(self.id, Hello(text="x" * 8_000))
        for peer in self.peers:
            if peer != "master":
                self.send(peer, Hello(text=""))
        return super().start()

    @on(Hello)
    def hello(self, msg, sender):
        pass
"""
    assert FILES.run(f"{FILES.solution}\n{greeter}", "quiet", 0).violation is None
