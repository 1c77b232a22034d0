"""DynamoDB's outage of October 2025: a late write of an old DNS plan, and then a clean-up."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Parameter
from labkit.view.director import (
    Element,
    Focus,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
)

ENACTORS = ("A", "B")
OLD_PLAN = 2  # the newest at the start, when plan 1 is active
LAST_PLAN = 4
CLEAN_UP_AGE = 2  # a clean-up deletes the plans that are at least this much older than its own
LATENCY = 0.4
SPEED = 0.5  # the replayed steps are about two seconds apart on screen, enough for a caption

NO_FIX = "none"
CHECK_TWICE = "check twice"
SPARE_ACTIVE = "never delete the active plan"
FENCE = "check in the write"

CHECK = "check"
RECHECK = "check again"
APPLY = "apply"
CLEAN_UP = "clean up"
NEW_PLAN = "Planner: new plan"
DELETED = "plan {}: active, deleted"
REFUSED = "plan {}: refused"

# The replayed night: when the planner makes a plan, and when each enactor takes each step.
PLAN_TIMES = (1.7, 2.1)
STEP_TIMES = {
    "A": {CHECK: 0.6, RECHECK: 1.5, APPLY: 5.3},
    "B": {CHECK: 2.6, RECHECK: 3.5, APPLY: 4.4, CLEAN_UP: 6.2},
}
START_TIME = 0.5


# --- The model


class Go(Message):
    """What a button sends to a node, to let it act."""


class Plan(Message):
    plan: int


class Check(Message):
    plan: int


class Apply(Message):
    plan: int


class CleanUp(Message):
    plan: int


class Reply(Message):
    plan: int
    ok: bool


class Planner(Node):
    """Makes numbered plans, and tells the enactors."""

    PLAN_TIMES: tuple[float, ...] = ()

    def start(self):
        self.newest = OLD_PLAN
        for time in self.PLAN_TIMES:
            self.after(time, self.make_plan)

    @on(Go)
    def go(self, msg, sender):
        self.make_plan()

    def make_plan(self):
        self.newest += 1
        for enactor in ENACTORS:
            self.send(enactor, Plan(plan=self.newest))


class Enactor(Node):
    """Takes the newest plan, checks that it is newer than the active one, applies it, cleans up."""

    STEPS: tuple[str, ...] = (CHECK, APPLY, CLEAN_UP)
    STEP_TIMES: Mapping[str, Mapping[str, float]] = {}

    def start(self):
        self.newest = OLD_PLAN
        self.plan = 1  # the last one that it has taken
        self.next_step = CHECK
        for step, time in self.STEP_TIMES.get(self.id, {}).items():
            if step in self.STEPS:
                self.after(time, self.take_step)

    @on(Go)
    def go(self, msg, sender):
        self.take_step()

    def take_step(self):
        if self.next_step == CHECK:
            self.plan = self.newest
        request = {CHECK: Check, RECHECK: Check, APPLY: Apply, CLEAN_UP: CleanUp}[self.next_step]
        self.send("Route53", request(plan=self.plan))

    @on(Plan)
    def new_plan(self, msg, sender):
        self.newest = msg.plan

    @on(Reply)
    def reply(self, msg, sender):
        position = self.STEPS.index(self.next_step) + 1 if msg.ok else 0
        self.next_step = self.STEPS[position % len(self.STEPS)]


class Route53(Node):
    """The DNS service. DynamoDB's name has addresses as long as the active plan exists."""

    FIX = NO_FIX

    def start(self):
        self.plans = [1]
        self.active = 1
        self.refused = None  # the last plan that came too late

    @on(Check)
    def check(self, msg, sender):
        return Reply(plan=msg.plan, ok=msg.plan > self.active)

    @on(Apply)
    def apply(self, msg, sender):
        if self.FIX == FENCE and msg.plan <= self.active:
            self.refused = msg.plan
            return Reply(plan=msg.plan, ok=False)
        self.plans = sorted({*self.plans, msg.plan})
        self.active = msg.plan
        return Reply(plan=msg.plan, ok=True)

    @on(CleanUp)
    def clean_up(self, msg, sender):
        spared = self.active if self.FIX == SPARE_ACTIVE else None
        self.plans = [
            plan for plan in self.plans if plan > msg.plan - CLEAN_UP_AGE or plan == spared
        ]
        return Reply(plan=msg.plan, ok=True)


def dynamodb(fix: str, is_replayed: bool) -> Cluster:
    """Return the DNS automation. If the night `is_replayed`, its nodes act by themselves."""

    class ConfiguredPlanner(Planner):
        PLAN_TIMES = PLAN_TIMES if is_replayed else ()

    class ConfiguredEnactor(Enactor):
        STEPS = (CHECK, RECHECK, APPLY, CLEAN_UP) if fix == CHECK_TWICE else Enactor.STEPS
        STEP_TIMES = STEP_TIMES if is_replayed else {}

    class ConfiguredRoute53(Route53):
        FIX = fix

    nodes = {
        "Planner": ConfiguredPlanner,
        **dict.fromkeys(ENACTORS, ConfiguredEnactor),
        "Route53": ConfiguredRoute53,
    }
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(START_TIME)
    return cluster


# --- Cause it


def _can_plan(cluster: Cluster) -> bool:
    return cluster.is_idle and cluster.nodes["Planner"].newest < LAST_PLAN


def _step_label(enactor: str) -> str:
    return f"Enactor {enactor}: next step"


def _step_of(enactor: str) -> Action:
    def can_step(cluster: Cluster) -> bool:
        node = cluster.nodes[enactor]
        return cluster.is_idle and (node.next_step != CHECK or node.newest > node.plan)

    return Action(
        _step_label(enactor),
        lambda cluster: cluster.send(enactor, enactor, Go()),
        enabled=can_step,
        at=enactor,
        text="Step",
    )


def name_is_empty(cluster: Cluster) -> str | None:
    dns = cluster.nodes["Route53"]
    if dns.active in dns.plans:
        return None
    return (
        f"Plan {dns.active} overwrote a newer one after a stale check, and was then deleted as "
        "old. DynamoDB is running, but its name has no address."
    )


def _highlight_deleted_plan(cluster: Cluster) -> list[Highlight]:
    return [Highlight("Route53", DELETED.format(cluster.nodes["Route53"].active))]


def _prompt(cluster: Cluster) -> str | None:
    if not cluster.is_idle:
        return None
    return f"Plan {cluster.nodes['Route53'].active} is active. Who moves next?"


def _why_name_is_safe(cluster: Cluster) -> str:
    """Say why the last plan's clean-up can no longer find the old plan active, or return ""."""
    if not cluster.is_idle:
        return ""
    dns = cluster.nodes["Route53"]
    enactors = [cluster.nodes[id] for id in ENACTORS]
    next_steps = {(enactor.plan, enactor.next_step) for enactor in enactors}
    can_be_taken = cluster.nodes["Planner"].newest == OLD_PLAN > dns.active
    is_pending = (OLD_PLAN, APPLY) in next_steps
    is_exposed = dns.active == OLD_PLAN and (LAST_PLAN, CLEAN_UP) in next_steps
    if not (can_be_taken or is_pending or is_exposed):
        if OLD_PLAN in dns.plans:
            return "Plan 2 came too early. Whoever cleans up applies a newer plan over it first."
        return (
            "No Enactor holds plan 2, and it is no longer the newest. You needed it: plans 3 and "
            "4 will never be old enough for a clean-up."
        )
    if (LAST_PLAN, CHECK) in next_steps:
        return "The clean-up ran while plan 4 was active, so it deleted nothing that was in use."
    return ""


def _overtake_the_old_plan(attempt: Attempt) -> None:
    attempt.say("Let B overtake A, and let A write just before B cleans up.")
    first, second = map(_step_label, ENACTORS)
    for label in (first, NEW_PLAN, NEW_PLAN, second, second, first, second):
        attempt.press(label)
        attempt.next_turn()


# --- Prevent it


def night_survived(cluster: Cluster) -> str | None:
    if not cluster.is_idle or cluster.nodes["Route53"].active != LAST_PLAN:
        return None
    return (
        "Route 53 compared the numbers in the write itself, and refused the old plan. The plan's "
        "number has become a fencing token."
    )


def _before_the_night(cluster: Cluster) -> str | None:
    return "Choose a fix, and then continue." if cluster.now <= START_TIME else None


def _why_night_is_lost(cluster: Cluster, fix: str) -> str:
    if fix == SPARE_ACTIVE:
        return (
            "The name still has addresses, but those of the outdated plan 2. This guard limits "
            "the damage, and leaves the race."
        )
    if fix == CHECK_TWICE:
        return "A passed both checks, and was delayed after the second. Any check can go stale."
    return str(name_is_empty(cluster))


def _fence(attempt: Attempt) -> None:
    attempt.set("fix", FENCE)
    attempt.say("Let Route 53 check the plan's number in the write.")
    attempt.finish()


# --- The picture


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if node == "Planner":
        return f"plan {state['newest']}", None
    if node in ENACTORS:
        return ("idle", None) if state["next_step"] == CHECK else (f"plan {state['plan']}", "amber")
    if state["active"] not in state["plans"]:
        return "no address", "red"
    return ("up to date", "green") if state["active"] == max(state["plans"]) else ("stale", "red")


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node in ENACTORS:
        step = Item(state["next_step"], colour="amber", tentative=True)
        return [Records([step], title="next", capacity=1)]
    if node == "Planner":
        return []
    plans = []
    for plan in sorted({*state["plans"], state["active"]}):
        if plan not in state["plans"]:
            plans.append(Item(DELETED.format(plan), colour="red"))
        elif plan == state["active"]:
            plans.append(Item(f"plan {plan}: active", colour="blue"))
        else:
            plans.append(Item(f"plan {plan}"))
    if state["refused"]:
        plans.append(Item(REFUSED.format(state["refused"]), tentative=True))
    return [Records(plans, title="dynamodb.us-east-1", stacked=True, capacity=LAST_PLAN)]


def _tag(flight: SendRecord) -> Tag:
    if flight.name == "Go":
        return Tag("go")
    plan = flight.message["plan"]
    if flight.name == "Reply":
        return Tag("ok", colour="green") if flight.message["ok"] else Tag("no", colour="red")
    texts = {"Plan": f"plan {plan}", "Check": f"is {plan} newer?", "Apply": f"apply {plan}"}
    return Tag(texts.get(flight.name, CLEAN_UP))


def _caption_check(step: NarratedStep) -> str:
    verdict = "is newer" if step.sent[0].message["ok"] else "is not newer"
    return f"{step.sender} checks: plan {step.message['plan']} {verdict} than the active plan."


def _caption_apply(step: NarratedStep) -> str:
    plan = step.message["plan"]
    if not step.sent[0].message["ok"]:
        return f"Route 53 refuses {step.sender}'s plan {plan}."
    if step.before.get("active", plan) > plan:
        return f"{step.sender} applies plan {plan} over the newer plan {step.before['active']}."
    return f"{step.sender} applies plan {plan}."


def _caption_clean_up(step: NarratedStep) -> str:
    return f"{step.sender} deletes every plan up to {step.message['plan'] - CLEAN_UP_AGE}."


def _caption_plan(step: NarratedStep) -> str | None:
    return f"The Planner makes plan {step.changed['newest']}." if step.node == "Planner" else None


FOCUS = Focus(
    title="Can a database lose its address?",
    columns=("Planner", "A B", "Route53"),
    pictograms={"Planner": "map", "A B": "cog", "Route53": "signpost"},
    watch=_label,
    draw=_draw,
    messages=_tag,
    groups={"Enactors": ENACTORS, "DNS": ["Route53"]},
    says={
        "newest": _caption_plan,
        "Check": _caption_check,
        "Apply": _caption_apply,
        "CleanUp": _caption_clean_up,
    },
)
ACTIONS = (
    Action(
        NEW_PLAN,
        lambda cluster: cluster.send("Planner", "Planner", Go()),
        enabled=_can_plan,
        at="Planner",
        text="New plan",
    ),
    *map(_step_of, ENACTORS),
)
OUTAGE = Challenge(
    name="DynamoDB, 2025",
    cluster=dynamodb,
    goals=(
        Goal(
            "Cause it: get the active plan deleted.",
            reached=name_is_empty,
            highlights=_highlight_deleted_plan,
            hint=(
                "Let A check plan 2, and then leave it waiting. Which plan must B have for its "
                "clean-up to delete plan 2? When must A wake up?"
            ),
            solution=_overtake_the_old_plan,
            settings={"fix": NO_FIX, "is_replayed": False},
            turn=_prompt,
            is_lost=lambda cluster: bool(_why_name_is_safe(cluster)),
            why_lost=_why_name_is_safe,
        ),
        Goal(
            "Prevent it: keep the newest plan active, although A is delayed just before it writes.",
            reached=night_survived,
            highlights=lambda cluster: [
                Highlight("Route53", REFUSED.format(OLD_PLAN), is_good=True)
            ],
            hint="Who can still stop a write that is already on its way?",
            solution=_fence,
            settings={"is_replayed": True},
            forbids=tuple(action.label for action in ACTIONS),
            turn=_before_the_night,
            why_lost=_why_night_is_lost,
        ),
    ),
    actions=ACTIONS,
    parameters=(
        Parameter("fix", "Fix", (NO_FIX, CHECK_TWICE, FENCE, SPARE_ACTIVE), default=NO_FIX),
        Parameter("is_replayed", "Replay", values=(False, True), default=False),
    ),
    focus=FOCUS,
    speed=SPEED,
)
