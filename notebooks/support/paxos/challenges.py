"""The opening and the challenge of the unit "Paxos". In both, the learner delivers the requests."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from labkit import Cluster, Node
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Past, Step
from labkit.view.director import Focus, Label, NarratedStep, SendRecord, Tag, join_names

from .animations import (
    ACCEPTORS,
    COLUMNS,
    PICTOGRAMS,
    QUORUM,
    VALUE_COLOURS,
    caption_sign,
    draw_acceptances,
    label_value,
    tag_proposal,
)

PROPOSERS = ("ann", "bob")
LATENCY = 0.01
SPEED = 0.015  # a reply takes under a second on screen, so the next move never has to wait long
# With a correct proposer, every order of the requests either wins or contains a known mistake.
FAULTY_PROPOSER = (
    "Ann and Bob run your propose, which does not work yet. Pass the check of the task above, and "
    "then run this cell again."
)


def _island(acceptor: type[Node], proposer: type[Node]) -> Cluster:
    """Return the island once nothing moves. Only replies and Ann's Prepare arrive by themselves."""
    nodes = dict.fromkeys(ACCEPTORS, acceptor) | dict.fromkeys(PROPOSERS, proposer)
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.link("ann", withhold=[{"$": "Accept"}])
    cluster.link("bob", withhold=[{"$": "Prepare"}, {"$": "Accept"}])
    cluster.run(4 * LATENCY)
    return cluster


def _deliver(attempt: Attempt, proposer: str, kind: str, *clerks: str) -> None:
    """Deliver a proposer's requests to some clerks, and wait for what follows from each."""
    for clerk in clerks:
        for request in attempt.in_flight():
            if (request.sender, request.name, request.receiver) == (proposer, kind, clerk):
                attempt.deliver(request)
        attempt.run(until=lambda cluster: cluster.is_idle)


def _signs(cluster: Cluster) -> set[str]:
    return {node.chosen for id, node in cluster.nodes.items() if id in PROPOSERS} - {None}


def _highlight_proposers(cluster: Cluster) -> list[Highlight]:
    return [Highlight(proposer) for proposer in PROPOSERS]


# --- the opening


def _crashed_clerks(cluster: Cluster) -> list[str]:
    return [clerk for clerk in ACCEPTORS if not cluster.up(clerk)]


def no_law_is_possible(cluster: Cluster) -> str | None:
    past = Past.of(cluster.trace)
    for_ann = _acceptances(past, "ann")
    for_bob = _acceptances(past, "bob")
    if len(for_ann) != 1 or len(for_bob) != 1:
        return None
    (undecided,) = set(ACCEPTORS) - {for_ann[0].node, for_bob[0].node}
    if cluster.up(undecided):
        return None
    return (
        f"Each proposal has one clerk, and needs two. {_clerks(for_ann + for_bob)} never change "
        f"their minds, and {undecided.title()}, who could decide, is down."
    )


def _why_law_is_certain(cluster: Cluster) -> str:
    """Return why there is or will be a law, or "" if that can still be prevented."""
    past = Past.of(cluster.trace)
    for proposer in PROPOSERS:
        acceptances = _acceptances(past, proposer)
        if len(acceptances) >= QUORUM:
            return (
                f"{_clerks(acceptances)} have accepted {proposer.title()}'s proposal, so it is "
                "the law."
            )
    for clerk in _crashed_clerks(cluster):
        if past.sent(clerk, "Accepted"):
            return (
                f"{clerk.title()} had accepted a proposal before the crash, and that still counts. "
                "Whatever the other two accept, one proposal gets two clerks."
            )
    return ""


def _is_law_certain(cluster: Cluster) -> bool:
    return cluster.is_idle and bool(_why_law_is_certain(cluster))


def _let_ann_win(attempt: Attempt) -> None:
    _deliver(attempt, "ann", "Accept", "alpha")
    _deliver(attempt, "bob", "Accept", "gamma")
    _deliver(attempt, "ann", "Accept", "beta")


def _crash_the_deciding_clerk(attempt: Attempt) -> None:
    attempt.say("Alpha hears from Ann first, and Gamma from Bob. Then Beta crashes.")
    _deliver(attempt, "ann", "Accept", "alpha")
    _deliver(attempt, "bob", "Accept", "gamma")
    attempt.crash("beta")
    _deliver(attempt, "ann", "Accept", "gamma")
    _deliver(attempt, "bob", "Accept", "alpha")


# --- the challenge


def two_signs(cluster: Cluster) -> str | None:
    if len(_signs(cluster)) < 2:
        return None
    return (
        "Both “left” and “right” were chosen. A clerk told Bob that it had accepted nothing, and "
        "accepted Ann's older proposal too: the answer did not stay true."
    )


def second_sign_after_the_first(cluster: Cluster) -> str | None:
    if not two_signs(cluster) or any(_early_replies(Past.of(cluster.trace))):
        return None
    return (
        "“Left” was already the law when Bob proposed “right”. His quorum did overlap Ann's, but "
        "the clerk that they share had answered him before it accepted “left”."
    )


def _deliveries(past: Past, proposer: str, kind: str) -> list[Step]:
    """Return the steps in which the clerks have received one kind of request from a proposer."""
    return [
        step
        for step in past.steps()
        if step.message and (step.message.sender, step.message.kind) == (proposer, kind)
    ]


def _clerks(steps: list[Step]) -> str:
    return join_names(sorted(step.node.title() for step in steps))


def _acceptances(past: Past, proposer: str) -> list[Step]:
    deliveries = _deliveries(past, proposer, "Accept")
    return [step for step in deliveries if past.sent(step.node, "Accepted", to=proposer)]


def _ahead_of(steps: list[Step], rivals: list[Step]) -> list[Step]:
    """Return the steps that no rival step at the same clerk precedes."""
    return [
        step
        for step in steps
        if not any(rival.node == step.node and rival.seq < step.seq for rival in rivals)
    ]


def _mistakes(past: Past) -> Iterator[Loss]:
    """Yield a loss for each move that rules out two different signs."""
    for promise in past.sent(kind="Promise", to="bob")[:QUORUM]:
        if promise["accepted_value"] == "left":
            reason = (
                f"{promise.sender.title()} has told Bob about “left”. He cannot rule out that it "
                "is the law, so he gives up “right”."
            )
            yield Loss(reason, rewind_to=promise.time)

    for_ann = _acceptances(past, "ann")
    witnesses = _ahead_of(for_ann, _deliveries(past, "bob", "Prepare"))[:QUORUM]
    if len(witnesses) == QUORUM:
        reason = (
            f"{_clerks(witnesses)} accepted “left” before Bob asked them. Any two replies include "
            "one of theirs, so he is sure to hear of it."
        )
        yield Loss(reason, rewind_to=witnesses[-1].time)

    overtaken = _ahead_of(_acceptances(past, "bob"), for_ann)[:QUORUM]
    if len(overtaken) == QUORUM:
        reason = (
            f"{_clerks(overtaken)} have accepted Bob's number 2. Ann's number 1 is too low for "
            "them now, so she gets no majority."
        )
        yield Loss(reason, rewind_to=overtaken[-1].time)


def _early_replies(past: Past) -> Iterator[Loss]:
    """Yield a loss if Bob's second reply was sent before Ann had a majority."""
    questions = _deliveries(past, "bob", "Prepare")
    if len(questions) < QUORUM:
        return
    last_question = questions[QUORUM - 1]
    if sum(step.seq < last_question.seq for step in _acceptances(past, "ann")) < QUORUM:
        reason = "Bob had his second reply before Ann's sign was up."
        yield Loss(reason, rewind_to=last_question.time)


def _prompt(cluster: Cluster) -> str | None:
    if not cluster.is_idle:
        return None
    past = Past.of(cluster.trace)
    waiting_count = len(past.sent()) - len(past.received())
    return f"Which request arrives next? Still waiting: {waiting_count}."


def _goal(text: str, *rules: Callable[[Past], Iterator[Loss]], **details: Any) -> Goal:
    """Return a goal that is lost by the earliest move that one of the rules objects to."""

    def first_loss(cluster: Cluster) -> Loss | None:
        past = Past.of(cluster.trace)
        losses = [loss for rule in rules for loss in rule(past)]
        return min(losses, key=lambda loss: loss.rewind_to or 0.0, default=None)

    return Goal(
        text,
        highlights=_highlight_proposers,
        turn=_prompt,
        is_lost=lambda cluster: cluster.is_idle and first_loss(cluster) is not None,
        why_lost=lambda cluster: first_loss(cluster) or FAULTY_PROPOSER,
        **details,
    )


def describe_clerks(cluster: Cluster) -> str:
    past = Past.of(cluster.trace)
    sentences = []
    for proposer in PROPOSERS:
        name = proposer.title()
        acceptances = _acceptances(past, proposer)
        refusals = [
            step for step in _deliveries(past, proposer, "Accept") if step not in acceptances
        ]
        if refusals:
            sentences.append(f"{_clerks(refusals)} did not accept {name}'s proposal.")
        sign = cluster.nodes[proposer].chosen
        sentences.append(f"{name}'s sign says “{sign}”." if sign else f"{name} has no sign.")
    return " ".join(sentences)


def _let_both_replies_go_stale(attempt: Attempt) -> None:
    attempt.say("Let Bob ask while there is nothing to report.")
    _deliver(attempt, "bob", "Prepare", "alpha", "beta")
    attempt.say("Ann's number is lower, so her proposal must arrive first.")
    _deliver(attempt, "ann", "Accept", "alpha", "beta")
    _deliver(attempt, "bob", "Accept", "alpha", "beta")


def _let_one_reply_go_stale(attempt: Attempt) -> None:
    attempt.say("Bob asks Beta, and then Beta helps Ann to her majority.")
    _deliver(attempt, "bob", "Prepare", "beta")
    _deliver(attempt, "ann", "Accept", "alpha", "beta")
    attempt.say("Gamma still knows nothing.")
    _deliver(attempt, "bob", "Prepare", "gamma")
    _deliver(attempt, "bob", "Accept", "beta", "gamma")


# --- the picture


def _label_progress(node: str, state: Mapping[str, Any]) -> Label:
    """Label a proposer that has no sign yet with the number of replies to its current request."""
    if node in ACCEPTORS or state["chosen"]:
        return label_value(node, state)
    return f"{len(state.get('answers', ()))} of {QUORUM} replies", None


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "Prepare":
        return Tag(f"ask (#{flight.message['n']})")
    if flight.name == "Promise":
        value = flight.message["accepted_value"]
        return Tag(f"has {value or 'nothing'}", colour=VALUE_COLOURS.get(value))
    if flight.name in ("Accept", "Accepted"):
        return tag_proposal(flight)
    return None


def _caption_report(step: NarratedStep) -> str | None:
    proposer = step.node.title()
    if step.sent and step.sent[0].name == "Accept":
        return f"{proposer} has two replies, and proposes “{step.sent[0].message['value']}”."
    value = step.message["accepted_value"] or "nothing"
    return f"{proposer} hears that {step.sender.title()} has accepted {value}."


def _caption_proposal(step: NarratedStep) -> str:
    verb = "accepts" if "accepted_n" in step.changed else "refuses"
    return f"{step.node.title()} {verb} {step.sender.title()}'s “{step.message['value']}”."


_FOCUS = Focus(
    title="Is asking first enough?",
    columns=COLUMNS,
    pictograms=PICTOGRAMS,
    watch=_label_progress,
    draw=lambda node, state: [],  # Panels would take the room that the waiting requests need.
    messages=_tag,
    groups={"wants left": ["ann"], "clerks": ACCEPTORS, "wants right": ["bob"]},
    says={
        "chosen": caption_sign,
        "Promise": _caption_report,
        "Accept": _caption_proposal,
        "crash": lambda step: f"{step.node.title()} crashes.",
    },
    protocol="paxos",
)

CHALLENGES = (
    Challenge(
        name="left or right",
        cluster=lambda find: _island(find("Acceptor"), find("Proposer")),
        goals=(
            Goal(
                "Crash just one clerk, so that the island can never get a law.",
                reached=no_law_is_possible,
                highlights=_highlight_proposers,
                hint="Let two clerks disagree. Who has the deciding vote then?",
                solution=_crash_the_deciding_clerk,
                spares=PROPOSERS,
                budget={"crash": 1},
                turn=lambda cluster: (
                    "A clerk is a node that keeps the first proposal it gets. Which arrives next?"
                ),
                is_lost=_is_law_certain,
                why_lost=_why_law_is_certain,
            ),
        ),
        controls=("deliver", "crash"),
        focus=replace(
            _FOCUS,
            title="Can one crash leave the island without a law?",
            watch=label_value,
            draw=draw_acceptances,
        ),
        speed=SPEED,
        preview=_let_ann_win,
    ),
    Challenge(
        name="two signs",
        cluster=lambda find: _island(find("Reporting"), find("Asking")),
        goals=(
            _goal(
                "Make Ann and Bob put up different signs.",
                _mistakes,
                reached=two_signs,
                hint="Bob must not hear of “left”, and Ann must not arrive after a higher number.",
                solution=_let_both_replies_go_stale,
            ),
            _goal(
                "Do it again, but let Ann put up her sign before Bob has his second reply.",
                _mistakes,
                _early_replies,
                reached=second_sign_after_the_first,
                hint="One clerk has to be in both majorities. When should Bob ask that one?",
                solution=_let_one_reply_go_stale,
            ),
        ),
        controls=("deliver",),
        focus=_FOCUS,
        speed=SPEED,
    ),
)
