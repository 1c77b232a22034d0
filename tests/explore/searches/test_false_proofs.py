"""Wrong programs of which an exhaustive search must not simply say "Held".

Each is found, refused, or covered by a bound that the verdict states. The places in which a node
can hide state from the search are tried in `test_against_engine.py`.
"""

import asyncio
import contextlib
from collections import Counter

import pytest

from labkit import LabkitError, Message, Node, on
from labkit.checkers import Rule, Violation, linearizable
from labkit.explore import Script, invariant
from tests.explore.samples import all_orders


class Say(Message):
    value: int = 0


class Bid(Message):
    value: float


class Votes(Message):
    values: dict[str, int]


@invariant
def agree(moment):
    return len({node["decision"] for node in moment.state.values()} - {None}) < 2


def assert_is_violated(report):
    assert report.outcome == "violated", report
    assert report.counterexample.replay().violation == report.counterexample.violation


# --- states that a program can tell apart


class Plurality(Node):
    """Decides for the most common vote, some time later. A tie goes by the order of arrival."""

    def start(self):
        self.votes = {}
        self.decision = None
        for node in ("n1", "n2"):
            self.send(node, Say(int(self.id[1])))

    @on(Say)
    def vote(self, msg, sender):
        self.votes[sender] = msg.value
        if len(self.votes) == 2:
            self.after(0.1, self.decide)

    def decide(self):
        [(self.decision, _)] = Counter(self.votes.values()).most_common(1)


def test_a_decision_by_the_order_of_a_dict_is_found():
    assert_is_violated(all_orders(Plurality, rules=agree, size=2))


def test_messages_that_differ_in_the_order_of_a_dict_can_overtake_each_other():
    class FirstKey(Node):
        def start(self):
            self.first = None
            self.send(self.id, Votes({"a": 1, "b": 1}))
            self.send(self.id, Votes({"b": 1, "a": 1}))

        @on(Votes)
        def votes(self, msg, sender):
            self.first = self.first or next(iter(msg.values))
            assert self.first == "a"

    assert_is_violated(all_orders(FirstKey, size=1))


def test_the_report_names_what_the_search_does_not_tell_apart():
    text = all_orders(Plurality, size=2).text()
    assert "the order of a set whose items are not integers" in text


def test_an_invariant_sees_which_nodes_have_crashed():
    nobody_crashes = invariant(lambda moment: not moment.crashed)
    assert_is_violated(all_orders(Node, rules=nobody_crashes, size=1, crashes=1))


class Idle(Node):
    """Takes one step, which changes nothing and sends nothing."""

    def start(self):
        self.send(self.id, Say())

    @on(Say)
    def say(self, msg, sender):
        self.note("enters")


def test_a_property_of_the_trace_sees_a_step_that_changes_nothing():
    def nobody_enters(trace):
        return next((Violation("entered", seq=note.seq) for note in trace.select("note")), None)

    assert_is_violated(all_orders(Idle, rules=nobody_enters, size=1))


# --- a node that catches the search's own exceptions


def except_exception(action):
    try:
        action()
    except Exception:
        return False
    return True


def except_base_exception(action):
    try:
        action()
    except BaseException:
        return False
    return True


def bare_except_in_a_loop(action):
    while True:
        try:
            action()
            return True
        except:  # noqa: E722
            continue


def suppress(action):
    with contextlib.suppress(BaseException):
        action()
        return True
    return False


def finally_returns(action):
    # This is compiled here, because Python warns about it from 3.14 on.
    source = (
        "def attempt():\n"
        "    has_succeeded = False\n"
        "    try:\n"
        "        action()\n"
        "        has_succeeded = True\n"
        "    finally:\n"
        "        return has_succeeded\n"
    )
    names = {"action": action}
    exec(compile(source, __file__, "exec"), names)
    return names["attempt"]()


CATCHERS = [
    except_exception,
    except_base_exception,
    bare_except_in_a_loop,
    suppress,
    finally_returns,
]
# What the search abstracts from, although it succeeds in every real run.
ACTIONS = {
    "clock": lambda node: node.now,
    "branch": lambda node: node.random.random() < 0.5,
    "inequality": lambda node: node.random.random() != node.random.random(),
    "wide draw": lambda node: node.random.randrange(1000),
    "distribution": lambda node: node.random.gauss(0, 1),
    "text": lambda node: str(node.random.random()),
    "format": lambda node: f"{node.random.random():.6f}",
    "message": lambda node: node.send(node.id, Bid(node.random.random())),
    "disk": lambda node: node.disk.update(bid=node.random.random()),
}


def careful(catcher, action):
    """Return a program that wrongly decides for itself if an action succeeds."""

    class Careful(Node):
        def start(self):
            self.decision = None
            self.after(0.1, self.decide)

        def decide(self):
            if catcher(lambda: action(self)):
                self.decision = self.id

        @on(Bid)
        def bid(self, msg, sender):
            pass

    return Careful


@pytest.mark.filterwarnings("ignore::SyntaxWarning")
@pytest.mark.parametrize("catcher", CATCHERS)
def test_no_way_of_catching_hides_that_a_node_reads_its_clock(catcher):
    report = all_orders(careful(catcher, ACTIONS["clock"]), rules=agree, size=2)
    assert_is_violated(report)
    assert "because it reads its clock" in report.text()


@pytest.mark.parametrize("action", ACTIONS)
def test_whatever_the_search_abstracts_from_is_noticed_in_a_try_block(action):
    report = all_orders(careful(except_exception, ACTIONS[action]), rules=agree, size=2)
    assert_is_violated(report)
    assert "one choice of clock readings and random numbers" in report.bounds


def test_a_violation_that_does_not_happen_again_is_no_proof():
    class Sharing(Node):
        votes = {}

        def start(self):
            self.decision = None
            self.after(0.1, self.decide)

        def decide(self):
            Sharing.votes[self.id] = 1
            self.decision = len(Sharing.votes)

    report = all_orders(Sharing, rules=agree, size=2)
    assert report.outcome == "unknown" and "`votes` in `Sharing`" in report.headline()


async def wait_for_call(node):
    await asyncio.wait_for(node.call(node.peers[0], Say(), timeout=None), 0.5)


async def wait_in_a_task(node):
    await asyncio.gather(wait_for_call(node), return_exceptions=True)


@pytest.mark.filterwarnings("ignore:coroutine 'Process.call' was never awaited")
@pytest.mark.parametrize("ask", [wait_for_call, wait_in_a_task])
def test_a_coroutine_cannot_hide_that_it_reads_the_clock(ask):
    class Asker(Node):
        async def start(self):
            self.decision = None
            try:
                await ask(self)
            except Exception:
                return
            self.decision = self.id

        @on(Say)
        def say(self, msg, sender):
            return msg

    report = all_orders(Asker, rules=agree, size=2)
    assert_is_violated(report)
    assert "because it reads its clock" in report.text()


def test_a_node_cannot_hide_that_it_has_parts():
    program = careful(except_exception, lambda node: node.part("inner", Node))
    with pytest.raises(LabkitError, match="made of parts cannot be searched"):
        all_orders(program, rules=agree, size=2)


# --- workloads


class Echo(Node):
    def start(self):
        self.value = None

    @on(Say)
    def say(self, msg, sender):
        self.value = msg.value
        return Say(0)


def test_a_workload_function_is_refused_because_its_assertions_would_not_run():
    def always_fails(s):
        assert s.call("c1", "n1", Say(1)).reply.value == 1

    with pytest.raises(LabkitError, match=r"cannot run the workload always_fails.*Script"):
        all_orders(Echo, always_fails, size=1)


# --- a search that has checked nothing

ONE_REQUEST = Script(c1=[("n1", Say(1))])


class Silent(Node):
    @on(Say)
    def say(self, msg, sender):
        pass


@invariant
def misspelt(moment):
    return all(node.get("valeu") != 1 for node in moment.state.values())


def atomic(history):
    return linearizable(history, "kv")


silence = Rule("Silence", "Nobody says anything.")
silence.on_send(Say)(lambda past, envelope: Violation("somebody speaks"))


@pytest.mark.parametrize(
    ("program", "workload", "rules", "advice"),
    [
        (Echo, ONE_REQUEST, misspelt, "No node has the attribute 'valeu'"),
        (Echo, None, invariant(lambda moment: True), "No node changed a public attribute"),
        (Silent, ONE_REQUEST, atomic, "No client got a reply"),
        (Echo, None, silence, "No handler of Silence ran"),
        (Echo, None, (), "nothing happened after the nodes had booted"),
    ],
)
def test_a_search_that_has_checked_nothing_is_unknown(program, workload, rules, advice):
    report = all_orders(program, workload, rules, size=2)
    assert report.outcome == "unknown"
    assert advice in report.text()


def test_a_search_without_rules_claims_only_that_no_node_raises():
    assert all_orders(Echo, ONE_REQUEST, size=1).headline().endswith(": No exceptions")


# --- what is left out, and named among the bounds


class Formats(Node):
    """Sets up its disk in two writes, and cannot recover from a crash between them."""

    def start(self):
        if "term" not in self.disk:
            self.disk["term"] = 0
            self.disk["log"] = []
        self.log = self.disk["log"]


class OneSync(Node):
    """Takes one sync for a transaction."""

    def start(self):
        assert ("a" in self.disk) == ("b" in self.disk)
        self.disk.autosync = False
        self.after(0.1, self.save)

    def save(self):
        self.disk["a"] = self.disk["b"] = 1
        self.before_sync()
        self.disk.sync()

    def before_sync(self):
        pass


class SendsBeforeSync(OneSync, Silent):
    def before_sync(self):
        self.send(self.id, Say())


class Nonce(Node):
    def start(self):
        self.decision = None
        self.after(0.1, self.decide)

    def decide(self):
        self.decision = self.random.random()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("program", "options", "bound"),
    [
        (Formats, {"crashes": 1}, "no crash during a first boot"),
        (OneSync, {"crashes": 1}, "a crash within a step loses all unsynced writes"),
        (SendsBeforeSync, {"crashes": 1}, "a crash within a step loses all unsynced writes"),
        (Nonce, {"rules": agree}, "one choice of the random numbers in public attributes"),
        (Silent, {"workload": Script(c1=[("n1", Say()), ("n2", Say())])}, "no client timeouts"),
    ],
)
def test_the_verdict_names_what_the_search_has_left_out(program, options, bound):
    assert bound in all_orders(program, size=2, **options).headline()


def test_the_verdict_names_no_bound_that_cannot_matter():
    assert (
        all_orders(Echo, ONE_REQUEST, size=1, crashes=1).bounds == "at most 1 crash, no duplicates"
    )
