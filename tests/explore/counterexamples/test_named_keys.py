"""The rows of an invariant that cites nothing follow the keys and nodes that its sentence names."""

import math
from collections import deque
from contextlib import suppress
from functools import reduce

import pytest

from labkit import Fault, Message, Node, on
from labkit.checkers import Rule, Violation
from labkit.checkers.runs.named_keys import contains, names
from labkit.errors import LabkitError
from labkit.explore import Experiment, Plan, SystemModel, invariant
from labkit.explore.counterexamples.counterexample import counterexample_of

Order = str | int | tuple[str, int]


class Do(Message):
    order: Order


class Undo(Message):
    order: Order


class Forward(Message):
    order: Order


class Save(Message):
    order: Order


class Hold(Message):
    order: Order
    since: float = 0.1234567890123


class Take(Message):
    amount: int
    order_id: int


class Sync(Message):
    orders: dict[str, str]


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

    @on(Take)
    def take(self, msg, sender):
        pass

    @on(Sync)
    def sync(self, msg, sender):
        self.orders.update(msg.orders)


def report(requests, condition, program=Service):
    """Send each request to its node in turn, and return the counterexample of an invariant."""

    def scenario(s):
        for node, request in requests:
            s.invoke("c1", node, request, timeout=0.05)
            s.wait(0.1)

    experiment = Experiment(
        program, scenario, [invariant(condition)], SystemModel(2), as_written=True
    )
    return counterexample_of(experiment, experiment.run(Plan(0)), model=None, shrinking=0)


def rows(requests, condition, program=Service):
    steps = report(requests, condition, program).steps
    return [caption for step in steps for caption in step.captions]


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
        ("seat ('A', 3) is taken", ("A", 3), True),
        ("seat 3 of row A is taken", ("A", 3), True),
        ("seat A3 is taken", ("A", 3), True),
        ("seat A-3 is taken", ("A", 3), True),
        ("seat A30 is taken", ("A", 3), False),
        ("seat B3 is taken 3 times", ("A", 3), False),
    ],
)
def test_a_sentence_names_only_whole_words(sentence, word, is_named):
    assert names(sentence, word) == is_named


def test_the_name_of_a_field_is_not_a_key():
    value = [Do("x"), {"y": (7, True)}]
    assert [key for key in ("Do", "order", "x", "y", 7, 1) if contains(value, key)] == ["x", "y", 7]


@pytest.mark.parametrize(("order", "other"), [("bob-2", "bob-20"), (7, 2), (("A", 3), ("A", 4))])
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


def test_a_change_at_a_server_that_is_not_named_goes_before_the_replies_to_named_nodes():
    class Holder(Service):
        @on(Forward)
        async def forward(self, msg, sender):
            await self.sleep(0.01)
            await self.call("n1", Save(msg.order), timeout=None)
            await self.call("n1", Hold(msg.order), timeout=None)
            await self.call("n1", Do(msg.order), timeout=None)
            self.orders[msg.order] = "held"

        @on(Save, Hold, Do)
        def grant(self, msg, sender):
            if isinstance(msg, Save):
                self.orders[msg.order] = "saved"
            return msg

    found = rows([("n2", Forward("x")), ("n1", Undo("y"))], forbids("x", "n2 holds x"), Holder)
    assert any(row.startswith("n1 receives Save") for row in found)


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


def test_an_amount_in_a_message_is_not_taken_for_the_key():
    requests = [("n2", request) for request in (Take(2, order_id=7), Take(7, order_id=2), Do(7))]
    found = rows(requests, forbids(7, "n2 has done 2 of order 7"))
    assert found[:-1] == ["n2 receives Take(amount=2, order_id=7) from c1, and changes nothing"]


@pytest.mark.parametrize(("sentence", "is_followed"), [("order 7", True), ("7 orders", False)])
def test_a_number_that_changed_earlier_is_a_key_only_after_the_name_of_a_field(
    sentence, is_followed
):
    def condition(moment):
        return f"n2 has {sentence}" if len(moment.state["n2"]["orders"]) > 1 else None

    found = rows([("n2", Undo(7)), ("n2", Do(7)), ("n2", Do("x"))], condition)
    assert any("Undo(order=7)" in row for row in found) == is_followed


def test_of_two_numbers_that_a_step_changes_the_one_after_the_name_of_a_field_is_the_key():
    class Twice(Service):
        @on(Do)
        def do(self, msg, sender):
            self.orders = {2: "done", msg.order: "done"}

    requests = [("n2", request) for request in (Undo(7), Undo(2), Do(7))]
    first, last = rows(requests, forbids(7, "n2 has 2 copies of order 7"), Twice)
    assert "Undo(order=7)" in first and last.endswith("sets `orders[7]` to 'done'")


@pytest.mark.parametrize("order", ["x", 7, ("A", 3)])
def test_a_timer_that_changes_the_key_has_a_row_although_the_rule_reads_something_else(order):
    class Forgetful(Service):
        @on(Do)
        def do(self, msg, sender):
            if msg.order not in self.done:
                self.done.add(msg.order)
                self.log.append(msg.order)
                self.after(0.05, self.forget, msg.order)

        def forget(self, order):
            self.done.remove(order)

    def condition(moment):
        return f"n2 has done {order} twice" if moment.state["n2"]["log"].count(order) > 1 else None

    found = report([("n2", Do(order)), ("n2", Do("y")), ("n2", Do(order))], condition, Forgetful)
    cited = [step.captions[0] for step in found.steps if step.role == "evidence"]
    assert cited[1:] == [f"n2 runs forget() on a timer, and removes {order!r} from `done`"]


def test_a_timer_that_drops_the_key_from_the_head_of_a_queue_has_a_row():
    class Dropping(Service):
        @on(Save)
        def save(self, msg, sender):
            self.after(0.01, self.drop)

        def drop(self):
            del self.log[0]

    def condition(moment):
        log = moment.state["n2"]["log"]
        return "n2 has lost order 7" if 9 in log and 7 not in log else None

    requests = [("n2", request) for request in (Do(7), Do(8), Save("x"), Do(9))]
    steps = report(requests, condition, Dropping).steps
    assert any("drop()" in step.captions[0] for step in steps if step.role == "evidence")


def test_a_change_of_the_key_before_the_searched_steps_is_still_cited(monkeypatch):
    monkeypatch.setattr("labkit.checkers.runs.named_keys._MAX_SEARCHED_STEPS", 2)

    def condition(moment):
        is_done = "x" in moment.state["n1"]["done"] and "x" in moment.state["n2"]["orders"]
        return "n1 and n2 have done x" if is_done else None

    requests = [("n1", Do(order)) for order in "xyz"] + [("n2", Do("x"))]
    assert rows(requests, condition)[0].endswith("and adds 'x' to `done`")


def test_a_row_shows_the_named_item_of_many_and_no_part_of_a_long_dict():
    orders = {f"order-{number}": "done" for number in range(30)}
    assert rows([("n2", Sync(orders))], forbids("order-17", "n2 has done order-17")) == [
        "n2 receives Sync(orders={…}) from c1, and n2's orders['order-17'] is 'done'"
    ]


class Hostile:
    def __repr__(self):
        raise RuntimeError

    def __eq__(self, other):
        raise RuntimeError

    __hash__ = object.__hash__


def containing_itself():
    items = ["x"]
    items.append(items)
    return items


def nested(depth):
    return reduce(lambda inner, _: [inner], range(depth), ["x"])


ODD_VALUES = {
    "cycle": containing_itself,
    "deep": lambda: nested(300),
    "huge": lambda: 10**5000,
    "huge key": lambda: {10**5000: 1},
    "hostile": Hostile,
    "hostile keys": lambda: {Hostile(): 1, Hostile(): 2},
    "mixed set": lambda: {1, "x", None, (1, "x"), frozenset({2}), b"x", math.nan},
    "mixed keys": lambda: {None: 1, "": 2, (): 3, math.nan: 4, True: 5, "²": 6},
    "dollar": lambda: {"$": 1, 2: "x"},
    "deque": lambda: deque([None, "x"]),
    "function": lambda: len,
}


@pytest.mark.parametrize("sentence", ["n1 n2", "x ( [ \\ $ ² 1 2 None list int Hostile Opaque"])
@pytest.mark.parametrize("wrap", [lambda odd: odd, lambda odd: [odd], lambda odd: {"x": odd}])
@pytest.mark.parametrize("name", ODD_VALUES)
def test_odd_values_and_sentences_still_give_a_report(name, wrap, sentence):
    class Odd(Service):
        @on(Do)
        def do(self, msg, sender):
            self.requests += 1
            self.orders = wrap(ODD_VALUES[name]())

    def condition(moment):
        if not moment.state["n2"]["requests"]:
            return None
        for state in moment.state.values():
            with suppress(LabkitError):
                state.get("orders")
        return sentence

    found = report([("n1", Do("x")), ("n2", Do("x"))], condition, Odd)
    assert found.violation.message == sentence
    assert "n2 receives Do" in found.text()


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
    assert "receives Hold(order='x', since=≈0.123457) from c1" in texts
