"""Shrinking: reduces a failing run to the messages, requests and faults that the violation needs.

A candidate is kept if it violates the same property for the same cause. First the run is converted
to data: the scenario's faults and requests (`labkit.explore.script`) and the deliveries
(`labkit.explore.deliveries`). Then passes remove, from coarse to fine: events outside the
violation's causal past, faults, whole clients, time intervals, all messages of a node or class,
single requests and single messages. What remains is compressed in time, and the passes repeat until
nothing changes. The result is 1-minimal (Zeller and Hildebrandt, TSE 2002). As in Hypothesis, the
passes that remove most go first (MacIver and Donaldson, "Test-Case Reduction via Test-Case
Generation", ECOOP 2020).

Liveness is different, because no protocol makes progress without messages. There, a minimal run has
an almost perfect network: only the messages that the failure needs are lost, duplicated or delayed.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import pairwise

from labkit.engine.faults import Faults
from labkit.engine.links import SCOPE
from labkit.engine.timetable import Delivery, Timetable
from labkit.errors import LabkitError
from labkit.explore.candidates import BudgetExhausted, Candidates, length, minimal, random_subplan
from labkit.explore.causes import past, steps
from labkit.explore.deliveries import (
    DeliveryLog,
    cut,
    delivered,
    deviations,
    simpler_crashes,
    unasked,
)
from labkit.explore.experiment import Experiment, Plan, Run
from labkit.explore.script import Script

STEADY = 0.01  # seconds that a message takes where nothing else is needed
FOREVER = 1e9  # seconds
OTHERS = 400  # runs to begin with, at most
PATIENCE = 40  # runs in a row that show no shorter violation
SMALL = 40  # steps: short enough to go on message by message
JUST_AFTER = 1e-6  # seconds
OVERRIDDEN = frozenset(
    {"latency", "loss", "burst", "duplicate", "reorder", "bandwidth", "queue", *SCOPE}
)


@dataclass
class ShrinkResult:
    """The smallest run found, its plan, the number of runs that shrinking took, and whether
    shrinking finished.
    """

    plan: Plan
    run: Run
    runs: int
    complete: bool


def shrink(
    experiment: Experiment,
    first: Run,
    *,
    runs: int = 3000,
    seconds: float = 15.0,
    others: Iterable[Plan] = (),
) -> ShrinkResult:
    """Shrink a failing run to a minimal counterexample, within `runs` runs and `seconds` of real
    time.

    others: more plans of the same search. If one of them fails in fewer steps, shrinking starts
    from there.
    """
    assert first.violation is not None
    search = _Shrinker(experiment, first, runs, seconds)
    try:
        search.look_at(others, seconds / 3)
        search.go()
        complete = not search.hurried
    except (BudgetExhausted, KeyboardInterrupt):
        complete = False
    best = search.best  # for progress, the best network counts, not the fewest steps
    if not search.at_end:
        best = min(best, search.begun, key=lambda run: (length(run), run is not search.best))
    return ShrinkResult(best.plan, best, search.runs, complete)


class _Shrinker(Candidates):
    def __init__(self, experiment: Experiment, first: Run, runs: int, seconds: float):
        super().__init__(experiment, first, runs, seconds)
        self.begun = first  # the run that was shrunk
        # whether there was no time to look at as many others as there might be
        self.hurried = False

    def look_at(self, others: Iterable[Plan], seconds: float) -> None:
        """Begin with one of these runs, if it violates the property in fewer steps, and sooner."""
        end = time.monotonic() + seconds
        failed = 0
        begin = self.runs
        for plan in others:
            before = self.best
            size = length(self.best)
            enough = failed >= 4 * PATIENCE or size <= SMALL or self.at_end
            if enough or self.runs - begin >= OTHERS:
                return
            if time.monotonic() > end:
                self.hurried = True
                return
            soon = self.violation.time
            failed += 1
            if self.fails(plan, soon):
                failed, self.best = (0, self.best) if length(self.best) < size else (failed, before)

    def go(self) -> None:
        self.at_end = self.at_end or self._is_broken_by_silence()
        self._write_down()
        self.begun = self.best
        if not self.at_end:
            self._search_smaller()
        if not self.at_end and (_is_exact(self.plan.schedule) or self._pin()):
            self._keep_past()
            self._drop_faults()
            self._settle_crashes()
            while True:
                before = repr(self.plan)
                self._ask_when_asked()
                self._drop_clients()
                self._drop_requests()
                self._drop_machines()
                self._cut_time(coarse=True)
                self._drop_deliveries()
                self._drop_faults()
                self._cut_time()
                self._end_sooner()
                self._pull_together()
                if repr(self.plan) == before:
                    break
        else:
            self._repair_network()
            while True:
                before = repr(self.plan)
                self._end_sooner()
                self._drop_clients()
                self._drop_faults()
                self._drop_requests()
                self._drop_deviations()
                self._pull_together()
                if repr(self.plan) == before:
                    break
        self._end()

    def _is_broken_by_silence(self) -> bool:
        """Whether the property is violated where no message arrives in time: then it asks for
        progress.
        """
        silent = self.plan._replace(faults=Faults(), schedule=Timetable(rest=FOREVER))
        try:
            violation = self.experiment.run(silent).violation
        except LabkitError:
            return False
        return violation is not None and violation.property == self.violation.property

    # --- the whole run as data

    def _write_down(self) -> None:
        """Take what the scenario does by itself among the given faults, and what its clients ask
        into a script.
        """
        plan = self.plan
        run = self.best
        if plan.script is not None:
            return
        script = Script.of(
            run.trace, run.seconds if self.soon is None else min(run.seconds, self.soon)
        )
        given = [fault for fault in plan.faults if fault.time <= run.seconds]
        # What a scenario does at a moment, it does after all that is due then.
        after = [
            fault if fault in given else fault.at(fault.time + JUST_AFTER) for fault in run.faults
        ]
        for faults in (run.faults, after):
            if self.fails(plan._replace(faults=Faults(faults), script=script)):
                return
        if len(run.faults) > len(given):
            self.fails(plan._replace(faults=Faults(run.faults), scripted=True))

    def _search_smaller(self) -> None:
        """Meet the violation again in a smaller world, and in a smaller one than that, until it is
        not met any more.
        """
        failed = 0
        rng = random.Random(f"{self.plan.seed}/smaller")
        while failed < PATIENCE and self.plan.script is not None and not self.at_end:
            before = self.best
            size = length(self.best)
            if size <= SMALL:
                break
            failed += 1
            plan = random_subplan(self.plan, self.violation.time, rng)
            if self.fails(plan):
                if length(self.best) < 0.9 * size:
                    failed = 0
                else:
                    self.best = before

    def _pin(self) -> bool:
        """Write down when each message arrived, in place of the priorities and the links' troubles.

        No other message ever arrives.
        """
        schedule = Timetable(delivered(self.best.trace, self.violation), rest=None)
        return any(
            self.fails(self.plan._replace(faults=kept, schedule=schedule))
            for kept in self._without_links()
        )

    def _without_links(self) -> tuple[Faults, Faults]:
        """The faults without those of links that a timetable takes the place of; and all of them."""
        faults = self.plan.faults
        rest = [
            fault
            for fault in faults
            if not (fault.action == "link" and fault.options.keys() <= OVERRIDDEN)
        ]
        return Faults(rest), faults

    def _repair_network(self) -> None:
        """Let every message arrive soon and in order; if that is no failure, then all but those
        that were lost or doubled; or else write down whatever the network did.
        """
        found = deviations(self.best.trace, STEADY)
        counts = Counter(delivery.message for delivery in found)
        grave = [
            delivery
            for delivery in found
            if delivery.seconds is None or counts[delivery.message] > 1
        ]
        for deviating in ([], grave, found):
            schedule = Timetable(deviating, rest=STEADY)
            if any(
                self.fails(self.plan._replace(faults=kept, schedule=schedule))
                for kept in self._without_links()
            ):
                return

    def _end(self) -> None:
        """End the run at the violation."""
        script = self.plan.script
        if script is not None and not self.at_end:
            self.fails(
                self.plan._replace(
                    script=Script(script.requests, round(self.violation.time + 0.001, 3))
                )
            )

    def _end_sooner(self) -> None:
        """End a run sooner that violates a property only at its end: one about progress.

        Not so soon that it would be violated without any fault, just because nothing can have
        happened yet.
        """
        plan = self.plan
        if plan.script is None or not self.at_end:
            return
        low = 0.0
        high = plan.script.seconds
        while high - low > 0.05:
            middle = round((low + high) / 2, 3)
            shorter = plan._replace(script=Script(plan.script.requests, middle))
            before = self.best
            undisturbed = self.fails(shorter._replace(faults=Faults(), schedule=None))
            self.best = before
            if not undisturbed and self.fails(shorter):
                high = middle
            else:
                low = middle

    # --- faults

    def _drop_faults(self) -> None:
        plan = self.plan
        minimal(list(plan.faults), lambda fewer: self.fails(plan._replace(faults=Faults(fewer))))

    def _settle_crashes(self) -> None:
        """Let a crash that waited for an event occur at its time, or wait for the one event just
        before it: so that other events may go.
        """
        for fault in self.plan.faults:
            if fault.when is None:
                continue
            simpler = simpler_crashes(self.best.trace, fault)
            others = list(self.plan.faults)
            if simpler is None or fault not in others:
                continue
            place = others.index(fault)
            for other in simpler:
                if self.fails(
                    self.plan._replace(
                        faults=Faults([*others[:place], other, *others[place + 1 :]])
                    )
                ):
                    break

    # --- requests

    def _drop_clients(self) -> None:
        """Leave out a client with all that it asks."""
        script = self.plan.script
        for client in (
            dict.fromkeys(request.client for request in script.requests) if script else ()
        ):
            assert self.plan.script is not None
            self._asking(
                [
                    n
                    for n, request in enumerate(self.plan.script.requests)
                    if request.client != client
                ]
            )

    def _ask_when_asked(self) -> None:
        """Write down when clients asked indeed, so that none asks sooner because an earlier request
        of its is gone.
        """
        script = self.plan.script
        if script is None:
            return
        times: dict[str, list[float]] = {}
        for event in self.best.trace.select("invoke"):
            times.setdefault(str(event.node), []).append(event.time)
        made = {client: iter(moments) for client, moments in times.items()}
        requests = [
            r._replace(time=next(made.get(r.client, iter(())), r.time)) for r in script.requests
        ]
        self.fails(self.plan._replace(script=Script(requests, script.seconds)))

    def _drop_requests(self) -> None:
        if self.plan.script is None:
            return
        plan = self.plan
        recorded = DeliveryLog(self.best.trace)
        minimal(
            range(len(self.plan.script.requests)), lambda kept: self._asking(kept, plan, recorded)
        )

    def _asking(
        self, kept: list[int], plan: Plan | None = None, recorded: DeliveryLog | None = None
    ) -> bool:
        """Whether a plan with these requests alone, by their places, still violates the property."""
        plan = plan or self.plan
        recorded = recorded or DeliveryLog(self.best.trace)
        assert plan.script is not None
        script = Script(
            [plan.script.requests[place] for place in kept], self.soon or plan.script.seconds
        )
        schedule = plan.schedule
        if isinstance(schedule, Timetable):
            schedule = recorded.without_requests(schedule, unasked(plan.script, kept))
        return self.fails(plan._replace(script=script, schedule=schedule))

    # --- deliveries

    def _keep_past(self) -> None:
        """Let only those messages arrive that are in the causal past of the violation."""
        recorded = DeliveryLog(self.best.trace)
        needed = {event.seq for event in past(self.best.trace, self.violation, arrivals=False)}
        self._without(recorded.arrived.keys() - needed, self.plan, recorded)

    def _drop_machines(self) -> None:
        """Let nothing arrive at a node or a client, nothing from it, or nothing of a kind."""
        aspects: tuple[Callable[[Delivery], str], ...] = (
            lambda delivery: delivery.receiver,
            lambda delivery: delivery.sender,
            lambda delivery: delivery.kind,
        )
        for aspect in aspects:
            for value in dict.fromkeys(map(aspect, self.plan.schedule.deliveries)):
                recorded = DeliveryLog(self.best.trace)
                gone = {
                    seq
                    for seq, (_, delivery) in recorded.arrived.items()
                    if aspect(delivery) == value
                }
                self._without(gone, self.plan, recorded)

    def _drop_deliveries(self) -> None:
        self._keep_past()
        plan = self.plan
        recorded = DeliveryLog(self.best.trace)
        everything = list(recorded.arrived)
        minimal(everything, lambda kept: self._without(set(everything) - set(kept), plan, recorded))

    def _without(self, gone: Iterable[int], plan: Plan, recorded: DeliveryLog) -> bool:
        """Whether a plan without these deliveries still violates the property."""
        fewer = recorded.deliveries(set(gone))
        return self.fails(self._shorter(plan._replace(schedule=Timetable(fewer, rest=None))))

    def _drop_deviations(self) -> None:
        """Let messages arrive as on a perfect network wherever the program fails all the same."""
        plan = self.plan
        if isinstance(plan.schedule, Timetable):
            minimal(
                plan.schedule.deliveries,
                lambda kept: self.fails(
                    plan._replace(schedule=Timetable(kept, plan.schedule.rest))
                ),
            )

    # --- time

    def _shorter(self, plan: Plan) -> Plan:
        """The same plan, up to soon after the violation."""
        if plan.script is None or self.soon is None:
            return plan
        return plan._replace(
            script=Script(plan.script.requests, min(plan.script.seconds, self.soon))
        )

    def _cut_time(self, coarse: bool = False) -> None:
        """Leave out stretches of time in which nothing happens that is needed: what arrives then
        never does, and the faults and requests that follow come sooner.
        """
        plan = self._shorter(self.plan)
        trace = self.best.trace
        times = sorted({0.0, *(event.time for event in steps(trace, self.violation))})
        if coarse:
            times = [self.violation.time * n / 16 for n in range(17)]
        stretches = [(a, b) for a, b in pairwise(times) if b - a > 0.001]
        minimal(
            stretches,
            lambda kept: self.fails(cut(plan, trace, [s for s in stretches if s not in kept])),
        )

    def _pull_together(self) -> None:
        """Let messages take the same time where that is possible, and make faults earlier and
        weaker.
        """
        plan = self.plan
        schedule = self.plan.schedule
        if isinstance(schedule, Timetable):
            unusual = [d for d in schedule.deliveries if d.seconds != STEADY]
            if unusual and schedule.rest is None:

                def steadied(late: list[Delivery]) -> Plan:
                    times = [
                        d if d in late else d._replace(seconds=STEADY) for d in schedule.deliveries
                    ]
                    return plan._replace(schedule=Timetable(times, None))

                minimal(unusual, lambda late: self.fails(steadied(late)))
            self._shorten()
        self._ask_sooner()
        for _ in range(100):
            size = len(self.plan.faults)
            simpler = (other for other in self.plan.faults.smaller() if len(other) == size)
            if not any(self.fails(self.plan._replace(faults=other)) for other in simpler):
                break

    def _ask_sooner(self) -> None:
        """Let clients ask sooner, so that less has to happen until then."""
        script = self.plan.script
        if script is None or not (self.at_end or _is_exact(self.plan.schedule)):
            return
        for place in range(len(script.requests)):
            for share in (0.0, 0.5, 0.75, 0.9):
                assert self.plan.script is not None
                requests = list(self.plan.script.requests)
                before = requests[place - 1].time if place else 0.0
                sooner = round(before + share * (requests[place].time - before), 3)
                if sooner < requests[place].time - 0.001:
                    requests[place] = requests[place]._replace(time=sooner)
                    if self.fails(
                        self.plan._replace(script=Script(requests, self.plan.script.seconds))
                    ):
                        break

    def _shorten(self) -> None:
        """Round the times that are left, and halve the long ones."""
        for place in range(len(self.plan.schedule.deliveries)):
            for change in (lambda s: round(s, 2), lambda s: round(s, 3), lambda s: round(s / 2, 3)):
                plan = self.plan
                schedule = self.plan.schedule
                assert isinstance(schedule, Timetable)
                delivery = schedule.deliveries[place]
                if delivery.seconds in (None, STEADY):
                    continue
                other = delivery._replace(seconds=change(delivery.seconds))
                if other != delivery:
                    times = [*schedule.deliveries[:place], other, *schedule.deliveries[place + 1 :]]
                    self.fails(plan._replace(schedule=Timetable(times, schedule.rest)))


def _is_exact(schedule: object) -> bool:
    """Whether messages that it does not name never arrive."""
    return isinstance(schedule, Timetable) and schedule.rest is None
