"""A lab's system model: the data from which both its statement and its adversary are generated."""

from __future__ import annotations

import math
import random
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar

from labkit.authoring.scenario import Process, Scenario, Until
from labkit.engine import links
from labkit.engine.faults import Fault
from labkit.engine.latency import DEFAULT

ENABLED = 0.65  # the probability that a seed uses a kind of fault at all
# a number of nodes of the exercise's first class, or node id to class name
Layout = int | Mapping[str, str]


@dataclass
class Attack:
    """The context of one nemesis in one run: the scenario `s`, the system `model`, and its own
    generator `rng`.

    nodes: its targets. end: the virtual time by which its faults must be over. pace: the mean time
    between its faults, in seconds. aim: the probability that it picks a prominent node, or a moment
    of change.
    """

    s: Scenario
    model: SystemModel
    rng: random.Random
    nodes: list[str]
    end: float
    pace: float
    aim: float

    @property
    def left(self) -> float:
        """The time until `end`."""
        return max(0.0, self.end - self.s.now)

    def duration(self, longest: float) -> float:
        """A time up to `longest`, and not beyond `end`, of which short and long ones are both
        likely.
        """
        return min(self.left, longest * 10 ** self.rng.uniform(-1.5, 0))

    def moment(self) -> Generator[float | Until, Any, str | None]:
        """Wait for a random time, or until just after a node has changed an attribute in the
        model's `epoch`.

        The value of `yield from` is that node, or None.
        """
        pause = self.rng.expovariate(1 / self.pace)
        if not self.model.epoch or self.rng.random() >= self.aim:
            yield pause
            return None
        yield pause / 2
        node = yield Until(self.s.changes(self.rng.choice(self.model.epoch)), pause)
        yield self.rng.choice([0.0, self.rng.uniform(0, 0.03), self.rng.uniform(0, 0.1)])
        return node  # type: ignore[no-any-return]

    def victim(self, changed: str | None = None, among: list[str] | None = None) -> str:
        """A target `among` these nodes: often the one that has just `changed`, or the `leader`;
        otherwise any.
        """
        among = among or self.nodes
        chance = self.rng.random()
        chosen = self.rng.choice(among)
        prominent = changed if changed and self.rng.random() < 0.6 else self.model.leader(self.s)
        return prominent if prominent in among and chance < self.aim else chosen


@dataclass(frozen=True, kw_only=True)
class Nemesis(ABC):
    """One kind of fault that a model allows, and the process that injects it (as in Jepsen).

    of: the nodes that it affects, as patterns for `Scenario.nodes`; all by default. A fault of
    links affects only the links between two of them, and never those of `cluster.client`s. `kinds`
    names what it covers (see `fault_kinds`).
    """

    of: tuple[str, ...] = ()
    kinds: ClassVar[tuple[str, ...]] = ()

    @abstractmethod
    def describe(self) -> str:
        """The sentence of the system model that allows these faults."""

    @abstractmethod
    def run(self, a: Attack) -> Process:
        """Inject faults.

        The process is stopped at `a.end`, and `Scenario.repair` undoes what remains.
        """

    @property
    def targets(self) -> str:
        """The affected nodes, in words."""
        return f"{' and '.join(self.of)} nodes" if self.of else "nodes"


@dataclass(frozen=True)
class SystemModel:
    """What a lab assumes of its environment.

    A program that is correct in this model must get full marks.

    clusters: the layouts that the adversary draws from; repeat one to make it more likely. faults:
    what may go wrong. latency (virtual seconds: a number or two bounds) and bandwidth (bytes per
    second): of a healthy link. asynchronous: whether safety must hold under any delay, loss,
    reordering and timing of crashes, and for any subset of the clients' requests. If so,
    counterexamples are shrunk message by message; otherwise only by omitting faults. epoch: the
    public attributes whose change marks a new term, view, role or configuration. leader: gives the
    node that matters most at the moment, if any. The adversary aims at both. assumptions: further
    sentences, such as the bounds on liveness. Format them from the constants that the rules use.
    """

    clusters: tuple[Layout, ...]
    faults: tuple[Nemesis, ...] = ()
    latency: Any = DEFAULT
    bandwidth: float | None = None
    asynchronous: bool = False
    epoch: tuple[str, ...] = ()
    leader: Callable[[Scenario], str | None] = Scenario.leader
    assumptions: tuple[str, ...] = ()

    def nemeses(self, s: Scenario, end: float) -> Iterator[Process]:
        """The processes of one attack on the scenario `s`, until the virtual time `end`.

        Each seed draws its own kinds of fault and their intensity, because one kind can mask what
        another would reveal (Groce, Zhang, Eide, Chen and Regehr, "Swarm Testing", ISSTA 2012).
        """
        rng = s.rng(f"attack/{s.now}")
        chosen = [one for one in self.faults if rng.random() < ENABLED] or list(self.faults)
        for nemesis in chosen:
            pace = (end - s.now) * 10 ** rng.uniform(-1.5, -0.6)
            aim = rng.choice([0.0, 0.5, 0.9, 0.9])
            if nodes := s.nodes(*nemesis.of):
                yield nemesis.run(
                    Attack(s, self, random.Random(rng.random()), nodes, end, pace, aim)
                )

    def describe(self) -> list[str]:
        """The model as sentences."""
        low, high = (
            self.latency if isinstance(self.latency, tuple) else (self.latency, self.latency)
        )
        delay = f"{low * 1000:g} to {high * 1000:g} ms" if low != high else f"{low * 1000:g} ms"
        rate = f" and carries {self.bandwidth:,.0f} bytes per second" if self.bandwidth else ""
        lines = [f"A cluster has {_layouts(self.clusters)}."]
        lines += [
            f"A healthy link delivers a message in {delay}{rate}.",
            *(one.describe() for one in self.faults),
        ]
        lines += ["Only the faults listed here occur." if self.faults else "No faults occur."]
        lines += ["Safety must not depend on timing."] * self.asynchronous
        return [*dict.fromkeys(lines), *self.assumptions]

    def forbids(self, fault: Fault) -> set[str]:
        """The kinds of a fault that this model does not allow."""
        bound = self.latency[-1] if isinstance(self.latency, tuple) else self.latency
        return fault_kinds(fault, bound).difference(*(nemesis.kinds for nemesis in self.faults))


def _layouts(clusters: tuple[Layout, ...]) -> str:
    """The possible numbers of nodes of each class, as in "1 Server node and 2 or 3 Client nodes"."""
    counts = [
        Counter({"": one}) if isinstance(one, int) else Counter(one.values()) for one in clusters
    ]
    kinds = []
    for name in dict.fromkeys(name for count in counts for name in count):
        numbers = sorted({count[name] for count in counts})
        kinds.append(
            " ".join(
                filter(
                    None,
                    [_listed(list(map(str, numbers)), "or"), name, "node" + "s" * (numbers != [1])],
                )
            )
        )
    return _listed(kinds, "and")


def _listed(items: list[str], conjunction: str) -> str:
    return f"{', '.join(items[:-1])} {conjunction} {items[-1]}" if len(items) > 1 else items[0]


_KINDS = {
    "restart": "crash", "remove": "crash", "cut": "partition", "drop": "loss", "corrupt": "loss", "clog": "delay",
    "latency": "delay", "reorder": "delay", "bandwidth": "delay", "withhold": "delay",
}  # fmt: skip


def fault_kinds(fault: Fault, timely: float = 0.0) -> set[str]:
    """The kinds of a fault: "crash", "wipe", "partition", "loss", "duplicate", "delay", "pause",
    "slow", "clock", "disk", "add" or "twin". A repair has none.

    timely: a latency up to this bound is no fault.
    """
    action = fault.action
    options = fault.options
    if action == "link":
        latency = options.get("latency") or 0.0
        longest = (
            latency[-1]
            if isinstance(latency, list)
            else latency
            if isinstance(latency, int | float)
            else math.inf
        )
        names = {name for name, value in options.items() if value and name in links.HEALTHY}
        names -= {"burst", "queue", "checksum", *["latency"] * (longest <= timely)}
    elif action in ("slow", "disk", "clock"):
        names = (
            {action}
            if any(value for name, value in options.items() if name not in ("checksum", "survive"))
            else set()
        )
    else:
        names = {"wipe" if options.get("wipe") else action} - {"heal", "resume", "deliver"}
    return {_KINDS.get(name, name) for name in names}
