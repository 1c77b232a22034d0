"""`SavedPlan`: the plan of a run as JSON data, which outlives the program's classes."""

from __future__ import annotations

import math
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.engine.faults.faults import Faults
from labkit.engine.network import timetable
from labkit.errors import LabkitError
from labkit.explore.runs.experiment import Experiment, Plan
from labkit.explore.scenarios.requests import request
from labkit.explore.scenarios.script import Request, Script
from labkit.message import Message


class _SavedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A `Request`, with the name of its message's class and the fields that are not defaults."""

    time: float
    client: str
    to: str
    kind: str
    fields: dict[str, Any]
    timeout: float

    @classmethod
    def of(cls, original: Request) -> _SavedRequest:
        # A field that the learner has added has a default, and may be gone after the next edit.
        fields = {
            field.name: getattr(original.message, field.name)
            for field in msgspec.structs.fields(original.message)
            if getattr(original.message, field.name) != field.default
        }
        return cls(
            time=original.time,
            client=original.client,
            to=original.to,
            kind=type(original.message).__name__,
            fields=msgspec.to_builtins(fields),
            timeout=original.timeout,
        )

    def restored(self, cluster: Cluster) -> Request:
        message_class = type(request(cluster, self.kind, **self.fields))
        message: Message = msgspec.convert(self.fields, message_class)
        return Request(self.time, self.client, self.to, message, self.timeout)


class SavedPlan(msgspec.Struct, frozen=True, kw_only=True):
    """A `Plan` whose schedule, if it has one, is a `Timetable`. The attributes are as in `Plan`.

    The faults and the timetable are held as JSON text, and the script as `requests` and `seconds`.
    """

    seed: int
    variation: int = 0
    faults: str = "[]"
    timetable: str | None = None
    scripted: bool = False
    until: float | None = None
    requests: tuple[_SavedRequest, ...] | None = None
    seconds: float | None = None  # JSON has no infinity, so it writes null.

    @classmethod
    def of(cls, plan: Plan) -> SavedPlan:
        """Save a plan."""
        saved = cls(
            seed=plan.seed,
            variation=plan.variation,
            faults=plan.faults.to_json(),
            timetable=None if plan.schedule is None else plan.schedule.to_json(),
            scripted=plan.scripted,
            until=plan.until,
        )
        if plan.script is None:
            return saved
        requests = tuple(map(_SavedRequest.of, plan.script.requests))
        return msgspec.structs.replace(saved, requests=requests, seconds=plan.script.seconds)

    def restored(self, experiment: Experiment) -> Plan:
        """Return the plan, with requests in the message classes of an experiment's program.

        Raises:
            LabkitError: The data is damaged, or the requests do not fit those classes.
        """
        script = None
        if self.requests is not None:
            seconds = math.inf if self.seconds is None else self.seconds
            cluster = experiment.make(self.seed)
            try:
                script = Script([saved.restored(cluster) for saved in self.requests], seconds)
            except msgspec.ValidationError as error:
                raise LabkitError(f"a saved request does not fit its class: {error}") from error
        return Plan(
            seed=self.seed,
            faults=Faults.from_json(self.faults),
            schedule=None if self.timetable is None else timetable.from_json(self.timetable),
            scripted=self.scripted,
            script=script,
            until=self.until,
            variation=self.variation,
        )
