"""A run without a successful request violates nothing, and a search without one proves nothing."""

import pytest

from labkit import Error, Message, Node, on
from labkit.checkers import History, Rule, Violation, answers_linearizable, linearizable
from labkit.explore import Crashes, Experiment, Plan, Script, SystemModel, explore, invariant

pytestmark = pytest.mark.usefixtures("slow")

NO_SUCCESS = "no operation in the clients' history succeeded"
STRATEGIES = ["auto", "pct", "exhaustive"]


class Put(Message):
    value: int


class Get(Message): ...


class Cas(Message):
    old: int
    new: int


class Answer(Message):
    value: int | bool | None = None


class Store(Node):
    @on(Put)
    def put(self, msg, sender):
        self.disk["value"] = msg.value
        self.disk.sync()
        return Answer()

    @on(Get)
    def get(self, msg, sender):
        if "value" not in self.disk:
            return Error(code=20, text="key does not exist")
        return Answer(self.disk["value"])

    @on(Cas)
    def cas(self, msg, sender):
        return Answer(False)


class OneWay(Node):
    def start(self):
        self.value = 0

    @on(Put)
    def put(self, msg, sender):
        self.value = msg.value


class Refusing(Node):
    @on(Put)
    def put(self, msg, sender):
        return Error(code=11, text="not now")


def atomic(history):
    return linearizable(history, "kv")


def by_hand(history):
    return Violation("wrong") if any(op.result == 9 for op in history if op.type == "ok") else None


def of_trace(trace):
    return None if linearizable(History.of(trace), "kv") else Violation("not linearizable")


handler = Rule("Handler", "No client is told 9.")
handler.on_history(lambda past: None)

HISTORY_RULES = [atomic, by_hand, of_trace, handler, answers_linearizable()]


def search(program, requests, rule, strategy):
    model = SystemModel(clusters=1, asynchronous=True)
    script = Script(c1=[("n1", request) for request in requests])
    runs = None if strategy == "exhaustive" else 3
    return explore(
        program, script, [rule], model, strategy=strategy, runs=runs, workers=1, progress=False
    )


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("rule", HISTORY_RULES)
def test_a_search_of_histories_needs_one_success(rule, strategy):
    silent = search(OneWay, [Put(1)], rule, strategy)
    assert silent.outcome == "unknown" and "No client got a reply" in silent.text()
    refusing = search(Refusing, [Put(1)], rule, strategy)
    assert refusing.outcome == "unknown" and NO_SUCCESS in refusing.headline()
    assert len(silent.gaps) == len(refusing.gaps) == 1

    assert search(Store, [Get(), Put(1)], rule, strategy)
    assert search(Store, [Cas(1, 2)], rule, strategy)


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_requests_need_no_reply_if_no_history_is_judged(strategy):
    small = invariant(lambda moment: all(node["value"] < 2 for node in moment.state.values()))
    assert search(OneWay, [Put(1)], small, strategy)
    assert search(OneWay, [Put(1)], lambda trace: None, strategy)


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_rule_may_take_an_error_for_a_result(strategy):
    def absent(request, reply):
        return {"f": "get", "result": None}

    assert search(Store, [Get()], answers_linearizable("kv", absent), strategy)
    assert NO_SUCCESS in search(Store, [Get()], atomic, strategy).headline()


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_rule_may_leave_every_request_out_of_its_history(strategy):
    def reads_only(trace):
        history = History.of(trace, lambda request, reply: None)
        return linearizable(history, "kv")

    assert search(Store, [Put(1)], reads_only, strategy)
    assert NO_SUCCESS in search(Refusing, [Put(1)], reads_only, strategy).headline()


def asserting(s):
    s.wait(0.0, up_to=1.0)
    s.call("c1", "n1", Put(1))
    assert linearizable(History.of(s.cluster), "kv")


def test_runs_without_a_success_pass_among_others():
    model = SystemModel(clusters=1, faults=(Crashes(at_once=1),))
    experiment = Experiment(Store, asserting, HISTORY_RULES, model)
    runs = [experiment.run(Plan(seed)) for seed in range(30)]
    assert not any(run.violation or run.undecided for run in runs)
    assert {bool(linearizable(History.of(run.trace), "kv")) for run in runs} == {True, False}
    assert explore(Store, asserting, HISTORY_RULES, model, runs=30, workers=1, progress=False)


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("workers", [1, 2])
def test_a_workloads_own_assertion_needs_one_success(workers):
    model = SystemModel(clusters=1)
    report = explore(Refusing, asserting, (), model, runs=40, workers=workers, progress=False)
    assert report.outcome == "unknown" and NO_SUCCESS in report.headline()
