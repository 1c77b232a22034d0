"""The properties of Tendermint, and the invariants on which their proof rests (Buchman, Kwon and
Milosevic 2018, sections II and IV).

They are judged from the signed messages that a node has sent and received, also inside other
messages, and from its attribute `decision`. They apply to correct nodes: those without a twin that
have a `decision` or were sent `Start`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from labkit.check import Envelope, Finding, Past, Rule, Step
from labkit.engine.values import messages_in

KINDS = ("Proposal", "Prevote", "Precommit")
SENDING = 0.1  # seconds for which a node may count a vote of its own that it has yet to send


class Statement(NamedTuple):
    """What a signed message says."""

    kind: str
    round: int
    value: str | None

    def __str__(self) -> str:
        value = "nil" if self.value is None else repr(self.value)
        return f"a {self.kind.lower()} for {value} in round {self.round}"


Signers = dict[Statement, set[str]]


class MessageLogs:
    """What each node in `past` knows. genuine, forged: by node and statement, the signers with
    valid and with invalid signatures.

    signed: by node, its own statements. new: those of the current step. unsigned: one that it did
    not sign properly.
    """

    def __init__(self, past: Past):
        self.members = [node for node in past.nodes if node not in past.trace.joined]
        self.quorum = len(self.members) - (len(self.members) - 1) // 3
        self.genuine: dict[str, Signers] = defaultdict(lambda: defaultdict(set))
        self.forged: dict[str, Signers] = defaultdict(lambda: defaultdict(set))
        self.signed: dict[str, list[Statement]] = defaultdict(list)
        self.new: list[Statement] = []
        self.unsigned: Statement | None = None
        self._step: Step | None = None
        self._parsed: dict[Any, list[tuple[Statement, str, bool]]] = {}

    def read(self, past: Past, step: Step) -> None:
        """Update the logs with the current `step` of `past`, unless that has been done.

        What a node sends to itself is no evidence: otherwise it could unpack votes that reached it
        in a disguise, which no pattern withholds.
        """
        if step is self._step:
            return
        self._step = step
        self.new = []
        self.unsigned = None
        node = step.node
        if step.message is not None and step.message.sender != node:
            for said, signer, genuine in self._parse(past, step.message):
                (self.genuine if genuine else self.forged)[node][said].add(signer)
        for envelope in step.sent:
            for said, signer, genuine in self._parse(past, envelope):
                if not genuine and signer not in self.forged[node][said]:
                    self.unsigned = said
                elif genuine and signer == node and said not in self.signed[node]:
                    self.genuine[node][said].add(node)
                    self.signed[node].append(said)
                    self.new.append(said)
        if (self.new or self.unsigned) and not is_correct(past, node):
            self.new = []
            self.unsigned = None

    def _parse(self, past: Past, envelope: Envelope) -> list[tuple[Statement, str, bool]]:
        try:
            if envelope.message not in self._parsed:
                self._parsed[envelope.message] = list(_statements(past, envelope))
            return self._parsed[envelope.message]
        except TypeError:  # it holds a list, so it cannot be a key
            return list(_statements(past, envelope))

    def has_quorum(self, node: str, said: Statement) -> bool:
        """Whether `node` holds a quorum of valid signatures on the statement `said`."""
        return len(self.genuine[node].get(said, ())) >= self.quorum

    def lacks_only_own(self, node: str, said: Statement) -> bool:
        """Whether a vote of `node` would complete the quorum for `said`, and it has sent none for
        that step.
        """
        voted = any(own[:2] == said[:2] for own in self.signed[node])
        return not voted and len(self.genuine[node].get(said, ())) == self.quorum - 1


def _statements(past: Past, envelope: Envelope) -> Iterator[tuple[Statement, str, bool]]:
    for fields in messages_in(dict(envelope.fields)):
        kind = fields["$"]
        round = fields.get("round")
        value = fields.get("value")
        if kind in KINDS and isinstance(round, int) and isinstance(value, str | None):
            yield Statement(kind, round, value), str(fields.get("signer")), past.verify(fields)


def _logs(past: Past, step: Step | None = None) -> MessageLogs:
    logs: MessageLogs = past.shared.get("tendermint") or past.shared.setdefault(
        "tendermint", MessageLogs(past)
    )
    if step is not None:
        logs.read(past, step)
    return logs


def _inputs(past: Past, node: str) -> list[Any]:
    return [
        call.request["value"] for call in past.calls if call.node == node and call.kind == "Start"
    ]


def is_correct(past: Past, node: str) -> bool:
    """Whether `node` is a validator in `past` that must follow the protocol."""
    return node not in past.byzantine and (
        "decision" in past.state[node] or bool(_inputs(past, node))
    )


agreement = Rule(
    "Agreement", "No two correct nodes decide different values, and a decision never changes."
)


@agreement.on_change("decision")
def _disagree(past: Past, step: Step) -> Finding | None:
    node = step.node
    before = step.before["decision"]
    value = step.after["decision"]
    if node in past.byzantine or before == value:
        return None
    if before is not None:
        return Finding(
            f"{node} had decided {before!r}, and changed that to {value!r}",
            [node],
            diagnosis="changed",
        )
    other, first = past.memory.setdefault("first", (node, value))
    if first != value and other not in past.byzantine:
        return Finding(f"{other} decided {first!r}, and {node} decided {value!r}", [other, node])
    return None


no_equivocation = Rule(
    "No equivocation",
    "A correct node signs what it says: at most one proposal, prevote and precommit in each round.",
)


@no_equivocation.on_step
def _equivocates(past: Past, step: Step) -> Finding | None:
    logs = _logs(past, step)
    node = step.node
    if logs.unsigned:
        hint = "self.sign(msg) returns a signed copy. Send that copy unchanged"
        return Finding(
            f"{node} sent {logs.unsigned} without a valid signature", [node], hint, "unsigned"
        )
    for said in logs.new:
        first = next(other for other in logs.signed[node] if other[:2] == said[:2])
        if first != said:
            hint = f"What records that {node} has already taken this step in this round?"
            return Finding(f"{node} signed {first}, and then {said}", [node], hint, "twice")
    return None


def validity(valid: Callable[[str], bool]) -> Rule:
    """The rule that correct nodes invent no values, and prevote only for those that `valid`
    accepts.
    """
    rule = Rule(
        "Validity",
        "A correct node proposes its own value or one it has heard of, and prevotes only for "
        "valid ones.",
    )

    @rule.on_step
    def _invalid(past: Past, step: Step) -> Finding | None:
        logs = _logs(past, step)
        node = step.node
        for said in logs.new:
            if said.kind == "Prevote" and said.value is not None and not valid(said.value):
                hint = "A Byzantine proposer can sign any value. Who tests it?"
                return Finding(
                    f"{node} signed {said}, but that value is not valid", [node], hint, "invalid"
                )
            if said.kind == "Proposal" and said.value not in _inputs(past, node):
                known = [other for other, signers in logs.genuine[node].items() if signers - {node}]
                if not any(other.value == said.value for other in known):
                    text = (
                        f"{node} signed {said}, which is neither its own value nor one that it "
                        "has heard of"
                    )
                    return Finding(text, [node], diagnosis="invented")
        return None

    @rule.on_change("decision")
    def _nobodys(past: Past, step: Step) -> Finding | None:
        """A twin runs the same program, so it invents a value only if a correct node would."""
        if (value := step.after["decision"]) is None or step.node in past.byzantine:
            return None
        logs = _logs(past, step)
        for node in past.nodes:
            if value in (_inputs(past, node) or [said.value for said in logs.signed[node]]):
                return None
        return Finding(
            f"{step.node} decided {value!r}, which is no node's own value",
            [step.node],
            "",
            "invented",
        )

    return rule


justified = Rule(
    "Justified steps",
    "A correct node prevotes for a value only if the round's proposer has proposed it, "
    "precommits it only after a quorum of prevotes for it in that round, and decides it only "
    "after a quorum of precommits for it in one round.",
)


@justified.on_step
def _unjustified(past: Past, step: Step) -> Finding | None:
    logs = _logs(past, step)
    node = step.node
    for said in logs.new:
        if (
            said.kind == "Prevote"
            and said.value is not None
            and (found := _not_proposed(logs, node, said))
        ):
            return found
        needed = said._replace(kind="Prevote")
        if (
            said.kind == "Precommit"
            and said.value is not None
            and not logs.has_quorum(node, needed)
        ):
            return _unless_sent_soon(
                past, node, [needed], _no_quorum(logs, node, f"signed {said}", needed)
            )
    if (value := step.changed.get("decision")) is None or node in past.byzantine:
        return None
    known = [said for said in (*logs.genuine[node], *logs.forged[node]) if said.kind == "Precommit"]
    candidates = [said for said in known if said.value == value] or [
        Statement("Precommit", 0, str(value))
    ]
    if any(logs.has_quorum(node, said) for said in candidates):
        return None
    claimed = {said: len(logs.genuine[node][said] | logs.forged[node][said]) for said in candidates}
    best = max(candidates, key=lambda said: (logs.lacks_only_own(node, said), claimed[said]))
    return _unless_sent_soon(
        past, node, candidates, _no_quorum(logs, node, f"decided {value!r}", best)
    )


def _unless_sent_soon(
    past: Past, node: str, votes: list[Statement], finding: Finding
) -> Finding | None:
    """A node that sends in batches may complete a quorum with its own vote, any of `votes`, before
    the checks have seen that vote.
    """
    logs = _logs(past)
    awaited = {vote for vote in votes if logs.lacks_only_own(node, vote)}
    if not awaited:
        return finding
    past.after(SENDING, lambda: finding if awaited.isdisjoint(logs.signed[node]) else None)
    return None


def _not_proposed(logs: MessageLogs, node: str, vote: Statement) -> Finding | None:
    proposal = vote._replace(kind="Proposal")
    proposer = logs.members[vote.round % len(logs.members)]
    if proposer in logs.genuine[node][proposal]:
        return None
    text = (
        f"{node} signed {vote}, but has no such proposal from {proposer}, the proposer of that "
        "round"
    )
    if proposer in logs.forged[node][proposal]:
        hint = (
            f"It received one in {proposer}'s name, with a forged signature. Is every proposal "
            "verified?"
        )
        return Finding(text, [node, proposer], hint, "unverified")
    if others := sorted(logs.genuine[node][proposal]):
        hint = f"It received one that {others[0]} signed. Do you check whose turn it is?"
        return Finding(text, [node, others[0]], hint, "not-the-proposer")
    return Finding(
        text,
        [node, proposer],
        "Which proposal did it vote for, and of which round?",
        "not-proposed",
    )


def _no_quorum(logs: MessageLogs, node: str, did: str, needed: Statement) -> Finding:
    known = logs.genuine[node]
    votes = f"{needed.kind.lower()}s"
    signers = known[needed]
    forged = logs.forged[node][needed] - known[needed]
    have = (
        f"it has {needed} only from {', '.join(sorted(signers))}"
        if signers
        else f"it has no {votes} for that value"
    )
    text = f"{node} {did}, but {have}, and a quorum is {logs.quorum} of {len(logs.members)}"
    if len(signers | forged) >= logs.quorum:
        hint = (
            f"It also received forged {votes} in the name of {', '.join(sorted(forged))}. Is "
            "every vote verified?"
        )
        return Finding(text, [node], hint, "unverified")
    anywhere = {
        one
        for said, some in known.items()
        if said._replace(round=needed.round) == needed
        for one in some
    }
    if len(anywhere) >= logs.quorum:
        hint = (
            f"It would have a quorum with the {votes} of other rounds. Do you count each round "
            "separately?"
        )
        return Finding(text, [node], hint, "other-rounds")
    hint = (
        "How many votes do you require? Do you count each signer once, and only for this kind, "
        "round and value?"
    )
    return Finding(text, [node], hint, "too-few")


lock_rule = Rule(
    "Lock rule",
    "A correct node that has precommitted a value prevotes for another one in a later round only "
    "if it has a quorum of prevotes for that other value, from the round of its precommit or "
    "later.",
)


@lock_rule.on_step
def _breaks_lock(past: Past, step: Step) -> Finding | None:
    logs = _logs(past, step)
    node = step.node
    votes = [said for said in logs.signed[node] if said.value is not None] if logs.new else []
    for lock in (said for said in reversed(votes) if said.kind == "Precommit"):
        for vote in (said for said in votes if said.kind == "Prevote" and said.round > lock.round):
            if vote.value == lock.value or not (vote in logs.new or lock in logs.new):
                continue
            quorums = [
                said.round
                for said in logs.genuine[node]
                if logs.has_quorum(node, said)
                and said == vote._replace(round=said.round)
                and said.round <= vote.round
            ]
            if max(quorums, default=-1) >= lock.round:
                continue
            text = f"{node} signed {lock} and {vote}"
            if lock in logs.new:
                return Finding(
                    text, [node], "It precommitted in a round that it had already left", "went-back"
                )
            why = f"Another node may have decided {lock.value!r} in round {lock.round}"
            if quorums:
                hint = (
                    f"{why}. The quorum of prevotes for {vote.value!r} is from round "
                    f"{max(quorums)}, before the lock"
                )
                return Finding(text, [node], hint, "older-quorum")
            hint = (
                f"{why}. {node} has no quorum of prevotes for {vote.value!r}, so what released "
                "its lock?"
            )
            return Finding(text, [node], hint, "no-quorum")
    return None


def termination(within: float) -> Rule:
    """The rule that every correct node has decided if the run ends `within` seconds or more after
    the network's last fault.

    A Byzantine node cannot postpone that by crashing.
    """
    rule = Rule(
        "Termination",
        f"Once the network is timely, every correct node decides within {within:g} s.",
        "liveness",
    )

    @rule.on_step
    def _read(past: Past, step: Step) -> None:
        _logs(past, step)

    @rule.on_end
    def _undecided(past: Past) -> Finding | None:
        since = max(
            (
                event.time
                for event in past.faults
                if event.node not in past.byzantine or event.kind != "crash"
            ),
            default=0.0,
        )
        correct = [node for node in past.up if is_correct(past, node)]
        node = next((node for node in correct if past.state[node]["decision"] is None), None)
        if node is None or past.period.since is None or past.now - since < within:
            return None
        text = f"{node} has not decided after {within:g} s of a timely network"
        return _left_behind(past, correct) or Finding(
            text, [node], *_why_undecided(_logs(past), node, correct)
        )

    return rule


def _left_behind(past: Past, correct: list[str]) -> Finding | None:
    logs = _logs(past)
    faulty = len(logs.members) - logs.quorum
    for node in (
        node for node in correct if past.state[node]["decision"] is None and logs.signed[node]
    ):
        own = max(said.round for said in logs.signed[node])
        rounds = [
            said.round for said, signers in logs.genuine[node].items() if len(signers) > faulty
        ]
        if (ahead := max(rounds, default=0)) > own + 2:
            text = (
                f"{node} has not decided in time. It last voted in round {own}, but others have "
                f"reached {ahead}"
            )
            return Finding(
                text,
                [node],
                "It has their votes. Which rule lets it skip the rounds in between?",
                "behind",
            )
    return None


progress = Rule(
    "Progress",
    "If no message is delayed and no node is locked, the first round with a correct proposer "
    "decides.",
    "liveness",
)


@progress.on_end
def _wasted_round(past: Past) -> Finding | None:
    """Without this rule, a program could sit out the rounds in which a test attacks it, and would
    need no lock.
    """
    logs = _logs(past)
    correct = [node for node in past.nodes if is_correct(past, node)]
    if any(event.kind != "add" for event in past.faults) or all(
        past.state[id]["decision"] is None for id in correct
    ):
        return None
    first, proposer = next(
        (round, node) for round, node in enumerate(logs.members) if node in correct
    )
    for node in correct:
        for said in (
            said
            for said in logs.signed[node]
            if said.kind == "Precommit" and said.value is not None
        ):
            if said.round < first or (
                said.round == first and any(logs.has_quorum(id, said) for id in correct)
            ):
                return None
    text = (
        f"round {first} decides nothing, although its proposer {proposer} is correct and no "
        "message is delayed"
    )
    hint = (
        "Does a node skip that round, or vote nil in it? Is a timeout too short, or set too early?"
    )
    return Finding(text, [proposer], hint, "wasted-round")


def _why_undecided(logs: MessageLogs, node: str, correct: list[str]) -> tuple[str, str]:
    """A hint and a diagnosis."""
    if not logs.signed[node]:
        return (
            f"{node} has signed nothing. What does it do after Start, and if no proposal arrives?",
            "silent",
        )
    last = logs.signed[node][-1]
    for other in correct:
        for said, signers in logs.genuine[other].items():
            if said.round < 2 * len(logs.members) and (
                missing := sorted(signers - logs.genuine[node][said])
            ):
                return (
                    f"{other} has {said} from {missing[0]}, which never reached {node}. Who "
                    "forwards it?",
                    "gossip",
                )
    if last.round < 2 * len(logs.members):
        return (
            f"The last thing that it signed is {last}. Which rule or timeout should apply next?",
            "stuck",
        )
    if len({said.round for said in logs.signed[node]}) * 2 < last.round or not any(
        said.kind == "Precommit" for said in logs.signed[node][-9:]
    ):
        return (
            f"It has reached round {last.round} without finishing the rounds. What makes it leave "
            "one?",
            "hurried",
        )
    hint = (
        f"It has reached round {last.round}. What do the proposers propose, and may a locked node "
        "prevote for that?"
    )
    return hint, "endless-rounds"
