"""Explains a stall: one turn of what repeats, and the last progress.

A counterexample to liveness is a lasso: a stem, and then a loop that gets nowhere. But a cluster
has many loops, and most are heartbeats. The loops that matter are those that the evidence cites,
or else one that has begun with the stall. Only equal messages at a steady rate count as a loop.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from itertools import pairwise
from statistics import median_low

from labkit.check.runs.steps import kind_of
from labkit.engine.trace.descriptions import join_names
from labkit.engine.trace.trace import encode_for_hash
from labkit.explore.counterexamples.failing_run import Choice, FailingRun, code_names
from labkit.explore.counterexamples.run_faults import RunFault
from labkit.explore.counterexamples.situation import SituationLine, join_clauses
from labkit.tracing import RecordedStep

# What happens less often may be a coincidence.
MIN_REPETITIONS = 3
# A loop that the evidence does not cite needs more, to tell it from the clients' random requests.
MIN_UNCITED_REPETITIONS = 6
# A steady loop waits at most this many times as long as it usually does. Timeouts are random, and
# a few turns in a row may be lost.
_MAX_WAIT_FACTOR = 4
# A client retries at a server, which retries at its peer.
MAX_LOOPS = 2
# A timer, a request, its forwarding, and the two answers.
MAX_STEPS_IN_TURN = 5
# A fast loop has this many turns on their way at once.
_MAX_TRIED_TURNS = 200
# Faults may go on until a deadline. Loops are then sought in this last share of the run.
_LEAST_SHARE_OF_STALL = 0.25
# A loop has begun with the stall if it turns this many times as often as before.
_NEW_LOOP_FACTOR = 3
# What happened within this last share of a stall is not its last progress, but other business.
_LEAST_SHARE_OF_SILENCE = 0.25


@dataclass(frozen=True, kw_only=True)
class Stall:
    """What a report says about a stall.

    Attributes:
        situation: The sentences.
        turns: The steps of one turn of each loop that matters.
        last_steps: The last progress, and if nothing repeats, the last step of the waiting party.
        stuck_steps: The steps whose code may show what is being waited for, the likeliest first.
    """

    situation: list[SituationLine]
    turns: list[Choice]
    last_steps: list[Choice]
    stuck_steps: list[RecordedStep]


def explain_stall(run: FailingRun, faults: list[RunFault]) -> Stall:
    """Describe the end of a run in which something has failed to happen."""
    loops = _Loops(run, _start_of_stall(run, faults))
    turns = _turns(run, loops)
    turn_steps = [step for turn in turns for step in turn]
    situation = [_describe_turn(run, loops, turn) for turn in turns]

    nodes = list(dict.fromkeys([*run.concerned_nodes, *(step.node for step in turn_steps)]))
    nodes = [node for node in nodes if node in run.trace.nodes]
    last_steps = []
    for line, choice in _last_steps(run, loops, nodes, has_turns=bool(turns)):
        situation.append(line)
        last_steps.append(choice)

    return Stall(
        situation=situation,
        turns=[
            Choice(step, f"Is part of what repeats {loops.turn_count(turn):,} times until the end")
            for turn in turns
            for step in turn
        ],
        last_steps=last_steps,
        stuck_steps=_stuck_steps(run, loops, turn_steps),
    )


def _stuck_steps(
    run: FailingRun, loops: _Loops, turn_steps: list[RecordedStep]
) -> list[RecordedStep]:
    """Return the cited steps that keep ignoring a message, then those of turns like cited ones."""
    steps = [step for step in turn_steps if step.has_code]
    ignoring_steps = [
        step for step in run.cited_steps if step.kind == "message" and run.is_idle(step)
    ]
    return [
        *filter(loops.recurs, reversed(ignoring_steps)),
        *filter(loops.is_cited, reversed(steps)),
        *reversed(ignoring_steps),
        *steps,
    ]


def _start_of_stall(run: FailingRun, faults: list[RunFault]) -> float:
    """Return the latest time of a fault, a repair, a cited request, or the first evidence."""
    times = [fault.step.time for fault in faults if not fault.is_of_one_message]
    times += [fault.until for fault in faults if fault.until is not None]
    times += [step.time for step in run.cited_steps if step.kind == "client" and not step.needs]
    times.append(min((step.time for step in run.cited_steps), default=0.0))
    return min(max(times), (1 - _LEAST_SHARE_OF_STALL) * run.violation.time)


# --- What repeats


class _Loops:
    """Finds the steps that go on repeating from the start of a stall until the violation."""

    def __init__(self, run: FailingRun, start: float):
        self._run = run
        self.start = start
        earlier_steps = [step for step in run.steps if step.time < start]
        later_steps = run.steps[len(earlier_steps) :]
        # Roles move between nodes, so the heartbeats of a new leader are like those of the last.
        self._earlier_counts = Counter(map(run.shape_of, earlier_steps))
        self._later_counts = Counter(map(run.shape_of, later_steps))
        alike: dict[Hashable, list[RecordedStep]] = defaultdict(list)
        equal: dict[Hashable, list[RecordedStep]] = defaultdict(list)
        for step in later_steps:
            pattern = self.pattern_of(step)
            alike[pattern].append(step)
            equal[pattern, self._messages_of(step)].append(step)
        self._recurring = {key for key, steps in alike.items() if self._steady_end(steps)}
        self.series = list(filter(None, map(self._steady_end, equal.values())))
        self._series_by_step = {step.number: steps for steps in self.series for step in steps}

    def is_cited(self, step: RecordedStep) -> bool:
        """Return whether a step is like one of the evidence."""
        return self.pattern_of(step) in map(self.pattern_of, self._run.cited_steps)

    def pattern_of(self, step: RecordedStep) -> Hashable:
        """Return a key that is equal for steps of the same shape between the same nodes."""
        message = self._run.message_of(step)
        link = None if message is None else (message.sender, message.receiver)
        receivers = frozenset(event.peer for event in self._run.sends_of(step))
        return step.node, link, receivers, self._run.shape_of(step)

    def _messages_of(self, step: RecordedStep) -> bytes:
        message = self._run.message_of(step)
        sent = [event.data for event in self._run.sends_of(step)]
        return encode_for_hash([message and message.message, *sent])

    def _steady_end(self, steps: list[RecordedStep]) -> list[RecordedStep]:
        """Return the last of some steps, as far as they come at a steady rate until the end."""
        if len(steps) < MIN_REPETITIONS:
            return []
        end = self._run.violation.time
        waits = [later.time - earlier.time for earlier, later in pairwise(steps)]
        longest_wait = _MAX_WAIT_FACTOR * median_low(waits)
        if end - steps[-1].time > min(longest_wait, (end - self.start) / 2):
            return []
        breaks = [index for index, wait in enumerate(waits, 1) if wait > longest_wait]
        steady_steps = steps[max(breaks, default=0) :]
        return steady_steps if len(steady_steps) >= MIN_REPETITIONS else []

    def repetitions(self, step: RecordedStep) -> list[RecordedStep]:
        """Return a step and those that repeat it, or [] if it does not repeat until the end."""
        return self._series_by_step.get(step.number, [])

    def count(self, step: RecordedStep) -> int:
        """Return how often a step repeats, or 0 if it does not until the end."""
        return len(self.repetitions(step))

    def recurs(self, step: RecordedStep) -> bool:
        """Return whether steps like this one go on until the end, perhaps with other messages."""
        return step.time >= self.start and self.pattern_of(step) in self._recurring

    def turn_count(self, turn: list[RecordedStep]) -> int:
        """Return how often all of some steps repeat."""
        return min(map(self.count, turn))

    def is_routine(self, step: RecordedStep) -> bool:
        """Return whether a step recurs until the end, or is like many from before the stall."""
        earlier_count = self._earlier_counts[self._run.shape_of(step)]
        return self.recurs(step) or earlier_count >= MIN_REPETITIONS

    def is_new(self, step: RecordedStep) -> bool:
        """Return whether a step repeats much more often than it did before the stall."""
        seconds = self._run.violation.time - self.start
        shape = self._run.shape_of(step)
        expected_count = self._earlier_counts[shape] * seconds / self.start if self.start else 0
        return self._later_counts[shape] >= _NEW_LOOP_FACTOR * expected_count


def _turns(run: FailingRun, loops: _Loops) -> list[list[RecordedStep]]:
    """Return one turn of each loop that the evidence cites, or else of a new loop."""
    anchors = [
        step
        for step in run.cited_steps
        if loops.count(step) and (run.message_of(step) or run.sends_of(step))
    ]
    cited_turns = [_turn_through(run, loops, step) for step in anchors]
    turns: list[list[RecordedStep]] = []
    for turn in sorted(cited_turns, key=len, reverse=True):
        known_shapes = {run.shape_of(step) for known_turn in turns for step in known_turn}
        if not _is_heartbeat(loops, turn) and known_shapes.isdisjoint(map(run.shape_of, turn)):
            turns.append(turn)
    if turns:
        return sorted(turns[:MAX_LOOPS], key=cited_turns.index)

    steps = [steps[-1] for steps in loops.series if len(steps) >= MIN_UNCITED_REPETITIONS]
    senders = [step for step in steps if step.has_code and run.sends_of(step)]
    new_turns = [_turn_through(run, loops, step) for step in senders if loops.is_new(step)]
    new_turns = [turn for turn in new_turns if _concerns_violation(run, turn)]
    new_turns.sort(
        key=lambda turn: (turn[0].node not in run.concerned_nodes, -loops.count(turn[0]))
    )
    return new_turns[:1]


def _concerns_violation(run: FailingRun, turn: list[RecordedStep]) -> bool:
    """Return whether a turn involves a node concerned, and is no other client's business."""
    clients = {step.node for step in turn if step.kind == "client"}
    involves_node = any(step.node in run.concerned_nodes for step in turn)
    return involves_node and clients <= set(run.violation.nodes)


def _is_heartbeat(loops: _Loops, turn: list[RecordedStep]) -> bool:
    """Return whether a turn is old routine, of which the evidence cites no more than one step."""
    is_answered = len(turn) > 2 and turn[-1].node == turn[0].node
    if not is_answered and turn[0].kind != "timer":
        return False
    return not any(map(loops.is_new, turn)) and sum(map(loops.is_cited, turn)) <= 1


def _turn_through(run: FailingRun, loops: _Loops, anchor: RecordedStep) -> list[RecordedStep]:
    """Return a whole turn with this step or one like it. The violation may cut the last short."""
    latest_alike = loops.repetitions(anchor)[-_MAX_TRIED_TURNS:]
    for step in (anchor, *reversed(latest_alike)):
        turn = _chain_through(run, loops, step)
        if all(run.fate_of(event.seq) for event in run.sends_of(turn[-1])):
            return turn
    return _chain_through(run, loops, anchor)


def _chain_through(run: FailingRun, loops: _Loops, anchor: RecordedStep) -> list[RecordedStep]:
    """Return a chain of repeating steps, each of which gets a message from the one before."""
    chain = [anchor]

    def fits(step: RecordedStep) -> bool:
        is_known = run.shape_of(step) in map(run.shape_of, chain)
        return len(chain) < MAX_STEPS_IN_TURN and loops.count(step) > 0 and not is_known

    def rank(step: RecordedStep) -> tuple[bool, bool, bool]:
        return loops.is_cited(step), step.node in run.concerned_nodes, step.kind != "fault"

    while run.message_of(chain[0]) and chain[0].cause and fits(run.step(chain[0].cause)):
        chain.insert(0, run.step(chain[0].cause))
    while successors := list(filter(fits, _fates(run, chain[-1]))):
        chain.append(max(successors, key=rank))
    return chain


def _fates(run: FailingRun, step: RecordedStep) -> Iterator[RecordedStep]:
    return filter(None, (run.fate_of(event.seq) for event in run.sends_of(step)))


def _describe_turn(run: FailingRun, loops: _Loops, turn: list[RecordedStep]) -> SituationLine:
    clauses = [
        f"{message.sender} sends {message.kind} to {message.receiver}"
        for message in map(run.message_of, turn)
        if message is not None
    ]
    last_step = turn[-1]
    if last_step.kind == "fault":
        clauses.append("it is lost")
    elif sends := run.sends_of(last_step):
        clauses.append(f"{last_step.node} sends {kind_of(sends[0].data)} to {sends[0].peer}")
    elif last_step.has_code:
        clauses.append(f"{last_step.node} sends nothing in return")
    count = loops.turn_count(turn)
    text = f"This repeats {count:,} times until the end: {join_clauses(clauses)}."
    return SituationLine(text, turn[0].number)


# --- What happened last


def _last_steps(
    run: FailingRun, loops: _Loops, nodes: list[str], *, has_turns: bool
) -> Iterator[tuple[SituationLine, Choice]]:
    """Describe the last step of these nodes if nothing repeats, and then their last progress."""
    steps = [step for step in run.steps if step.node in nodes and step.has_code]
    names = join_names(nodes)
    end = run.violation.time
    latest_time = end - _LEAST_SHARE_OF_SILENCE * (end - loops.start)

    changes = [step for step in steps if run.public_changes(step)]
    progress = next((step for step in reversed(changes) if not loops.recurs(step)), None)
    cited_numbers = {step.number for step in run.cited_steps if not loops.recurs(step)}
    acts = [
        step
        for step in steps
        if step is progress or step.number in cited_numbers or not loops.is_routine(step)
    ]
    last_act = acts[-1] if acts and not has_turns and acts[-1].time <= latest_time else None
    if last_act is not None:
        text = f"After {last_act.time:.3f} s, nothing happens at {names}."
        reason = f"The last step at {names}"
        if last_act is not steps[-1]:
            text = f"After {last_act.time:.3f} s, there are only routine steps at {names}."
            reason = f"The last step at {names} that is not routine"
        yield SituationLine(text, last_act.number), Choice(last_act, reason)

    if progress is None or progress is last_act or progress.time > latest_time:
        return
    subject = f"The last progress at {names}"
    if progress is not changes[-1]:
        subject = f"Apart from routine updates, the last change at {names}"
    action = f"changes {code_names(run.public_changes(progress))}"
    event = f"{progress.node} {progress.text if progress.kind == 'boot' else action}"
    text = f"{subject} is at {progress.time:.3f} s, when {event}."
    yield SituationLine(text, progress.number), Choice(progress, subject)
