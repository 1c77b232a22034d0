"""Plays a goal of the stock course from a list of moves, as a learner does at its pauses."""

from labkit.authoring import Attempt
from tests.harness.challenges import find_challenge, finder
from tests.harness.suites import COURSE

# Lets the picture run to its next pause.
NEXT = ("next_turn",)


def play(unit: str, name: str, goal: int, moves=(), **values) -> Attempt:
    """Make some moves, and run until the attempt is decided or waits for another.

    A move is the name of a method of `Attempt`, and its arguments. A message is given by its
    sender, class and receiver, as in ("drop", "n1 Ping n2").
    """
    attempt = Attempt(find_challenge(name), goal, values=values, find=finder(COURSE.unit(unit)))
    for method, *arguments in moves:
        messages = {
            f"{message.sender} {message.name} {message.receiver}": message
            for message in attempt.in_flight()
        }
        getattr(attempt, method)(*(messages.get(argument, argument) for argument in arguments))
    attempt.finish()
    return attempt


def presses(*labels: str) -> list[tuple[str, ...]]:
    """Return the moves that press these buttons, one at each pause."""
    return [move for label in labels for move in (("press", label), NEXT)]
