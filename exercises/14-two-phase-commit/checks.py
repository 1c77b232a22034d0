"""Checks for the two-phase commit lab: atomic transfers between banks, with logging, recovery and
cooperative termination (Bernstein, Hadzilacos and Goodman 1987, chapter 7), and presumed abort
(Mohan, Lindsay and Obermarck 1986).
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    Measure,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Process,
    Scenario,
    SystemModel,
    scenario,
)

from . import rules
from .rules import ANSWER, COORDINATOR, QUIET, RESOLVE, Changes

BANKS = ("oslo", "rome", "lima")
OWNERS = tuple(rules.OPENING)
ROLES = {COORDINATOR: "Coordinator", **dict.fromkeys(BANKS, "Participant")}

MODEL = SystemModel(
    clusters=(ROLES,),
    faults=(
        Crashes(downtime=(0.0, 0.6)),
        NodeLoss(),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
    ),
    asynchronous=True,
    epoch=("in_doubt",),
    leader=lambda s: COORDINATOR,
    assumptions=(
        "Messages between clients and the coordinator are never lost or delayed.",
        rules.answered.statement,
        rules.termination.statement,
        f"A transfer must commit if there is enough money and, for {QUIET:g} s, there has been no "
        "fault and no other transfer or undecided transaction on its accounts.",
    ),
)


class Clients:
    """The clients of one run. No two transfers have the same changes."""

    def __init__(self, s: Scenario):
        self.s = s
        self.rng = s.rng("transfers")
        self.made: list[Changes] = []

    def balance(self, bank: str, owner: str) -> int:
        """An account's balance, or 0 if the bank does not show it."""
        accounts = self.s.state(bank)["accounts"]
        return (
            amount
            if isinstance(accounts, dict) and type(amount := accounts.get(owner)) is int
            else 0
        )

    def send(
        self, payer: str = "", banks: Sequence[str] = (), amount: int = 0, payee: str = ""
    ) -> Any:
        """Request a transfer from an account at the first bank to accounts at the others; by
        default a small one.
        """
        rng = self.rng
        payer = payer or self.rng.choice(OWNERS)
        source, *others = banks or sorted(BANKS, key=lambda bank: -self.balance(bank, payer))
        amount = max(amount or rng.randint(2, 40), 2)
        while True:
            part = rng.randint(1, amount - 1)
            shares = zip(
                others, [amount] if len(others) == 1 else [part, amount - part], strict=True
            )
            changes = {source: {payer: -amount}} | {
                bank: {payee or rng.choice(OWNERS): n} for bank, n in shares
            }
            if changes not in self.made:
                self.made.append(changes)
                return self.s.invoke(
                    self.s.idle_client(),
                    COORDINATOR,
                    "Transfer",
                    timeout=ANSWER + 0.1,
                    changes=changes,
                )
            amount += 1

    def wait(self, *operations: Any) -> None:
        """Run until these requests have ended."""
        self.s.wait_until(lambda: all(one.outcome != "pending" for one in operations), ANSWER + 0.2)

    def work(self, pause: float) -> list[Process]:
        """Start making transfers. Some take most of a balance, all of it, or more."""

        def transfers() -> Process:
            rng = self.rng
            while True:
                yield rng.uniform(0, pause)
                payer = rng.choice(OWNERS)
                banks = rng.sample(BANKS, rng.choice([2, 2, 3]))
                balance = self.balance(banks[0], payer)
                if self.s.cluster.up(COORDINATOR):
                    self.send(
                        payer,
                        banks,
                        rng.choice([0, 0, 0, 0, balance * 2 // 3, balance, balance + 1]),
                    )

        return self.s.spawn(transfers())

    def finish(self, processes: Sequence[Process] = ()) -> None:
        """Repair all faults, let the doubts resolve, and make transfers that nothing stands in the
        way of.
        """
        s = self.s
        s.stop(processes)
        s.repair()
        s.wait(ANSWER + QUIET + 0.1)
        self.resolve()
        banks = [bank for bank in BANKS if bank not in s.lost]
        if COORDINATOR not in s.lost:
            ranked = {
                owner: sorted(banks, key=lambda bank: -self.balance(bank, owner))
                for owner in OWNERS
            }
            self.wait(*(self.send(owner, ranked[owner], payee=owner) for owner in OWNERS))
        self.resolve()

    def resolve(self, seconds: float = RESOLVE + 0.1) -> None:
        """Run until no bank is in doubt, or none should be."""
        self.s.wait_until(
            lambda: not any(self.s.state(bank)["in_doubt"] for bank in BANKS), seconds
        )


@scenario
def quiet(s: Scenario) -> None:
    """No faults. Two transfers want the same money at once, and one takes an account's whole
    balance.
    """
    clients, (a, b, c) = Clients(s), s.others(COORDINATOR)
    clients.wait(clients.send("ann", [a, b], 300, "ann"), clients.send("ann", [a, c], 310, "ann"))
    s.wait(QUIET + 0.1)
    clients.wait(clients.send("bob", [a, b], 500, "bob"), clients.send("eve", [b, c], 501, "eve"))
    processes = clients.work(0.2)
    s.wait(1.5)
    clients.finish(processes)


@scenario
def silent(s: Scenario) -> None:
    """One bank after the other is unreachable."""
    clients = Clients(s)
    processes = clients.work(0.3)
    for bank, seconds in zip([None, *s.others(COORDINATOR)], (0.4, 1.5, 0.3), strict=False):
        s.isolate(bank)
        s.wait(seconds)
    clients.finish(processes)


@scenario
def lost(s: Scenario) -> None:
    """A Prepare is slower than the other banks' patience; copies arrive after the decision; then
    messages are lost.
    """
    clients = Clients(s)
    for delay in (0.27, 0.45, 0.6):
        s.cluster.link(COORDINATOR, s.others(COORDINATOR)[0], one_way=True, latency=delay)
        operation = clients.send()
        s.wait(delay - 0.03)
        s.repair()
        clients.wait(operation)
    for kind in ("Prepare", "Decision"):
        operation = clients.send()
        if message := s.wait_until(s.sends(kind), 0.2):
            s.cluster.duplicate(message.sender, message.receiver, kind, seconds=0.15)
        s.wait(0.6)
    s.cluster.link(loss=0.15, duplicate=0.25, latency=(0.005, 0.05), clients=False)
    for _ in range(14):
        clients.wait(clients.send())
        clients.resolve(0.5)
    clients.finish()


def crash_during_transfers(
    clients: Clients, victims: Sequence[str], moments: Sequence[tuple[str, int]]
) -> None:
    """Make one transfer for each moment (a kind of event, and its count), at which a node crashes
    and soon restarts.
    """
    s = clients.s
    for moment in s.random.sample(moments, len(moments)):
        victim = s.random.choice(victims)
        s.crash_at(victim, *moment, within=0.15)
        clients.send()
        s.wait(0.16, 0.4)
        s.restart(victim)
        s.wait(0.05)
        clients.resolve(1.0)


@scenario
def banks_crash(s: Scenario) -> None:
    """A bank restarts while it is in doubt, and is asked for the same money again.

    Then banks crash at each point.
    """
    clients, (a, b, c) = Clients(s), s.others(COORDINATOR)
    s.isolate(c)
    clients.send("ann", [a, c], 300)
    s.wait(0.06)
    s.restart(a)
    clients.wait(clients.send("ann", [a, b], 310))
    s.repair()
    clients.resolve()
    crash_during_transfers(
        clients,
        BANKS,
        [*(("write", n) for n in range(1, 7)), ("send", 1), ("send", 2), ("deliver", 2)],
    )
    clients.finish()


@scenario
def coordinator_crashes(s: Scenario) -> None:
    """The coordinator crashes at each point, while the banks cannot reach each other."""
    clients = Clients(s)
    s.cluster.partition(*([COORDINATOR, bank] for bank in BANKS))
    crash_during_transfers(
        clients, [COORDINATOR], [("write", 1), ("deliver", 3), *(("send", n) for n in range(1, 8))]
    )
    clients.finish()


@scenario
def coordinator_gone(s: Scenario) -> None:
    """The coordinator stays down after it has sent some or all of the Prepares, or one of the
    decisions.

    Then a bank misses a decision and many later transfers, and returns when only the other banks
    can tell it.
    """
    clients, (a, b, c) = Clients(s), s.others(COORDINATOR)
    for size, sends in s.random.sample([(3, 2), (2, 2), (3, 4), (2, 3)], 4):
        s.crash_at(COORDINATOR, "send", sends, within=0.2)
        clients.send(banks=s.others(COORDINATOR)[:size])
        s.wait(0.25)
        clients.resolve(RESOLVE + 0.3)
        s.repair()
        clients.resolve()
    operation = clients.send()
    s.wait_until(s.sends("Decision"), 0.2)
    s.crash(c)
    clients.wait(operation)
    for number in range(20):
        clients.resolve(0.1)
        clients.wait(
            *(
                clients.send(owner, [a, b] if number % 2 else [b, a], payee=owner)
                for owner in OWNERS
            )
        )
    s.crash(COORDINATOR)
    s.restart(c)
    s.wait(0.01)
    clients.resolve()
    clients.finish()


@scenario
def busy(s: Scenario) -> None:
    """Many transfers without faults or conflicts. Every fourth lacks the money."""
    clients = Clients(s)
    for number in range(60):
        clients.wait(
            *(clients.send(owner, (), 2000 * (number % 4 == 3), owner) for owner in OWNERS)
        )
        clients.resolve(0.1)
    clients.finish()


@scenario
def adversary(s: Scenario) -> None:
    clients = Clients(s)
    processes = clients.work(s.random.choice([0.1, 0.25, 0.4]))
    s.attack(MODEL, s.random.choice([0.8, 1.6]))
    clients.finish(processes)
    s.restart(*s.running())
    s.wait(0.01)


RULES = (
    rules.attributes,
    rules.atomicity,
    rules.no_overdraft,
    rules.answered,
    rules.termination,
    rules.non_triviality,
)
MESSAGES = Measure(
    "messages per committed transfer",
    "messages",
    partial(rules.per_commit, "messages"),
    13.6,
    1.4,
    3.0,
)
WRITES = Measure(
    "forced writes per committed transfer",
    "writes",
    partial(rules.per_commit, "writes"),
    7.6,
    1.6,
    3.0,
)
TRIES = Measure(
    "requests per committed transfer",
    "requests",
    partial(rules.per_commit, "requests"),
    1.4,
    2.0,
    4.0,
)

exercise = Exercise(
    "Money between banks",
    ("Coordinator", "Participant"),
    (
        Part(
            "quiet",
            "A transfer commits at all banks, or at none",
            2,
            quiet,
            RULES,
            roles=ROLES,
            measure=MESSAGES,
        ),
        Part("silent", "A bank is unreachable", 1.5, silent, RULES, roles=ROLES),
        Part(
            "lost",
            "Messages are lost, duplicated and reordered",
            1.5,
            lost,
            RULES,
            roles=ROLES,
            measure=TRIES,
        ),
        Part("banks", "Banks crash at any point", 2, banks_crash, RULES, roles=ROLES),
        Part(
            "coordinator",
            "The coordinator crashes at any point",
            2,
            coordinator_crashes,
            RULES,
            roles=ROLES,
        ),
        Part(
            "alone",
            "The coordinator stays down, and the banks help each other",
            2,
            coordinator_gone,
            RULES,
            roles=ROLES,
        ),
        Part(
            "cost",
            "Few forced writes, and old decisions are deleted",
            2,
            busy,
            (*RULES, rules.forgetting),
            roles=ROLES,
            measure=WRITES,
            runs=2,
        ),
        Adversary(4, MODEL, adversary, RULES, runs=850, strict_runs=30),
    ),
)
