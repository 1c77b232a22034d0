"""Checks for the tasks of the unit "Paxos".

The tasks: a proposer that asks first, and an acceptor that keeps its promise.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations
from typing import Any, NamedTuple

from labkit import Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)
from labkit.view.director import join_names

from .challenges import describe_clerks

ACCEPTORS = ("alpha", "beta", "gamma")
PROPOSERS = ("ann", "bob", "cho")
WISHES = {"ann": (1, "left"), "bob": (2, "right"), "cho": (3, "middle")}  # as in the notebook
OTHER_PROPOSERS = ("dora", "eve", "fay", "gia", "hana")
VALUES = ("left", "right", "middle", "either side", "uphill", "as you like", "Left", "downhill", "")
PROPOSE_CODE = "await self.majority(Accept(n=n, value=value), Accepted)"
# The latencies of the links of Ann, Bob and Cho, in seconds. They put the proposers in this order.
FAST_LATENCY = 0.01
SLOW_LATENCY = 0.2
SLOWEST_LATENCY = 1.0
# For each run of the story: the acceptor that Bob misses, and whether Alpha is the last to reply to
# Cho. With None or "slow", a run draws its proposals.
STORIES = ((None, False), ("alpha", False), ("gamma", False), ("alpha", True), *[None] * 26, "slow")
# In the slow run, each phase of the last proposer stalls for so many seconds. Everybody is paused
# for the second time, which therefore costs nothing even if proposers repeat their requests.
STALL = 100.0
LONG_PAUSE = 30 * 86400.0  # outlasts any timeout
# The runs that check an acceptor. One of them is scripted, because random latencies rarely let an
# Accept arrive before every Prepare.
PROMISE_RUNS = ("at once",) * 7 + ("no prepare",) + ("any requests",) * 8 + ("pauses",) * 4


def one_by_one(s: Scenario) -> None:
    """Three proposers, one after another.

    With some seeds, Ann's proposal reaches only one acceptor. Then either Bob learns of it and must
    adopt her value, or he does not and Cho learns of both proposals.
    """
    story = s.draw(story=STORIES)
    if story is None or isinstance(story, str):
        _any_proposals(s, is_last_slow=story == "slow")
        return
    missed_by_bob, is_alpha_last = story
    cluster = s.cluster
    for proposer, latency in zip(
        PROPOSERS, (FAST_LATENCY, SLOW_LATENCY, SLOWEST_LATENCY), strict=True
    ):
        cluster.link(proposer, latency=latency)
    if missed_by_bob:
        cluster.link("bob", missed_by_bob, loss=1.0)
        cluster.link("cho", "gamma", loss=1.0)
        # Ann's Prepare has arrived, but she has not sent Accept yet.
        cluster.advance(1.5 * FAST_LATENCY)
        for acceptor in ("beta", "gamma"):
            cluster.link("ann", acceptor, loss=1.0)
        if is_alpha_last:
            # Cho's last promise is then not the one with the newest proposal.
            cluster.link("cho", "alpha", latency=SLOWEST_LATENCY + FAST_LATENCY)
    cluster.advance(4 * SLOWEST_LATENCY + 0.1)


def _draw_numbers(s: Scenario, count: int, lowest: int = 1) -> list[int]:
    """Return increasing proposal numbers, which may be close together or far apart."""
    span = s.random.choice([count, 30, 300, 100_000])
    return sorted(s.random.sample(range(lowest, lowest + span), count))


def _stall(s: Scenario, proposer: str) -> None:
    """Hold back a proposer's messages for longer than she would wait, if she had a timeout."""
    s.cluster.link(proposer, clog=True)
    s.wait(STALL)
    s.pause(*s.running(), seconds=LONG_PAUSE)
    s.wait(FAST_LATENCY)
    s.cluster.link(proposer, clog=False)


def _any_proposals(s: Scenario, *, is_last_slow: bool) -> None:
    """Other islanders propose in turn. All but the last may reach too few acceptors."""
    cluster = s.cluster
    cluster.start()
    s.crash(*PROPOSERS)
    first, second, third = s.others(among=ACCEPTORS)
    # For each proposer: the acceptor that replies too late, and those that its proposal reaches.
    # The second proposer misses the first proposal, and the third is told of both.
    plans = [(first, [first]), (first, [second]), (third, [s.random.choice(ACCEPTORS)])]
    for _ in range(s.random.randint(0, 2)):
        plans.append((s.random.choice(ACCEPTORS), s.random.sample(ACCEPTORS, 2)))
    plans[-1] = (plans[-1][0], list(ACCEPTORS))

    proposers = OTHER_PROPOSERS[: len(plans)]
    has_duplicates = s.draw(has_duplicates=(False, False, False, True))
    for proposer, (late, _) in zip(proposers, plans, strict=True):
        cluster.link(proposer, late, latency=SLOW_LATENCY)
        if has_duplicates:
            cluster.link(None, proposer, one_way=True, duplicate=1.0)

    numbers = _draw_numbers(s, len(plans))
    for proposer, n, (_, reached) in zip(proposers, numbers, plans, strict=True):
        is_slow = is_last_slow and proposer == proposers[-1]
        proposes = s.sends("Accept")
        cluster.send(proposer, proposer, s.message("Wish", n=n, value=s.random.choice(VALUES)))
        if is_slow and s.wait_until(s.sends("Prepare"), 1.0, may_time_out="a rule says why"):
            _stall(s, proposer)
        s.wait_until(proposes, 1.0, may_time_out="a rule says why")
        for accept in s.in_flight("Accept"):
            if accept.receiver not in reached:
                s.drop(accept)
        if is_slow:
            _stall(s, proposer)
        s.wait(1.0)


def all_at_once(s: Scenario) -> None:
    """Three proposers at nearly the same time; some messages take much longer than others."""
    kind = s.draw(kind=PROMISE_RUNS)
    if kind == "no prepare":
        _accept_without_prepare(s)
        return
    for proposer in PROPOSERS:
        for acceptor in ACCEPTORS:
            longest_latency = s.random.choice([0.01, 0.05, 0.2])
            s.cluster.link(proposer, acceptor, latency=(0.001, longest_latency))
    s.wait(1.5)
    if kind != "at once":
        _any_requests(s, s.random.choice(ACCEPTORS), pause=LONG_PAUSE if kind == "pauses" else 0.0)


def _any_requests(s: Scenario, acceptor: str, pause: float) -> None:
    """Later proposals reach an acceptor, roughly in the order of their numbers, with pauses."""
    requests = []
    for n in _draw_numbers(s, s.random.randint(2, 12), lowest=len(PROPOSERS) + 1):
        client = s.random.choice(OTHER_PROPOSERS)
        for _ in range(s.random.choice([1, 1, 2])):  # The network may duplicate it.
            requests.append((client, s.message("Prepare", n=n)))
        requests.append((client, s.message("Accept", n=n, value=s.random.choice(VALUES))))
    delays = [position + s.random.uniform(0, 7) for position in range(len(requests))]
    for position in sorted(range(len(requests)), key=delays.__getitem__):
        client, request = requests[position]
        s.call(client, acceptor, request, timeout=0.1)
        if seconds := s.random.choice([0.0, pause]):
            s.pause(*s.running(), seconds=seconds)


def _accept_without_prepare(s: Scenario) -> None:
    """Alpha misses Cho's Prepare, accepts her proposal, and only then hears from the others."""
    cluster = s.cluster
    cluster.link("ann", latency=SLOW_LATENCY)
    cluster.link("bob", latency=SLOW_LATENCY)
    cluster.link("cho", latency=FAST_LATENCY)
    cluster.link("cho", "alpha", loss=1.0)
    cluster.advance(1.5 * FAST_LATENCY)
    cluster.link("cho", "alpha", loss=0.0)
    cluster.advance(1.5)


def signs(past: Past) -> list[tuple[str, Any]]:
    """Return the proposers that have announced a value, each with that value, in order."""
    steps = (step for step in past.steps() if step.node not in ACCEPTORS)
    return [
        (step.node, step.after["chosen"])
        for step in steps
        if step.changed.get("chosen") is not None
    ]


def _first_promises(past: Past, proposer: str) -> list[Step]:
    """Return the steps in which a proposer first has a promise from one and from two acceptors."""
    steps: dict[str, Step] = {}
    for step in past.steps(proposer):
        if step.message and step.message.kind == "Promise":
            steps.setdefault(step.message.sender, step)
    return list(steps.values())[:2]


def _quote(value: Any) -> str:
    return f"“{value}”" if isinstance(value, str) else str(value)


only_what_is_chosen = Rule(
    "Only chosen values", "A sign shows a value that a majority has accepted in one proposal."
)


@only_what_is_chosen.on_send("Accepted")
def _note_last_acceptance(past: Past, reply: Envelope) -> None:
    """Count an acceptor that crashes as it replies, and whose attributes therefore show nothing."""
    accept = reply.cause
    if accept is not None and reply.step is not None and reply.step.interrupted:
        proposal = (accept["n"], repr(accept["value"]))
        past.memory.setdefault(proposal, set()).add(reply.sender)


@only_what_is_chosen.on_change("accepted_n", "chosen")
def _find_unchosen_value(past: Past, step: Step) -> Violation | None:
    # past.memory maps a proposal, as (number, repr of its value), to the acceptors that took it.
    node = step.node
    if node in ACCEPTORS:
        if step.after["accepted_n"]:
            proposal = (step.after["accepted_n"], repr(step.after["accepted_value"]))
            past.memory.setdefault(proposal, set()).add(node)
        return None

    value = step.after["chosen"]
    if value is None:
        return None
    groups = [group for (_, accepted), group in past.memory.items() if accepted == repr(value)]
    acceptors: set[str] = max(groups, key=len, default=set())
    if 2 * len(acceptors) > len(ACCEPTORS):
        return None

    lack = "no quorum has accepted it in one proposal" if groups else "no acceptor has accepted it"
    text = f"{node} puts up a sign that says {_quote(value)}, but {lack}"
    evidence = [
        cite(step, f"{node} puts up its sign", attribute="chosen"),
        *cite_stall(past, node, kind="Accept"),
    ]
    if any(proposal["value"] != value for proposal in past.sent(node, "Accept")):
        return Violation(
            text,
            [node],
            hint="Return the value that you proposed, which may not be the one that you wanted",
            diagnosis="other-value",
            evidence=evidence,
        )
    return Violation(
        text,
        [node],
        f"Propose it, and wait until a quorum has accepted it: {PROPOSE_CODE}",
        evidence=evidence,
    )


one_value = Rule("Agreement", "Only one value is chosen.")


@one_value.on_change("chosen")
def _two_values(past: Past, step: Step) -> Violation | None:
    node = step.node
    value = step.after["chosen"]
    if node in ACCEPTORS or value is None:
        return None
    first, chosen = signs(past)[0]
    if value == chosen:
        return None
    value = _quote(value)
    chosen = _quote(chosen)
    text = f"{first} puts up a sign that says {chosen}, and {node} puts up one that says {value}"
    evidence = [
        cite(step, f"{node} puts up a sign that says {value}", attribute="chosen"),
        *(cite(promise, describe_step(promise)) for promise in _first_promises(past, node)),
        past.cite(first, "chosen", f"{first} puts up a sign that says {chosen}"),
    ]
    return Violation(text, [node, first], _explain_proposal(past, node), evidence=evidence)


def _explain_proposal(past: Past, proposer: str) -> str:
    """Return a hint that is based on the promises that a proposer had when it proposed."""
    promises = [step.message for step in _first_promises(past, proposer) if step.message]
    reported_values = {
        promise["accepted_n"]: _quote(promise["accepted_value"])
        for promise in promises
        if promise["accepted_n"]
    }
    if len(promises) < 2:
        return (
            f"{proposer} has no promises from a quorum. What have the acceptors already accepted?"
        )
    if not reported_values:
        return (
            f"The first two promises to {proposer} reported no accepted value. What did the "
            "acceptors accept later?"
        )
    if len(reported_values) > 1:
        proposals_text = join_names(
            f"{value} (proposal {n})" for n, value in sorted(reported_values.items())
        )
        return (
            f"{proposer} was told about {proposals_text}. "
            "Which of these values may have been chosen?"
        )
    (value,) = reported_values.values()
    return (
        f"{proposer} was told that {value} had been accepted. It may have been chosen. "
        f"Which value did {proposer} propose?"
    )


right_proposal = Rule(
    "Ask first",
    "A proposer takes the value of the newest proposal that a quorum reports, or else its wish.",
)


def _wishes(past: Past) -> dict[str, tuple[int, str]]:
    """Return the number and the wish of each proposer, in the order of the numbers."""
    wishes = {wish.receiver: (wish["n"], wish["value"]) for wish in past.sent(kind="Wish")}
    return wishes or WISHES


def _value_after(promises: tuple[Envelope, ...], wish: str) -> str:
    newest = max(promises, key=lambda promise: promise["accepted_n"])
    return newest["accepted_value"] if newest["accepted_n"] else wish


def _check_proposal(past: Past, accept: Envelope) -> Violation | None:
    """Hold a proposal against the promises that its proposer had when she made it."""
    proposer = accept.sender
    n, wish = _wishes(past)[proposer]
    received = past.received(proposer, "Promise")
    promises = [promise for promise in received if (promise.delivered or 0) <= accept.time]
    allowed = [
        _value_after((first, second), wish)
        for first, second in combinations(promises, 2)
        if first.sender != second.sender
    ]
    if n == 1:  # No proposal can be older than this one.
        allowed.append(wish)
    if accept["n"] == n and accept["value"] in allowed:
        return None

    proposal = f"proposes {_quote(accept['value'])} with number {accept['n']}"
    hint = _explain_proposal(past, proposer)
    if accept["n"] != n:
        text = f"{proposer} has number {n} and wishes for {_quote(wish)}, but {proposal}"
    elif allowed:
        text = f"{proposer} {proposal}, but should propose {_quote(allowed[0])}"
    else:
        text = f"{proposer} {proposal} before she has promises from a quorum"
        hint = (
            "Promises can be slow, and can arrive twice. Without those of two acceptors, she "
            "cannot know what has been chosen"
        )
    if allowed and not any(promise["accepted_n"] for promise in promises):
        hint = f"{proposer} was told of no accepted value, and so is free to choose"
    evidence = [cite(accept, f"{proposer} {proposal}")]
    evidence += [cite(step, describe_step(step)) for step in _first_promises(past, proposer)]
    return Violation(text, [proposer], hint, evidence=evidence)


@right_proposal.on_send("Accept")
def _find_wrong_proposal(past: Past, accept: Envelope) -> Violation | None:
    if accept.sender not in OTHER_PROPOSERS:
        return None
    return _check_proposal(past, accept)


# The story waits for the end, because two different signs show better what a wrong proposal does.
@right_proposal.on_end
def _find_wrong_proposal_in_story(past: Past) -> Violation | None:
    for accept in past.sent(kind="Accept"):
        if accept.sender in _wishes(past) and (violation := _check_proposal(past, accept)):
            return violation
    return None


promises_kept = Rule(
    "Promises", "An acceptor refuses every number below one that it has promised or accepted."
)


@promises_kept.on_change("accepted_n")
def _broken_promise(past: Past, step: Step) -> Violation | None:
    highest_promised = max((promise["n"] for promise in past.sent(step.node, "Promise")), default=0)
    number = step.after["accepted_n"] or 0
    if 0 < number < highest_promised:
        text = (
            f"{step.node} had promised number {highest_promised}, "
            f"and then accepted proposal {number}"
        )
        return Violation(
            text,
            [step.node],
            "Does `accept` compare the number with the highest one that you have promised?",
            evidence=[
                cite(step, f"{step.node} accepts proposal {number}", attribute="accepted_n"),
                *(
                    cite(promise, f"{step.node} promises number {highest_promised}")
                    for promise in past.sent(step.node, "Promise")
                    if promise["n"] == highest_promised
                ),
            ],
        )
    return None


@promises_kept.on_send("Promise")
def _outdated_promise(past: Past, promise: Envelope) -> Violation | None:
    acceptor = promise.sender
    for kind, verb in (("Promise", "promised"), ("Accepted", "accepted")):
        for earlier in past.sent(acceptor, kind):
            if earlier["n"] > promise["n"]:
                return Violation(
                    f"{acceptor} had {verb} number {earlier['n']}, and then promised number "
                    f"{promise['n']}",
                    [acceptor],
                    "Both promising and accepting a number rule out all lower ones",
                    evidence=[
                        cite(promise, f"{acceptor} promises number {promise['n']}"),
                        cite(earlier, f"{acceptor} has {verb} number {earlier['n']}"),
                    ],
                )
    return None


highest_succeeds = Rule("Progress", "The proposer with the highest number succeeds.", "liveness")


@highest_succeeds.on_end
def _no_sign(past: Past) -> Violation | None:
    *_, proposer = _wishes(past)
    if proposer in dict(signs(past)):
        return None
    evidence = cite_stall(past, proposer)
    # Whether an acceptor may stay silent depends on what it has promised.
    evidence += [
        cite(promise, f"{promise.sender} promises number {promise['n']}")
        for fact in evidence[:1]
        for promise in past.sent(fact.node, "Promise")[-1:]
    ]
    return Violation(
        f"at the end, {proposer} has put up no sign, although her proposal number is the highest",
        [proposer],
        _explain_stall(past, proposer),
        evidence=evidence,
    )


def _explain_stall(past: Past, proposer: str) -> str:
    """Return a hint at what stopped the proposer with the highest number."""
    prepares = past.sent(proposer, "Prepare")
    accepts = past.sent(proposer, "Accept")
    if not prepares:
        return "Ask first: await self.majority(Prepare(n=n), Promise)"
    number = prepares[0]["n"]
    if accepts and accepts[0]["n"] != number:
        return (
            f"{proposer} sent Prepare with number {number}, and then proposed with number "
            f"{accepts[0]['n']}: use the same number for both"
        )

    request_kind = "Accept" if accepts else "Prepare"
    reply_kind = "Accepted" if accepts else "Promise"
    replied = {reply.sender for reply in past.sent(kind=reply_kind) if reply["n"] == number}
    if len(replied) < 2:
        return (
            f"No quorum has replied with {reply_kind} to her {request_kind} with number {number}. "
            "An acceptor should reject only lower numbers"
        )
    if accepts:
        return "A majority has accepted. Does `propose` return the value?"
    return f"A majority has promised. Now propose: {PROPOSE_CODE}"


right_replies = Rule(
    "Replies",
    "An acceptor promises exactly the higher numbers, and refuses only lower proposals.",
    "liveness",
)


class _Request(NamedTuple):
    """A request, with the state in which a correct acceptor would receive it."""

    message: Envelope
    is_due: bool  # whether that acceptor would reply
    promised: int
    accepted: tuple[int, str | None]
    steps: list[Step]  # in which it receives this request, and the last one that was due

    @property
    def reply_kind(self) -> str:
        return "Promise" if self.message.kind == "Prepare" else "Accepted"

    def lacks_reply(self, past: Past) -> bool:
        replies = past.sent(self.message.receiver, self.reply_kind, to=self.message.sender)
        return self.is_due and all(reply["n"] != self.message["n"] for reply in replies)

    def violation(self, mistake: str) -> Violation:
        acceptor = self.message.receiver
        text = f"{acceptor}'s highest number so far is {self.promised}, but it {mistake}"
        evidence = [cite(step, describe_step(step)) for step in self.steps]
        return Violation(text, [acceptor], evidence=evidence)


def _requests(past: Past, acceptor: str) -> Iterator[_Request]:
    promised = 0
    accepted = (0, None)
    earlier: list[Step] = []
    for step in past.steps(acceptor):
        message = step.message
        if message is None or message.kind not in ("Prepare", "Accept"):
            continue
        is_due = message["n"] > promised or (message.kind, message["n"]) == ("Accept", promised)
        yield _Request(
            message, is_due=is_due, promised=promised, accepted=accepted, steps=[step, *earlier]
        )
        if is_due:
            promised = message["n"]
            earlier = [step]
            if message.kind == "Accept":
                accepted = (message["n"], message["value"])


@right_replies.on_send()
def _find_wrong_reply(past: Past, reply: Envelope) -> Violation | None:
    if reply.sender not in ACCEPTORS:
        return None
    for request in _requests(past, reply.sender):
        if request.message is not reply.cause:
            if request.lacks_reply(past):
                return None  # That is the first mistake, and the end of the run reports it.
            continue
        if not request.is_due:
            return request.violation(
                f"replies with {reply.kind} to {request.message.kind} number "
                f"{request.message['n']}, instead of ignoring it"
            )
        if reply.kind == "Promise":
            reported = (reply["accepted_n"], reply["accepted_value"])
            if reported != request.accepted:
                return request.violation(
                    f"reports {reported} as its last accepted proposal, instead of "
                    f"{request.accepted}"
                )
    return None


@right_replies.on_end
def _find_missing_reply(past: Past) -> Violation | None:
    for acceptor in ACCEPTORS:
        for request in _requests(past, acceptor):
            message = request.message
            if request.lacks_reply(past):
                return request.violation(
                    f"does not reply with {request.reply_kind} to {message.kind} number "
                    f"{message['n']}"
                )
    return None


def report_signs(trace: Trace) -> str:
    announcements = signs(Past.of(trace))
    *others, last = [proposer for proposer, _ in announcements]
    _, value = announcements[0]
    return f"{', '.join(others)} and {last} all put up the same sign: {value}."


def report_promises(trace: Trace) -> str:
    return (
        f"In {len(PROMISE_RUNS)} runs with slow messages, no two signs differed. Every promise "
        "was kept, and no request was refused without need."
    )


STEPS = (
    StepCheck(
        "ask first",
        ("Asking",),
        Part(
            "ask first",
            "What was chosen stays chosen",
            points=1,
            scenario=one_by_one,
            rules=(only_what_is_chosen, one_value, highest_succeeds, right_proposal),
            roles=dict.fromkeys(ACCEPTORS, "Reporting")
            | dict.fromkeys((*PROPOSERS, *OTHER_PROPOSERS), "Asking"),
        ),
        report_signs,
        seeds=range(len(STORIES)),
        # without the latencies the proposers overlap, and these acceptors make no promises yet
        shrinking=0,
        protocol="paxos",
    ),
    StepCheck(
        "keep a promise",
        ("Faithful",),
        Part(
            "promise",
            "One value, however slow the messages are",
            points=1,
            scenario=all_at_once,
            rules=(promises_kept, one_value, highest_succeeds, right_replies),
            roles=dict.fromkeys(ACCEPTORS, "Faithful") | dict.fromkeys(PROPOSERS, "Asking"),
        ),
        report_promises,
        seeds=range(len(PROMISE_RUNS)),
        repairs=Repair("two signs", replaces={"Reporting": "Faithful"}, outcome=describe_clerks),
        protocol="paxos",
    ),
)
