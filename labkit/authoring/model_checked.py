"""Judges shared-memory programs by model checking.

The learner's program may run in a sandbox, so it is only asked for its next step, given the results
of its earlier ones. The memory, the schedule and the verdict stay here. Random replays verify its
claims that two states are equal.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.cluster import Cluster
from labkit.engine.faults import Faults
from labkit.shared_memory import objects
from labkit.shared_memory.execution import Execution
from labkit.shared_memory.local_states import Ask
from labkit.shared_memory.model_checker import Counterexample, SearchResult, search
from labkit.shared_memory.objects import MemoryStep, ProgramError, check_plain
from labkit.shared_memory.process import (
    CRITICAL,
    DONE,
    EXITING,
    REMAINDER,
    TRYING,
    Describe,
    LocalState,
    Probe,
    Process,
    listed,
    tupled,
)
from labkit.shared_memory.programs import Lock

BATCH = 200  # lists of results in one question
WAIT = 1.0  # virtual seconds for an answer
CLIENT = "examiner"


class WrongAnswer(ProgramError):
    """The learner's answer is malformed or breaks the lab's rules, so it cannot be checked."""


@dataclass(frozen=True)
class ModelSetting:
    """The bounds of one search.

    n: the number of processes. rounds: how often each repeats its work (None: forever). limit: the
    maximum number of states. random_walks: how many random walks follow if that limit is reached.
    """

    n: int
    rounds: int | None = None
    limit: int = 60_000
    random_walks: int = 0


@dataclass(frozen=True)
class SearchVerdict:
    """The verdict of a `ModelCheckedPart`: whether it `holds`, and the `message` for the learner.

    A failure may add the name of the violated `property`, the counterexample `run`, Python source
    to reproduce it (`test`), a `hint`, and a `diagnosis` that identifies the cause (see `Finding`).
    """

    holds: bool
    message: str
    property: str = ""
    run: Execution | None = None
    test: str = ""
    hint: str = ""
    diagnosis: str = ""


def initial_state(build: Callable[..., Cluster], name: str) -> dict[str, Any]:
    """The public attributes of the learner's node `name`, made by `build`, after running alone for
    0.1 virtual seconds.

    Plain data, defined under a lower-case name, appears under "answer". Raises `WrongAnswer` if the
    node raises an exception.
    """
    cluster = build(nodes={"n1": name}, seed=0, faults=Faults())
    cluster.run(0.1)
    found: dict[str, Any] = {}
    for event in cluster.trace.select("state", "error"):
        if event.kind == "error":
            raise WrongAnswer(f"{name} raised {event.data['error']} ({event.data['where']})")
        found.update(event.data)
    return found


class ProgramUnderTest:
    """A proxy for the learner's process class `name`.

    `base` and `kinds` are as in `model_check`.
    """

    def __init__(
        self, build: Callable[..., Cluster], name: str, base: type[Process], kinds: Sequence[str]
    ):
        self.name = name
        self._cluster = build(nodes={"n1": name}, seed=0, faults=Faults())
        self._client = self._cluster.client(CLIENT)
        answer = self._asked(Describe())
        found = [tuple(entry) for entry in tupled(answer.objects)]
        self.program = stand_in(name, base, found, kinds)

    def _asked(self, message: Any) -> Any:
        try:
            return self._client.call("n1", message, timeout=WAIT)
        except TimeoutError:
            errors = [event for event in self._cluster.trace.select("error") if event.node == "n1"]
            why = (
                f"{errors[-1].data['error']} ({errors[-1].data['where']})"
                if errors
                else "it did not reply"
            )
            raise WrongAnswer(f"{self.name} could not be model-checked: {why}") from None

    def ask(self, setting: ModelSetting) -> Ask:
        """The model checker's callback: maps the results of a process's earlier steps to its local
        state.
        """

        def ask(me: int, input: Any, lists: Sequence[tuple[Any, ...]]) -> list[LocalState]:
            found: list[LocalState] = []
            for start in range(0, len(lists), BATCH):
                batch = listed(lists[start : start + BATCH])
                answer = self._asked(Probe(me, setting.n, listed(input), setting.rounds, batch))
                found += [_local(entry) for entry in tupled(answer.locals)]
            if len(found) != len(lists):
                raise WrongAnswer(f"{self.name} answered {len(found)} of {len(lists)} questions")
            return found

        return ask

    def search(self, setting: ModelSetting) -> SearchResult:
        """Search one setting."""
        return search(
            self.program,
            setting.n,
            rounds=setting.rounds,
            limit=setting.limit,
            random_walks=setting.random_walks,
            ask=self.ask(setting),
        )


def _local(entry: Any) -> LocalState:
    step, phase, result, error, key, plain, why = entry
    return LocalState(
        None if step is None else MemoryStep(*step), phase, result, error, key, plain, why
    )


def stand_in(
    name: str, base: type[Process], found: Sequence[tuple[Any, ...]], kinds: Sequence[str]
) -> type[Process]:
    """A subclass of `base` with the shared objects in `found`.

    Raises `WrongAnswer` if one is not among `kinds`.
    """
    declared: dict[str, Any] = {}
    for attribute, kind, initial, domain, size in found:
        if kind not in kinds:
            allowed = " and ".join(kinds)
            raise WrongAnswer(
                f"{name} declares {attribute}, a {kind}: this part allows only {allowed}"
            )
        check_plain(initial, attribute)
        one = getattr(objects, kind)(initial, domain) if domain else getattr(objects, kind)(initial)
        declared[attribute] = one if size is None else objects.Array(one, size or None)
    return type(name, (base,), declared)


def model_check(
    name: str,
    base: type[Process],
    kinds: Sequence[str],
    settings: Sequence[ModelSetting],
    explain: Callable[[Counterexample], tuple[str, str, str]],
    needs: Callable[[type[Process]], str | None] = lambda program: None,
) -> Callable[[Callable[..., Cluster], Sequence[int]], SearchVerdict]:
    """Make the `search` function of a `ModelCheckedPart`, which model-checks the learner's class
    `name`.

    base: the class, such as `Lock`, whose properties must hold. kinds: the shared objects allowed,
    such as "Register". settings: the searches to make, in order. explain: returns (diagnosis,
    cause, hint) for a counterexample. needs: returns a message if the class's declarations are
    insufficient, and otherwise None.
    """

    def judge(build: Callable[..., Cluster], seeds: Sequence[int]) -> SearchVerdict:
        try:
            examinee = ProgramUnderTest(build, name, base, kinds)
            if lacking := needs(examinee.program):
                return SearchVerdict(False, lacking, "Valid program", diagnosis="declarations")
            seen = []
            for setting in settings:
                result = examinee.search(setting)
                if result.finding is not None:
                    return _broken(result.finding, *explain(result.finding))
                _check_rounds(result, setting)
                seen.append(_told(result, setting))
        except ProgramError as wrong:
            return SearchVerdict(False, str(wrong), "Valid program", diagnosis="invalid")
        return SearchVerdict(True, "it holds in " + ", and in ".join(seen))

    return judge


ROUND = {
    REMAINDER: (TRYING, CRITICAL),
    TRYING: (TRYING, CRITICAL),
    CRITICAL: (EXITING, REMAINDER, DONE),
    EXITING: (EXITING, REMAINDER, DONE),
}  # what may follow each phase of a lock's process


def _check_rounds(result: SearchResult, setting: ModelSetting) -> None:
    """Raise `WrongAnswer` if a lock's process skips a phase, or stops after the wrong number of
    rounds.
    """
    table = result.graph.table
    if not issubclass(result.program, Lock):
        return
    for before, after in table.ways():
        idle = before.phase == REMAINDER and before.step is not None and before.step.op != REMAINDER
        if idle or after.phase not in ROUND.get(before.phase, (after.phase,)):
            what = f"after the step {before.step} a process is {after.phase} without having entered"
            raise WrongAnswer(
                f"{what} the critical section: leave `run` unchanged, and write only acquire and "
                "release"
            )
    for number, local in enumerate(table.records[1:], 1):
        if local.phase == DONE and table.entered[number] != setting.rounds:
            me = table.owner[number][0]
            left = table.entered[number]
            raise WrongAnswer(
                f"p{me} stops after {left} critical sections: leave `run` unchanged, and write "
                "only acquire and release"
            )


def _told(result: SearchResult, setting: ModelSetting) -> str:
    rounds = (
        ""
        if setting.rounds is None
        else f", {setting.rounds} round{'s' if setting.rounds > 1 else ''} each"
    )
    what = f"of {setting.n} processes{rounds}"
    if result.complete:
        return f"all {result.states:,} states {what}"
    beyond = (
        f", plus {setting.random_walks} random walks beyond those states"
        if setting.random_walks
        else ""
    )
    return f"the first {setting.limit:,} states {what}{beyond} (the state space was not exhausted)"


def _broken(finding: Counterexample, diagnosis: str, why: str, hint: str) -> SearchVerdict:
    message = f"{finding.message}{': ' if why else ''}{why}"
    return SearchVerdict(
        False, message, finding.property, finding.run, finding.as_test(), hint, diagnosis
    )
