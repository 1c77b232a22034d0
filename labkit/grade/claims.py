"""Converts between a part's result and the `wire.Claim` in which the sandboxed search reports it to the referee."""

import dataclasses
from typing import Any

import msgspec

from labkit.authoring.exercise import Exercise
from labkit.authoring.result import Failure, PartResult
from labkit.engine.faults import Fault, Faults
from labkit.grade import wire


def one_part(exercise: Exercise, name: str) -> Exercise:
    """The exercise with this part alone."""
    return dataclasses.replace(exercise, parts=tuple(part for part in exercise.parts if part.name == name))


def claim(part: PartResult, digests: dict[int, str], moment: tuple[int, float] | None) -> wire.Claim:
    """The result of a part, to be sent to the referee."""
    failure = None if part.failure is None else msgspec.to_builtins(part.failure, enc_hook=_fault, str_keys=True)
    return wire.Claim(part.points, part.message, digests, failure, part.repeated, moment)


def _fault(value: Any) -> Any:
    if isinstance(value, Fault):
        return [value.time, value.action, list(value.args), value.options, value.when]
    return repr(value)  # a latency among what the cluster is built with: only shown


def failure(data: Any) -> Failure:
    """The failure that a claim holds. Raises `msgspec.ValidationError` if it is something else."""
    return msgspec.convert(data, Failure, dec_hook=_decode)


def _decode(kind: type, value: Any) -> Any:
    if kind is not Faults:
        raise TypeError(f"a {kind.__name__}")
    return Faults(Fault(time, do, *args, when=when, **options) for time, do, args, options, when in value)
