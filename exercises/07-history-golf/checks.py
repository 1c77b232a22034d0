"""Checks for history golf: find the shortest history that one consistency model allows and another forbids."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import Any

from labkit import LabkitError
from labkit.authoring import Build, Exercise, ModelCheckedPart, SearchVerdict, WrongAnswer, initial_state
from labkit.check import MODELS, VIOLATED, History, classify

HISTORIES, OPERATIONS = 12, 12  # at most: whoever needs more is guessing
LETTERS = 2_000  # of one history
GUARANTEES = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")
ADMITS = {  # why a model admits a history, in a few words
    "linearizable": "an order that respects the clock explains every answer",
    "sequential": "one order for everybody explains every answer",
    "causal": "everybody has an order that explains what they read and puts causes before effects",
    "read-your-writes": "nobody reads anything older than what they wrote themselves",
    "monotonic-reads": "nobody reads anything older than what they have read before",
    "monotonic-writes": "nobody reads a write and then misses what its author had written before it",
    "writes-follow-reads": "nobody reads a write and then misses what its author had read before it",
}


@cache
def opinions(text: str) -> tuple[int, dict[str, Any]]:
    """How many operations a history has, and what each model says of it. Raises LabkitError if it is none that could
    happen, or does not tell enough."""
    history = History(text)
    if len(history) > OPERATIONS:
        raise LabkitError(f"it has {len(history)} operations; {OPERATIONS} are enough for everything here")
    writes: dict[Any, Any] = {}
    for op in history:
        if op.completed is None:
            raise LabkitError(f"{op} has no answer; here every operation gets one")
        if op.f == "write" and (op.value is None or writes.setdefault((op.key, op.value), op) is not op):
            raise LabkitError(f"{op} writes what was there before; give every write a value of its own")
    for op in history:
        source = writes.get((op.key, op.result)) if op.f == "read" else None
        if source is not None and source.invoked > (op.completed or 0):
            raise LabkitError(f"{op.process} reads {op.result} before {source.process} begins to write it")
    return len(history), classify(history)


def drawn(answer: Any) -> list[str]:
    """The histories that a learner handed in. Raises LabkitError if they are none."""
    if not isinstance(answer, list | tuple) or not all(isinstance(one, str) for one in answer):
        raise LabkitError('`histories` is a list of texts, such as ["""\\nAnn: W(x)1\\n"""]')
    if len(answer) > HISTORIES:
        raise LabkitError(f"There are {len(answer)} histories; keep the best {HISTORIES}")
    if any(len(text) > LETTERS for text in answer):
        raise LabkitError(f"A history has more than {LETTERS:,} letters; make it smaller")
    return [text for text in answer if text.strip()]


def hole(allowed: tuple[str, ...], forbidden: tuple[str, ...], fewest: int) -> Any:
    """Judges one part: is there a history that all of these models allow, and all of those forbid? No history with less
    than `fewest` operations does that."""

    def play(build: Build, seeds: Sequence[int]) -> SearchVerdict:
        try:
            histories = drawn(initial_state(build, "histories").get("answer"))
        except (LabkitError, WrongAnswer) as error:
            return SearchVerdict(False, str(error))
        best: int | None = None
        closest, why = len(MODELS) + 1, "There is no history yet"
        for number, text in enumerate(histories, 1):
            try:
                length, said = opinions(text)
            except LabkitError as error:
                if closest:
                    closest, why = 0, f"History {number} doesn't count: {error}"
                continue
            wrong = [_objection(model, said[model]) for model in allowed if said[model].outcome == VIOLATED]
            wrong += [
                f"{model} allows it too: {ADMITS[model]}" for model in forbidden if said[model].outcome != VIOLATED
            ]
            if not wrong:
                best = min(length, best or length)
            elif len(wrong) < closest:
                closest, why = len(wrong), f"History {number} comes closest, but {wrong[0]}"
        if best is None:
            return SearchVerdict(False, why)
        par = "nobody can do it in fewer" if best <= fewest else f"it can be done in {fewest}"
        return SearchVerdict(True, f"{best} operations, and {par}")

    return play


def _objection(model: str, verdict: Any) -> str:
    return f"{model} forbids it too: {verdict.why.removesuffix('.')}"


exercise = Exercise(
    title="History golf",
    nodes=("histories",),
    parts=tuple(
        ModelCheckedPart(name, title, 1, hole(allowed, forbidden, fewest))
        for name, title, allowed, forbidden, fewest in (
            ("clock", "Sequential, but not linearizable", ("sequential",), ("linearizable",), 2),
            ("own", "Monotonic reads, but not read your writes", ("monotonic-reads",), ("read-your-writes",), 2),
            ("back", "Read your writes, but not monotonic reads", ("read-your-writes",), ("monotonic-reads",), 3),
            ("order", "Monotonic reads, but not monotonic writes", ("monotonic-reads",), ("monotonic-writes",), 4),
            ("views", "Causal, but not sequential", ("causal",), ("sequential",), 4),
            ("answer", "Monotonic writes, but not writes follow reads", ("monotonic-writes",),
             ("writes-follow-reads",), 5),
            ("together", "Each of the four session guarantees, but not causal", GUARANTEES, ("causal",), 4),
            ("nothing", "Eventual, and nothing else", ("eventual",), MODELS[:-1], 5),
        )
    ),
)  # fmt: skip
