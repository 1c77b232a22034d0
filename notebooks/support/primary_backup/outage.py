"""GitHub's outage of 21 October 2018: a failover to the other coast, during a short partition."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Fault, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Parameter
from labkit.view.director import (
    Element,
    Focus,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
)

EAST = ("east1", "east2")
SERVERS = (*EAST, "west")  # in the order in which Orchestrator prefers them
EAST_COAST = ("app", *EAST)
ANY_REGION = "in any region"
SAME_REGION = "in the same region"
NEVER = "never"
OPEN_ISSUE = "Open an issue"
MAX_ISSUES = 4  # more do not fit into the picture

LATENCY = 1.0  # far too long, so that a message can be seen beside 43 seconds
ROUND_SECONDS = 5.0  # between two of Orchestrator's polls
START_TIME = 3.0  # the first poll has been answered
PARTITION_SECONDS = 43.0

# The replayed night. The app writes during the partition, after it, and after a real crash.
CUT_TIME = 4.0
CRASH_TIME = 64.0
RECOVERY_SECONDS = 30.0
ISSUE_TIMES = (7.5, 53.5, CRASH_TIME + RECOVERY_SECONDS)


# --- The model


class Poll(Message):
    primary: str


class Alive(Message):
    pass


class Write(Message):
    issue: int


class Written(Message):
    issue: int


class Replicate(Message):
    issues: list[int]


class Orchestrator(Node):
    """Polls the servers, tells everybody who the primary is, and replaces a silent one."""

    PROMOTES = ANY_REGION
    TIMEOUT = 15

    def start(self):
        self.primary = "east1"
        self.silence = 0.0  # for how long the primary has not answered
        self._responders = set()
        self.broadcast(Poll(primary=self.primary))
        self.every(ROUND_SECONDS, self.poll)

    def poll(self):
        self.silence = 0.0 if self.primary in self._responders else self.silence + ROUND_SECONDS
        allowed = {ANY_REGION: SERVERS, SAME_REGION: EAST, NEVER: ()}[self.PROMOTES]
        candidates = [server for server in allowed if server in self._responders]
        if self.silence >= self.TIMEOUT and candidates:
            self.primary = candidates[0]
            self.silence = 0.0
        self._responders = set()
        self.broadcast(Poll(primary=self.primary))

    @on(Alive)
    def alive(self, msg, sender):
        self._responders.add(sender)


class MySql(Node):
    """A database server. As the primary, it replicates asynchronously."""

    def start(self):
        self.primary = "east1"
        self.issues = []
        self.diverged = False

    @on(Poll)
    def poll(self, msg, sender):
        self.primary = msg.primary
        self.replicate()  # again, in case it was lost
        return Alive()

    @on(Write)
    def write(self, msg, sender):
        if self.primary == self.id:
            self.issues = [*self.issues, msg.issue]
            self.replicate()
            return Written(issue=msg.issue)

    def replicate(self):
        if self.primary == self.id and self.issues:
            for server in SERVERS:
                if server != self.id:
                    self.send(server, Replicate(issues=self.issues))

    @on(Replicate)
    def copy(self, msg, sender):
        if sender != self.primary:
            return
        if set(self.issues) <= set(msg.issues):
            self.issues = msg.issues
        elif set(msg.issues) - set(self.issues):
            self.diverged = True


class App(Node):
    """GitHub's application. It writes to the last primary that it has heard of."""

    ISSUE_TIMES: tuple[float, ...] = ()

    def start(self):
        self.primary = "east1"
        self.confirmed = []
        for issue, time in enumerate(self.ISSUE_TIMES, start=1):
            self.after(time, self.open_issue, issue)

    def open_issue(self, issue):
        self.send(self.primary, Write(issue=issue))

    @on(Poll)
    def poll(self, msg, sender):
        self.primary = msg.primary

    @on(Written)
    def written(self, msg, sender):
        self.confirmed = [*self.confirmed, msg.issue]


def github(promotes: str, timeout: int, is_replayed: bool) -> Cluster:
    """Return both coasts on a quiet evening. If the night `is_replayed`, its faults are to come."""

    class ConfiguredOrchestrator(Orchestrator):
        PROMOTES = promotes
        TIMEOUT = timeout

    class BusyApp(App):
        ISSUE_TIMES = ISSUE_TIMES

    nodes = {
        "app": BusyApp if is_replayed else App,
        **dict.fromkeys(SERVERS, MySql),
        "orchestrator": ConfiguredOrchestrator,
    }
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    if is_replayed:
        cluster.inject(
            [
                Fault(CUT_TIME, "partition", list(EAST_COAST), ["west", "orchestrator"]),
                Fault(CUT_TIME + PARTITION_SECONDS, "heal"),
                Fault(CRASH_TIME, "crash", "east1"),
            ]
        )
    cluster.run(START_TIME)
    return cluster


# --- Cause it


def _writes(cluster: Cluster) -> list[Any]:
    return [send for send in cluster.trace.select("send", node="app") if send.peer in SERVERS]


def _open_issue(cluster: Cluster) -> None:
    cluster.send("app", cluster.nodes["app"].primary, Write(issue=len(_writes(cluster)) + 1))


def _is_writing(cluster: Cluster) -> bool:
    writes = _writes(cluster)
    return bool(writes) and cluster.now < writes[-1].time + 2 * LATENCY


def _can_open_issue(cluster: Cluster) -> bool:
    return len(_writes(cluster)) < MAX_ISSUES and not _is_writing(cluster)


def _running_east(cluster: Cluster) -> list[Any]:
    return [cluster.nodes[server] for server in EAST if cluster.up(server)]


def _are_both_coasts_up(cluster: Cluster) -> bool:
    return cluster.up("west") and bool(_running_east(cluster))


def _unshared_issues(cluster: Cluster) -> tuple[list[str], list[str]]:
    """Return the issues that only the east has, and those that only the west has."""
    east = {issue for server in _running_east(cluster) for issue in server.issues}
    west = set(cluster.nodes["west"].issues)
    only_east = [f"#{issue}" for issue in sorted(east - west)]
    only_west = [f"#{issue}" for issue in sorted(west - east)]
    return only_east, only_west


def coasts_diverged(cluster: Cluster) -> str | None:
    if not _are_both_coasts_up(cluster):
        return None
    only_east, only_west = _unshared_issues(cluster)
    servers = [*_running_east(cluster), cluster.nodes["west"]]
    if not (only_east and only_west and any(server.diverged for server in servers)):
        return None
    return (
        f"Only the east has {join_names(only_east)}, and only the west has "
        f"{join_names(only_west)}. Whichever coast is kept, a confirmed write is lost. GitHub "
        "needed a day from here."
    )


def _highlight_missing_issues(cluster: Cluster) -> list[Highlight]:
    only_east, only_west = _unshared_issues(cluster)
    highlights = [Highlight("west", issue, is_lost=True) for issue in only_east]
    for server in _running_east(cluster):
        highlights += [Highlight(server.id, issue, is_lost=True) for issue in only_west]
    return highlights


def _is_partitioned(cluster: Cluster) -> bool:
    changes = [event.kind for event in cluster.trace.select("partition", "heal")]
    return changes[-1:] == ["partition"]


def _prompt(cluster: Cluster) -> str | None:
    if _is_writing(cluster):
        return None
    sentences = [f"The network is {'split' if _is_partitioned(cluster) else 'whole'}."]
    sentences += [f"{id} is down." for id in SERVERS if not cluster.up(id)]
    primaries = [id for id in SERVERS if cluster.up(id) and cluster.nodes[id].primary == id]
    verb = "act" if len(primaries) > 1 else "acts"
    sentences.append(
        f"{join_names(primaries) if primaries else 'No server'} {verb} as the primary, and the "
        f"app writes to {cluster.nodes['app'].primary}."
    )
    if _are_both_coasts_up(cluster):
        for coast, issues in zip(("east", "west"), _unshared_issues(cluster), strict=True):
            if issues:
                sentences.append(f"Only the {coast} has {join_names(issues)}.")
    return " ".join(sentences)


def _has_nothing_to_lose(cluster: Cluster) -> bool:
    """Return whether a coast is down, or the west has taken over with all that the east has."""
    if not _are_both_coasts_up(cluster):
        return True
    only_east, _ = _unshared_issues(cluster)
    return cluster.nodes["app"].primary == "west" and not only_east


def _explain_agreement(cluster: Cluster) -> str:
    if not _are_both_coasts_up(cluster):
        return "One coast has no running database, so there are no two histories to reconcile."
    primary = cluster.nodes["orchestrator"].primary
    if primary == "east1":
        return (
            "east1 is the primary. Orchestrator replaces it after 15 s of silence, and only by a "
            "server that answers."
        )
    if primary == "east2":
        return "Orchestrator could reach east2, and promoted that. The primary is in the east."
    only_east, _ = _unshared_issues(cluster)
    if not only_east:
        return (
            "The west took over with every issue that the east has, so the east can simply follow "
            "it. The west must miss a write first."
        )
    if _is_partitioned(cluster):
        return "The west is the primary, and lacks an issue. But the network is still split."
    return (
        "The west lacks an issue, but has taken none of its own. The engineers can still switch "
        "back to the east, and lose nothing."
    )


def _split_the_coasts(attempt: Attempt) -> None:
    attempt.say("Cut the East Coast off, and open an issue there.")
    attempt.partition(EAST_COAST)
    attempt.press(OPEN_ISSUE)
    attempt.run(PARTITION_SECONDS)
    attempt.heal()
    attempt.run(until=lambda cluster: cluster.nodes["app"].primary == "west")
    attempt.say("After the network has healed, open another.")
    attempt.press(OPEN_ISSUE)
    attempt.finish()


# --- Prevent it


def night_survived(cluster: Cluster) -> str | None:
    if len(cluster.nodes["app"].confirmed) < len(ISSUE_TIMES):
        return None
    return (
        "Orchestrator sat out the partition, and replaced the crashed primary by east2, which has "
        "every issue. The price: if the whole East Coast fails, nobody takes over."
    )


def _before_the_night(cluster: Cluster) -> str | None:
    return "Configure Orchestrator, and then continue." if cluster.now < CUT_TIME else None


def _is_night_lost(cluster: Cluster) -> bool:
    return coasts_diverged(cluster) is not None or cluster.now > ISSUE_TIMES[-1] + 2 * LATENCY


def _why_night_is_lost(cluster: Cluster, promotes: str, timeout: int) -> Loss:
    if divergence := coasts_diverged(cluster):
        return Loss(divergence)
    delay = "never replaces it" if promotes == NEVER else f"waits for {timeout} s"
    return Loss(
        f"The partition did no harm. But {RECOVERY_SECONDS:g} s after east1 really crashed, the "
        f"app still cannot write: Orchestrator {delay}."
    )


def _stay_in_the_region(attempt: Attempt) -> None:
    attempt.set("promotes", SAME_REGION)
    attempt.say("Let Orchestrator promote only within the region, after 15 s.")
    attempt.finish()


# --- The picture


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node == "orchestrator":
        if state["silence"]:
            return f"silence: {state['silence']:g} s", "amber"
        return f"picks {state['primary']}", None
    if node == "app":
        return f"uses {state['primary']}", None
    if state["diverged"]:
        return "diverged", "red"
    return ("primary", "blue") if state["primary"] == node else ("replica", None)


def _tint(issue: int) -> str:
    return f"tint{issue}"


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in SERVERS:
        return []
    items = [Item(f"#{issue}", colour=_tint(issue)) for issue in state["issues"]]
    return [Records(items, title="issues", capacity=MAX_ISSUES)]


def _tag(flight: SendRecord) -> Tag | None:
    if flight.name != "Write":
        return None
    issue = flight.message["issue"]
    return Tag(f"issue #{issue}", colour=_tint(issue))


def _caption_primary(step: NarratedStep) -> str | None:
    primary = step.changed["primary"]
    if step.node == "orchestrator":
        return f"{step.before['primary']} is silent: Orchestrator promotes {primary}."
    return f"The app switches to {primary}." if step.node == "app" else None


def _caption_write(step: NarratedStep) -> str:
    issue = step.message["issue"]
    if not step.sent:
        return f"{step.node} is no longer the primary, and ignores issue #{issue}."
    return f"{step.node} confirms issue #{issue}."


def _caption_divergence(step: NarratedStep) -> str | None:
    if step.node != "east1":
        return None
    return f"east1 cannot follow {step.sender}: each has an issue that the other lacks."


FOCUS = Focus(
    title="Can 43 seconds become 24 hours?",
    columns=("west", "orchestrator", "app east*"),
    pictograms={"west east*": "database", "orchestrator": "radar", "app": "app-window"},
    watch=_label,
    draw=_draw,
    messages=_tag,
    groups={"US West Coast": ["west"], "US East Coast": EAST_COAST},
    says={
        "primary": _caption_primary,
        "Write": _caption_write,
        "diverged": _caption_divergence,
        "partition": "The network splits.",
        "heal": "The network heals.",
        "crash": "{node} crashes.",
        "drop": "",
    },
)
OUTAGE = Challenge(
    name="GitHub, 2018",
    cluster=github,
    goals=(
        Goal(
            "Cause it: leave each coast with an issue that the other lacks.",
            reached=coasts_diverged,
            hint=(
                "Draw a line that cuts off the whole East Coast, and open an issue. Heal the "
                "network after the failover. Where does the next issue go?"
            ),
            solution=_split_the_coasts,
            highlights=_highlight_missing_issues,
            settings={"promotes": ANY_REGION, "timeout": 15, "is_replayed": False},
            spares=("app", "orchestrator"),
            turn=_prompt,
            is_lost=_has_nothing_to_lose,
            why_lost=_explain_agreement,
        ),
        Goal(
            "Prevent it: survive the 43 seconds, and then recover from a real crash within 30 s.",
            reached=night_survived,
            hint="Which failover did the harm, and which one do you still need?",
            solution=_stay_in_the_region,
            highlights=lambda cluster: [Highlight("east2", is_good=True)],
            settings={"is_replayed": True},
            forbids=("crash", "partition", OPEN_ISSUE),
            turn=_before_the_night,
            is_lost=_is_night_lost,
            why_lost=_why_night_is_lost,
        ),
    ),
    controls=("crash", "partition"),
    actions=(Action(OPEN_ISSUE, _open_issue, enabled=_can_open_issue, at="app"),),
    parameters=(
        Parameter(
            "promotes",
            "Promote",
            (ANY_REGION, SAME_REGION, NEVER),
            default=ANY_REGION,
            at="orchestrator",
        ),
        Parameter("timeout", "after", values=(15, 60), default=15, unit="s", at="orchestrator"),
        Parameter("is_replayed", "Replay", values=(False, True), default=False),
    ),
    focus=FOCUS,
    horizon=ISSUE_TIMES[-1] + ROUND_SECONDS,
)
