"""No pass of a search rests on shared memory, and a log or a setting does no harm."""

import sys
import types

import pytest

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.checkers import Violation, linearizable
from labkit.explore import (
    Crashes,
    Experiment,
    Plan,
    Script,
    SystemModel,
    explore,
    invariant,
    retry,
)
from tests.harness.pool import workers_at_once

pytestmark = pytest.mark.usefixtures("slow")

PAIR = SystemModel(clusters=2)


class Put(Message):
    value: int


class Get(Message):
    pass


class Done(Message):
    pass


class Got(Message):
    value: int | None


def clients(s):
    s.call("c1", "n1", Put(1))
    s.call("c2", "n2", Get())


def atomic(history):
    return linearizable(history, "kv")


def search(program, workload=clients, rules=(), model=PAIR, runs=8, workers=1, **options):
    return explore(
        program, workload, rules, model, runs=runs, workers=workers, progress=False, **options
    )


def store_in(data):
    class Store(Node):
        @on(Put)
        def put(self, msg, sender):
            data["x"] = msg.value
            return Done()

        @on(Get)
        def get(self, msg, sender):
            return Got(data.get("x"))

    return Store


class Idle(Node):
    @on(Put, Get)
    def handle(self, msg, sender):
        self.react()
        return Done()


@pytest.mark.parametrize("strategy", ["auto", "nemeses", "chains", "pct", "exhaustive"])
def test_a_store_in_a_class_body_is_not_replicated(strategy):
    class Forgetful(Idle):
        data = {}

        @on(Put)
        def put(self, msg, sender):
            self.data["x"] = msg.value
            return Done()

        @on(Get)
        def get(self, msg, sender):
            return Got(self.data.get("x"))

    script = Script(c1=[("n1", Put(1)), ("n2", Get())])
    model = SystemModel(clusters=2, faults=(Crashes(),), asynchronous=True)
    report = search(Forgetful, script, atomic, model, runs=100, strategy=strategy)
    assert report.outcome == "unknown"
    assert "`data` in `Forgetful`" in report.headline()
    assert Cluster(Forgetful, size=1).client("c1").call("n1", Get()) == Got(None)


def test_what_an_earlier_cluster_has_written_hides_nothing():
    data = {}
    Cluster(store_in(data), size=1).client("c1").call("n1", Put(1))
    for _ in range(2):  # The class is defined anew, as after an edit.
        assert "`data`" in search(store_in(data), rules=atomic).headline()


def test_a_rare_write_is_found_again():
    seen = set()

    class Rare(Idle):
        def react(self):
            if self.random.random() < 0.03:
                seen.add(1)
                self.after(0.1, self.note, "written")
            elif self.id == "n2" and self.random.random() < 0.2:
                self.knows = bool(seen)

    assert [search(Rare, runs=90).outcome for _ in range(2)] == ["unknown", "unknown"]


def test_a_factory_may_create_the_variable_for_each_cluster():
    report = search(lambda **options: Cluster(store_in({}), **options), rules=atomic)
    assert "`data`" in report.headline()


def test_new_classes_for_each_cluster_may_share_an_old_variable():
    store = store_in({})

    def build(**options):
        return Cluster(type("Renamed", (store,), {}), **options)

    assert "`data`" in search(build, rules=atomic).headline()


def test_a_setting_that_was_added_later_hides_nothing():
    settings = {}

    class Configured(store_in({})):
        def start(self):
            self.retries = settings["retries"] if self.id == "n2" else 0

    Cluster(Configured, size=1).client("c1").call("n1", Put(1))
    settings["retries"] = 3
    headline = search(Configured, rules=atomic).headline()
    assert "`data`" in headline and "`settings`" not in headline


def test_a_large_table_is_looked_at_less_often_but_no_run_escapes():
    table = dict.fromkeys(range(5000), 0)

    class Late(Node):
        @on(Put)
        def put(self, msg, sender):
            table[4000] += msg.value == 7
            return Got(table[4000])

    def workload(s):
        for node in ("n1", "n2"):
            s.call("c1", node, Put(s.cluster.seed))

    assert search(Late, workload, runs=7)
    assert "`table`" in search(Late, workload, runs=8).headline()


def test_only_the_variable_that_matters_is_named():
    log = []

    class Logging(store_in({})):
        def start(self):
            log.append(self.id)

    headline = search(Logging, rules=atomic).headline()
    assert "`data`" in headline and "`log`" not in headline


def test_a_log_may_be_an_attribute_or_a_file(tmp_path):
    log = []
    with (tmp_path / "log").open("w") as file:

        class Logging(Idle):
            def start(self):
                self.log = log

            def react(self):
                self.log.append(self.id)
                print(self.id, file=file)

        assert search(Logging)
    assert log[-2:] == ["n1", "n2"] == (tmp_path / "log").read_text().split()[-2:]


def test_a_workload_does_not_see_a_replica_in_a_class_body():
    class Store(Idle):
        data = {}

        def react(self):
            self.data["x"] = 1

    def workload(s):
        s.call("c1", "n1", Put(1))
        assert s.cluster.nodes["n2"].data == {"x": 1}

    assert "`data` in `Store`" in search(Store, workload).headline()


def test_a_variable_of_another_module_is_named(monkeypatch):
    module = types.ModuleType("registry")
    module.NODES = {}
    monkeypatch.setitem(sys.modules, "registry", module)

    class Peeking(Idle):
        def react(self):
            module.NODES[self.id] = self
            self.known = len(module.NODES)

    assert "`NODES`" in search(Peeking).headline()


def test_a_violation_that_needs_shared_memory_is_not_reported():
    def workload(s):
        s.call("c1", "n1", Put(1))
        assert s.call("c2", "n2", Get()).reply.value is None

    report = search(store_in({}), workload)
    assert report.outcome == "unknown" and "its own `data`" in report.headline()


def test_an_exported_test_does_not_pass_by_sharing():
    with pytest.raises(LabkitError, match="`data`"):
        retry(Experiment(store_in({}), clients, [atomic], PAIR), Plan(0), runs=3)


def test_a_rule_a_workload_and_a_script_read_a_log():
    log = {}

    class Logging(Idle):
        def react(self):
            log[self.id].append(self.now)

    def workload(s):
        log.update(n1=[], n2=[])
        s.call("c1", "n1", Put(1))
        assert len(log["n1"]) == 1
        s.call("c2", "n2", Get())

    def both_react(trace):
        return None if log["n1"] and log["n2"] else Violation("a node has not reacted")

    def one_reacts(trace):
        return Violation("both have reacted") if log["n1"] and log["n2"] else None

    assert search(Logging, workload, both_react)
    assert [len(times) for times in log.values()] == [1, 1]
    assert search(Logging, workload, one_reacts).outcome == "violated"


@pytest.mark.parametrize("is_through_self", [False, True])
def test_a_rule_reads_a_log_in_the_class(is_through_self):
    class ThroughSelf(Idle):
        def react(self):
            self.events.append(self.id)

    class ThroughClass(Idle):
        def react(self):
            type(self).events.append(self.id)

    class Logging(ThroughSelf if is_through_self else ThroughClass):
        events = []

    @invariant
    def has_log(moment):
        return Logging.events[-2:] == ["n1", "n2"]

    report = search(Logging, rules=has_log)
    assert "share" not in report.text() and report.counterexample is None


def test_replicas_do_not_agree_by_being_one_object():
    class Store(Idle):
        data = {}

        def react(self):
            Store.data[self.id] = 1

    def agree(trace):
        first, second = trace.at(trace.now).state.values()
        return None if first["data"] == second["data"] else Violation("they differ")

    assert "`data` in `Store`" in search(Store, rules=agree).headline()


def test_a_node_that_the_workload_calls_directly_may_log():
    log = []

    class Direct(Idle):
        def react(self):
            log.append(self.id)
            self.count = 1

    def workload(s):
        s.wait(0.1)
        s.cluster.nodes["n1"].after(0.1, s.cluster.nodes["n1"].react)
        s.wait(0.2)

    assert search(Direct, workload)


def test_a_setting_may_change_between_clusters_and_searches():
    settings = {"delay": 0.1}
    log = []

    class Configured(Idle):
        def react(self):
            log.append(self.id)
            self.delay = settings["delay"], self.limit

        limit = 1

    Cluster(Configured, size=1).client("c1").call("n1", Get())
    for delay in (0.2, 0.3):
        settings["delay"] = delay
        Configured.limit += 1
        assert search(Configured)


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("learns", [False, True])
def test_workers_do_not_change_what_a_late_write_means(learns):
    log = []

    class Late(Node):
        @on(Put)
        def put(self, msg, sender):
            if msg.value > 150:
                log.append(msg.value)
                self.count = len(log) if learns else 0
            return Done()

    def workload(s):
        s.call("c1", "n1", Put(s.cluster.seed))

    with workers_at_once():
        report = search(Late, workload, runs=200, workers=2)
    assert report.outcome == ("unknown" if learns else "holds")
    assert learns or set(log) == set(range(151, 200))


@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
def test_lists_in_a_class_body_do_not_break_an_invariant_by_being_one(strategy):
    class Receiver(Idle):
        received = []

        def react(self):
            self.received.append(1)

    at_most_once = invariant(
        lambda moment: all(len(node["received"]) < 2 for node in moment.state.values())
    )
    script = Script(c1=[("n1", Get()), ("n2", Get())])
    model = SystemModel(clusters=2, asynchronous=True)
    assert search(Receiver, script, at_most_once, model, strategy=strategy).outcome == "unknown"
    Receiver.received[:] = [7]  # A script's own value counts, unlike what a search has left.
    cluster = Cluster(Receiver, size=1)
    cluster.client("c1").call("n1", Get())
    assert cluster.nodes["n1"].received == [7, 1]


def test_a_repaired_program_passes_although_its_variable_is_old():
    initial = {}

    class Aliasing(Idle):
        def react(self):
            initial[self.id] = 1
            self.count = len(initial)

    class Copying(Idle):
        def react(self):
            self.count = len(initial | {self.id: 1})

    assert not search(Aliasing)
    assert search(Copying)
    script = Script(c1=[("n1", Get())])
    model = SystemModel(clusters=2, asynchronous=True)
    assert search(Copying, script, model=model, strategy="exhaustive")


def test_an_exhaustive_search_with_a_log_still_reports_violations_and_errors():
    log = []

    class Logging(Idle):
        def react(self):
            log.append(self.id)
            self.has_reacted = True

    script = Script(c1=[("n1", Get())])
    model = SystemModel(clusters=1, asynchronous=True)
    silent = invariant(lambda moment: not moment.state["n1"])
    broken = invariant(lambda moment: not moment.state["n1"] or 1 / 0)
    assert search(Logging, script, silent, model, strategy="exhaustive").outcome == "violated"
    with pytest.raises(LabkitError, match="ZeroDivisionError"):
        search(Logging, script, broken, model, strategy="exhaustive")


def test_a_schedule_that_shared_memory_makes_impossible_names_the_variable():
    data = {}

    class Resetting(store_in(data)):
        def start(self):
            if not self.disk.get("booted"):
                self.disk["booted"] = True
                data.clear()

    script = Script(c1=[("n1", Put(1)), ("n2", Get())])
    model = SystemModel(clusters=2, faults=(Crashes(),), asynchronous=True)
    report = search(Resetting, script, atomic, model, runs=None, strategy="exhaustive")
    assert report.outcome == "unknown" and "`data`" in report.headline()
