"""Checks for the Paxos lab (Lamport 2001, sections 2 and 3). The learner first writes schedules that make three broken
variants choose two values, and then implements a log whose slots are chosen one by one.

In a schedule, each proposer sends to all acceptors at once, and a message that is not listed stays in flight. Replies
arrive immediately, which loses no generality: a late reply has the same effect as a late proposal.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from html import escape
from itertools import combinations
from typing import Any, NamedTuple

from labkit import Cluster, LabkitError, Node, Trace, on
from labkit.authoring import Build, Exercise, Measure, ModelCheckedPart, Part, SearchVerdict, WrongAnswer, initial_state
from labkit.check import events
from labkit.display import STYLE, Card
from labkit.protocols.paxos import Accept, Accepted, Prepare, Promise
from labkit.view import Replay

from . import rules
from .rules import STABLE, Workload, listed

# --- schedules that break the faulty variants
ACCEPTORS = ("alpha", "beta", "gamma")
PROPOSALS = {"ann": (1, "left"), "bob": (2, "right"), "cho": (3, "middle")}  # each has a number, and a wish
MAJORITY = 2
LETTER, LINE = 0.02, 0.05  # seconds that a letter takes, and from one line of a schedule to the next
LINES, CHARACTERS = 40, 2_000  # of a schedule, at most


class Acceptor(Node):
    """It keeps its promises, through a crash as well."""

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
    """It asks, proposes, and puts up a sign, each when the schedule lets its letters arrive."""

    drawn = {"says": {"chosen": "{} puts up a sign: {}."}}
    letters: Sequence[tuple[float, str, tuple[str, ...]]] = ()

    def start(self):
        self.n, self.wish = PROPOSALS[self.id]
        self.promises, self.accepted = {}, set()
        self.value = self.chosen = None
        for time, kind, to in self.letters:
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
        """What to propose, if two acceptors have accepted this before."""
        return max(accepted)[1] if accepted else self.wish

    @on(Accepted)
    def count(self, msg, sender):
        self.accepted = self.accepted | {sender}
        if len(self.accepted) == MAJORITY:
            self.chosen = self.value


class ForgetsItsPromise(Acceptor):
    """What it has promised is in its memory alone."""

    def start(self):
        super().start()
        self.promised = 0


class TakesTheFirst(Proposer):
    """It stays with the first value that it hears of, not with that of the highest number."""

    def choose(self, accepted):
        return accepted[0][1] if accepted else self.wish


class PromisesNothing(Acceptor):
    """It accepts a proposal that it was never asked about, and doesn't take that for a promise."""

    @on(Accept)
    def accept(self, msg, sender):
        if msg.n >= self.promised:
            self.accepted_n, self.accepted_value = self.disk["accepted"] = msg.n, msg.value
            return Accepted(n=msg.n, value=msg.value)


BROKEN = {  # its acceptors and its proposers, and how many letters and restarts it takes at least
    "crash": (ForgetsItsPromise, Proposer, 9),
    "first": (Acceptor, TakesTheFirst, 11),
    "uninvited": (PromisesNothing, Proposer, 11),
}


class Line(NamedTuple):
    """A line of a schedule: letters of a proposer that arrive, or an acceptor that restarts."""

    text: str
    who: str
    does: str
    acceptors: tuple[str, ...] = ()


def lines_of(schedule: Any) -> list[Line]:
    """A schedule as the learner wrote it. Raises LabkitError if it is none."""
    if not isinstance(schedule, str) or len(schedule) > CHARACTERS:
        raise LabkitError(f"a schedule is a text of at most {CHARACTERS:,} characters")
    texts = [text for line in schedule.splitlines() if (text := line.partition("#")[0].strip())]
    if len(texts) > LINES:
        raise LabkitError(f"it has {len(texts)} lines; far fewer than {LINES} are enough")
    return [_line(text) for text in texts]


def _line(text: str) -> Line:
    who, does, *rest = [*re.findall(r"\w+", text.lower()), "", ""]
    to = tuple(dict.fromkeys(word for word in rest if word not in ("", "to", "and")))
    if who in ACCEPTORS and does == "restarts" and not to:
        return Line(text, who, does)
    if who in PROPOSALS and does in ("asks", "proposes") and to and set(to) <= set(ACCEPTORS):
        return Line(text, who, does, to)
    raise LabkitError(
        f"“{text}” is no step. The steps are “ann asks alpha and beta”, “ann proposes to alpha and beta” and “beta "
        "restarts”"
    )


def run(schedule: Sequence[Line], acceptor: type[Node] = Acceptor, proposer: type[Proposer] = Proposer) -> Cluster:
    """What these programs do if letters arrive in this order."""
    letters: dict[str, list[tuple[float, str, tuple[str, ...]]]] = {name: [] for name in PROPOSALS}
    for number, line in enumerate(schedule):
        if line.who in letters:
            letters[line.who].append((number * LINE, line.does, line.acceptors))
    writers = {name: type(proposer.__name__, (proposer,), {"letters": mail}) for name, mail in letters.items() if mail}
    cluster = Cluster(nodes=dict.fromkeys(ACCEPTORS, acceptor) | writers, seed=0, latency=LETTER)
    cluster.title = cluster.trace.title = "You carry the letters"
    for number, line in enumerate(schedule):
        cluster.advance(number * LINE)
        if line.does == "restarts":
            cluster.restart(line.who)
    cluster.advance(len(schedule) * LINE)
    return cluster


def signs(trace: Trace) -> dict[str, str]:
    """What each proposer says was chosen."""
    return {str(event.node): event.data["chosen"] for event in events(trace, "state") if event.data.get("chosen")}


def judged(name: str, schedule: Any) -> tuple[bool, str, Cluster | None]:
    """Whether a schedule makes this broken Paxos choose two values, what to say about it, and the run. Raises
    LabkitError if it is no schedule."""
    lines = lines_of(schedule)
    if not lines:
        return False, "There is no schedule yet", None
    acceptor, proposer, fewest = BROKEN[name]
    cluster = run(lines, acceptor, proposer)
    said = signs(cluster.trace)
    if len(set(said.values())) < 2:
        return False, ". ".join(filter(None, [_told(said), next(_idle(lines, cluster.trace), "")])), cluster
    control = run(lines)
    if len(set(signs(control.trace).values())) > 1:
        raise LabkitError("this schedule breaks the right Paxos, too. Please tell us: we would like to see it")
    steps = sum(len(line.acceptors) or 1 for line in lines)
    par = "nobody can do it with fewer" if steps <= fewest else f"it can be done with {fewest}"
    took = f"It took {steps} letters and restarts, and {par}"
    return True, f"{_told(said)}. {_spared(lines, cluster.trace, control.trace)}. {took}", cluster


def _told(said: dict[str, str]) -> str:
    """The signs, in words."""
    if not said:
        return "Nobody puts up a sign: that takes two acceptors who accept the same proposal"
    if len(set(said.values())) == 1:
        names, value = listed(map(str.capitalize, said)), next(iter(said.values()))
        if len(said) == 1:
            return f"{names}'s sign says “{value}”, and there is no other"
        return f"The signs of {names} say the same: “{value}”"
    return ", and ".join(f"{name.capitalize()}'s sign says “{value}”" for name, value in said.items())


def _sent(trace: Trace, number: int) -> list[tuple[str, str, str, Any]]:
    """The letters and answers of a line: from, to, kind, and value."""
    begin = number * LINE - LETTER / 4
    return [
        (str(event.node), str(event.peer), event.data["$"], event.data.get("value"))
        for event in events(trace, "send")
        if begin < event.time < begin + LINE
    ]


def _idle(lines: Sequence[Line], trace: Trace) -> Iterator[str]:
    """The lines that come to nothing, or not to all that one might expect."""
    for number, line in enumerate(lines):
        sent = _sent(trace, number)
        if line.does == "proposes" and not sent:
            yield f"“{line.text}” does nothing: {line.who.capitalize()} needs two promises first"
        for acceptor in line.acceptors if sent else ():
            if acceptor not in [one[0] for one in sent]:
                yield f"“{line.text}”: {acceptor.capitalize()} refuses, because of a promise that it has made"


def _spared(lines: Sequence[Line], broken: Trace, right: Trace) -> str:
    """Where the right Paxos goes another way."""
    for number, line in enumerate(lines):
        wrong, better = _sent(broken, number), _sent(right, number)
        for who, _, kind, value in (one for one in wrong if one not in better):
            if kind != "Accept":
                return f"Without the mistake, {who.capitalize()} refuses at “{line.text}”"
            other = next((each[3] for each in better if each[2] == kind), "nothing")
            return f"Without the mistake, {who.capitalize()} proposes “{other}” at “{line.text}”, not “{value}”"
    return ""


def carry(name: str, schedules: Any) -> Card:
    """Carry the letters of one of the three as the schedule says, and watch."""
    if name not in BROKEN or not isinstance(schedules, dict):
        raise LabkitError(f"carry(name, schedules): the names are {', '.join(BROKEN)}")
    broken, message, cluster = judged(name, schedules.get(name, ""))
    picture = "" if cluster is None else Replay(cluster).fragment()
    said = f'<div class="said {"holds" if broken else "violated"}">{escape(message)}.</div>'
    return Card(f'<div class="labkit-result"><style>{STYLE}</style>{said}</div>{picture}', f"{message}.")


def chooses_two(name: str) -> Any:
    """Judges one part: does the learner's schedule break this Paxos?"""

    def play(build: Build, seeds: Sequence[int]) -> SearchVerdict:
        try:
            answer = initial_state(build, "schedules").get("answer")
            if not isinstance(answer, dict):
                raise LabkitError('`schedules` is a dict of texts, such as {"crash": """\\nann asks alpha\\n"""}')
            broken, message, _ = judged(name, answer.get(name, ""))
        except (LabkitError, WrongAnswer) as error:
            return SearchVerdict(False, str(error))
        return SearchVerdict(broken, message)

    return play


# --- scenarios for the log, and the exercise
SLOW = (0.005, 0.1)  # seconds from server to server, so that proposals overlap
DISTANCES = (0.005, 0.005, 0.05, 0.2)  # seconds between two servers, while they quarrel


def alone(cluster: Cluster) -> None:
    """A group of one. It restarts now and then."""
    workload = Workload(cluster, "alone")
    (server,) = cluster.ids
    for slot in (1, 2, 3):
        workload.decide(slot, server, server)
        if workload.rng.random() < 0.6:
            cluster.restart(server)
    for slot in (1, 2, 3):
        workload.decide(slot, server)


def competition(cluster: Cluster) -> None:
    """Several customers want different things for the same slot, at nearly the same time, while some messages take much
    longer than others; then others ask. In the end, two servers are gone."""
    workload = Workload(cluster, "one")
    rng = workload.rng
    workload.late_proposal(1)
    workload.late_answer(2)
    for slot in (3, 4):
        for one, other in combinations(cluster.ids, 2):
            cluster.link(one, other, latency=rng.choice(DISTANCES))
        asked = [workload.ask(server, slot) for server in workload.some(3)]
        workload.wait(rng.uniform(0.2, 0.8))
        cluster.link(latency=None)
        workload.until(asked)
        workload.decide(slot, *workload.some(2))
    workload.lose_two()
    for slot in (5, 6):
        workload.compete(slot, workload.some(2), rng.choice([0.02, 0.1, 0.3]))


def majorities(cluster: Cluster) -> None:
    """Servers crash until there is no majority, and come back; then the network splits, and one changes sides."""
    workload = Workload(cluster, "majority")
    first, second, third, fourth, fifth = workload.some(5)
    workload.decide(1, first)
    cluster.crash(second)
    cluster.crash(third)
    workload.decide(2, first)
    cluster.crash(fourth)
    waiting = workload.ask(first, 3)
    workload.wait(0.5)
    cluster.restart(second)
    cluster.restart(fourth)
    workload.until([waiting])
    cluster.restart(third)
    workload.decide(3, second, third)
    cluster.partition({first, second})
    waiting = workload.ask(first, 4)
    workload.wait(workload.rng.choice([0.1, 0.4]))
    workload.decide(4, third)
    cluster.partition({first, second, third})  # which changes sides
    workload.until([waiting])
    workload.decide(5, second)
    waiting = workload.ask(fourth, 6)
    workload.wait(0.5)
    cluster.heal()
    workload.until([waiting])
    workload.decide(5, fourth, fifth)
    workload.decide(6, first)


def log(cluster: Cluster) -> None:
    """Two dozen decisions, eight in a row asked of the same server, and not always in order. What is old is
    forgotten. Two servers aren't there."""
    workload = Workload(cluster, "log")
    workload.lose_two()
    servers = workload.some(2)
    for first in (1, 9, 17):
        slots = list(range(first, first + 8))
        if workload.rng.random() < 0.7:
            workload.rng.shuffle(slots)
        for slot in slots:
            workload.decide(slot, servers[0])
        servers.reverse()
        workload.decide(workload.rng.choice(slots), servers[0])
        workload.forget(first + 7)


def churn(cluster: Cluster) -> None:
    """Everything goes wrong for some seconds: partitions that change all the time, crashes, also in the middle of a
    step, and messages that get lost, doubled and overtaken. Between two strikes there may be time enough to decide."""
    workload = Workload(cluster, "churn")
    rng, slot = workload.rng, 2
    workload.forgotten_promise(1)
    troubles: list[dict[str, Any]] = [{}, {"latency": SLOW}, {"loss": 0.1, "duplicate": 0.2}, {"reorder": 0.2}]
    cluster.link(**rng.choice(troubles))
    for _ in range(10):
        for server in workload.some(rng.randint(0, 2)):
            if cluster.up(server):
                workload.ask(server, max(1, slot - rng.choice([0, 0, 1])))
                workload.wait(rng.uniform(0, 0.05))
        _inject(workload)
        workload.wait(rng.choice([0.02, 0.1, 0.3, STABLE]))
        slot += rng.randint(0, 1)
    cluster.heal()
    cluster.link(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
    for id in cluster.ids:
        if not cluster.up(id):
            cluster.restart(id)
    for old in range(1, slot + 1):
        workload.compete(old, workload.some(2), 0.0)


def _inject(workload: Workload) -> None:
    cluster, rng = workload.cluster, workload.rng
    down = [id for id in cluster.ids if not cluster.up(id)]
    injections: list[Callable[[], Any]] = [
        lambda: cluster.crash(rng.choice(cluster.ids)) if len(down) < 2 else cluster.restart(down[0]),
        lambda: cluster.restart(rng.choice(cluster.ids)),
        lambda: list(map(cluster.restart, workload.some(3))),
        lambda: cluster.partition(set(workload.some(2))),
        lambda: cluster.partition(set(workload.some(2))),
        cluster.heal,
    ]
    rng.choice(injections)()


SAFE = (*rules.RULES, rules.told_the_same)
ALL = (*SAFE, rules.answered)
COST = Measure("messages for each decision", "messages", rules.messages_per_decision, 10.75, 1.25, 4.0)

FIVE = dict.fromkeys(("n1", "n2", "n3", "n4", "n5"), "Paxos")
DATA = {"n1": "schedules"}

exercise = Exercise(
    "Paxos", ("Paxos", "schedules"),
    (
        ModelCheckedPart("crash", "Break it: a promise that doesn't survive a crash", 1, chooses_two("crash"), DATA),
        ModelCheckedPart("first", "Break it: a proposer that takes the first value it hears of", 1,
                         chooses_two("first"), DATA),
        ModelCheckedPart("uninvited", "Break it: an acceptor that lacks one line", 2, chooses_two("uninvited"), DATA),
        Part("alone", "A group of one decides, and remembers", 1, alone, ALL, roles={"n1": "Paxos"}),
        Part("one", "Several want different things, and all are told the same", 3, competition, ALL, roles=FIVE,
             latency=SLOW, runs=20),
        Part("majority", "A majority decides, a minority waits, and some change sides", 2, majorities, ALL, roles=FIVE),
        Part("log", "A long log at few messages, in which what is old is forgotten", 2, log,
             (*SAFE, rules.forgets, rules.answered), roles=FIVE, measure=COST),
        Part("churn", "Whatever happens, all are told the same, and nobody waits for long", 3, churn, ALL, roles=FIVE),
    ),
)  # fmt: skip
