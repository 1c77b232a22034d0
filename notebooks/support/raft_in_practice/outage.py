"""Cloudflare's outage of 2 November 2020: one broken link, and a cluster without a leader.

Plain Raft stands in for etcd. The real etcd ignores candidates while it hears from a leader, and so
survives a clean cut (Jensen, Howard and Mortier, 2021).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from labkit import Cluster, Fault, Node, on
from labkit.authoring import Attempt, Challenge, Goal, Highlight, Loss, Move, Parameter
from labkit.protocols.raft import RaftLog, RaftWithPreVote
from labkit.protocols.sessions import Done, Put, Refused
from labkit.view.director import (
    Element,
    Focus,
    Gauge,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
)

# With random timeouts, node2 would soon win an election and end the trouble, so its timeout is
# long. node1 stands twice as often as node3, whose term is therefore always out of date.
ELECTION_TIMEOUTS = {"node1": 0.9, "node2": 12.0, "node3": 2.0}
SERVERS = tuple(ELECTION_TIMEOUTS)
FIRST_TIMEOUT = 0.1  # makes node3 the first leader
LATENCY = 0.05
REPORT_SECONDS = 0.5  # between two reports of the primary's health
START_TIME = 1.4  # a report has just been stored, and no message covers a link
HASTY_WAIT = 3

ORIGINAL = "original"
REPLAYED = "replayed"
PRE_VOTE = "pre-vote"
NEEDLESSLY_REPLACED = "healthy, but replaced"
REPLACED_LATE = "replaced after {} s"

# The replayed day. The switch fails for six seconds, and later the primary really fails.
CUT_TIME = 1.65
REPLAY_START_TIME = 4.9  # after the elections that the first goal has shown, before any promotion
SWITCH_SECONDS = 6.0
FIRST_REPLAYED_TERM = 5  # from here on, failed elections only repeat those of the first goal
# By now, so many reports are stored that a still draws only the messages of its captions.
FAILURE_TIME = 15.0
RECOVERY_SECONDS = 12.0


# --- The model


class PlainRaft(RaftLog):
    """A Raft server with a fixed election timeout."""

    ELECTION_TIMEOUT = (0.7, 2.0)  # only pre-vote reads these bounds
    HEARTBEAT = 0.5

    @property
    def peers(self):
        return tuple(id for id in SERVERS if id != self.id)

    def broadcast(self, msg):
        for peer in self.peers:  # not to the database
            self.send(peer, msg)

    def election_timeout(self):
        if self.id == "node3" and self.now == 0:
            return FIRST_TIMEOUT
        return ELECTION_TIMEOUTS[self.id]


class WithPreVote(PlainRaft, RaftWithPreVote):
    """A server that asks the others before it begins a new term."""

    def has_leader(self):
        return self.term > 0 and super().has_leader()  # nobody waits before the first election


class Database(Node):
    """A database cluster with its manager, which replaces a primary whose reports stop."""

    WAIT = HASTY_WAIT
    FAILS_AT: float | None = None

    def start(self):
        self.wait = self.WAIT
        self.primary = "healthy"
        self.promoted = False
        self.silence = 0.0  # for how long no report has been stored
        self._serial = 0
        self._is_answered = True
        self.report_timer = self.every(REPORT_SECONDS, self.report)
        if self.FAILS_AT is not None:
            self.after(self.FAILS_AT, self.fail)

    def report(self):
        if not self._is_answered:
            self.silence += REPORT_SECONDS
        if self.silence >= self.wait:
            self.promoted = True
            self.report_timer.cancel()
            return
        self._is_answered = False
        if self.primary == "healthy":
            self._serial += 1
            self.broadcast(Put(key="primary", value="healthy", serial=self._serial))

    def fail(self):
        self.primary = "failed"

    @on(Done)
    def stored(self, msg, sender):
        self._is_answered = True
        self.silence = 0.0

    @on(Refused)
    def refused(self, msg, sender):
        pass  # The leader, if there is one, has the same report.


def cloudflare(wait: int, variant: str) -> Cluster:
    """Return a healthy cluster that node3 leads. The replayed `variant` is further on."""

    class ConfiguredDatabase(Database):
        WAIT = wait
        FAILS_AT = FAILURE_TIME if variant == REPLAYED else None

    server = WithPreVote if variant == PRE_VOTE else PlainRaft
    nodes = {**dict.fromkeys(SERVERS, server), "database": ConfiguredDatabase}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    if variant == REPLAYED:
        cut = Fault(CUT_TIME, "link", "node1", "node3", cut=True)
        cluster.inject([cut, Fault(CUT_TIME + SWITCH_SECONDS, "heal")])
    cluster.run(REPLAY_START_TIME if variant == REPLAYED else START_TIME)
    return cluster


# --- Cause it


def _faults(moves: Sequence[Move]) -> set[frozenset[str]]:
    """Return each server that was crashed, and the ends of each link that was cut."""
    faults = [move for move in moves if move.verb == "crash" or move.options.get("cut")]
    return {frozenset(move.args) for move in faults}


def _broken_rule(moves: Sequence[Move]) -> str | None:
    faults = _faults(moves)
    if any("database" in fault for fault in faults):
        return (
            "That cuts a link of the database. Its links were fine: the fault was between servers."
        )
    if len(faults) > 1:
        return "That is a second fault. One was enough: one crash, or one link."
    return None


def _is_healthy_primary_replaced(cluster: Cluster) -> bool:
    database = cluster.nodes["database"]
    return bool(database.promoted and database.primary == "healthy")


def needless_promotion(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if not _is_healthy_primary_replaced(cluster) or _broken_rule(moves):
        return None
    return (
        "A majority could talk all along, but node1's elections left plain Raft without a leader. "
        "So a healthy primary was replaced, and the replicas are gone for hours."
    )


def _before_the_fault(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if moves or cluster.now > START_TIME:
        return None
    return "node3 leads, and stores the primary's reports."


def _has_raft_coped(cluster: Cluster, moves: Sequence[Move]) -> bool:
    last_move_time = moves[-1].time if moves else START_TIME
    is_reporting = cluster.nodes["database"].silence == 0
    is_settled = is_reporting and cluster.now > last_move_time + HASTY_WAIT
    return is_settled or _broken_rule(moves) is not None


def _has_asked_for_votes(cluster: Cluster, server: str) -> bool:
    sends = cluster.trace.select("send", node=server)
    return any(type(send.data).__name__ in ("RequestVote", "RequestPreVote") for send in sends)


def _why_raft_works(cluster: Cluster, moves: Sequence[Move], variant: str) -> Loss:
    faults = _faults(moves)
    if broken_rule := _broken_rule(moves):
        reason = broken_rule
    elif not faults:
        reason = "Nothing has failed, and every report has been stored."
    elif not cluster.up("node3"):
        reason = "The other two elected a new leader in time. Raft is made for a clean crash."
    elif not all(map(cluster.up, SERVERS)):
        reason = "node3 still has a majority, and a server that is down disturbs nobody."
    elif not _has_asked_for_votes(cluster, "node1"):
        reason = "node1, the quickest to call an election, still hears the leader's heartbeats."
    elif variant == PRE_VOTE:
        reason = "node2 still hears the leader, and refuses node1's pre-vote. No new term begins."
    else:
        reason = "node1 deposed the leader, but one was elected again before the manager gave up."
    return Loss(reason, rewind_to=START_TIME)


def _cut_node1_from_the_leader(attempt: Attempt) -> None:
    attempt.say("Cut only the link between node1 and the leader.")
    attempt.link("node1", "node3", cut=True)
    attempt.finish()


# --- Prevent it


def day_survived(cluster: Cluster) -> str | None:
    database = cluster.nodes["database"]
    if not database.promoted or database.primary == "healthy":
        return None
    return (
        "The manager sat out the faulty switch, and still replaced a primary that had failed. "
        f"The price: every real failure now lasts {database.wait} s."
    )


def _before_the_day(cluster: Cluster) -> str | None:
    if cluster.now > REPLAY_START_TIME:
        return None
    return "The switch is failing, and Raft has no leader. Choose the manager's wait, and continue."


def _is_day_lost(cluster: Cluster) -> bool:
    return _is_healthy_primary_replaced(cluster) or cluster.now > FAILURE_TIME + RECOVERY_SECONDS


def _why_day_is_lost(cluster: Cluster, wait: int) -> str:
    if _is_healthy_primary_replaced(cluster):
        return f"No report was stored for {wait} s, so the manager replaced a healthy primary."
    return (
        f"The faulty switch did no harm. But the primary really failed {RECOVERY_SECONDS:g} s "
        "ago, and the manager is still waiting."
    )


def _wait_longer(attempt: Attempt) -> None:
    attempt.set("wait", 10)
    attempt.say("Let the manager wait for 10 s. The link between node1 and node3 fails for 6 s.")
    attempt.finish()


# --- The picture


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node in SERVERS:
        colour = {"leader": "blue", "candidate": "amber"}.get(state["role"])
        return state["role"], colour
    if state["promoted"]:
        return ("overloaded", "red") if state["primary"] == "healthy" else ("recovered", "green")
    return ("serving", "green") if state["primary"] == "healthy" else ("unavailable", "red")


def _draw_primary(state: Mapping[str, Any]) -> Item:
    is_healthy = state["primary"] == "healthy"
    if not state["promoted"]:
        return Item(state["primary"], colour="green" if is_healthy else "red")
    return Item(NEEDLESSLY_REPLACED if is_healthy else REPLACED_LATE.format(state["wait"]))


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node in SERVERS:
        return []
    if state["promoted"] and state["primary"] == "healthy":
        replicas = Item("being rebuilt", colour="red")
    else:
        replicas = Item("serving reads", colour="green")
    return [
        Gauge(round(state["silence"], 2), state["wait"], "no report for", unit="s", colour="amber"),
        Records([_draw_primary(state)], title="primary", stacked=True, capacity=1),
        Records([replicas], title="replicas", stacked=True, capacity=1),
    ]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name == "RequestVote":
        return Tag(f"term {flight.message['term']}?", colour="amber")
    if flight.name == "RequestPreVote":
        return Tag("pre-vote?", colour="amber")
    if flight.name == "Appended" and not flight.message["success"]:
        return Tag(f"no: term {flight.message['term']}")
    return Tag("stored", colour="green") if flight.name == "Done" else None


def _caption_role(step: NarratedStep) -> str | None:
    if step.changed["role"] == "leader":
        return f"{step.node} is elected: reports are stored again."
    if step.before["role"] == "leader":
        return f"{step.node} learns of a higher term from {step.sender}, and steps down."
    if step.changed["role"] == "candidate" and step.changed.get("term", 0) < FIRST_REPLAYED_TERM:
        return f"{step.node} hears no leader, and calls an election."
    return None


def _caption_vote(step: NarratedStep) -> str | None:
    if step.node != "node2" or any(reply.message.get("granted") for reply in step.sent):
        return None
    if step.message["term"] >= FIRST_REPLAYED_TERM:
        return None
    if "term" in step.changed:
        return f"{step.node} takes {step.sender}'s higher term, but refuses its outdated log."
    return f"{step.node} refuses {step.sender}'s outdated term."


def _caption_pre_vote(step: NarratedStep) -> str | None:
    if any(reply.message.get("granted") for reply in step.sent):
        return None
    return f"{step.node} refuses {step.sender}'s pre-vote, and keeps its term."


def _caption_silence(step: NarratedStep) -> str | None:
    """Tell of a silence that the hasty manager would not have sat out."""
    if step.changed["silence"] == HASTY_WAIT:
        return f"No report has been stored for {HASTY_WAIT} s, but the manager keeps waiting."
    if step.changed["silence"] == 0 and step.before["silence"] >= HASTY_WAIT:
        return f"A report is stored after {step.before['silence']:g} s: the healthy primary stays."
    return None


FOCUS = Focus(
    title="Can one fault stop a cluster of three?",
    columns=("database", "node*"),
    pictograms={"database": "database"},
    watch=_label,
    draw=_draw,
    messages=_tag,
    groups={"plain Raft": SERVERS},
    says={
        "role": _caption_role,
        "RequestVote": _caption_vote,
        "RequestPreVote": _caption_pre_vote,
        "primary": "The primary really fails.",
        "promoted": "No report for {wait} s: the manager promotes a replica.",
        "silence": _caption_silence,
        "heal": "The switch works again.",
        "drop": "",
    },
)
CAUSE = Goal(
    "Cause it: with one fault in the Raft cluster, get the healthy primary replaced.",
    reached=needless_promotion,
    highlights=lambda cluster: [Highlight("database", NEEDLESSLY_REPLACED)],
    hint="Raft copes with a server that is silent. What about one that is heard, but cannot hear?",
    solution=_cut_node1_from_the_leader,
    settings={"wait": HASTY_WAIT, "variant": ORIGINAL},
    spares=("database",),
    turn=_before_the_fault,
    is_lost=_has_raft_coped,
    why_lost=_why_raft_works,
)
OUTAGE = Challenge(
    name="Cloudflare, 2020",
    cluster=cloudflare,
    goals=(
        CAUSE,
        Goal(
            "Prevent it: sit out the faulty switch, but replace a failed primary within 12 s.",
            reached=day_survived,
            highlights=lambda cluster, wait: [
                Highlight("database", REPLACED_LATE.format(wait), is_good=True)
            ],
            hint="The switch fails for 6 s, and then the servers need an election.",
            solution=_wait_longer,
            settings={"variant": REPLAYED},
            forbids=("crash", "link"),
            turn=_before_the_day,
            is_lost=_is_day_lost,
            why_lost=_why_day_is_lost,
        ),
        replace(
            CAUSE,
            text="Cause it again, with the short wait, when Raft uses pre-vote.",
            hint="Try the same link. Whose consent does node1 need before it begins a new term?",
            settings={"wait": HASTY_WAIT, "variant": PRE_VOTE},
            impossible=(
                "With one broken link, a follower still hears the leader. Those two servers refuse "
                "every pre-vote, so the third server never begins a new term. If a server crashes "
                "instead, the other two have a leader or elect one."
            ),
        ),
    ),
    controls=("crash", "link"),
    parameters=(
        Parameter(
            "wait",
            "Promote after",
            (HASTY_WAIT, 5, 10, 20),
            default=HASTY_WAIT,
            unit="s",
            at="database",
        ),
        Parameter("variant", "Variant", (ORIGINAL, REPLAYED, PRE_VOTE), default=ORIGINAL),
    ),
    focus=FOCUS,
    horizon=FAILURE_TIME + RECOVERY_SECONDS,
)
