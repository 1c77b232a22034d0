"""Inside the sandbox: a whole cluster in one process, judged by the code that judges it in a notebook.

This is many times quicker than to let each node run alone, so it makes many runs and makes failures small. But the
student's code shares the process with the judge and could change what it says. So nothing that comes from here earns a
point (`labkit.grade.referee`).
"""

import importlib
import socket
import sys
from asyncio import events
from contextlib import suppress
from typing import Any

import labkit.course
from labkit.authoring.exercise import Build, builder
from labkit.authoring.failures import SHRINKING_RUNS
from labkit.catalog import current_course
from labkit.check.invariants import Violation
from labkit.cluster import Cluster
from labkit.course.defence.session import marked
from labkit.engine.loop import VirtualLoop
from labkit.errors import LabkitError
from labkit.grade import claims, wire
from labkit.grade.program import Code, Printed, compiled, load, stop_endless_loops


def prepare() -> None:
    """Import what judging needs, once for all submissions."""
    for lab in current_course().labs:
        with suppress(LabkitError):  # a lab that cannot be loaded here is judged by strict runs alone
            labkit.course.load(lab.name)
    for module in ("labkit.check.transactions", "labkit.explore.pytest_export", "labkit.view.evidence"):
        importlib.import_module(module)
    labkit.course.check = lambda *_, **__: None  # type: ignore[assignment]  # a cell may call it; this is the check


def serve(link: socket.socket, program: wire.Program, code: Code | None) -> None:
    """Referee one part after the other, as the referee asks."""
    sys.stdout = sys.stderr = Printed()
    load(program, program.nodes, code or compiled(program))
    find = vars(sys.modules["__main__"]).__getitem__
    stop_endless_loops(_step)
    with link.makefile("rb") as lines:
        for line in lines:
            asked = wire.decode_search(line)
            if isinstance(asked, wire.Defence):
                link.sendall(wire.encode(_defended(asked, builder(find, program.nodes[0]))) + b"\n")
                continue
            exercise = claims.one_part(labkit.course.load(asked.exercise), asked.part)
            witness = Witness(builder(find, program.nodes[0]))
            (part,) = exercise.evaluate(
                witness, asked.seeds, alert=witness.fails, shrinking=SHRINKING_RUNS, told=asked.told
            ).parts
            link.sendall(wire.encode(claims.claim(part, witness.digests, witness.moments.get(part.seed))) + b"\n")


class Witness:
    """Builds clusters, and notes the digest of the first run with each seed, and the moment at which it fails."""

    def __init__(self, build: Build):
        self._build = build
        self._last: Cluster | None = None
        self._digests: dict[int, str] = {}
        self.moments: dict[int | None, tuple[int, float]] = {}  # by seed

    def __call__(self, **options: Any) -> Cluster:
        self._note()
        self._last = self._build(**options)
        return self._last

    def fails(self, violation: Violation) -> None:
        """The run of the last cluster has this violation."""
        assert self._last is not None
        self.moments[self._last.seed] = violation.seq, violation.time

    def _note(self) -> None:
        if self._last is not None and self._last.seed not in self._digests:
            self._digests[self._last.seed] = self._last.trace.digest()
        self._last = None

    @property
    def digests(self) -> dict[int, str]:
        """The digests, by seed."""
        self._note()
        return self._digests


def _defended(asked: wire.Defence, build: Build) -> wire.Marked:
    try:
        right, _ = marked(labkit.course.load(asked.exercise), build, asked.word, asked.code)
    except LabkitError as error:
        return wire.Marked(0, str(error))
    return wire.Marked(right)


def _step() -> object:
    loop = events._get_running_loop()
    return (id(loop), loop.now) if isinstance(loop, VirtualLoop) and loop.current is not None else None
