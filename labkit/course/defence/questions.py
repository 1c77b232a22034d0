"""Chooses the questions of a defence from traces.

A question is about one step of a node: its effects, one value that it computes, or what survives a
restart. The wrong options come from other steps of the same handler. The outcome is chosen before
the step, so a rare outcome is the answer as often as a common one.
"""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import combinations, product
from typing import Any, NamedTuple, TypeVar

from labkit.authoring.exercise import Exercise
from labkit.authoring.parts import Build
from labkit.check.steps import Envelope, Fields, Step
from labkit.course.defence.runs import Case, DefenceQuestion, Handler, cases, is_unused_reply

OPTIONS = 4  # of a question, at most
SAMPLE = 150  # steps of a handler in which values are compared
CHANGING = 0.6  # the share of value questions that is reserved for steps that change the value
# the longest message and option, and a comfortable state, in characters
MESSAGE = 300
VALUE = 70
STATE = 400
EFFECTS = (
    "Count everything that the node does before it next waits. An attribute changes if it ends "
    "up with a different value. Ignore timers, the disk, and attributes whose names begin with "
    "`_`."
)
NOTATION = "The options show sets and tuples as lists, and dictionary keys as strings."
RESTARTS = (
    "In your program's runs, each of these attributes either survived every restart or survived "
    "none."
)
T = TypeVar("T")
Ask = Callable[[Handler, Sequence[Case], random.Random], DefenceQuestion | None]


def questions(exercise: Exercise, build: Build, word: str) -> Iterator[DefenceQuestion]:
    """Yield questions about the program behind `build`, each about the handler that was asked about
    least, until no more are found.

    The same program and `word` give the same questions.
    """
    rng = random.Random(f"{exercise.name}/{word}")
    left = cases(exercise, build, rng)
    rank = {handler: _rank(handler, found) + rng.random() / 2 for handler, found in left.items()}
    group = {handler: _group(handler, found[0]) for handler, found in left.items()}
    asked = Counter[Hashable]()
    texts: set[str] = set()
    kinds: list[Ask] = [_ask_effects, _ask_value]  # they take turns at being tried first
    while left:
        handler = min(left, key=lambda handler: asked[group[handler]] + rank[handler])
        ways: list[Ask] = [_ask_restart] if handler.cause == "boot" else kinds * 3
        found = (ask(handler, left[handler], rng) for ask in ways)
        question = next((one for one in found if one and one.text not in texts), None)
        if question is None or handler.cause == "boot":
            del left[handler]
        if question is not None:
            asked[group[handler]] += 1
            texts.add(question.text)
            kinds.reverse()
            yield question
            left = {
                key: rest
                for key, old in left.items()
                if (rest := [it for it in old if it is not question.case])
            }


def _rank(handler: Handler, found: Sequence[Case]) -> float:
    """Lower for a handler with several outcomes.

    Higher for one of a part, such as an earlier lab's Raft in a store.
    """
    simple = 0.5 if handler.cause == "boot" else len({_effects(case.step) for case in found}) < 3
    return simple / 2 + 1.5 * ("." in handler.name)


def _group(handler: Handler, case: Case) -> Hashable:
    """Handlers that count as one: all restarts, and a class's requests from clients, which often
    share one method.
    """
    message = case.step.message
    if message is not None and message.sender not in case.run.trace.nodes:
        return handler.program, "request"
    return "restart" if handler.cause == "boot" else handler


# --- the effects of a step


def _ask_effects(
    handler: Handler, found: Sequence[Case], rng: random.Random
) -> DefenceQuestion | None:
    """Ask what a node sends and changes.

    If the handler has few outcomes, their halves are recombined as options.
    """
    outcomes = _grouped(found, lambda case: _effects(case.step))
    readable = {
        one: case
        for one in _shuffled(outcomes, rng)[: 2 * OPTIONS]
        if (case := _pick(outcomes[one], rng))
    }
    if len(readable) < 2:
        return None
    case = next(iter(readable.values()))
    mixed = [
        *_shuffled(product(*zip(*readable, strict=True)), rng),
        ("sends nothing", "changes nothing"),
    ]
    options = [*dict.fromkeys("; ".join(one) for one in [*readable, *mixed])][:OPTIONS]
    step = case.step
    text = f"{_event(step)} What does the node send, and which of its attributes change?"
    sent = tuple(one.kind for one in step.sent)
    changed = tuple(step.changed)
    offered = _shuffled(options, rng)
    return DefenceQuestion(
        "effects", text, offered, options[0], str(handler), case, sent, changed, EFFECTS
    )


def _effects(step: Step) -> tuple[str, str]:
    return f"sends {listed(map(_kind, step.sent))}", f"changes {listed(step.changed)}"


def _kind(envelope: Envelope) -> str:
    """The class of a message, with its Boolean fields: `Vote(granted=True)`."""
    flags = ", ".join(
        f"{name}={value}" for name, value in envelope.fields.items() if isinstance(value, bool)
    )
    return f"{envelope.kind}({flags})" if flags else envelope.kind


def listed(names: Iterable[str]) -> str:
    """The distinct names in order, as "a, b and c"; "nothing" if there are none."""
    *others, last = sorted(set(names)) or ["nothing"]
    return f"{', '.join(others)} and {last}" if others else last


# --- one value


class Variable(NamedTuple):
    """A field of the message `kind` that a step sends, or an attribute after the step if `kind` is
    empty.
    """

    kind: str
    name: str

    def value(self, step: Step) -> str | None:
        """Its value as text; None if it has no single value that can be worked out by hand and fits
        on a button.
        """
        values = [one[self.name] for one in step.sent if one.kind == self.kind]
        if not self.kind and _is_current(self.name, step.after):
            values = [step.after[self.name]]
        if (
            not values
            or any(one != values[0] for one in values)
            or float in map(type, _nested(values[0]))
        ):
            return None
        return text if len(text := _written(values[0])) <= VALUE else None

    def sources(self, step: Step) -> frozenset[str]:
        """The places in the node's state and in the received message that already held the value
        before the step.
        """
        value = self.value(step)
        return frozenset(place for place, known in _known(step).items() if known == value)


def _ask_value(
    handler: Handler, found: Sequence[Case], rng: random.Random
) -> DefenceQuestion | None:
    """Ask for a value that the handler computes or chooses."""
    sample = _shuffled(found, rng)[:SAMPLE]
    variables = {Variable("", name) for case in sample for name in case.step.changed}
    variables |= {
        Variable(one.kind, name) for case in sample for one in case.step.sent for name in one.fields
    }
    for variable in _shuffled(sorted(variables), rng):
        if (case := _computing(variable, sample, rng)) and len(
            options := _values(variable, case, found, rng)
        ) > 2:
            kind, name = variable
            ask = f"What is the value of `{name}` after this step?"
            if kind:
                ask = (
                    f"The node then sends `{kind}`. What is the value of `{name}` in that message?"
                )
            sent, changed = ((kind,), ()) if kind else ((), (name,))
            text = f"{_event(case.step)} {ask}"
            note = NOTATION * any(option[0] in "[{" for option in options)
            offered = _shuffled(options, rng)
            return DefenceQuestion(
                "value", text, offered, options[0], str(handler), case, sent, changed, note
            )
    return None


def _computing(variable: Variable, found: Sequence[Case], rng: random.Random) -> Case | None:
    """A step in which to ask for the variable; None if it is constant, or always copied from the
    same place.

    A string that a timer sends is usually the timer's argument, which a trace does not show.
    """
    usable = [case for case in found if variable.value(case.step) is not None]
    values = {str(variable.value(case.step)) for case in usable}
    if len(values) < 2 or (
        variable.kind and found[0].step.timer and all(value[0] == "'" for value in values)
    ):
        return None
    origins = _grouped(usable, lambda case: variable.sources(case.step))
    if frozenset.intersection(*origins):
        return None
    changing = [those for places, those in origins.items() if f"self.{variable.name}" not in places]
    return _pick(
        rng.choice(changing if changing and rng.random() < CHANGING else [*origins.values()]), rng
    )


def _values(
    variable: Variable, case: Case, others: Sequence[Case], rng: random.Random
) -> list[str]:
    """The right value, then wrong ones: values that the step could have kept or copied, adjacent
    integers, and the values of the nearest other steps.
    """
    step = case.step
    known = _known(case.step)

    def distance(other: Case) -> tuple[bool, bool, int]:
        return (
            other.run is not case.run,
            other.step.node != step.node,
            abs(other.begins - case.begins),
        )

    values = [
        value for other in sorted(others, key=distance) if (value := variable.value(other.step))
    ]
    answer = values[0]
    adjacent: list[str] = []
    if answer.isdigit():
        lowest = max(0, int(answer) - rng.randrange(OPTIONS))
        adjacent = sorted(
            map(str, range(lowest, lowest + OPTIONS)), key=lambda text: abs(int(text) - int(answer))
        )
    same_name = [text for place, text in known.items() if place.rpartition(".")[2] == variable.name]
    copied = [text for text in values if text in known.values() and text != answer][:1]
    options = dict.fromkeys([answer, *same_name, *copied, *adjacent, *values])
    return [option for option in options if len(option) <= VALUE][:OPTIONS]


def _known(step: Step) -> dict[str, str]:
    """The values that a step starts from, by place."""
    known = {f"self.{name}": _written(value) for name, value in step.before.items()} | {
        "self.id": repr(step.node)
    }
    if step.message is not None:
        messages = [
            one for one in _nested(step.message.fields) if isinstance(one, dict) and "$" in one
        ]
        known |= {
            f"{one['$']}.{name}": _written(value) for one in messages for name, value in one.items()
        }
        known |= {"sender": repr(step.message.sender), "message": _written(step.message.fields)}
    return known


# --- a restart


def _ask_restart(
    handler: Handler, found: Sequence[Case], rng: random.Random
) -> DefenceQuestion | None:
    """Ask which of two attributes survive a crash.

    Each survives either all restarts in the runs or none, so that the answer follows from the code
    without the contents of the disk.
    """
    initial = {
        (case.run, case.step.node): case.step.after for case in found if not case.step.before
    }
    survival: list[tuple[Case, dict[str, bool]]] = []
    for case in found:
        before = case.step.before
        first = initial.get((case.run, case.step.node), case.step.before)
        names = sorted(
            name for name in before if before[name] != first[name] and _is_current(name, before)
        )
        survival.append((case, {name: before[name] == case.step.after[name] for name in names}))
    seen = {fact for _, kept in survival for fact in kept.items()}
    pairs: dict[tuple[bool, bool], list[tuple[Case, str, str]]] = defaultdict(list)
    for case, kept in survival:
        for one, other in combinations(
            [name for name in kept if (name, not kept[name]) not in seen], 2
        ):
            pairs[kept[one], kept[other]].append((case, one, other))
    if not pairs:
        return None
    outcome = rng.choice(sorted(pairs))
    case, one, other = rng.choice(pairs[outcome])
    options = {(True, True): "both", (True, False): f"only {one}", (False, True): f"only {other}"}
    text = (
        f"{case.step.node} crashes in the state shown, and then restarts. Which of `{one}` and "
        f"`{other}` have the same value immediately after the restart as before the crash?"
    )
    answer = options.get(outcome, "neither")
    offered = (*options.values(), "neither")
    return DefenceQuestion(
        "restart", text, offered, answer, str(handler), case, (), (one, other), RESTARTS
    )


# --- shared


def _event(step: Step) -> str:
    if step.message is None:
        return f"At {step.time:.3f} s, the timer `{step.timer}` fires on {step.node}."
    return (
        f"At {step.time:.3f} s, {step.node} receives `{_written(step.message.fields)}` from "
        f"{step.message.sender}."
    )


def _is_current(name: str, state: Fields) -> bool:
    """Whether the recorded value of an attribute is certainly its real one.

    If `store` is sometimes None and sometimes an object, the trace keeps both `store` and
    `store.data`, and one of them is stale.
    """
    return name in state and not any(
        name.startswith(f"{other}.") or other.startswith(f"{name}.") for other in state
    )


def _pick(found: Sequence[Case], rng: random.Random) -> Case | None:
    """A random step with a readable message, preferably of a node with little state."""
    sample = [case for case in _shuffled(found, rng)[:20] if len(_event(case.step)) <= MESSAGE]
    case = min(sample, key=lambda case: max(STATE, len(_written(case.step.before))), default=None)
    return None if case is None or is_unused_reply(case) else case


def _written(value: Any) -> str:
    """Plain data in Python's notation.

    Keys are sorted, because their order may depend on the hash seed.
    """
    if isinstance(value, list):
        return f"[{', '.join(map(_written, value))}]"
    if isinstance(value, dict) and "$" in value:
        return f"{value['$']}({', '.join(f'{name}={_written(item)}' for name, item in value.items() if name != '$')})"
    if isinstance(value, dict):
        return f"{{{', '.join(f'{key!r}: {_written(value[key])}' for key in sorted(value))}}}"
    return repr(value)


def _nested(value: Any) -> Iterator[Any]:
    """Plain data and everything in it."""
    yield value
    for item in (
        value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    ):
        yield from _nested(item)


def _grouped(found: Iterable[Case], key: Callable[[Case], T]) -> dict[T, list[Case]]:
    groups: dict[T, list[Case]] = defaultdict(list)
    for case in found:
        groups[key(case)].append(case)
    return groups


def _shuffled(items: Iterable[T], rng: random.Random) -> tuple[T, ...]:
    pool = list(items)
    return tuple(rng.sample(pool, len(pool)))
