"""Programs that name a protocol, but use its names for other things, still get captions, and no
narrator warns (warnings are errors).
"""

import random

import pytest

from labkit.engine.trace.trace import Trace
from labkit.view.director import Focus, Narrator, narrators, say, story
from tests.harness.audit import in_audit

NAMES = sorted(
    {name for kind in narrators() for names in kind.names.values() for name in names}
    | {"next", "result"}
)
MESSAGES = (
    "RequestVote", "Vote", "Prepare", "Promise", "Accept", "Accepted", "Request", "Reply",
    "Response", "Marker", "Store", "Value", "Update", "Copy", "Forward", "Write", "Push",
    "Garbage", "Decision", "Transact", "Result", "Outcome", "DecisionRequest", "Transfer", "Done",
)  # fmt: skip
FIELDS = (
    "term",
    "granted",
    "transaction",
    "yes",
    "key",
    "value",
    "number",
    "token",
    "snapshot",
    "tag",
    "n",
    "shard",
    "amount",
    "command",
    "request",
    "accepted",
    "changes",
    "slot",
)
VALUES = (
    None,
    0,
    2,
    -3,
    2.5,
    True,
    "",
    "n1",
    "leader",
    "candidate",
    [],
    ["n1"],
    [1, [2]],
    {},
    {"n1": 1},
    {"1": ["n2"]},
    {"$": "Entry", "term": 1},
    "x" * 300,
    float("inf"),
)


def odd_run(kind: type[Narrator], seed: int) -> Trace:
    """Three nodes that have the attributes which this narrator looks for, with random values and
    random messages.
    """
    rng = random.Random(f"{kind.__name__}/{seed}")
    trace = Trace(nodes=("n1", "n2", "n3"))
    time = 0.0
    names = [*(rng.choice(names) for names in kind.names.values()), *rng.sample(NAMES, 2)]
    classes = {name: rng.sample(FIELDS, rng.randint(1, 4)) for name in rng.sample(MESSAGES, 3)}
    like = {name: rng.choice(VALUES) for name in names}  # most attributes keep their type

    def state() -> dict:
        name = rng.choice(names)
        similar = [value for value in VALUES if type(value) is type(like[name])]
        return {name: rng.choice(similar if rng.random() < 0.9 else VALUES)}

    for node in trace.nodes:
        trace.record((0.0, "start", node, None, 1, None, None))
        trace.record(
            (
                0.0,
                "state",
                node,
                None,
                None,
                None,
                dict(rng.sample([*like.items()], len(like) - seed % 2)),
            )
        )
    for id in range(1, 20):
        time += 0.01
        (sender, receiver), name = rng.sample(trace.nodes, 2), rng.choice([*classes])
        message = {"$": name} | {field: rng.choice(VALUES) for field in classes[name]}
        trace.record((time, "timer", sender, None, 1, None, "go"))
        trace.record((time, "send", sender, receiver, id, time + 0.005, message))
        trace.record((time, "state", sender, None, None, None, state()))
        trace.record((time + 0.005, "deliver", receiver, sender, id, None, None))
        trace.record((time + 0.005, "state", receiver, None, None, None, state()))
    trace.now = time + 0.1
    return trace


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("kind", narrators(), ids=lambda kind: kind.__name__)
@pytest.mark.parametrize("seeds", [range(2), in_audit(range(2, 100))], ids=["few", "many"])
def test_unusual_attribute_values_still_give_a_valid_story(kind, seeds):
    for seed in seeds:
        trace = odd_run(kind, seed)
        protocol = kind.__module__.split(".")[-2]
        captions = story(trace, Focus(protocol=protocol))["captions"]
        assert captions and captions[-1]["to"] >= trace.now
        assert all(
            say(caption["words"]) and isinstance(say(caption.get("why", ())), str)
            for caption in captions
        )
