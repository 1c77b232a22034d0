"""What a search checks: rules, state invariants, and functions of a trace or of a history."""

from __future__ import annotations

import functools
import inspect
import math
import traceback
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any

from labkit.checkers.histories.history import History, NotAHistory
from labkit.checkers.histories.verdict import Verdict
from labkit.checkers.runs.client_properties import violation_of
from labkit.checkers.runs.evidence import cite
from labkit.checkers.runs.inferred_evidence import ReadWatcher, with_inferred_evidence
from labkit.checkers.runs.invariants import Violation, no_errors
from labkit.checkers.runs.past import Past
from labkit.checkers.runs.rules import Rule, first_violation
from labkit.checkers.runs.steps import Step, read_steps
from labkit.engine.data.changes import NodeState
from labkit.engine.data.large.lazy import joined
from labkit.engine.data.tracebacks import assertion_message, describe_error, is_labkit_file
from labkit.engine.data.violation import Evidence
from labkit.engine.trace.descriptions import describe
from labkit.engine.trace.state import STATE_CHANGING_KINDS, ClusterState
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError, Undecided, Unreadable

# A `Rule`, an `Invariant`, or a function of a trace or of a parameter called `history` that returns
# a `Violation`, a history checker's `Verdict`, or None.
Property = Callable[..., Any]

# The title of the rule that a learner's node violates if it lacks an attribute that a lab reads.
REQUIRED_ATTRIBUTES = "Required attributes"

_INVARIANT_HINT = "If it is a condition on the nodes' states, decorate it with @invariant"
_HISTORY_HINT = "To get the clients' history instead of the trace, name its parameter `history`"


class _MissingAttribute(KeyError):
    """An invariant has read an attribute that a learner's node lacks."""

    def __init__(self, step: Step, name: str):
        text = f"{step.node} lacks the attribute `{name}`"
        self.violation = Violation(
            text,
            nodes=(step.node,),
            evidence=[cite(step, text)],
            hint=f"The checks read {name}. Set it in start",
            diagnosis=name,
            property=REQUIRED_ATTRIBUTES,
        )


class _LearnerState(NodeState):
    """A node's attributes in a lab, where a missing one is the program's fault, not the lab's."""

    step: Step

    def __missing__(self, name: str) -> Any:
        raise _MissingAttribute(self.step, name)


class Invariant:
    """A condition on the nodes' states that must hold after every step. `invariant` makes one."""

    __name__: str

    def __init__(self, condition: Callable[[ClusterState], Any]):
        # The attributes of a callable object are not copied, since they could replace ours.
        functools.update_wrapper(self, condition, updated=())
        self.condition = condition
        self.__name__ = name_of(condition)
        # A `partial` has the docstring of its class, which says nothing about the condition.
        docstring = inspect.getdoc(condition) if inspect.isfunction(condition) else None
        first_paragraph, _, _ = (docstring or "").partition("\n\n")
        self.statement = first_paragraph.replace("\n", " ")

    def __repr__(self) -> str:
        return f"<Invariant {self.__name__}>"

    def __call__(self, trace: Trace) -> Violation | None:
        """Check the condition after each change in a trace, once all nodes have booted."""
        moment = ClusterState()
        boots_awaited = len(trace.nodes)
        for item in read_steps(trace):
            if not isinstance(item, Step):
                if item.kind not in STATE_CHANGING_KINDS:
                    continue
                moment.apply(item, trace.form)
            elif item.cause != "boot":
                boots_awaited = 0  # The other nodes were crashed before the start.
                if not item.changed:
                    continue
                moment.state[item.node] = _state_after(item, trace)
            else:
                boots_awaited -= 1
                if item.interrupted:
                    continue  # The node crashed before it had set its attributes.
                moment.state[item.node] = _state_after(item, trace)

            if boots_awaited <= 0 and (violation := self.check(moment)):
                violation = replace(violation, seq=item.seq, time=item.time)
                if violation.property == REQUIRED_ATTRIBUTES:
                    return violation
                violation = replace(violation, statement=violation.statement or self.statement)
                watcher = ReadWatcher()
                moment.state = watcher.watch_all(moment.state)
                watcher.call(self.condition, moment)
                past = Past.of(trace, until=item.seq)
                return with_inferred_evidence(violation, past, item, watcher.reads)
        return None

    def check(self, moment: ClusterState) -> Violation | None:
        """Check the condition in one state.

        Raises:
            LabkitError: The condition raised an exception other than an assertion of its own.
        """
        try:
            result = self.condition(moment)
        except _MissingAttribute as missing:
            return missing.violation
        except Unreadable as error:
            raise Unreadable(f"the invariant {self.__name__} failed: {error}") from error
        except Exception as error:
            if _is_authors_assertion(error):
                return Violation(assertion_message(error), property=self.__name__)
            raise LabkitError(
                f"the invariant {self.__name__} raised {describe_error(error)}. The state, which "
                f"has only the running nodes, was {moment.state}"
            ) from error

        if result is None or result is True:
            return None
        if result is False:
            return Violation(f"{self.__name__} does not hold", property=self.__name__)
        if isinstance(result, str):
            return Violation(result, property=self.__name__)
        if isinstance(result, Violation):
            return replace(result, nodes=tuple(result.nodes), property=self.__name__)
        raise LabkitError(
            f"the invariant {self.__name__} returned {result!r}: return True or None if it holds, "
            "and otherwise False or a sentence"
        )


def _is_authors_assertion(error: Exception) -> bool:
    """Return whether a condition has failed an assertion, itself or in a helper outside labkit."""
    # The first frame is that of `Invariant.check`, which has caught the exception.
    _, *frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    is_in_labkit = any(is_labkit_file(frame.f_code.co_filename) for frame in frames)
    return isinstance(error, AssertionError) and not is_in_labkit


def _state_after(step: Step, trace: Trace) -> NodeState:
    if trace.form != "plain" or trace.programs:
        return joined(NodeState, step.after)
    state = joined(_LearnerState, step.after)
    state.step = step
    return state


def invariant(condition: Callable[[ClusterState], Any]) -> Invariant:
    """Turn a function of a `ClusterState` into a rule that must hold after every step.

    Args:
        condition: Gets the state, whose attribute `state` maps each running node to its public
            attributes. It returns True or None if the invariant holds, and otherwise False, a
            sentence that says what is wrong, or a `Violation`. A failed `assert` in it, or in a
            helper that it calls, is a violation too. Reports quote its docstring. Reading a private
            attribute, a property of the node, a timer, a task, a lock or a queue raises an error,
            because a trace does not record those. The other values are copies, so that
            `node["log"][-1].term` works as it does in the node. Do not modify them.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import explore, invariant
        >>> class Usurper(Node):
        ...     def start(self):
        ...         self.role = "leader"
        >>> @invariant
        ... def one_leader(moment):
        ...     return [node["role"] for node in moment.state.values()].count("leader") <= 1
        >>> explore(Usurper, rules=[one_leader], progress=False).headline()
        'Violated: one_leader'
    """
    return condition if isinstance(condition, Invariant) else Invariant(condition)


def as_properties(rules: Any) -> tuple[Property, ...]:
    """Return one property or several as a tuple. Raise LabkitError for anything else."""
    if callable(rules):
        return (rules,)
    if not isinstance(rules, Iterable):
        raise LabkitError(f"rules={rules!r}: pass a list, such as [election_safety]")
    properties = tuple(rules)
    for check in properties:
        if not callable(check):
            raise LabkitError(
                f"{check!r} is not a rule: pass a Rule, an @invariant, or a function of a trace"
            )
    return properties


def earliest_violation(
    trace: Trace,
    properties: Sequence[Property],
    *,
    strict: bool = False,
    is_whole: bool = True,
    applied: set[str] | None = None,
) -> Violation | None:
    """Return the earliest violation of the properties. An exception in a node is always one.

    Args:
        trace: The run.
        properties: What to check.
        strict: Whether an exception in a property propagates, instead of becoming a LabkitError.
        is_whole: Whether the run came to its end. If not, what rules check there is left out.
        applied: As for `first_violation`.

    Raises:
        Undecided: A property could not be decided, and none is violated.
    """
    violations: list[Violation] = []
    undecided_errors: list[Undecided] = []

    def apply(check: Property) -> None:
        try:
            if violation := judge(check, trace, strict=strict):
                violations.append(violation)
        except Undecided as error:
            undecided_errors.append(error)

    for check in (no_errors, *properties):
        if not isinstance(check, Rule):
            apply(check)
    # All rules share one pass over the trace, which can stop at a violation that is known already.
    if rules := [check for check in properties if isinstance(check, Rule)]:
        end_seq = math.inf if is_whole else len(trace)
        known_seq = min((violation.seq for violation in violations), default=end_seq)
        apply(
            functools.partial(
                first_violation, rules=rules, before=known_seq, applied=applied, frees_steps=True
            )
        )

    if violations:
        return min(violations, key=lambda violation: violation.seq)
    if undecided_errors:
        raise undecided_errors[0]
    return None


def judge(check: Property, trace: Trace, *, strict: bool = False) -> Violation | None:
    """Check one property of a trace. The arguments are as for `earliest_violation`."""
    try:
        answer = check(History.of(trace) if _takes_history(check) else trace)
    except Exception as error:
        if isinstance(error, NotAHistory) and _may_want_history(check):
            raise LabkitError(
                f"the rule {name_of(check)} gave a checker something that is not a history. "
                f"{_HISTORY_HINT}"
            ) from error
        if strict or isinstance(error, LabkitError):  # `Undecided` is one too.
            raise
        is_pass_of_rules = getattr(check, "func", None) is first_violation
        culprit = "a rule" if is_pass_of_rules else f"the rule {name_of(check)}"
        hint = f". {_INVARIANT_HINT}" if getattr(error, "obj", None) is trace else ""
        if _may_want_history(check) and _first_parameter(check) != "trace":
            hint += f". {_HISTORY_HINT}"
        raise LabkitError(
            f"{culprit} failed (seed {trace.seed}): {describe_error(error)}{hint}"
        ) from error

    if answer is None:
        return None
    if isinstance(answer, Violation):
        evidence = answer.evidence or _cite_moment(trace, answer.seq)
        if not evidence:  # The function has named no event, so it has judged the whole run.
            answer = replace(answer, occasion="end")
        return replace(answer, property=answer.property or name_of(check), evidence=evidence)
    if isinstance(answer, Verdict):
        return violation_of(trace, name_of(check), answer)
    raise LabkitError(
        f"the rule {name_of(check)} returned {answer!r}: a function of a trace must return None if "
        f"it holds, and otherwise a Violation or a history checker's Verdict. {_INVARIANT_HINT}"
    )


def _cite_moment(trace: Trace, seq: int) -> list[Evidence]:
    """Cite the event at which a function of a trace has placed its violation, if it has."""
    if not 0 < seq < len(trace):
        return []
    event = trace[seq]
    return [replace(cite(event, describe(event, trace)), is_inferred=True)]


def is_cost(check: Property) -> bool:
    """Return whether a property is a rule that a correct but wasteful program may violate."""
    return isinstance(check, Rule) and check.kind == "cost"


def is_safety(check: Property) -> bool:
    """Return whether a property is taken to hold in every prefix of a run, with any delays."""
    return not isinstance(check, Rule) or check.kind == "safety"


def is_of_clients(check: Property) -> bool:
    """Return whether a property depends only on the clients' history."""
    return _takes_history(check) or bool(getattr(check, "of_clients", False))


def _takes_history(check: Property) -> bool:
    return _first_parameter(check) == "history"


def _may_want_history(check: Property) -> bool:
    """Return whether a property is a plain function, and gets the trace."""
    return _first_parameter(check) not in ("", "history")


def _first_parameter(check: Property) -> str:
    """Return the name of a plain function's first parameter, or "" for any other property."""
    # Reading a signature is slow, so what is known to take a trace is answered first.
    if check is no_errors or isinstance(check, Rule | Invariant):
        return ""
    if getattr(check, "func", None) is first_violation:
        return ""
    try:
        parameters = inspect.signature(check).parameters
    except TypeError, ValueError:
        return ""
    return next(iter(parameters), "")


def name_of(function: Any) -> str:
    """Return the name by which a report calls a function, a rule or a partial application."""
    while hasattr(function, "func"):
        function = function.func
    return str(getattr(function, "__name__", None) or type(function).__name__)
