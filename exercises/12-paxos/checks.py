"""Checks for the Paxos lab (Lamport 2001, sections 2 and 3).

The learner first writes schedules that make three broken variants choose two values, and then
implements a log whose slots are chosen one by one.

In a schedule, each proposer sends to all acceptors at once, and a message that is not listed stays
in flight. Replies arrive immediately, which loses no generality: a late reply has the same effect
as a late proposal.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import combinations, count
from typing import Any, NamedTuple

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.authoring import (
    Adversary,
    Build,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    Measure,
    MessageLoss,
    ModelCheckedPart,
    NodeLoss,
    Part,
    Partitions,
    Past,
    Process,
    Scenario,
    SearchVerdict,
    SystemModel,
    WrongAnswer,
    in_flight,
    initial_state,
    scenario,
)

from .rules import WAIT, consensus, forgetting, invariants, messages_per_decision, progress

# --- schedules that break the faulty variants
ACCEPTORS = ("alpha", "beta", "gamma")
# the number and the preferred value
PROPOSALS = {"ann": (1, "left"), "bob": (2, "right"), "cho": (3, "middle")}
MAJORITY = 2
# seconds that a message takes, and from one line of a schedule to the next
LATENCY = 0.02
LINE = 0.05
# of a schedule, at most
LINES = 40
CHARACTERS = 2_000


class Prepare(Message):
    n: int


class Promise(Message):
    n: int
    accepted_n: int
    accepted_value: str | None


class Accept(Message):
    n: int
    value: str


class Accepted(Message):
    n: int
    value: str


class Acceptor(Node):
    """A correct acceptor, whose promises and votes are durable."""

    def start(self):
        self.promised = self.disk.get("promised", 0)
        self.accepted_n, self.accepted_value = self.disk.get("accepted", (0, None))

    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.n > self.promised:
            self.promise(msg.n)
            return Promise(n=msg.n, accepted_n=self.accepted_n, accepted_value=self.accepted_value)

    @on(Accept)
    def accept(self, msg, sender):
        if msg.n >= self.promised:
            self.promise(msg.n)
            self.accepted_n, self.accepted_value = self.disk["accepted"] = msg.n, msg.value
            return Accepted(n=msg.n, value=msg.value)

    def promise(self, n):
        self.promised = self.disk["promised"] = n


class Proposer(Node):
    """A correct proposer, which sends its messages at the times that the schedule gives."""

    drawn = {"says": {"chosen": "{} puts up a sign: {}."}}
    sends: Sequence[tuple[float, str, tuple[str, ...]]] = ()

    def start(self):
        self.n, self.wish = PROPOSALS[self.id]
        self.promises = {}
        self.accepted = set()
        self.value = self.chosen = None
        for time, kind, to in self.sends:
            self.after(time, self.write, kind, to)

    def write(self, kind, to):
        if kind == "asks":
            msg = Prepare(n=self.n)
        elif self.value is not None:
            msg = Accept(n=self.n, value=self.value)
        else:
            return
        for acceptor in to:
            self.send(acceptor, msg)

    @on(Promise)
    def promised(self, msg, sender):
        if self.value is None:
            self.promises = self.promises | {sender: (msg.accepted_n, msg.accepted_value)}
            if len(self.promises) == MAJORITY:
                self.value = self.choose([value for value in self.promises.values() if value[0]])

    def choose(self, accepted):
        """The value to propose, given the proposals that the promises report."""
        return max(accepted)[1] if accepted else self.wish

    @on(Accepted)
    def count(self, msg, sender):
        self.accepted = self.accepted | {sender}
        if len(self.accepted) == MAJORITY:
            self.chosen = self.value


class ForgetsItsPromise(Acceptor):
    """Keeps its promise only in memory."""

    def start(self):
        super().start()
        self.promised = 0


class TakesTheFirst(Proposer):
    """Adopts the first value that is reported, instead of the one with the highest number."""

    def choose(self, accepted):
        return accepted[0][1] if accepted else self.wish


class PromisesNothing(Acceptor):
    """Does not treat accepting a proposal as a promise."""

    @on(Accept)
    def accept(self, msg, sender):
        if msg.n >= self.promised:
            self.accepted_n, self.accepted_value = self.disk["accepted"] = msg.n, msg.value
            return Accepted(n=msg.n, value=msg.value)


BROKEN = {  # the acceptor, the proposer, and the fewest deliveries and restarts that break it
    "crash": (ForgetsItsPromise, Proposer, 9),
    "first": (Acceptor, TakesTheFirst, 11),
    "uninvited": (PromisesNothing, Proposer, 11),
}


class Line(NamedTuple):
    """A line of a schedule: the delivery of a proposer's messages, or the restart of an acceptor."""

    text: str
    who: str
    does: str
    acceptors: tuple[str, ...] = ()


def lines_of(schedule: Any) -> list[Line]:
    """Parse a schedule. Raises LabkitError if it is not valid."""
    if not isinstance(schedule, str) or len(schedule) > CHARACTERS:
        raise LabkitError(f"a schedule must be a string of at most {CHARACTERS:,} characters")
    texts = [text for line in schedule.splitlines() if (text := line.partition("#")[0].strip())]
    if len(texts) > LINES:
        raise LabkitError(f"it has {len(texts)} lines; you need far fewer than {LINES}")
    return [_line(text) for text in texts]


def _line(text: str) -> Line:
    who, does, *rest = [*re.findall(r"\w+", text.lower()), "", ""]
    to = tuple(dict.fromkeys(word for word in rest if word not in ("", "to", "and")))
    if who in ACCEPTORS and does == "restarts" and not to:
        return Line(text, who, does)
    if who in PROPOSALS and does in ("asks", "proposes") and to and set(to) <= set(ACCEPTORS):
        return Line(text, who, does, to)
    raise LabkitError(
        f"“{text}” is not a valid step. The steps are “ann asks alpha and beta”, “ann proposes to "
        "alpha and beta” and “beta restarts”"
    )


def run(
    schedule: Sequence[Line], acceptor: type[Node] = Acceptor, proposer: type[Proposer] = Proposer
) -> Cluster:
    """Run these programs under a schedule."""
    sends: dict[str, list[tuple[float, str, tuple[str, ...]]]] = {name: [] for name in PROPOSALS}
    for number, line in enumerate(schedule):
        if line.who in sends:
            sends[line.who].append((number * LINE, line.does, line.acceptors))
    writers = {
        name: type(proposer.__name__, (proposer,), {"sends": mail})
        for name, mail in sends.items()
        if mail
    }
    cluster = Cluster(nodes=dict.fromkeys(ACCEPTORS, acceptor) | writers, seed=0, latency=LATENCY)
    cluster.title = cluster.trace.title = "Your schedule"
    for number, line in enumerate(schedule):
        cluster.advance(number * LINE)
        if line.does == "restarts":
            cluster.restart(line.who)
    cluster.advance(len(schedule) * LINE)
    return cluster


def judged(name: str, schedule: Any) -> tuple[SearchVerdict, Cluster | None]:
    """Whether a schedule makes this variant choose two values, and the run.

    Raises LabkitError if it is not valid.
    """
    if not (lines := lines_of(schedule)):
        return SearchVerdict(False, "You have not written a schedule yet", diagnosis="empty"), None
    acceptor, proposer, fewest = BROKEN[name]
    past = Past.of((cluster := run(lines, acceptor, proposer)).trace)
    signs = {id: state["chosen"] for id, state in past.state.items() if state["chosen"]}
    told = ", and ".join(f"{id.capitalize()}'s sign says “{value}”" for id, value in signs.items())
    if len(set(signs.values())) < 2:
        diagnosis, why = next(
            _ineffective(lines, past), ("one-value", "You need two signs that differ")
        )
        text = f"{told or 'No proposal is accepted by two acceptors'}. {why}"
        return SearchVerdict(False, text, "Two values chosen", diagnosis=diagnosis), cluster
    steps = sum(len(line.acceptors) or 1 for line in lines)
    par = "which is the minimum" if steps <= fewest else f"but it can be done with {fewest}"
    return SearchVerdict(True, f"{told}. It took {steps} deliveries and restarts, {par}"), cluster


def _ineffective(lines: Sequence[Line], past: Past) -> Iterator[tuple[str, str]]:
    """The lines that have less effect than the learner may expect, each as a diagnosis and a
    sentence.
    """
    for number, line in enumerate(lines):
        senders = [
            one.sender for one in past.sent() if 0 < one.time + LATENCY / 4 - number * LINE < LINE
        ]
        if line.does == "proposes" and not senders:
            yield (
                "no-promises",
                f"“{line.text}” does nothing: {line.who.capitalize()} needs two promises first",
            )
        for id in (id for id in line.acceptors if id not in senders):
            yield (
                "refused",
                f"At “{line.text}”, {id.capitalize()} refuses because of an earlier promise",
            )


def chooses_two(name: str, build: Build, seeds: Sequence[int]) -> SearchVerdict:
    """Judge the learner's schedule for one variant."""
    try:
        answer = initial_state(build, "schedules").get("answer")
        if not isinstance(answer, dict):
            raise LabkitError(
                '`schedules` must be a dict of strings, such as {"crash": """\\nann asks alpha\\n"""}'
            )
        return judged(name, answer.get(name, ""))[0]
    except (LabkitError, WrongAnswer) as error:
        return SearchVerdict(False, str(error), "Valid schedule", diagnosis="invalid")


# --- scenarios for the log

LATE = 1.5  # seconds that a held message takes, unless the scenario delivers it sooner
MODEL = SystemModel(
    clusters=(1, 3, 3, 3, 3, 4, 5, 5, 5, 5),
    faults=(
        Crashes(downtime=(0.0, 0.5)),
        NodeLoss(at_most="minority"),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
    ),
    asynchronous=True,
    epoch=("promised",),
    assumptions=(
        "When the faults end, a server in a connected majority must answer each request within "
        f"{WAIT:g} s.",
        'Slots are numbered from 1. A value may be any plain data except None, so 0 and "" are values.',
    ),
)


class Clients:
    """The clients of one run. They wait for a reply for as long as it takes."""

    def __init__(self, s: Scenario, padding: int = 0):
        self.s = s
        self.padding = padding
        self.numbers = count(1)
        self.asked: list[tuple[Any, str, int, float]] = []  # operation, server, slot, time

    def ask(self, slot: int, *servers: str) -> None:
        """Propose a value at each of these servers."""
        s = self.s
        for server in servers:
            value: Any = (
                f"x{(number := next(self.numbers))}{s.random.randbytes(self.padding // 2).hex()}"
            )
            value = (
                value
                if self.padding
                else {2: 0, 4: "", 6: {}, 7: {"item": value}}.get(number % 8, value)
            )
            operation = s.invoke(
                s.idle_client(), server, "Propose", timeout=600.0, slot=slot, value=value
            )
            self.asked.append((operation, server, slot, s.now))

    def decide(self, slot: int, *servers: str) -> None:
        """Ask these servers one after the other."""
        for server in servers:
            self.ask(slot, server)
            self.wait(self.asked[-1:])

    def waiting(self) -> list[tuple[Any, str, int, float]]:
        """The pending requests, except those that a crash has certainly discarded."""
        crashed = {event.node: event.time for event in self.s.cluster.trace.select("crash")}
        return [
            one
            for one in self.asked
            if one[0].outcome == "pending" and crashed.get(one[1], 0) < one[3] + 0.03
        ]

    def wait(self, asked: Sequence[Any] | None = None) -> None:
        """Run until these requests (by default all) are answered, or should have been."""
        operations = [one[0] for one in asked or self.waiting() if self.s.cluster.up(one[1])]
        self.s.wait_until(lambda: all(one.outcome != "pending" for one in operations), WAIT + 0.1)

    def forget(self, slot: int) -> None:
        """Tell each running server that no client will ask for the slots up to this one again."""
        for server in self.s.running():
            self.s.invoke(self.s.idle_client(), server, "Forget", timeout=600.0, slot=slot)


def deliver(
    s: Scenario, sender: str, kind: str, *receivers: str, twice: bool = False, within: float = 0.7
) -> None:
    """Deliver the latest held message to each receiver once it is sent, and the promises that
    answer a Prepare.
    """

    def held(*channel: str) -> int:
        return sum(one[:3] == channel for one in in_flight(s.cluster.network))

    for receiver in receivers:
        if s.wait_until(partial(held, sender, receiver, kind), within):
            s.wait(0.001)
            for channel in [(sender, receiver, kind)] * (1 + twice) + [
                (receiver, sender, "Promise")
            ] * (1 + twice):
                if twice and held(*channel):
                    s.cluster.duplicate(*channel, held(*channel))
                if held(*channel):
                    s.cluster.deliver(*channel, held(*channel))
                    s.wait(0.001)


def release(clients: Clients, slot: int, *first: str) -> None:
    """End the delays, at first only among these servers; then ask two servers again."""
    s = clients.s
    s.isolate(*first)
    s.cluster.link(latency=None)
    s.wait(0.5)
    s.repair()
    clients.wait()
    clients.decide(slot, *s.others()[:2])


def lose_two(s: Scenario) -> None:
    """Crash two servers for good. Consecutive seeds choose different ones."""
    s.lost.update(lost := [s.nodes()[(s.cluster.seed + place) % 5] for place in (0, 2)])
    s.crash(*lost)


def late_accept(clients: Clients, slot: int) -> None:
    """An Accept is held while its receiver promises a higher number and restarts, for longer than a
    server could ignore messages after a restart.
    """
    s = clients.s
    a, b, c, d, e = s.others()
    s.cluster.link(latency=6 * WAIT, clients=False)
    clients.ask(slot, a)
    deliver(s, a, "Prepare", c, d, within=WAIT)
    clients.ask(slot, b)
    deliver(s, b, "Prepare", c, e, within=WAIT)
    s.restart(c)
    s.wait(WAIT)
    deliver(s, a, "Accept", c)


@scenario
def alone(s: Scenario) -> None:
    """A single server decides and restarts."""
    clients = Clients(s)
    for slot in (1, 2, 3, 1, 2, 3):
        clients.decide(slot, "n1", "n1")
        s.restart("n1")


@scenario
def competition(s: Scenario) -> None:
    """Proposals overtake each other as in the learner's schedules; then all servers compete, and
    then three.
    """
    clients = Clients(s)
    for slot, (invited, restart) in enumerate([(False, False), (True, True), (False, True)], 1):
        a, b, c, d, e = s.others()  # b overtakes a, with or without a promise from d
        s.restart(*s.nodes())
        s.cluster.link(latency=LATE, clients=False)
        clients.ask(slot, a)
        deliver(s, a, "Prepare", c, d)
        clients.ask(slot, b)
        deliver(s, b, "Prepare", d if invited else c, e)
        deliver(s, b, "Accept", *[d, e] * (not invited))
        s.restart(*[b, c, d, e] * restart)
        deliver(s, a, "Accept", d, b, c)
        release(clients, slot, a, c, d)
    for slot in (4, 5):
        for pair in combinations(s.nodes(), 2):
            s.cluster.link(*pair, latency=s.random.choice([0.005, 0.005, 0.05, 0.2]))
        clients.ask(slot, *s.others()[:3])
        s.wait(0.2, 0.8)
        release(clients, slot)
    for slot in (6, 7):
        clients.ask(slot, *s.running())
        clients.wait()
        lose_two(s)


@scenario
def majorities(s: Scenario) -> None:
    """Votes arrive twice or late; a majority crashes; the network splits, and one server changes
    sides.

    At last, an Accept arrives long after a restart.
    """
    clients, (a, b, c, d, e) = Clients(s), s.others()
    s.cluster.link(latency=LATE, clients=False)
    clients.ask(1, a)
    deliver(s, a, "Prepare", b, c, twice=True)
    deliver(s, a, "Accept", b)
    s.wait_until(s.sends("Prepare"), 0.7)
    deliver(s, a, "Prepare", d, e)
    deliver(s, a, "Accept", d)
    deliver(s, d, "Accepted", a, twice=True)
    deliver(s, b, "Accepted", a)
    release(clients, 1)
    s.crash(b, c)
    clients.decide(2, a)
    s.crash(d)
    clients.ask(3, a)
    s.wait(0.5)
    s.restart(b, c)
    clients.wait()
    s.restart(d)
    s.isolate(a, b)
    clients.ask(4, a)
    s.wait(0.1, 0.4)
    clients.decide(4, c)
    s.isolate(a, b, c)
    clients.wait()
    clients.ask(5, d)
    clients.decide(5, b)
    s.repair()
    clients.wait()
    s.restart(*s.nodes())
    for slot in range(1, 6):
        clients.decide(slot, s.others()[0])
    late_accept(clients, 6)


@scenario
def log(s: Scenario) -> None:
    """Three servers decide large values in batches, not in order.

    Another server is asked for each batch.
    """
    clients = Clients(s, padding=400)
    lose_two(s)
    for slots in (range(1, 9), range(9, 17), range(17, 25), range(25, 26)):
        server, other = s.others(*s.lost)[:2]
        for slot in s.random.sample(slots, len(slots)):
            clients.decide(slot, server)
        clients.decide(s.random.choice(slots), other)
        clients.forget(slots[-1])
        s.wait(0.1)


@scenario
def adversary(s: Scenario) -> None:
    clients = Clients(s)
    live = [1, 2]

    def workload() -> Process:
        rng = s.rng("clients")
        pause = s.random.choice([0.1, 0.2, 0.4])
        while True:
            running = s.running()
            clients.ask(
                rng.choice(live[-2:]),
                *rng.sample(running, min(len(running), rng.choice([1, 1, 2]))),
            )
            yield rng.uniform(0, pause)
            live.extend([live[-1] + 1] * (rng.random() < 0.4))
            if (
                len(live) > 3
                and rng.random() < 0.3
                and all(one[2] > live[0] for one in clients.waiting())
            ):
                clients.forget(live.pop(0))

    processes = s.spawn(workload())
    s.attack(MODEL, s.random.choice([0.7, 1.5]))
    s.stop(processes)
    clients.wait()
    s.restart(*s.running() * (s.random.random() < 0.5))
    reader = s.others(*s.lost)[0]
    for slot in live:
        clients.ask(slot, reader)
    clients.wait()


RULES = (invariants, consensus, progress)
COST = Measure("messages per decision", "messages", messages_per_decision, 10.75, 1.25, 4.0)
FIVE = dict.fromkeys(("n1", "n2", "n3", "n4", "n5"), "Paxos")
PUZZLES = (
    ("crash", "Break it: a promise that does not survive a crash", 1),
    ("first", "Break it: a proposer that adopts the first value it hears of", 1),
    ("uninvited", "Break it: an acceptor with one line missing", 2),
)

exercise = Exercise(
    "Paxos",
    ("Paxos", "schedules"),
    (
        *(
            ModelCheckedPart(*one, partial(chooses_two, one[0]), {"n1": "schedules"})
            for one in PUZZLES
        ),
        Part(
            "alone",
            "A single server makes a durable decision",
            1,
            alone,
            RULES,
            roles={"n1": "Paxos"},
            runs=2,
        ),
        Part(
            "one",
            "Proposers compete, and all clients are told the same value",
            2,
            competition,
            RULES,
            roles=FIVE,
            runs=10,
        ),
        Part(
            "majority",
            "A majority decides, and a minority waits",
            2,
            majorities,
            RULES,
            roles=FIVE,
            runs=6,
        ),
        Part(
            "log",
            "A long log needs few messages, and old slots are deleted",
            2,
            log,
            (*RULES, forgetting),
            roles=FIVE,
            measure=COST,
        ),
        Adversary(4, MODEL, adversary, RULES, runs=700, strict_runs=22),
    ),
)
