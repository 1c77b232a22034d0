"""The tasks of the unit "Paxos": a proposer that asks first, and an acceptor that keeps its
promise.
"""

from __future__ import annotations

import random
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Finding, Part, Past, Rule, Step, StepCheck

ACCEPTORS = ("alpha", "beta", "gamma")
PROPOSERS = ("ann", "bob", "cho")
PROPOSE = "await self.majority(Accept(n=n, value=value), Accepted)"
# seconds that a message takes to and from each of the proposers
FAST = 0.01
SLOW = 0.2
SLOWER = 1.0


def one_by_one(cluster: Cluster) -> None:
    """Three proposers, one after another.

    With some seeds, Ann's proposal reaches only one acceptor. Then either Bob learns of it and must
    adopt her value, or he does not and Cho learns of both proposals.
    """
    for proposer, latency in zip(PROPOSERS, (FAST, SLOW, SLOWER), strict=True):
        cluster.link(proposer, latency=latency)
    if cluster.seed % 3 != 1:
        cluster.link("bob", "alpha" if cluster.seed % 3 == 2 else "gamma", loss=1.0)
        cluster.link("cho", "gamma", loss=1.0)
        cluster.advance(1.5 * FAST)  # Ann's Prepare has arrived, but she has not sent Accept yet
        for acceptor in ("beta", "gamma"):
            cluster.link("ann", acceptor, loss=1.0)
        if cluster.seed > 3:
            # so the last answer that she gets isn't the newest
            cluster.link("cho", "alpha", latency=SLOWER + FAST)
    cluster.advance(4 * SLOWER + 0.1)


def all_at_once(cluster: Cluster) -> None:
    """Three proposers at nearly the same time; some messages take much longer than others."""
    rng = random.Random(f"{cluster.seed}/letters")
    for proposer in PROPOSERS:
        for acceptor in ACCEPTORS:
            cluster.link(proposer, acceptor, latency=(0.001, rng.choice([0.01, 0.05, 0.2])))
    cluster.advance(1.5)


def signs(past: Past) -> list[tuple[str, Any]]:
    """The proposers that have announced a value, each with that value, in order."""
    steps = (step for step in past.steps() if step.node in PROPOSERS)
    return [
        (step.node, step.after["chosen"])
        for step in steps
        if step.changed.get("chosen") is not None
    ]


only_what_is_chosen = Rule(
    "Only chosen values", "A sign shows a value that a majority has accepted in one proposal."
)


@only_what_is_chosen.on_change("accepted_n", "chosen")
def _not_chosen(past: Past, step: Step) -> Finding | None:
    node = step.node
    value = step.after["chosen"]
    if node in ACCEPTORS and step.after["accepted_n"]:
        past.memory.setdefault(
            (step.after["accepted_n"], repr(step.after["accepted_value"])), set()
        ).add(node)
    if node in ACCEPTORS or value is None:
        return None
    who = max(
        (sorted(those) for (_, accepted), those in past.memory.items() if accepted == repr(value)),
        key=len,
        default=[],
    )
    if 2 * len(who) > len(ACCEPTORS):
        return None
    text = (
        f"{node} puts up a sign that says {value}, but "
        f"{f'only {who[0]}' if who else 'no acceptor'} has accepted it"
    )
    if any(proposal["value"] != value for proposal in past.sent(node, "Accept")):
        return Finding(
            text,
            [node],
            "Return the value that you proposed, which may not be the one that you wanted",
            "other-value",
        )
    return Finding(text, [node], f"Propose it, and wait until a quorum has accepted it: {PROPOSE}")


one_value = Rule("Agreement", "Only one value is chosen.")


@one_value.on_change("chosen")
def _two_values(past: Past, step: Step) -> Finding | None:
    node = step.node
    value = step.after["chosen"]
    if node not in PROPOSERS or value is None:
        return None
    first, chosen = signs(past)[0]
    text = f"{first} puts up a sign that says {chosen}, and {node} puts up one that says {value}"
    return None if value == chosen else Finding(text, [node, first], _heard(past, node))


def _heard(past: Past, who: str) -> str:
    """What the proposer had been told before it proposed."""
    promises = past.received(who, "Promise")[:2]
    heard = {
        promise["accepted_n"]: promise["accepted_value"]
        for promise in promises
        if promise["accepted_n"]
    }
    if len(promises) < 2:
        return (
            f"{who} proposed without asking a quorum first. What have the acceptors already "
            "accepted?"
        )
    if not heard:
        return (
            f"The acceptors that replied to {who} reported no accepted value. What did they "
            "accept later?"
        )
    if len(heard) > 1:
        both = " and ".join(f"{value} (proposal {n})" for n, value in sorted(heard.items()))
        return f"{who} was told about {both}. Which of these values may have been chosen?"
    (value,) = heard.values()
    return (
        f"{who} was told that {value} had been accepted. It may have been chosen, so {who} must "
        "propose it"
    )


promises_kept = Rule(
    "Promises", "An acceptor never accepts a proposal numbered lower than one that it has promised."
)


@promises_kept.on_change("accepted_n")
def _broken_promise(past: Past, step: Step) -> Finding | None:
    promised = max((promise["n"] for promise in past.sent(step.node, "Promise")), default=0)
    if 0 < (number := step.after["accepted_n"] or 0) < promised:
        text = f"{step.node} had promised number {promised}, and then accepted proposal {number}"
        return Finding(
            text,
            [step.node],
            "Remember the highest number that you have promised, and check it before you accept",
        )
    return None


highest_succeeds = Rule("Progress", "The proposer with the highest number succeeds.", "liveness")


@highest_succeeds.on_end
def _no_sign(past: Past) -> Finding | None:
    if "cho" in dict(signs(past)):
        return None
    return Finding(
        "cho never puts up a sign, although her proposal number is the highest",
        ["cho"],
        _stuck(past),
    )


def _stuck(past: Past) -> str:
    """What stopped the proposer with the highest number."""
    asked = past.sent("cho", "Prepare")
    told = past.sent("cho", "Accept")
    if not asked:
        return "Ask first: await self.majority(Prepare(n=n), Promise)"
    number = asked[0]["n"]
    if told and told[0]["n"] != number:
        return (
            f"cho sent Prepare with number {number}, and then proposed with number {told[0]['n']}: "
            "use the same number for both"
        )
    kind, request = ("Accepted", "Accept") if told else ("Promise", "Prepare")
    silent = sorted(
        set(ACCEPTORS) - {reply.sender for reply in past.sent(kind=kind) if reply["n"] == number}
    )
    if len(silent) > 1:
        return (
            f"{silent[0]} does not reply to her {request} with number {number}. It should reject "
            "only lower numbers"
        )
    return (
        "A majority has accepted. Does `propose` return the value?"
        if told
        else f"A majority has promised. Now propose: {PROPOSE}"
    )


def one_sign(trace: Trace) -> str:
    who, values = zip(*signs(Past.of(trace)), strict=True)
    return f"{', '.join(who[:-1])} and {who[-1]} all put up the same sign: {values[0]}."


def kept(trace: Trace) -> str:
    return (
        "In eight runs with slow messages, only one value was ever chosen. Every promise was "
        "kept, and the proposer with the highest number always succeeded."
    )


STEPS = (
    StepCheck(
        "ask first",
        ("Asking",),
        Part(
            "ask first",
            "What was chosen stays chosen",
            1,
            one_by_one,
            (only_what_is_chosen, one_value, highest_succeeds),
            roles=dict.fromkeys(ACCEPTORS, "Reporting") | dict.fromkeys(PROPOSERS, "Asking"),
        ),
        one_sign,
        seeds=(1, 2, 3, 5),
        # without the latencies the proposers overlap, and these acceptors make no promises yet
        shrinking=0,
    ),
    StepCheck(
        "keep a promise",
        ("Faithful",),
        Part(
            "promise",
            "One value, however slow the messages are",
            1,
            all_at_once,
            (promises_kept, one_value, highest_succeeds),
            roles=dict.fromkeys(ACCEPTORS, "Faithful") | dict.fromkeys(PROPOSERS, "Asking"),
        ),
        kept,
        seeds=range(1, 9),
    ),
)
