"""No hint names a wrong cause because of a name that a lab's page leaves to the learner.

The sweep renames or hides such names in every mutant. Without `--audit`, only a sample runs.
"""

from collections.abc import Iterator, Sequence

import pytest

from labkit.authoring import Violation
from labkit.authoring.parts import Part
from labkit.checkers.runs.invariants import NO_EXCEPTIONS
from labkit.course.publish.edits.declaration import Edit, declaration_file, read_declaration
from labkit.course.publish.edits.editor import Editor
from tests.harness.audit import in_audit
from tests.harness.suites import LABS, lab_suite

pytestmark = pytest.mark.usefixtures("slow")

RENAMED = (Edit.RENAMED_MESSAGES, Edit.RENAMED_ATTRIBUTES, Edit.RENAMED_DISK_KEYS)
PRIVATE = (Edit.PRIVATE_ATTRIBUTES,)
# The diagnoses whose hints only say what happened. They may replace one that needs public values.
FACTS = {
    "fenced-lock": {"granted-early"},
    "primary-backup": {"backup-diverged", "lost-in-failover"},
    "rpc": {"restarted"},
    "sharded-store": {"lost-in-move"},
    "shards": {"owner-silent"},
}
SAMPLE = {
    ("fenced-lock", "takes-anybodys-release"),
    ("shards", "forgets-a-shard-as-it-sends-it"),
}


def mutants() -> Iterator[object]:
    for lab in LABS:
        suite = lab_suite(lab)
        for name, mutant in suite.mutants.items():
            if any(isinstance(suite.part(part), Part) for part in mutant.loses):
                yield (lab, name) if (lab, name) in SAMPLE else in_audit(lab, name)


def edited(lab: str, program: str, edits: Sequence[Edit]) -> str:
    declaration = read_declaration(declaration_file(lab))
    allowed_edits = [edit for edit in edits if edit in declaration.allowed]
    source, _ = Editor(lab_suite(lab), declaration.fixed).apply(program, allowed_edits)
    return source


def replaced(program: str, *replacements: tuple[str, str]) -> str:
    for old, new in replacements:
        assert old in program
        program = program.replace(old, new)
    return program


def violation_of(lab: str, name: str, part: str, program: str) -> Violation | None:
    """Run a variant of a mutant with the seed that catches that mutant."""
    suite = lab_suite(lab)
    return suite.run(program, part, suite.known_seed(suite.mutants[name], part)).violation


@pytest.mark.parametrize(("lab", "name"), list(mutants()))
def test_other_names_give_the_same_diagnosis_or_name_no_cause(lab: str, name: str) -> None:
    suite = lab_suite(lab)
    mutant = suite.mutants[name]
    parts = [part for part in mutant.loses if isinstance(suite.part(part), Part)]
    for part in parts:
        original = violation_of(lab, name, part, mutant.program)
        if original is None or original.property == NO_EXCEPTIONS:
            continue  # A measure has no hint, and the diagnosis of an exception is its line.
        for edits in (RENAMED, PRIVATE):
            violation = violation_of(lab, name, part, edited(lab, mutant.program, edits))
            if violation is None or violation.time != original.time:
                continue  # The edit has changed the run, which `labkit audit` examines.
            is_fact = violation.diagnosis in FACTS.get(lab, ())
            assert violation.cause == original.cause or is_fact or not violation.hint, (
                f"{part}, with {', '.join(edits)}: {violation.hint}"
            )


@pytest.mark.parametrize(
    ("lab", "name", "part", "edits", "diagnosis"),
    [
        ("fenced-lock", "checks-a-release-by-its-sender", "exclusion", RENAMED, "stale-release"),
        ("fenced-lock", "checks-a-release-by-its-sender", "exclusion", PRIVATE, "granted-early"),
        ("raft-election", "heartbeat-clears-vote", "quiet", PRIVATE, "vote-cleared"),
        ("rpc", "does-what-comes-twice-twice", "once", RENAMED, "duplicate-executed"),
        ("rpc", "writes-the-memory-then-the-data", "server", RENAMED, "lost-in-crash"),
        ("rpc", "writes-the-memory-then-the-data", "server", PRIVATE, "restarted"),
        (
            "primary-backup",
            "a-new-backup-gets-the-data-alone",
            "adversary",
            PRIVATE,
            "applied-twice",
        ),
    ],
)
def test_a_hint_names_a_cause_only_if_some_value_shows_it(
    lab, name, part, edits, diagnosis
) -> None:
    program = edited(lab, lab_suite(lab).wrong(name), edits)
    assert violation_of(lab, name, part, program).diagnosis == diagnosis


def test_a_vote_is_recognized_by_its_value_and_not_by_its_name() -> None:
    name = "heartbeat-clears-vote"
    program = replaced(lab_suite("raft-election").wrong(name), ("self.voted_for", "self.choice"))
    assert (
        "reset choice on AppendEntries"
        in violation_of("raft-election", name, "quiet", program).hint
    )


def test_a_raft_under_another_name_is_not_said_to_lack_a_leader() -> None:
    suite = lab_suite("replicated-store")
    program = replaced(suite.solution, ('self.part("raft"', 'self.part("consensus"'))
    mute_log = "class MuteLog(Log):\n    def apply(self, index, command):\n        pass\n\n\n"
    mute_server = mute_log + replaced(program, ('"consensus", Log', '"consensus", MuteLog'))
    violation = suite.run(mute_server, suite.exercise.parts[0].name, 0).violation
    assert violation.hint == 'No server has started a part with the name "raft"'


def test_a_log_of_wrapped_requests_is_not_said_to_lack_a_write() -> None:
    name = "reads-from-its-own-store"
    program = lab_suite("replicated-store").wrong(name)
    program = replaced(
        program,
        ("propose(msg)", "propose(Forward(msg))"),
        ("propose(msg.request)", "propose(msg)"),
        (
            "reply = self.store.apply(request)",
            "reply = self.store.apply(request := request.request)",
        ),
    )
    violation = violation_of("replicated-store", name, "apart", program)
    assert violation.property == "Linearizability"
    assert not [fact for fact in violation.evidence if "has not applied" in fact.text]


def test_a_server_without_the_attribute_index_is_not_said_to_bypass_its_log() -> None:
    suite = lab_suite("sharded-store")
    name = "adopts-a-configuration-outside-the-log"
    part = next(iter(suite.mutants[name].loses))
    program = suite.wrong(name) + (
        "\nServer.index = property(lambda self: self._index, "
        "lambda self, index: setattr(self, '_index', index))\n"
    )
    assert "without applying" in violation_of("sharded-store", name, part, suite.wrong(name)).hint
    assert "without applying" not in violation_of("sharded-store", name, part, program).hint
