"""The checks of the lab LAB_NAME. docs/write-a-lab.md in labkit's repository explains this file."""

from labkit.authoring import (
    REPEATED_ATTACKS,
    Activity,
    Adversary,
    Assumptions,
    Crashes,
    Duplicates,
    Exercise,
    MessageLoss,
    Part,
    Partitions,
    Past,
    Range,
    Rule,
    Scenario,
    Step,
    SystemModel,
    Violation,
    attack_models,
    cite,
    cite_stall,
    describe_step,
    is_wide,
    shows_attributes,
)

SETTLE_TIME = 1.0  # virtual seconds within which the replicas must agree
MAX_PAUSE = Range(0.05, 0.5)  # the longest time between two requests, in virtual seconds

MODEL = SystemModel(
    clusters=(3, 4, 5),
    faults=(Crashes(), Partitions(), MessageLoss(), Duplicates()),
    asynchronous=True,
    any_requests=True,
    assumptions=Assumptions(
        workload=f"A client waits at most {MAX_PAUSE.high:g} s between two requests.",
        adversary=(REPEATED_ATTACKS,),
    ),
)

keeps_the_largest = Rule(
    "Largest number", "A replica holds the largest number that it has received."
)


@keeps_the_largest.on_change("largest")
@keeps_the_largest.on_receive("Add")
def _check_number(past: Past, step: Step) -> Violation | None:
    if step.interrupted:  # the node crashed in mid-step, before it could show its state
        return None
    node = step.node
    largest = step.after["largest"]
    expected = step.before["largest"] or 0  # a missing attribute or field reads as None
    if step.message is not None:
        expected = max(expected, step.message["number"] or 0)

    is_invented = largest and not any(call.request["number"] == largest for call in past.calls)
    if largest >= expected and not is_invented:
        return None

    fact = f"{describe_step(step)}, and then holds {largest}"
    evidence = [cite(step, fact, attribute="largest")]
    if largest < expected and step.cause == "boot":
        text = f"{node} held {expected} before a restart, and now holds {largest}"
        hint = "A restart erases everything except self.disk"
        for last_step in past.steps(node)[-2:-1]:  # the step before the restart, if any
            evidence.append(past.cite(node, "largest", f"{node} holds {expected}", at=last_step))
        return Violation(text, [node], hint, diagnosis="not-durable", evidence=evidence)
    if largest < expected:
        text = f"{node} has received {expected}, but holds {largest}"
        return Violation(text, [node], diagnosis="ignored", evidence=evidence)
    text = f"{node} holds {largest}, which no client has sent"
    return Violation(text, [node], diagnosis="invented", evidence=evidence)


replicas_agree = Rule(
    "Replicas agree",
    f"Without faults, all replicas agree within {SETTLE_TIME:g} s.",
    kind="liveness",
)


@replicas_agree.on_change("largest")
def _expect_agreement(past: Past, step: Step) -> None:
    number = step.after["largest"]

    def find_lagging_replica() -> Violation | None:
        if not past.connected(*past.nodes):
            return None
        for other in past.nodes:
            other_number = past.state[other]["largest"]
            if other_number < number:
                text = (
                    f"{step.node} has held {number} since {step.time:.2f} s, but {other} holds "
                    f"{other_number}"
                )
                evidence = [
                    cite(step, f"{step.node} holds {number}", attribute="largest"),
                    past.cite(other, "largest", f"{other} holds {other_number}"),
                    *cite_stall(past, step.node, to=other, since=step.time),
                ]
                return Violation(text, [step.node, other], evidence=evidence)
        return None

    past.when_stable(SETTLE_TIME, find_lagging_replica)


RULES = (shows_attributes({"largest": int}), keeps_the_largest, replicas_agree)


def quiet(s: Scenario) -> None:
    """Each replica gets a number. The numbers depend on the seed, so they cannot be hard-coded."""
    for replica in s.nodes():
        s.invoke(s.idle_client(), replica, "Add", number=s.random.randint(1, 1000))
        s.wait(0.1)
    s.wait(SETTLE_TIME + 0.1)


def restarts(s: Scenario) -> None:
    """After a number has spread, all replicas restart at the same moment."""
    number = s.random.randint(1, 1000)
    s.invoke("c1", "n1", "Add", number=number)
    s.wait_until(
        lambda: all(s.state(replica)["largest"] == number for replica in s.nodes()),
        timeout=SETTLE_TIME + 0.1,
        expecting="every replica learns the number",
    )
    s.restart(*s.nodes())
    s.wait(SETTLE_TIME + 0.1)


def client(s: Scenario, max_pause: float) -> Activity:
    """Send ever larger numbers to random replicas."""
    rng = s.rng("client")
    number = 0
    while True:
        number += rng.randint(0, 9)
        replica = rng.choice(s.nodes())
        yield s.invoke("c1", replica, "Add", timeout=rng.uniform(0.01, max_pause), number=number)


def adversary(s: Scenario) -> None:
    """A client keeps adding numbers while random faults occur. Then the replicas can settle."""
    max_pause = s.draw(max_pause=MAX_PAUSE) if is_wide(s) else MAX_PAUSE.high
    requests = client(s, max_pause)
    for model in attack_models(s, MODEL):
        s.spawn(requests)
        s.attack(model, 2.0)
        s.stop([requests])
        s.wait(SETTLE_TIME + 0.1)


exercise = Exercise(
    title="The largest number",
    nodes=("Replica",),
    parts=(
        Part(
            "quiet",
            "All replicas learn the largest number",
            points=4.5,
            scenario=quiet,
            rules=RULES,
            size=3,
        ),
        Part(
            "restarts",
            "The number survives a restart of all replicas",
            points=3,
            scenario=restarts,
            rules=RULES,
            size=3,
        ),
        Adversary(points=2.5, model=MODEL, workload=adversary, rules=RULES, runs=420),
    ),
)
