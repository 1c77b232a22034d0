"""Checks for the lab on one height of Tendermint (Buchman, Kwon and Milosevic 2018).

Byzantine nodes come in two kinds. A twin runs the learner's own code (Bano et al. 2021), so a
program could make its twins harmless. A `Puppet` sends what its script says, and does not depend on
the program at all.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from labkit.authoring import (
    Adversary,
    Attack,
    Exercise,
    Finding,
    Nemesis,
    Part,
    Past,
    Process,
    Rule,
    Scenario,
    SystemModel,
    Twins,
    Until,
    scenario,
    shows_attributes,
)
from labkit.protocols.tendermint import invariants

from .given import TIMEOUT, valid

# two hops take at least as long as one, so Start arrives before all other messages
LATENCY = (0.01, 0.02)
PATIENCE = 5.0  # seconds from the end of the delays to the last decision
ROUNDS = 5  # that the adversary interferes with
FOREVER = 1000.0
Lie = list[Any]  # seconds, receivers, class, signer and fields, as `Puppet` reads them
Pattern = dict[str, Any]  # of messages to withhold


def pattern(kind: str, round: int, signer: str | None = None) -> Pattern:
    return {"$": kind, "round": round} | ({"signer": signer} if signer else {})


def withhold(s: Scenario, node: str, *patterns: Pattern) -> None:
    """From now on, hold back these messages to a node, whoever forwards them, and release all
    others.
    """
    s.cluster.link(None, node, one_way=True, withhold=list(patterns) or None)


def members(s: Scenario) -> list[str]:
    return [id for id in s.nodes() if not id.endswith("'")]


def byzantine(s: Scenario) -> list[str]:
    return [id for id in members(s) if id in s.nodes("Puppet") or f"{id}'" in s.nodes()]


def precommit_in(s: Scenario, round: int) -> Callable[[], Any]:
    """The condition that a validator precommits in this round or a later one."""
    puppets = s.nodes("Puppet")
    return s.sends(
        "Precommit", lambda msg: msg["signer"] not in puppets and (msg["round"] or 0) >= round
    )


class Round(NamedTuple):
    """The adversary's plan for a round. value, valid_round: the proposal that it expects, or that a
    puppet makes.

    unaware: the nodes that are to miss that proposal. locking: those that are to see a quorum of
    prevotes for it.
    """

    value: str
    valid_round: int
    unaware: list[str]
    locking: list[str]


def plot(s: Scenario) -> list[Round]:
    """A plan in which nodes lock on different values in turn.

    A node whose lock would be in the way is left unaware.
    """
    rng = s.rng("plot")
    ids = members(s)
    plan: list[Round] = []
    correct = [id for id in ids if id not in byzantine(s)]
    f = (len(ids) - 1) // 3
    locks: dict[str, tuple[str, int]] = {}
    for round in range(ROUNDS):
        proposer = ids[round % len(ids)]
        value, claim = locks.get(proposer, (values(s)[round % len(ids)], -1))
        if proposer not in correct and plan and rng.random() < 0.8:
            value = plan[claim := rng.randrange(round)].value
            claim = rng.choice([claim, claim, -1, rng.randint(0, round)])
        others = rng.sample(
            [id for id in correct if id != proposer], len(correct) - (proposer in correct)
        )
        if rng.random() < 0.7:
            others = [id for id in others if locks.get(id, (value,))[0] != value] + others
        unaware = list(dict.fromkeys(others))[: rng.choice([0, *[f] * 8, f + 1])]
        aware = [id for id in correct if id not in unaware]
        locking = rng.sample(aware, min(len(aware), rng.choice([0, 1, f, f, f + 1])))
        locks |= dict.fromkeys(locking, (value, round))
        plan.append(Round(value, claim, unaware, locking))
    return plan


@dataclass(frozen=True, kw_only=True)
class DelaysByRound(Nemesis):
    """Withholds messages by round, kind and signer, so that some nodes lock on a value and others
    do not.

    Delays that are chosen by time alone almost never achieve that twice in a row.
    """

    kinds = ("delay",)

    def describe(self) -> str:
        return "Any message may be delayed until the network becomes timely, but none is lost."

    def run(self, a: Attack) -> Process:
        s = a.s
        rng = a.rng
        held = {
            node: list(self._patterns(a, node, plan))
            for plan in [plot(s)]
            for node in s.nodes("Validator")
        }
        for node, patterns in held.items():
            withhold(s, node, *patterns)
        for round in range(ROUNDS):
            progress = yield Until(precommit_in(s, round), 0.6)
            for node, patterns in held.items() if not all_decided(s) else ():
                kept = [one for one in patterns if one["round"] >= round]
                if kept != patterns and (not progress or rng.random() < 0.7):
                    held[node] = kept
                    withhold(s, node, *kept)

    def _patterns(self, a: Attack, node: str, plan: list[Round]) -> Iterator[Pattern]:
        """A node misses the votes of at most f signers, so that it usually gets through the round."""
        identity = node.removesuffix("'")
        faulty = byzantine(a.s)
        others = [id for id in members(a.s) if id != identity]
        correct = identity not in faulty
        for round, step in enumerate(plan):
            if node in step.unaware:
                yield pattern("Proposal", round)
            late = {
                "Prevote": correct and node not in step.locking,
                "Precommit": a.rng.random() < 0.5,
            }
            for kind in filter(late.get, late):
                signers = (
                    faulty if a.rng.random() < 0.85 else a.rng.sample(others, len(others) // 3)
                )
                yield from (pattern(kind, round, signer) for signer in signers)


def cluster_of(size: int, *puppets: str) -> dict[str, str]:
    return {
        f"n{number}": "Puppet" if f"n{number}" in puppets else "Validator"
        for number in range(1, size + 1)
    }


MODEL = SystemModel(
    clusters=(
        *(cluster_of(4, f"n{number}") for number in (1, 2, 3, 4) * 6),
        *[cluster_of(4)] * 12,
        cluster_of(7),
        cluster_of(7, "n2", "n3"),
    ),
    faults=(Twins(), DelaysByRound()),
    latency=LATENCY,
    assumptions=(
        "There are 4 or 7 nodes in all, so f is 1 or 2. A Puppet is Byzantine too: it may send "
        "any Proposal, Prevote or Precommit to anyone at any time, or stay silent. It cannot "
        "produce another node's signature.",
        "Every validator receives Start before any other message. Correct nodes do not crash.",
        "Safety must not depend on timing. Once the network is timely, every correct node must "
        f"decide within {PATIENCE:g} s, even if the Byzantine nodes go on lying.",
    ),
)


# --- what all scenarios do


def values(s: Scenario) -> list[str]:
    """Distinct valid values.

    The validators get the first ones, in order, and the puppets may use the last ones.
    """
    return [f"B{number}" for number in s.rng("values").sample(range(10, 100), 12)]


def lie(
    s: Scenario, kind: str, *fields: Any, to: Iterable[str] = (), signer: str = "", at: float = 0.0
) -> Lie:
    """A message of a puppet: by default to all validators, in its own name, and at once."""
    return [
        at,
        list(to or (id for id in s.nodes("Validator") if id in members(s))),
        kind,
        signer,
        *fields,
    ]


def votes(
    s: Scenario, round: int, prevote: str | None, precommit: str | None, **how: Any
) -> list[Lie]:
    return [lie(s, "Prevote", round, prevote, **how), lie(s, "Precommit", round, precommit, **how)]


def begin(s: Scenario, *scripts: list[Lie]) -> None:
    """Give each validator its value, and each puppet its script, as soon as the twins have booted."""

    def clients() -> Process:
        yield 1e-6
        lies = dict(zip(s.nodes("Puppet"), scripts, strict=False))
        for node, value in zip(s.nodes(), values(s), strict=False):
            if node in s.nodes("Validator"):
                s.invoke(s.idle_client(), node, "Start", value=value, timeout=FOREVER)
            elif node in lies:
                s.invoke(s.idle_client(), node, "Script", lies=lies[node], timeout=FOREVER)

    s.spawn(clients())


def all_decided(s: Scenario) -> bool:
    return all(s.state(id)["decision"] is not None for id in members(s) if id not in byzantine(s))


def finish(s: Scenario) -> None:
    """End the delays, and run until all correct nodes have decided or the time for that is over."""
    s.cluster.start()
    s.repair()
    deadline = s.now + PATIENCE
    while not all_decided(s) and s.now <= deadline:
        s.wait(0.1)
    s.wait(0.25)


def until_round(s: Scenario, round: int) -> None:
    """Run until a validator precommits in this round.

    Long timeouts do not help a program to outlast the delays.
    """
    s.wait_until(precommit_in(s, round), 3 * PATIENCE)


# --- the learner's traitor

betrayal = Rule("The traitor wins", "Two correct Hasty nodes decide different values.", "liveness")


@betrayal.on_end
def _still_agree(past: Past) -> Finding | None:
    decisions = {node: past.state[node]["decision"] for node in past.nodes[1:]}
    if len(set(decisions.values()) - {None}) > 1:
        return None
    told = [message.fields for message in past.sent("n1") if message.kind in invariants.KINDS]
    hint = "Who needs which votes to decide? You need not send everyone the same messages"
    diagnosis = "agree"
    if not all(map(past.verify, told)):
        hint = "A message of yours has no valid signature. You can sign only in your own name"
        diagnosis = "forged"
    first = next((node for node, value in decisions.items() if value is not None), None)
    text = f"every node that decides agrees on {decisions[first]!r}" if first else "no node decides"
    return Finding(text, past.nodes[:1], hint, diagnosis)


@scenario
def hasty(s: Scenario) -> None:
    s.wait(1.1)


# --- the learner's validators


@scenario
def agree(s: Scenario) -> None:
    """All nodes are correct.

    With odd seeds, the first proposal is late for one node, or for all.
    """
    begin(s)
    if s.cluster.seed % 2:
        for node in s.others("n1")[: s.cluster.seed % 4]:
            withhold(s, node, pattern("Proposal", 0))
        until_round(s, 1)
    finish(s)


@scenario
def silent(s: Scenario) -> None:
    """The first two proposers of seven say nothing.

    With odd seeds, one proposes to a single node, and both pretend to be in a later round.
    """
    proposal = lie(s, "Proposal", 0, values(s)[-1], -1, to=s.others("n1", "n2")[:1])
    ahead = votes(s, 7, None, None)
    begin(s, *([proposal, *ahead], ahead) if s.cluster.seed % 2 else ())
    finish(s)


@scenario
def twins(s: Scenario) -> None:
    """The first proposer has a twin.

    One or two nodes hear only of the twin's value at first, or all hear of both.
    """
    s.cluster.twin("n1")
    begin(s)
    if misled := s.others("n1", "n1'")[: s.cluster.seed % 3]:
        for node in s.nodes():
            withhold(
                s, node, {"round": 0, "value": values(s)[0 if node in ("n1'", *misled) else 4]}
            )
        until_round(s, 1)
    finish(s)


@scenario
def lies(s: Scenario) -> None:
    """The first proposer is a puppet. It tells another kind of lie with each seed."""
    x, y = values(s)[-2:]
    lucky, other, blind = s.others("n1")
    case = s.cluster.seed % 8
    propose = partial(lie, s, "Proposal")
    forged = [one for node in s.others("n1") for one in votes(s, 0, x, x, signer=node)]
    ahead = (
        [one for n in range(1, 210) for one in votes(s, 4 * n, None, None, at=0.025 * n)]
        if case == 7
        else []
    )
    if case in (0, 3, 4, 6):
        withhold(s, blind, pattern("Proposal", 0))
    scripts = (
        [propose(0, x, -1), *forged],
        [propose(1, x, -1, signer="n2"), propose(0, "junk", -1), *votes(s, 0, "junk", "junk")],
        [propose(1, x, -1), propose(4, y, -1)],  # out of turn, and for a later round
        # no such prevote
        [propose(0, x, -1), lie(s, "Precommit", 0, x), *votes(s, 0, y, y), *votes(s, 1, x, None)],
        [propose(0, x, -1), *votes(s, 0, x, None), lie(s, "Precommit", 1, x)],  # no such precommit
        [propose(0, x, -1), propose(0, y, -1), *votes(s, 0, x, x), *votes(s, 0, y, y)],
        [
            propose(0, x, -1, to=[lucky, other]),
            lie(s, "Prevote", 0, x),
            lie(s, "Precommit", 0, x, to=[lucky]),
        ],
        ahead,
    )
    begin(s, scripts[case])
    s.wait(0.1) if case == 7 else until_round(s, 1)
    finish(s)


def blindfold(round: int) -> tuple[Pattern, ...]:
    """Without the proposal and the puppet's prevote, a node prevotes nil and sees no quorum for the
    value.
    """
    return pattern("Proposal", round), pattern("Prevote", round, "n3")


def locked(s: Scenario, claim: int) -> None:
    """n1 and n4 lock in round 0.

    Then n2 proposes its own value, and the puppet another with a false valid_round.
    """
    a = values(s)[0]
    x = values(s)[-1]
    withhold(s, "n2", *blindfold(0))
    begin(
        s,
        [
            *votes(s, 0, a, None),
            *votes(s, 1, None, None),
            lie(s, "Proposal", 2, x, claim),
            *votes(s, 2, x, None),
        ],
    )
    until_round(s, 2)


def two_locks(s: Scenario) -> None:
    """n1 locks in round 0, and n2 and n4 on another value in round 1.

    Then the quorum of round 0 becomes known, and the puppet proposes its value. After that it is
    silent, so n1 must give up its lock.
    """
    a, b = values(s)[:2]
    withhold(s, "n1", *blindfold(1))
    withhold(s, "n2", pattern("Prevote", 0, "n3"))
    withhold(s, "n4", *blindfold(0))
    begin(s, [*votes(s, 0, a, None), *votes(s, 1, b, None), lie(s, "Proposal", 2, a, 0)])
    until_round(s, 1)
    s.wait(0.05)
    for node in ("n2", "n4"):
        withhold(s, node)
    until_round(s, 2)


def locked_again(s: Scenario) -> None:
    """n1 locks on one value in rounds 0 and 2, and n4 on another in round 1, which it proposes in
    round 3.
    """
    a, b = values(s)[:2]
    withhold(s, "n1", pattern("Prevote", 1, "n3"))
    withhold(s, "n2", *(pattern("Prevote", round, "n3") for round in range(3)))
    withhold(s, "n4", *blindfold(0), pattern("Prevote", 2, "n3"))
    script = [one for round, value in enumerate((a, b, a)) for one in votes(s, round, value, None)]
    begin(s, [*script, lie(s, "Proposal", 2, a, -1)])
    until_round(s, 2)
    s.wait(0.05)
    withhold(s, "n1")
    until_round(s, 3)


def one_decides(s: Scenario) -> None:
    """n1 decides in round 0, but n2 and n4 do not learn of that, and go on with the puppet's help."""
    a, b = values(s)[:2]
    withhold(s, "n2", *blindfold(0), pattern("Precommit", 0, "n3"))
    withhold(s, "n4", pattern("Precommit", 0, "n3"))
    begin(s, [*votes(s, 0, a, a), *votes(s, 1, b, b)])
    until_round(s, 1)


def overtaken(s: Scenario) -> None:
    """n1 locks in round 0, and is pulled into round 1 while its last timeout is pending.

    There it changes its lock.
    """
    a, b = values(s)[:2]
    withhold(s, "n1", pattern("Precommit", 0), pattern("Precommit", 1))
    withhold(s, "n2", pattern("Prevote", 0, "n3"))
    withhold(s, "n4", *blindfold(0))
    begin(s, [*votes(s, 0, a, None), *votes(s, 1, b, None)])
    s.wait_until(s.sends("Proposal", lambda msg: msg["round"] == 1), 3 * PATIENCE)
    withhold(
        s,
        "n1",
        pattern("Precommit", 1),
        pattern("Proposal", 1),
        *(pattern("Prevote", 1, id) for id in ("n2", "n4")),
    )
    s.wait(0.03)
    withhold(s, "n1", pattern("Precommit", 1))
    s.wait(0.3)


def last_moment(s: Scenario) -> None:
    """The puppet completes a quorum for n1 and n2 in turn, just before TIMEOUT. If rounds end by
    the clock alone, and not after a quorum of precommits, the others never learn of the newest lock
    in time.
    """
    withhold(s, "n2", pattern("Proposal", 0))
    rounds = [r for r in range(int(PATIENCE / TIMEOUT) + 10) if r % 4 < 2]
    begin(
        s,
        [
            lie(s, "Prevote", r, values(s)[r % 4], to=[f"n{r % 4 + 1}"], at=TIMEOUT * (r + 0.8))
            for r in rounds
        ],
    )
    s.wait(1.5 * TIMEOUT)


def far_behind(s: Scenario) -> None:
    """n4 hears nothing while the others go through many rounds.

    Then the puppet falls silent, so they need n4. If the timeouts grow, as in the paper, the delays
    end before a round gets too long for the deadline.
    """
    rounds = int(PATIENCE / TIMEOUT) + 5
    withhold(s, "n4", *({"$": kind} for kind in invariants.KINDS))
    for node in ("n1", "n2"):
        withhold(s, node, {"$": "Proposal"})
    begin(s, [one for round in range(rounds) for one in votes(s, round, None, None)])
    for round in range(rounds + 1):
        if not s.wait_until(precommit_in(s, round), 5 * TIMEOUT):
            break


@scenario
def locks(s: Scenario) -> None:
    """The puppet n3 and the delays make nodes lock in different rounds.

    In one run they do nothing, to expose a program that avoids these rounds.
    """
    cases: tuple[Callable[[Scenario], None], ...] = (
        one_decides,
        partial(locked, claim=-1),
        two_locks,
        locked_again,
        overtaken,
        last_moment,
        begin,
        partial(locked, claim=1),
        partial(locked, claim=0),
        far_behind,
    )
    cases[s.cluster.seed % len(cases)](s)
    finish(s)


def random_script(s: Scenario, puppet: str) -> list[Lie]:
    """Follow the plot for some rounds, tell some nodes only, and add a few forgeries.

    Then fall silent.
    """
    rng = s.rng(puppet)
    ids = members(s)
    validators = s.nodes("Validator")
    script: list[Lie] = []
    for round, (value, claim, *_) in enumerate(plot(s)[: rng.choice([2, 3, ROUNDS, ROUNDS])]):
        proposer = ids[round % len(ids)]
        how: dict[str, Any] = {
            "to": rng.sample(validators, rng.randint(1, 3)),
            "at": rng.choice([0.0, 0.1 * round]),
        }
        if proposer == puppet:
            script.append(
                lie(s, "Proposal", round, value if rng.random() < 0.9 else "junk", claim, **how)
            )
        script += votes(
            s,
            round,
            value if rng.random() < 0.9 else None,
            value if rng.random() < 0.2 else None,
            **how,
        )
        if rng.random() < 0.3:
            kind = rng.choice(["Proposal", *invariants.KINDS])
            false = rng.choice([value, values(s)[-1]])
            signers = rng.choice([[puppet], [proposer]]) if kind == "Proposal" else ids
            script += [lie(s, kind, round, false, signer=signer) for signer in signers]
    return script


@scenario
def adversary(s: Scenario) -> None:
    """Puppets and twins never occur together, because there would be more than f of them."""
    puppets = s.nodes("Puppet")
    begin(s, *(random_script(s, puppet) for puppet in puppets))
    s.attack(replace(MODEL, faults=(DelaysByRound(),)) if puppets else MODEL, 2.0)
    finish(s)


RULES = (
    shows_attributes({"decision": (str, type(None))}),
    invariants.agreement,
    invariants.no_equivocation,
    invariants.validity(valid),
    invariants.justified,
    invariants.lock_rule,
    invariants.termination(PATIENCE),
    invariants.progress,
)
part = partial(Part, properties=RULES, latency=LATENCY)


def traitor_part(name: str, title: str, size: int) -> Part:
    roles = dict.fromkeys(cluster_of(size), "Hasty") | {"n1": "Traitor"}
    return Part(
        name, title, 1, hasty, (betrayal,), roles=roles, latency=LATENCY, defended=False, runs=2
    )


exercise = Exercise(
    "Byzantine consensus",
    ("Validator", "Traitor"),
    (
        traitor_part("split", "Your traitor splits five nodes that trust a majority", 5),
        traitor_part("outwit", "Your traitor splits four nodes that have no locks", 4),
        part("agree", "Four correct validators decide", 2, agree, roles=cluster_of(4)),
        part(
            "silent",
            "Seven validators decide although two are silent",
            1.5,
            silent,
            roles=cluster_of(7, "n1", "n2"),
            runs=2,
        ),
        part(
            "twins",
            "A proposer with a twin does not split the others",
            1.5,
            twins,
            roles=cluster_of(4),
            runs=6,
        ),
        part(
            "lies",
            "Forged, misplaced and selective messages do no harm",
            2,
            lies,
            roles=cluster_of(4, "n1"),
            runs=8,
        ),
        part(
            "locks",
            "Nodes keep their locks, and catch up with later rounds",
            3,
            locks,
            roles=cluster_of(4, "n3"),
            latency=0.015,
            runs=10,
        ),
        Adversary(4, MODEL, adversary, RULES, runs=400, strict_runs=20),
    ),
)
