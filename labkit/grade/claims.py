"""What both judges of a part need: the one that lets each node run alone, and the one that holds a whole cluster."""

import dataclasses
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.course import Exercise
from labkit.course.exercise import Build
from labkit.course.result import Failure, PartResult
from labkit.engine.faults import Fault, Faults
from labkit.grade import wire


def one_part(exercise: Exercise, name: str) -> Exercise:
    """The exercise with this part alone."""
    return dataclasses.replace(exercise, parts=tuple(part for part in exercise.parts if part.name == name))


class Witness:
    """Builds clusters, and notes the digest of the first run with each seed."""

    def __init__(self, build: Build):
        self._build = build
        self._last: Cluster | None = None
        self._digests: dict[int, str] = {}

    def __call__(self, **options: Any) -> Cluster:
        self._note()
        self._last = self._build(**options)
        return self._last

    def _note(self) -> None:
        if self._last is not None and self._last.seed not in self._digests:
            self._digests[self._last.seed] = self._last.trace.digest()
        self._last = None

    @property
    def digests(self) -> dict[int, str]:
        """The digests, by seed."""
        self._note()
        return self._digests


def claim(part: PartResult, witness: Witness) -> wire.Claim:
    """The result of a part, to be sent to the referee."""
    failure = None if part.failure is None else msgspec.to_builtins(part.failure, enc_hook=_fault, str_keys=True)
    return wire.Claim(part.points, part.message, witness.digests, failure, part.repeated)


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
