"""The guarantees of the unit "Broadcast protocols"."""

from labkit.authoring import Activity, Adversary, Past, Rule, Scenario, Step, Violation
from labkit.explore import Delays, NodeLoss, SystemModel
from notebooks.support.broadcast.steps import (
    PHONES,
    SETTLE_TIME,
    all_deliver,
    integrity,
    post,
    total_order,
)

GROUP = PHONES[:4]
POSTS = 8
ATTACK_SECONDS = 1.0


def model(program: str, *, crashes: int) -> SystemModel:
    faults = (Delays(), NodeLoss(at_most=crashes)) if crashes else (Delays(),)
    return SystemModel(clusters=dict.fromkeys(GROUP, program), faults=faults)


def users(s: Scenario) -> Activity:
    rng = s.rng("users")
    for number in range(POSTS):
        post(s, rng.choice(GROUP), f"post {number}")
        yield rng.uniform(0, 2 * ATTACK_SECONDS / POSTS)  # so that the posts span the attack


def chat(s: Scenario) -> None:
    s.spawn(users(s))
    s.attack(seconds=ATTACK_SECONDS)
    s.wait(SETTLE_TIME)


def order_rule(title: str, *, is_causal: bool) -> Rule:
    """Make the rule that a post follows what its author had written, or also had delivered."""
    rule = Rule(title, "No post is delivered before one that must precede it.")

    @rule.on_receive("Typed")
    def record_predecessors(past: Past, step: Step) -> None:
        text = step.message["text"]
        predecessors = {typed["text"] for typed in past.received(step.node, "Typed")} - {text}
        if is_causal:
            predecessors.update(step.before["shown"])
        past.memory[text] = predecessors

    @rule.on_change("shown")
    def find_early_delivery(past: Past, step: Step) -> Violation | None:
        shown = step.after["shown"]
        for position, text in enumerate(shown):
            if missing := past.memory.get(text, set()) - set(shown[:position]):
                return Violation(f"{step.node} shows {text} before {min(missing)}", [step.node])
        return None

    return rule


RELIABLE = (integrity, all_deliver)
FIFO = (*RELIABLE, order_rule("FIFO order", is_causal=False))
ONE_ORDER = (integrity, total_order, order_rule("Causal order", is_causal=True))

# `NodeLoss` loses as many phones as it may, and it takes two survivors to disagree.
GUARANTEES = (
    Adversary(1, model("Reliable", crashes=2), chat, RELIABLE, runs=300),
    Adversary(1, model("Fifo", crashes=2), chat, FIFO, runs=300),
    Adversary(1, model("Fifo", crashes=3), chat, FIFO, runs=100),
    Adversary(1, model("Ordered", crashes=0), chat, (*ONE_ORDER, all_deliver), runs=300),
    # The challenge claims that a crash costs only liveness.
    Adversary(1, model("Ordered", crashes=2), chat, ONE_ORDER, runs=300),
)
