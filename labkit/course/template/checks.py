"""The checks of the lab LAB_NAME. docs/write-a-lab.md in labkit's repository explains this file."""

from labkit.authoring import Adversary, Crashes, Exercise, MessageLoss, Part, SystemModel, invariant

MODEL = SystemModel(clusters=3, faults=(Crashes(), MessageLoss()))


@invariant
def in_range(moment):
    """Every replica holds a number from 0 to 999."""
    return all(state["largest"] in range(1000) for state in moment.state.values())


def restarts(s):
    numbers = {node: s.random.randint(1, 999) for node in s.nodes()}
    for node, number in numbers.items():
        s.invoke(s.idle_client(), node, "Add", number=number)
    s.wait(1.0)
    s.restart(*s.nodes())
    for node in s.nodes():
        assert s.state(node)["largest"] == max(numbers.values()), f"{node} lacks the largest number"


def under_attack(s):
    s.invoke("c1", "n1", "Add", number=s.random.randint(1, 999))
    s.attack(MODEL, seconds=2.0)
    s.wait(1.0)
    numbers = [s.state(node)["largest"] for node in s.nodes()]
    assert numbers.count(numbers[0]) == len(numbers), f"the replicas still disagree: {numbers}"


PARTS = (
    Part("restarts", "Numbers survive", points=7.5, scenario=restarts, rules=(in_range,), size=3),
    Adversary(points=2.5, model=MODEL, workload=under_attack, rules=(in_range,), runs=200),
)
exercise = Exercise("The largest number", nodes=("Replica",), parts=PARTS)
