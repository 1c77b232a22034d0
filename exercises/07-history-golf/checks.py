"""Checks for history golf: find the shortest history that one consistency model allows and another
forbids.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import Any

from labkit import LabkitError
from labkit.authoring import (
    Build,
    Exercise,
    ModelCheckedPart,
    SearchVerdict,
    WrongAnswer,
    initial_state,
)
from labkit.check import MODELS, VIOLATED, History, classify

# at most
HISTORIES = 12
OPERATIONS = 12
CHARACTERS = 2_000  # of one history
VALID = "Valid history"
GUARANTEES = ("read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads")
ADMITS = {  # why a model admits a history, in a few words
    "linearizable": "an order that respects real time explains every result",
    "sequential": "a single order of all operations explains every result",
    "causal": "each client has an order that explains its reads and puts causes before effects",
    "read-your-writes": "no client reads a value older than its own write",
    "monotonic-reads": "no client reads a value older than one that it has read",
    "monotonic-writes": (
        "no client reads a write and then misses what its author had written before it"
    ),
    "writes-follow-reads": (
        "no client reads a write and then misses what its author had read before it"
    ),
}


@cache
def opinions(text: str) -> tuple[int, dict[str, Any]]:
    """The number of operations in a history, and each model's verdict.

    Raises LabkitError if the history is impossible or ambiguous.
    """
    history = History(text)
    if len(history) > OPERATIONS:
        raise LabkitError(
            f"it has {len(history)} operations; {OPERATIONS} are enough for every part"
        )
    writes: dict[Any, Any] = {}
    for op in history:
        if op.completed is None:
            raise LabkitError(f"{op} has no response; here every operation must complete")
        if op.f == "write" and (
            op.value is None or writes.setdefault((op.key, op.value), op) is not op
        ):
            raise LabkitError(f"{op} repeats a value; give every write a unique value")
    for op in history:
        source = writes.get((op.key, op.result)) if op.f == "read" else None
        if source is not None and source.invoked > (op.completed or 0):
            raise LabkitError(
                f"{op.process} reads {op.result} before {source.process} begins to write it"
            )
    return len(history), classify(history)


def drawn(answer: Any) -> list[str]:
    """The histories that a learner submitted.

    Raises LabkitError if they are not a short list of texts.
    """
    if not isinstance(answer, list | tuple) or not all(isinstance(one, str) for one in answer):
        raise LabkitError('`histories` must be a list of strings, such as ["""\\nAnn: W(x)1\\n"""]')
    if len(answer) > HISTORIES:
        raise LabkitError(f"There are {len(answer)} histories; keep the best {HISTORIES}")
    if any(len(text) > CHARACTERS for text in answer):
        raise LabkitError(f"A history has more than {CHARACTERS:,} characters; shorten it")
    return [text for text in answer if text.strip()]


def hole(allowed: tuple[str, ...], forbidden: tuple[str, ...], fewest: int) -> Any:
    """The judge of one part: some history must satisfy all `allowed` models and violate all
    `forbidden` ones.

    The shortest such history has `fewest` operations.
    """

    def play(build: Build, seeds: Sequence[int]) -> SearchVerdict:
        try:
            histories = drawn(initial_state(build, "histories").get("answer"))
        except (LabkitError, WrongAnswer) as error:
            return SearchVerdict(False, str(error), VALID, diagnosis="not-a-short-list")
        best: int | None = None
        closest = len(MODELS) + 1
        why = SearchVerdict(False, "You have not written a history yet", VALID, diagnosis="empty")
        for number, text in enumerate(histories, 1):
            try:
                length, said = opinions(text)
            except LabkitError as error:
                if closest:
                    closest = 0
                    why = SearchVerdict(
                        False, f"in history {number}, {error}", VALID, diagnosis="invalid"
                    )
                continue
            wrong = [
                model
                for model in (*allowed, *forbidden)
                if (said[model].outcome == VIOLATED) == (model in allowed)
            ]
            if not wrong:
                best = min(length, best or length)
            elif len(wrong) < closest:
                closest = len(wrong)
                why = _objection(number, wrong[0], said[wrong[0]])
        if best is None:
            return why
        par = "which is the minimum" if best <= fewest else f"but it can be done in {fewest}"
        return SearchVerdict(True, f"{best} operations, {par}")

    return play


def _objection(number: int, model: str, verdict: Any) -> SearchVerdict:
    does, why = (
        ("forbids", verdict.why.removesuffix("."))
        if verdict.outcome == VIOLATED
        else ("allows", ADMITS[model])
    )
    text = f"history {number} comes closest, but {model} {does} it too: {why}"
    return SearchVerdict(False, text, "Separating history", diagnosis=f"{model}-{does}")


exercise = Exercise(
    title="History golf",
    nodes=("histories",),
    parts=tuple(
        ModelCheckedPart(name, title, 1, hole(allowed, forbidden, fewest))
        for name, title, allowed, forbidden, fewest in (
            ("clock", "Sequential, but not linearizable", ("sequential",), ("linearizable",), 2),
            (
                "own",
                "Monotonic reads, but not read your writes",
                ("monotonic-reads",),
                ("read-your-writes",),
                2,
            ),
            (
                "back",
                "Read your writes, but not monotonic reads",
                ("read-your-writes",),
                ("monotonic-reads",),
                3,
            ),
            (
                "order",
                "Monotonic reads, but not monotonic writes",
                ("monotonic-reads",),
                ("monotonic-writes",),
                4,
            ),
            ("views", "Causal, but not sequential", ("causal",), ("sequential",), 4),
            (
                "answer",
                "Monotonic writes, but not writes follow reads",
                ("monotonic-writes",),
                ("writes-follow-reads",),
                5,
            ),
            (
                "together",
                "Each of the four session guarantees, but not causal",
                GUARANTEES,
                ("causal",),
                4,
            ),
            (
                "nothing",
                "Eventual consistency, and nothing stronger",
                ("eventual",),
                MODELS[:-1],
                5,
            ),
        )
    ),
)
