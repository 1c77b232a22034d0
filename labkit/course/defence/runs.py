"""New runs of a learner's program, and the steps in them that a defence can ask about.

This module and `questions` read only traces and the network, so the referee, whose nodes run in
other processes, finds the same questions as the notebook. `visible_state` and `explanation` inspect
the program, but marking needs neither.
"""

from __future__ import annotations

import io
import random
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import redirect_stderr, redirect_stdout, suppress
from dataclasses import dataclass
from typing import Literal, NamedTuple

from labkit.authoring.exercise import Exercise
from labkit.authoring.parts import Build, Part
from labkit.authoring.requests import RequestMismatch
from labkit.check.steps import Step, read_steps
from labkit.cluster import Cluster
from labkit.engine.faults import Faults
from labkit.engine.message_faults import in_flight
from labkit.errors import BudgetExceeded, LabkitError

# no further run is started after this many runs, or events in all
RUNS = 12
EVENTS = 40_000


class Handler(NamedTuple):
    """What a class reacts to.

    cause: "message", "timer" or "boot". name: of the message class or the timer.
    """

    program: str
    cause: str
    name: str

    def __str__(self) -> str:
        event = "a restart" if self.cause == "boot" else f"the {self.cause} `{self.name}`"
        return f"`{self.program}`: {event}"


class Case(NamedTuple):
    """A step in a run.

    begins: the event before which the node's state is shown; for a restart, the crash.
    """

    run: Cluster
    step: Step
    begins: int


@dataclass(frozen=True)
class DefenceQuestion:
    """A multiple-choice question about one step of a node.

    text, note: the question and how to read its options, in Markdown. about: the handler, in
    Markdown. sent, changed: the message classes and the attributes that the answer concerns.
    """

    kind: Literal["effects", "value", "restart"]
    text: str
    options: tuple[str, ...]
    answer: str
    about: str
    case: Case
    sent: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    note: str = ""


def cases(exercise: Exercise, build: Build, rng: random.Random) -> dict[Handler, list[Case]]:
    """Run the lab's parts with new seeds, and return the steps of the learner's nodes by handler,
    in order.
    """
    parts = [part for part in exercise.parts if isinstance(part, Part) and part.defended]
    found: dict[Handler, list[Case]] = defaultdict(list)
    events = 0
    for part in (rng.sample(parts, len(parts)) * RUNS)[:RUNS]:
        run = _run(part, build, rng.randrange(1 << 30))
        roles = part.roles or dict.fromkeys(run.trace.nodes, exercise.nodes[0])
        for handler, case in _steps(
            run, {id: name for id, name in roles.items() if name in exercise.nodes}
        ):
            found[handler].append(case)
        if (events := events + len(run.trace)) > EVENTS:
            break
    return found


def _run(part: Part, build: Build, seed: int) -> Cluster:
    """A run of the part.

    It ends early if an unfinished program never stops, or gives the scenario unusable replies.
    """
    cluster = part.maker(build)(seed, Faults())
    unfinished = suppress(
        BudgetExceeded, RequestMismatch, LookupError, TypeError, ValueError, AttributeError
    )
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()), unfinished:
        part.drive(cluster)
    return cluster


def _steps(run: Cluster, roles: Mapping[str, str]) -> Iterator[tuple[Handler, Case]]:
    """The complete steps of these nodes, up to the first exception.

    A faulty disk can delay or undo a step's effects, so a node that has one is omitted from then
    on.
    """
    end = next((event.seq for event in run.trace.select("error")), len(run.trace))
    roles = dict(roles)
    interrupted: set[str] = set()
    crashes: dict[str, int] = {}
    for step in read_steps(run.trace):
        if step.seq >= end:
            return
        node = str(step.node)
        if not isinstance(step, Step):
            if step.kind in ("faulty", "damage"):
                roles.pop(node, None)
            elif step.kind == "crash" and node not in interrupted:
                crashes[node] = step.seq
            interrupted.discard(node)
        elif step.interrupted:
            interrupted.add(node)
        elif node in roles and step.cause == "boot":
            if node in crashes or not step.before:
                yield (
                    Handler(roles[node], "boot", ""),
                    Case(run, step, crashes.pop(node, step.first)),
                )
        elif node in roles and step.cause != "wakeup" and "<" not in step.timer:
            name = step.timer if step.message is None else step.message.kind
            yield Handler(roles[node], step.cause, name), Case(run, step, step.first)


def is_unused_reply(case: Case) -> bool:
    """Whether a message without effect answers a `call`.

    If that call was over, none of the learner's code ran.

    Only the network knows which messages are replies, so the run is replayed up to the delivery.
    """
    step = case.step
    if step.message is None or step.sent or step.changed:
        return False
    try:
        flying = in_flight(case.run.fork(at=step.first - 1).network)
    except LabkitError:  # the program is not deterministic
        return True
    return all(
        one.envelope.reply is not None for one in flying if one.id == case.run.trace[step.first].id
    )
