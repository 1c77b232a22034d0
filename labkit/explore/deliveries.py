"""Converts a run into a timetable, and derives timetables without some of its messages, requests or
time intervals.

A timetable identifies a message by its number among those of its class between two machines.
Removing a delivery also removes the messages that it caused, so later messages are renumbered from
the record of which step sent what.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Any, cast

from labkit.check.invariants import Violation
from labkit.engine.faults import Fault, Faults
from labkit.engine.timetable import Delivery, Timetable
from labkit.engine.trace import Trace
from labkit.explore.causes import FAULTS
from labkit.explore.experiment import Plan
from labkit.explore.script import Script

BEGINS = FAULTS | {"start", "deliver", "timer", "invoke"}  # a wakeup continues the step before it
Channel = tuple[str, str, str]  # sender, receiver, kind of message
Asked = tuple[str, int]  # a request: the client, and its number among those of the client


@dataclass
class Provenance:
    """Where a message came from: its channel and number there, its send time, the step that sent it
    (the seq of that step's first event), and the client request that it carries or answers.
    """

    channel: Channel
    number: int
    time: float
    step: int | None
    asks: Asked | None = None
    answers: Asked | None = None


class DeliveryLog:
    """The sends and deliveries of a run up to a violation.

    `arrived` maps an event's seq to (message id, delivery).
    """

    def __init__(self, trace: Trace, violation: Violation | None = None):
        self.sent: dict[int, Provenance] = {}
        self.arrived: dict[int, tuple[int, Delivery]] = {}  # by the number of the event
        self.channels: dict[Channel, list[int]] = {}
        self._read(trace, len(trace) if violation is None else violation.seq + 1)

    def _read(self, trace: Trace, stop: int) -> None:
        step: dict[str, int] = {}  # node: the event with which its present step began
        asking: dict[str, Asked] = {}
        last: dict[tuple[str, str], int] = {}
        waited: dict[int, float] = {}
        for event in trace:
            if event.seq >= stop:
                break
            seq, time, kind, node, peer, id, _, data = cast("tuple[Any, ...]", event)
            if kind == "send":
                channel = (node, peer, type(data).__name__)
                ids = self.channels.setdefault(channel, [])
                ids.append(id)
                self.sent[id] = Provenance(
                    channel, len(ids), time, step.get(node), asking.pop(node, None)
                )
                last[node, peer] = id
            elif kind == "duplicate":
                self.sent[id] = self.sent[last[node, peer]]
            elif kind == "wait":
                waited.setdefault(id, time)
            elif kind == "deliver" and id in self.sent:
                sent = self.sent[id]
                seconds = waited.get(id, time) - sent.time
                self.arrived[seq] = (id, Delivery(*sent.channel, sent.number, seconds))
            elif kind == "invoke":
                asking[node] = (node, id)
            elif kind == "ok" and step.get(node) in self.arrived:
                self.sent[self.arrived[step[node]][0]].answers = (node, id)
            if kind in BEGINS:
                step[node] = seq

    def deliveries(
        self, without: Collection[int] = (), unasked: Collection[Asked] = ()
    ) -> list[Delivery]:
        """The deliveries, in a run in which some of them (by the numbers of their events) do not
        happen, and some requests are not made.
        """
        gone_steps = set(without)
        gone = self._unsent(gone_steps, set(unasked))
        before = {channel: self._counts(ids, gone) for channel, ids in self.channels.items()}
        return [
            delivery._replace(number=before[delivery.message[:3]][delivery.number - 1])
            for seq, (id, delivery) in self.arrived.items()
            if seq not in gone_steps
            and self.channels[delivery.message[:3]][delivery.number - 1] not in gone
        ]

    def without_requests(self, schedule: Timetable, unasked: Collection[Asked]) -> Timetable:
        """The same timetable, in a run in which some requests are not made."""
        if schedule.rest is None:
            return Timetable(self.deliveries(unasked=unasked), None)
        gone = self._unsent(set(), set(unasked))
        before = {channel: self._counts(ids, gone) for channel, ids in self.channels.items()}
        kept = [
            delivery._replace(number=before[delivery.message[:3]][delivery.number - 1])
            for delivery in schedule.deliveries
            if delivery.number <= len(self.channels.get(delivery.message[:3], ()))
            and self.channels[delivery.message[:3]][delivery.number - 1] not in gone
        ]
        return Timetable(kept, schedule.rest)

    def _unsent(self, gone_steps: set[int], unasked: set[Asked]) -> set[int]:
        """The messages that are not sent without these steps and requests.

        One pass is enough: causes come first.
        """
        gone: set[int] = set()
        arrivals: dict[int, list[int]] = {}
        for seq, (id, _) in self.arrived.items():
            arrivals.setdefault(id, []).append(seq)
        lost = set(gone_steps)
        for id, sent in self.sent.items():  # in the order in which they were sent
            original = self.channels[sent.channel][sent.number - 1]
            if (
                sent.asks in unasked
                or sent.answers in unasked
                or sent.step in lost
                or original in gone
            ):
                gone.add(id)
                lost.update(arrivals.get(id, ()))
        return gone

    @staticmethod
    def _counts(ids: list[int], gone: set[int]) -> list[int]:
        numbers = []
        number = 0
        for id in ids:
            number += id not in gone
            numbers.append(number)
        return numbers


def delivered(trace: Trace, violation: Violation) -> list[Delivery]:
    """The messages that had arrived by the time of a violation, each with how long it took."""
    return DeliveryLog(trace, violation).deliveries()


def deviations(trace: Trace, usual: float) -> list[Delivery]:
    """The deliveries that differ from a perfect network with a latency of `usual` seconds."""
    recorded = DeliveryLog(trace)
    arrived: dict[tuple[Channel, int], list[Delivery]] = {}
    for _, delivery in recorded.arrived.values():
        arrived.setdefault((delivery.message[:3], delivery.number), []).append(delivery)
    lost = {event.id for event in trace.select("drop") if event.data == "loss"}
    found: list[Delivery] = []
    for id, sent in recorded.sent.items():
        if recorded.channels[sent.channel][sent.number - 1] != id:
            continue  # a copy, which arrives under the name of its original
        times = arrived.get((sent.channel, sent.number), [])
        if len(times) > 1 or any(
            abs((delivery.seconds or 0.0) - usual) > 1e-9 for delivery in times
        ):
            found += times
        elif not times and id in lost:
            found.append(Delivery(*sent.channel, sent.number, None))
    return found


def unasked(script: Script, kept: Collection[int]) -> list[Asked]:
    """The requests of a script whose places are not among these."""
    counts: dict[str, int] = {}
    gone = []
    for place, request in enumerate(script.requests):
        counts[request.client] = number = counts.get(request.client, 0) + 1
        if place not in kept:
            gone.append((request.client, number))
    return gone


def cut(plan: Plan, trace: Trace, cuts: list[tuple[float, float]]) -> Plan:
    """A plan without some stretches of time: what arrives then, and what is asked then, goes; all
    else comes sooner.
    """
    recorded = DeliveryLog(trace)
    within = [
        e.seq for e in trace.select("deliver") if e.seq in recorded.arrived and _in(e.time, cuts)
    ]
    script = plan.script
    gone = []
    if script is not None:
        kept = [
            place for place, request in enumerate(script.requests) if not _in(request.time, cuts)
        ]
        gone = unasked(script, kept)
        requests = [script.requests[place] for place in kept]
        sooner = [request._replace(time=_sooner(request.time, cuts)) for request in requests]
        script = Script(sooner, _sooner(script.seconds, cuts))
    timetable = Timetable(recorded.deliveries(within, gone), plan.schedule.rest)
    faults = Faults(fault.at(_sooner(fault.time, cuts)) for fault in plan.faults)
    return plan._replace(faults=faults, schedule=timetable, script=script)


def _in(time: float, stretches: list[tuple[float, float]]) -> bool:
    return any(start < time <= end for start, end in stretches)


def _sooner(time: float, cuts: list[tuple[float, float]]) -> float:
    return round(time - sum(min(time, end) - start for start, end in cuts if start < time), 6)


def simpler_crashes(trace: Trace, fault: Fault) -> list[Fault] | None:
    """Simpler replacements for a triggered crash: one at a fixed time, or one that is armed just
    before its trigger.
    """
    if fault.action != "crash" or not isinstance(fault.when, tuple):
        return None
    id, (kind, node, _) = fault.args[0], fault.when
    for event in trace.select("crash", node=id):
        if event.data == "fault" and event.time >= fault.time:
            begin = max(0.0, event.time - 1e-4)
            waited = [
                e
                for e in trace.select(kind, node=node)
                if begin < e.time <= event.time and e.seq < event.seq
            ]
            simpler = [Fault(event.time, "crash", id)]
            if kind == "write":
                waited = waited or [event]
            return [
                *simpler,
                *(Fault(begin, "crash", id, when=(kind, node, n)) for n in (1, len(waited)) if n),
            ]
    return None
