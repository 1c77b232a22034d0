"""The checks of the lab LAB_NAME. docs/write-a-lab.md in labkit's repository explains this file."""

from labkit.authoring import (
    Adversary,
    Crashes,
    Duplicates,
    Exercise,
    Finding,
    MessageLoss,
    Part,
    Partitions,
    Past,
    Process,
    Rule,
    Scenario,
    Step,
    SystemModel,
    scenario,
    shows_attributes,
)

SETTLE = 1.0  # virtual seconds that replicas have to agree

MODEL = SystemModel(
    clusters=(3, 4, 5),
    faults=(Crashes(), Partitions(), MessageLoss(), Duplicates()),
    asynchronous=True,
    assumptions=(f"When the faults end, the replicas must agree within {SETTLE:g} s.",),
)

keeps_the_largest = Rule(
    "Largest number", "A replica holds the largest number that it has received."
)


@keeps_the_largest.on_change("largest")
@keeps_the_largest.on_receive("Add")
def _wrong_number(past: Past, step: Step) -> Finding | None:
    if step.interrupted:  # it crashed in the middle of this step, before it could show its state
        return None
    node = step.node
    largest = step.after["largest"]
    known = max(step.before["largest"] or 0, (step.message and step.message["number"]) or 0)
    if largest < known and step.cause == "boot":
        hint = "A restart erases everything except self.disk"
        return Finding(
            f"{node} held {known} before a restart, and now holds {largest}",
            [node],
            hint,
            "not-durable",
        )
    if largest < known:
        return Finding(
            f"{node} has received {known}, but holds {largest}", [node], diagnosis="ignored"
        )
    if largest and largest not in (call.request["number"] for call in past.calls):
        return Finding(
            f"{node} holds {largest}, which no client has sent", [node], diagnosis="invented"
        )
    return None


replicas_agree = Rule(
    "Replicas agree", f"Without faults, all replicas agree within {SETTLE:g} s.", "liveness"
)


@replicas_agree.on_change("largest")
def _spreads(past: Past, step: Step) -> None:
    def behind() -> Finding | None:
        for other in past.nodes if past.connected(*past.nodes) else ():
            if (held := past.state[other]["largest"]) < step.after["largest"]:
                text = (
                    f"{step.node} has held {step.after['largest']} since {step.time:.2f} s, but "
                    f"{other} holds {held}"
                )
                return Finding(
                    text,
                    [step.node, other],
                    "If a message is lost, which replica sends the number again?",
                )
        return None

    past.when_stable(SETTLE, behind)


RULES = (shows_attributes({"largest": int}), keeps_the_largest, replicas_agree)


@scenario
def quiet(s: Scenario) -> None:
    """Each replica gets a number. The numbers depend on the seed, so they cannot be hard-coded."""
    for replica in s.nodes():
        s.invoke(s.idle_client(), replica, "Add", number=s.random.randint(1, 1000))
        s.wait(0.1)
    s.wait(SETTLE + 0.1)


@scenario
def restarts(s: Scenario) -> None:
    """After a number has spread, all replicas restart at the same moment."""
    s.invoke("c1", "n1", "Add", number=s.random.randint(1, 1000))
    s.wait(0.2)
    s.restart(*s.nodes())
    s.wait(SETTLE + 0.1)


def client(s: Scenario) -> Process:
    rng = s.rng("client")
    number = 0
    while True:
        number += rng.randint(0, 9)
        yield s.invoke(
            "c1", rng.choice(s.nodes()), "Add", timeout=rng.uniform(0.05, 0.5), number=number
        )


@scenario
def adversary(s: Scenario) -> None:
    clients = s.spawn(client(s))
    s.attack(MODEL, 2.0)
    s.stop(clients)
    s.wait(SETTLE + 0.1)


exercise = Exercise(
    title="The largest number",
    nodes=("Replica",),
    parts=(
        Part("quiet", "All replicas learn the largest number", 4.5, quiet, RULES, size=3),
        Part(
            "restarts", "The number survives a restart of all replicas", 3, restarts, RULES, size=3
        ),
        Adversary(2.5, MODEL, adversary, RULES, runs=300),
    ),
)
