"""What learners write in the unit "Paxos": a proposer that asks first, and an acceptor that keeps its promise."""

from __future__ import annotations

import random
from typing import Any

from labkit import Cluster, Event, Trace
from labkit.authoring import Part, StepCheck
from labkit.check import Violation, events

ACCEPTORS, PROPOSERS = ("alpha", "beta", "gamma"), ("ann", "bob", "cho")
PROPOSE = "await self.majority(Accept(n=n, value=value), Accepted)"
FAST, SLOW, SLOWER = 0.01, 0.2, 1.0  # seconds that a message takes to and from each of the proposers


def one_by_one(cluster: Cluster) -> None:
    """Three proposers, each after the one before is done. With some seeds, Ann's proposal reaches only one acceptor.
    Then Bob may hear of it, and has to finish what she began; or he doesn't, and Cho hears of both."""
    for proposer, latency in zip(PROPOSERS, (FAST, SLOW, SLOWER), strict=True):
        cluster.link(proposer, latency=latency)
    if cluster.seed % 3 != 1:
        cluster.link("bob", "alpha" if cluster.seed % 3 == 2 else "gamma", loss=1.0)
        cluster.link("cho", "gamma", loss=1.0)
        cluster.advance(1.5 * FAST)  # Ann's questions have arrived, her proposal has not left yet
        for acceptor in ("beta", "gamma"):
            cluster.link("ann", acceptor, loss=1.0)
        if cluster.seed > 3:
            cluster.link("cho", "alpha", latency=SLOWER + FAST)  # so the last answer that she gets isn't the newest
    cluster.advance(4 * SLOWER + 0.1)


def all_at_once(cluster: Cluster) -> None:
    """Three proposers at nearly the same time; some messages take much longer than others."""
    rng = random.Random(f"{cluster.seed}/letters")
    for proposer in PROPOSERS:
        for acceptor in ACCEPTORS:
            cluster.link(proposer, acceptor, latency=(0.001, rng.choice([0.01, 0.05, 0.2])))
    cluster.advance(1.5)


def announced(trace: Trace) -> list[tuple[Event, str, Any]]:
    """What each proposer says was chosen, in the order in which they say so."""
    return [
        (event, str(event.node), event.data["chosen"])
        for event in events(trace, "state")
        if event.node in PROPOSERS and event.data.get("chosen") is not None
    ]


def only_what_is_chosen(trace: Trace) -> Violation | None:
    """A sign says what a majority has accepted as one proposal."""
    accepted: dict[tuple[int, Any], set[str]] = {}
    for event in events(trace, "state"):
        node, data = str(event.node), event.data
        if node in ACCEPTORS and data.get("accepted_n"):
            value = data.get("accepted_value", trace.after(event.seq).state[node]["accepted_value"])
            accepted.setdefault((data["accepted_n"], value), set()).add(node)
        elif node in PROPOSERS and data.get("chosen") is not None:
            who = max((sorted(those) for (_, value), those in accepted.items() if value == data["chosen"]), key=len,
                      default=[])  # fmt: skip
            if 2 * len(who) <= len(ACCEPTORS):
                some = f"only {who[0]}" if who else "nobody"
                hint = f"Propose it to all, and wait until a majority has accepted: {PROPOSE}"
                if any(data["chosen"] != sent for _, sent in proposed(trace, node)):
                    hint = "Return the value that you have proposed. It may not be the one that you wished for"
                what = f"{node} puts up a sign that says {data['chosen']}, and {some} has accepted that"
                return Violation.at(event, "A sign says what is chosen", what, node, hint=hint)
    return None


def proposed(trace: Trace, proposer: str) -> list[tuple[int, Any]]:
    """What a proposer has proposed: numbers and values."""
    return [(event.data["n"], event.data["value"]) for event in _sent(trace, proposer, "Accept")]


def _sent(trace: Trace, node: str, kind: str) -> list[Event]:
    return [event for event in events(trace, "send") if event.node == node and event.data["$"] == kind]


def one_value(trace: Trace) -> Violation | None:
    """Only a single value is chosen."""
    said = announced(trace)
    for event, proposer, value in said:
        _, first, chosen = said[0]
        if value != chosen:
            what = f"{first} puts up a sign that says {chosen}, and {proposer} one that says {value}"
            return Violation.at(event, "One value is chosen", what, proposer, first, hint=_heard(trace, event))
    return None


def _heard(trace: Trace, last: Event) -> str:
    """What the proposer had been told before it proposed."""
    who = str(last.node)
    told = [event for event in events(trace, "deliver") if event.node == who and event.data["$"] == "Promise"][:2]
    heard = {event.data["accepted_n"]: event.data["accepted_value"] for event in told if event.data["accepted_n"]}
    if not heard:
        return f"{who} proposed without asking a majority first. What have they accepted already?"
    if len(heard) > 1:
        both = " and ".join(f"{value} (proposal {n})" for n, value in sorted(heard.items()))
        return f"{who} had heard of {both}. Which of them may have been chosen? Not the one with the lower number"
    (value,) = heard.values()
    return f"{who} had heard that {value} was accepted before. So it may have been chosen: {who} must stay with it"


def promises_kept(trace: Trace) -> Violation | None:
    """An acceptor accepts nothing with a lower number than it has promised."""
    promised = dict.fromkeys(ACCEPTORS, 0)
    for event in events(trace, "send", "state"):
        node = str(event.node)
        if node not in promised:
            continue
        if event.kind == "send" and event.data["$"] == "Promise":
            promised[node] = max(promised[node], event.data["n"])
        elif event.kind == "state" and 0 < event.data.get("accepted_n", 0) < promised[node]:
            what = f"{node} had promised number {promised[node]}, and then accepted proposal {event.data['accepted_n']}"
            hint = "Remember the highest number that you have promised, and look at it before you accept"
            return Violation.at(event, "A promise is kept", what, node, hint=hint)
    return None


def highest_succeeds(trace: Trace) -> Violation | None:
    """Nobody has a higher number than Cho, so nothing can stop her."""
    if any(proposer == "cho" for _, proposer, _ in announced(trace)):
        return None
    what = "cho never gets to put up a sign, though nobody has a higher number"
    return Violation.at_end(trace, "The highest number gets through", what, "cho", hint=_stuck(trace))


def _stuck(trace: Trace) -> str:
    """What stopped the proposer with the highest number."""
    asked, told = _sent(trace, "cho", "Prepare"), _sent(trace, "cho", "Accept")
    if not asked:
        return "Ask first: await self.majority(Prepare(n=n), Promise)"
    number = asked[0].data["n"]
    if told and told[0].data["n"] != number:
        return f"cho asked with number {number}, and then proposed with number {told[0].data['n']}: use the same one"
    said = {kind: {event.node for one in ACCEPTORS for event in _sent(trace, one, kind) if event.data["n"] == number}
            for kind in ("Promise", "Accepted")}  # fmt: skip
    if len(said["Promise"]) < 2:
        silent = min(set(ACCEPTORS) - said["Promise"])
        return f"{silent} doesn't answer her Prepare({number}). It may have promised before, but not so high a number"
    if not told:
        return f"Two acceptors have answered her. Now propose: {PROPOSE}"
    silent = min(set(ACCEPTORS) - said["Accepted"])
    return f"{silent} had promised number {number}, and refuses proposal {number}. It should refuse only lower ones"


def one_sign(trace: Trace) -> str:
    who = [proposer for _, proposer, _ in announced(trace)]
    return f"{', '.join(who[:-1])} and {who[-1]} all put up the same sign: {announced(trace)[0][2]}."


def kept(trace: Trace) -> str:
    return (
        "Eight mornings with slow letters, and on none of them were two values chosen. Every promise was kept, and the "
        "proposer with the highest number always got through."
    )


STEPS = (
    StepCheck(
        "ask first",
        ("Asking",),
        Part("ask first", "What was chosen stays chosen", 1, one_by_one,
             (only_what_is_chosen, one_value, highest_succeeds),
             roles=dict.fromkeys(ACCEPTORS, "Reporting") | dict.fromkeys(PROPOSERS, "Asking")),
        one_sign,
        seeds=(1, 2, 3, 5),
    ),
    StepCheck(
        "keep a promise",
        ("Faithful",),
        Part("promise", "One value, however slow the letters are", 1, all_at_once,
             (promises_kept, one_value, highest_succeeds),
             roles=dict.fromkeys(ACCEPTORS, "Faithful") | dict.fromkeys(PROPOSERS, "Asking")),
        kept,
        seeds=range(1, 9),
    ),
)  # fmt: skip
