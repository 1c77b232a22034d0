"""The moves that won a challenge, in a form that can be stored and made against other code.

Another program numbers its messages differently, and may send them later. So a stored move names
its message by the link and the class, and waits until that message is sent.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec

from labkit.authoring.attempt import Attempt, Move
from labkit.authoring.challenge import Challenge
from labkit.engine.data.kinds import MESSAGE_ACTIONS, SENDING_KINDS
from labkit.engine.trace.descriptions import count_of
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError


class MessageName(msgspec.Struct, frozen=True):
    """The `number`th message of the class `kind` from `sender` to `receiver`, counted from 1."""

    sender: str
    receiver: str
    kind: str
    number: int


class SavedMove(msgspec.Struct, frozen=True):
    """A `Move` in which a `message` is given by its name, and a parameter's value by its text."""

    time: float
    verb: str
    args: tuple[Any, ...]
    options: dict[str, Any]
    message: MessageName | None = None


class SavedAttack(msgspec.Struct, frozen=True):
    """A winning attempt.

    Attributes:
        values: The text of each parameter's value at the start.
        moves: The moves up to the win.
        won_at: The virtual time at which the goal was reached.
    """

    values: dict[str, str]
    moves: tuple[SavedMove, ...]
    won_at: float


class Repetition(NamedTuple):
    """What `repeat` returns.

    Attributes:
        attempt: The finished attempt.
        obstacles: For each move that had to be left out, a sentence that says why.
    """

    attempt: Attempt
    obstacles: list[str]


def save(attempt: Attempt) -> SavedAttack:
    """Return the attack by which an `attempt` has reached its goal."""
    won_at = attempt.achieved_at
    assert won_at is not None
    parameter = attempt.challenge.parameter
    values = {name: parameter(name).text(value) for name, value in attempt.initial_values.items()}
    moves = [move for move in attempt.moves if move.time <= won_at and move.verb != "say"]
    saved_moves = tuple(_save_move(move, attempt) for move in moves)
    return SavedAttack(values=values, moves=saved_moves, won_at=won_at)


def _save_move(move: Move, attempt: Attempt) -> SavedMove:
    args = move.args
    message = None
    if move.verb == "set":
        name, value = args
        args = (name, attempt.challenge.parameter(name).text(value))
    elif move.verb in MESSAGE_ACTIONS:
        message = _name_of(args[0], attempt.cluster.trace)
        args = ()
    return SavedMove(
        time=move.time, verb=move.verb, args=args, options=dict(move.options), message=message
    )


def _name_of(message_id: int, trace: Trace) -> MessageName:
    send = next(event for event in trace.select(*SENDING_KINDS) if event.id == message_id)
    kind = type(trace.message(send)).__name__
    first = MessageName(sender=str(send.node), receiver=str(send.peer), kind=kind, number=1)
    return msgspec.structs.replace(first, number=_ids_like(first, trace).index(message_id) + 1)


def _ids_like(name: MessageName, trace: Trace) -> list[int | None]:
    """Return the ids of all messages with the sender, the receiver and the class of this one."""
    return [
        event.id
        for event in trace.select(*SENDING_KINDS, node=name.sender)
        if event.peer == name.receiver and type(trace.message(event)).__name__ == name.kind
    ]


def repeat(attack: SavedAttack, challenge: Challenge, find: Callable[[str], Any]) -> Repetition:
    """Make an attack's moves in a new attempt at a challenge's first goal, and finish it.

    Raises:
        LabkitError: One of the challenge's functions has failed, or it has changed since the
            attack, and does not offer one of the moves.
    """
    values = {name: _value_of(name, text, challenge) for name, text in attack.values.items()}
    attempt = Attempt(challenge, values=values, find=find)
    obstacles: list[str] = []
    lag = 0.0  # If one move has had to wait, the later ones keep their distance from it.
    for move in attack.moves:
        planned_time = max(move.time + lag, attempt.cluster.now)
        obstacle = _wait_for(move, planned_time, attempt)
        if obstacle is None:
            lag += attempt.cluster.now - planned_time
            attempt.make(move.verb, *_arguments_of(move, attempt), **move.options)
        elif move.verb != "reseed":
            number = len(attempt.own_moves) + len(obstacles) + 1
            obstacles.append(f"Move {number} ({move.verb}) no longer applies: {obstacle}.")
            attempt = attempt.rewound(planned_time)
    attempt.finish()
    return Repetition(attempt=attempt, obstacles=obstacles)


def _wait_for(move: SavedMove, time: float, attempt: Attempt) -> str | None:
    """Run to a `time`, and on until a move is possible. If it never is, return why not."""
    attempt.advance(time)
    if _obstacle_to(move, attempt):
        attempt.advance(attempt.end_time, until=lambda: not _obstacle_to(move, attempt))
    if obstacle := _obstacle_to(move, attempt):
        return obstacle
    return "the run is over by then" if attempt.is_decided else None


def _obstacle_to(move: SavedMove, attempt: Attempt) -> str | None:
    if move.verb == "press" and not attempt.can_press(*move.args):
        return f"“{move.args[0]}” cannot be pressed"
    name = move.message
    if name is None:
        return None

    ids = _ids_like(name, attempt.cluster.trace)
    if not ids:
        return f"{name.sender} sends no {name.kind} to {name.receiver}"
    if len(ids) < name.number:
        messages = count_of(len(ids), f"{name.kind} message")
        return f"{name.sender} sends only {messages} to {name.receiver}"
    if all(message.id != ids[name.number - 1] for message in attempt.in_flight()):
        return f"that {name.kind} from {name.sender} to {name.receiver} is not in flight any more"
    return None


def _arguments_of(move: SavedMove, attempt: Attempt) -> tuple[Any, ...]:
    if move.message is not None:
        ids = _ids_like(move.message, attempt.cluster.trace)
        return (ids[move.message.number - 1],)
    if move.verb == "set":
        name, text = move.args
        return name, _value_of(name, text, attempt.challenge)
    return move.args


def _value_of(name: str, text: str, challenge: Challenge) -> Any:
    parameter = challenge.parameter(name)
    for value in parameter.values:
        if parameter.text(value) == text:
            return value
    raise LabkitError(f"“{parameter.label}” can no longer be {text}")
