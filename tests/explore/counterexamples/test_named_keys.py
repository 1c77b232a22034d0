"""The rows of an invariant that cites nothing follow the keys and nodes that its sentence names."""

import pytest

from labkit import Fault, Message, Node, on
from labkit.check import Rule, Violation
from labkit.check.runs.named_keys import names, words_in
from labkit.explore import Experiment, Plan, SystemModel, invariant
from labkit.explore.counterexamples.counterexample import counterexample_of


class Do(Message):
    order: str | int


class Undo(Message):
    order: str | int


class Forward(Message):
    order: str | int


class Save(Message):
    order: str | int


class Hold(Message):
    order: str | int
    since: float = 0.1234567890123


class Service(Node):
    """Keeps its orders in each kind of collection, and ignores the Undo of an unknown one."""

    def start(self):
        self.requests = 0
        self.orders = {}
        self.by_shard = {"main": {}}
        self.done = set()
        self.log = []

    @on(Do)
    def do(self, msg, sender):
        self.requests += 1
        self.orders[msg.order] = "done"
        self.by_shard["main"][msg.order] = "done"
        self.done.add(msg.order)
        self.log.append(msg.order)

    @on(Undo)
    def undo(self, msg, sender):
        if msg.order in self.orders:
            self.requests += 1
            del self.orders[msg.order]

    @on(Forward)
    def forward(self, msg, sender):
        self.send("n2", Do(msg.order))

    @on(Save)
    def save(self, msg, sender):
        self.disk["last"] = msg.order

    @on(Hold)
    async def hold(self, msg, sender):
        await self.sleep(5.0)


def report(requests, condition):
    """Send each request to its node in turn, and return the counterexample of an invariant."""

    def scenario(s):
        for node, request in requests:
            s.invoke("c1", node, request, timeout=0.05)
            s.wait(0.1)

    experiment = Experiment(
        Service, scenario, [invariant(condition)], SystemModel(2), as_written=True
    )
    return counterexample_of(experiment, experiment.run(Plan(0)), model=None, shrinking=0)


def rows(requests, condition):
    return [caption for step in report(requests, condition).steps for caption in step.captions]


def forbids(order, sentence, attribute="orders"):
    def condition(moment):
        collection = moment.state["n2"][attribute]
        if order in (collection["main"] if attribute == "by_shard" else collection):
            return sentence
        return None

    return condition


@pytest.mark.parametrize(
    ("sentence", "word", "is_named"),
    [
        ("bob-2 was aborted", "bob-2", True),
        ("n1 lacks 'bob-2'.", "bob-2", True),
        ("n1's balance is 80.", "80", True),
        ("bob-20 was aborted", "bob-2", False),
        ("bob-2 was aborted", "bob", False),
        ("the balance is -80", "80", False),
        ("n1 decides c1.2", "c1", False),
        ("it took 1.5 s", "5", False),
        ("n1 is late", "", False),
    ],
)
def test_a_sentence_names_only_whole_words(sentence, word, is_named):
    assert names(sentence, word) == is_named


def test_the_name_of_a_field_is_not_a_key():
    assert list(words_in([Do("x"), {"y": (7, True)}])) == ["x", "y", "7"]


@pytest.mark.parametrize(("order", "other"), [("bob-2", "bob-20"), (7, 2)])
@pytest.mark.parametrize(
    ("attribute", "effect"),
    [
        ("orders", "sets `orders[{0!r}]` to 'done'"),
        ("by_shard", "sets `by_shard['main'][{0!r}]` to 'done'"),
        ("done", "adds {0!r} to `done`"),
        ("log", "sets `log[1]` to {0!r}"),
    ],
)
def test_a_step_that_ignores_the_key_has_a_row_and_other_keys_have_none(
    order, other, attribute, effect
):
    requests = [("n2", request) for request in (Undo(order), Do(other), Undo(other), Do(order))]
    condition = forbids(order, f"n2 has done {order} too soon", attribute)
    assert rows(requests, condition) == [
        f"n2 receives Undo(order={order!r}) from c1, and changes nothing",
        f"n2 receives Do(order={order!r}) from c1, and {effect.format(order)}",
    ]


@pytest.mark.parametrize(
    ("request_", "ending"),
    [
        (Forward("x"), "and only sends Do"),
        (Save("x"), "and sets `disk['last']` to 'x'"),
        (Hold("x"), "and waits"),
    ],
)
def test_a_step_with_another_effect_is_not_said_to_change_nothing(request_, ending):
    first, *_ = rows([("n2", request_), ("n2", Do("x"))], forbids("x", "n2 has done x"))
    assert first.endswith(ending)


def test_the_step_that_sent_the_key_has_a_row_although_its_node_is_not_named():
    found = report([("n1", Forward("x"))], forbids("x", "n2 has done x"))
    assert [step.node for step in found.steps if step.role == "evidence"] == ["n1"]


def test_a_key_does_not_displace_the_other_values_that_the_rule_read():
    def condition(moment):
        if moment.state["n1"]["requests"] and "x" in moment.state["n2"]["orders"]:
            return "n2 has done x too late"
        return None

    first, _ = rows([("n1", Do("y")), ("n2", Do("x"))], condition)
    assert first.endswith("and sets `requests` to 1")


def test_without_a_key_a_row_shows_the_first_item_in_which_the_nodes_differ():
    def condition(moment):
        first, second = (state["log"] for state in moment.state.values())
        return len(first) != len(second) or first == second or len(first) < 3

    requests = [("n1", Do(order)) for order in "pqr"] + [("n2", Do(order)) for order in "psr"]
    effects = [row.partition(", and ")[2] for row in rows(requests, condition)]
    assert effects[:2] == ["sets `log[1]` to 'q'", "sets `log[1]` to 's'"]


def test_a_count_in_the_sentence_is_not_taken_for_a_key():
    requests = [("n2", request) for request in (Undo(7), Do(2), Undo(2), Do(2), Do(7))]
    found = rows(requests, forbids(7, "n2 has done order 7, against 2 rules"))
    assert len(found) == 2 and all("order=7" in row for row in found)


def test_a_key_that_is_deleted_is_followed():
    def condition(moment):
        state = moment.state["n2"]
        return "n2 has lost x" if state["requests"] > 1 and "x" not in state["orders"] else None

    first, last = rows([("n2", Do("x")), ("n2", Undo("x"))], condition)
    assert first.endswith("sets `orders['x']` to 'done'")
    assert last.endswith("and deletes `orders['x']`")


def test_a_fault_that_a_step_triggers_does_not_hide_what_the_step_does():
    def scenario(s):
        s.cluster.inject([Fault(0.0, "partition", ["n1"], ["n2"], when=("send", "n1", 1))])
        s.invoke("c1", "n1", Forward("x"), timeout=0.05)
        s.wait(0.1)

    rule = Rule("Quiet", "Nothing is forwarded.")
    rule.on_receive("Forward")(lambda past, step: Violation("n1 forwards an order"))
    experiment = Experiment(Service, scenario, [rule], SystemModel(2), as_written=True)
    found = counterexample_of(experiment, experiment.run(Plan(0)), model=None, shrinking=0)
    (step,) = [step for step in found.steps if step.role == "violation"]
    assert step.captions == ("n1 receives Forward(order='x') from c1, and only sends Do",)


def test_a_value_that_a_restart_has_set_is_shown_with_that_restart():
    def scenario(s):
        s.wait(0.1)
        s.restart("n2")
        s.wait(0.1)

    rule = Rule("Busy", "n2 does something.")
    rule.on_end(lambda past: None if past.state["n2"]["requests"] else Violation("n2 is idle"))
    experiment = Experiment(Service, scenario, [rule], SystemModel(2), as_written=True)
    found = counterexample_of(experiment, experiment.run(Plan(0)), model=None, shrinking=0)
    assert "n2 restarts, and n2's requests is 0" in found.text()


def test_the_heading_of_a_step_has_no_long_decimals():
    found = report([("n2", Hold("x")), ("n2", Do("x"))], forbids("x", "n2 has done x"))
    texts = [step["text"] for step in found.picture["debugger"]["steps"]]
    assert "receives Hold(order='x', since=0.123…) from c1" in texts
