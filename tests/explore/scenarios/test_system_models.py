"""A search stays within its system model, and gives every workload the model's faults."""

import networkx as nx
import pytest

from labkit import LabkitError, Message, Node, on
from labkit.authoring import Adversary
from labkit.authoring.exercise import builder
from labkit.checkers import Rule, Violation
from labkit.explore import (
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    Experiment,
    NodeLoss,
    Partitions,
    Plan,
    Script,
    SystemModel,
    explore,
    invariant,
)

CRASHES = SystemModel(faults=(Crashes(),))


def search(*arguments, **options):
    return explore(*arguments, **{"runs": 30, "workers": 1, "progress": False} | options)


class Ping(Message):
    pass


class Pinger(Node):
    """Correct whenever a message takes less than 0.25 s."""

    def start(self):
        if self.id == "n1":
            self.every(1.0, self.check)

    async def check(self):
        await self.call("n2", Ping(), timeout=0.5)

    @on(Ping)
    def ping(self, msg, sender):
        return Ping()


class Counter(Node):
    """Counts its boots and the pings since the last one."""

    def start(self):
        self.boots = self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.pings = 0

    @on(Ping)
    def ping(self, msg, sender):
        self.pings += 1
        return Ping()


@invariant
def boots_once(moment):
    return all(node["boots"] == 1 for node in moment.state.values())


@pytest.mark.usefixtures("slow")
def test_the_report_counts_only_the_crashes_that_happened():
    def reboot(s):
        s.wait(0.1)
        s.crash("n1")
        s.restart("n1")
        s.crash_at("n2", "send")

    assert search(Counter, reboot, runs=2).coverage.faults == {"crash": 2}


@pytest.mark.usefixtures("slow")
def test_a_model_without_faults_means_no_faults_and_exactly_its_latency():
    def takes_10_ms(trace):
        assert {round(send.due - send.time, 9) for send in trace.select("send")} == {0.01}

    report = search(Pinger, None, [takes_10_ms], SystemModel(clusters=2, latency=0.01))
    assert report
    assert not report.coverage.faults
    assert "delivers a message in 10 ms. No faults occur." in report.text()


@pytest.mark.usefixtures("slow")
def test_the_same_program_fails_if_the_model_allows_delays():
    assert search(Pinger, model=SystemModel(2, (Delays(),)), runs=200).counterexample


@pytest.mark.usefixtures("slow")
def test_the_delays_of_one_message_do_not_add_up_to_outlast_the_attack():
    class Talker(Counter):
        def start(self):
            super().start()
            self.every(0.1, self.broadcast, Ping())

    model = SystemModel(clusters=2, faults=(Delays(), Partitions()))
    experiment = Experiment(Talker, lambda s: s.attack(seconds=3.0), [], model)
    traces = [experiment.run(Plan(seed)).trace for seed in range(25)]
    arrivals = [event.due for trace in traces for event in trace.select("retime")]
    assert 2.9 < max(arrivals) < 3.5


@pytest.mark.usefixtures("slow")
def test_only_the_faults_of_the_model_are_injected():
    assert set(search(Counter, model=CRASHES).coverage.faults) == {"crash"}


@pytest.mark.usefixtures("slow")
def test_a_strategy_that_the_model_rules_out_is_refused():
    with pytest.raises(LabkitError, match=r'^the strategy "pct" needs Delays'):
        search(Counter, model=CRASHES, strategy="pct")


# --- when faults happen


def calls(s):
    for _ in range(10):
        s.call("c1", "n1", Ping())


def spawns(s):
    def client():
        while True:
            yield s.invoke("c1", "n1", Ping())
            yield 0.1

    s.spawn(client())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("workload", [calls, spawns, Script(c1=[("n1", Ping())] * 10)])
def test_a_workload_that_injects_no_faults_is_attacked_while_it_runs(workload):
    def answered(trace):
        if timeout := next(trace.select("info"), None):
            return Violation("a request timed out", seq=timeout.seq, time=timeout.time)
        return None

    experiment = Experiment(Counter, workload, [answered], CRASHES)
    assert experiment.run(Plan(0)).violation is None
    assert any(experiment.run(Plan(seed)).violation for seed in range(1, 20))


@pytest.mark.usefixtures("slow")
def test_the_added_attack_is_followed_by_a_calm_period_as_long_as_the_rules_need():
    judged_seeds = []
    patient = Rule("Patient", "All nodes are up after 10 calm seconds.", "liveness")

    @patient.on_stable(10.0)
    def count_nodes(past):
        assert len(past.up) == 3
        judged_seeds.append(past.trace.seed)

    assert search(Counter, spawns, [patient], runs=6)
    assert set(judged_seeds) == set(range(6))


@pytest.mark.usefixtures("slow")
def test_a_workload_that_attacks_is_the_whole_run_and_need_not_repeat_the_model():
    def attacks_late(s):
        s.wait(1.0)
        s.attack(seconds=1.0)

    experiment = Experiment(Counter, attacks_late, model=CRASHES)
    runs = [experiment.run(Plan(seed)) for seed in range(5)]
    assert {run.seconds for run in runs} == {2.0}
    assert min(fault.time for run in runs for fault in run.faults) >= 1.0


@pytest.mark.usefixtures("slow")
def test_a_workload_with_faults_of_its_own_gets_no_others_and_the_report_says_so():
    report = search(Counter, lambda s: s.isolate("n1"), [boots_once], CRASHES)
    assert not report
    assert "no violation in 30 runs, but the model's faults were not searched" in report.headline()


@pytest.mark.usefixtures("slow")
def test_a_workload_cannot_attack_with_other_faults_than_the_report_states():
    with pytest.raises(LabkitError, match="attacks with other faults"):
        search(Counter, lambda s: s.attack(SystemModel(faults=(Partitions(),)), 1.0), (), CRASHES)


def test_a_workload_that_would_escape_the_faults_is_refused():
    with pytest.raises(LabkitError, match=r"runs the cluster directly.*s\.wait"):
        search(Counter, lambda s: s.cluster.run(1.0))


@pytest.mark.usefixtures("slow")
def test_an_expectation_waits_for_the_end_of_an_added_attack():
    def expects_all_up(s):
        s.wait(0.04)
        s.wait_until(lambda: len(s.running()) == 3, 0.01, expecting="all nodes are up")

    assert search(Counter, expects_all_up, (), CRASHES)


@pytest.mark.usefixtures("slow")
def test_an_expectation_that_faults_make_fail_for_good_is_a_violation():
    def expects_a_count(s):
        operation = s.call("c1", "n1", Ping())
        s.wait(0.1)
        if operation.reply is not None:
            s.wait_until(lambda: s.state("n1").get("pings"), 0.1, expecting="n1 has the ping")

    counterexample = search(Counter, expects_a_count, (), CRASHES).counterexample
    assert counterexample.violation.property == "Progress"
    assert counterexample.faults


@pytest.mark.usefixtures("slow")
def test_a_workload_that_trips_over_a_crashed_node_gives_the_exception_of_that_node():
    class Broken(Node):
        @on(Ping)
        def ping(self, msg, sender):
            raise ValueError("no reply")

    report = search(Broken, lambda s: s.call("c1", "n1", Ping()).reply.value)
    assert "n1 raised ValueError" in report.counterexample.violation.message


@pytest.mark.usefixtures("slow")
def test_an_adversary_makes_the_same_runs_as_explore():
    adversary = Adversary(1, CRASHES, spawns, (boots_once,), runs=5)
    build = builder({"Counter": Counter}.get, "Counter")
    run = next(run for run in adversary.all_runs(build, range(10)) if run.violation)
    assert run.violation.property == "boots_once"
    assert run.faults == Experiment(Counter, spawns, (), CRASHES, time_scale=1).run(run.plan).faults


# --- invariants

TWO_PINGS = Script(c1=[("n1", Ping()), ("n1", Ping())])


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["auto", "nemeses", "chains", "pct", "exhaustive"])
def test_an_invariant_is_checked_in_every_strategy(strategy):
    report = search(Counter, TWO_PINGS, [boots_once], strategy=strategy, runs=200)
    assert report.counterexample.violation.property == "boots_once"


@pytest.mark.usefixtures("slow")
def test_an_invariant_sees_no_node_before_it_has_booted():
    @invariant
    def has_attributes(moment):
        return all("pings" in node for node in moment.state.values())

    assert search(Counter, None, [has_attributes], CRASHES)


# --- programs


@pytest.mark.parametrize(
    ("program", "clusters"),
    [
        ({"a": Counter, "b": Node}, 3),
        ([Counter, Node], {"a": "Counter", "b": "Node"}),
        ({"Server": Counter, "Idle": Node}, {"a": "Server", "b": "Idle"}),
    ],
)
def test_a_program_may_have_roles(program, clusters):
    cluster = Experiment(program, model=SystemModel(clusters)).make(seed=0)
    assert cluster.programs == {"a": Counter, "b": Node}


def test_a_topology_gives_the_size_of_the_cluster():
    experiment = Experiment(Counter, model=SystemModel(topology=nx.path_graph(4)))
    assert len(experiment.make(seed=0).trace.topology.edges) == 3
    assert experiment.model.clusters == (4,)


@pytest.mark.parametrize(
    ("program", "clusters", "words"),
    [
        ({"a": Counter}, 5, "the program has 1 node, but the model"),
        ([Counter, Node], 3, "does not say which node runs which"),
        (Counter, {"a": "Server"}, "need a class called Server"),
    ],
)
def test_a_program_that_contradicts_the_model_is_refused(program, clusters, words):
    with pytest.raises(LabkitError, match=words):
        search(program, model=SystemModel(clusters))


# --- the exhaustive strategy


def all_orders(*faults, workload=None, rules=boots_once, **bounds):
    model = SystemModel(faults=faults, asynchronous=True)
    return explore(Counter, workload, rules, model, strategy="exhaustive", progress=False, **bounds)


@pytest.mark.usefixtures("slow")
def test_an_exhaustive_search_refuses_a_model_that_bounds_delays():
    with pytest.raises(LabkitError, match="asynchronous=True"):
        search(Pinger, model=SystemModel(clusters=2, latency=0.01), strategy="exhaustive")


@pytest.mark.usefixtures("slow")
def test_an_exhaustive_search_has_the_faults_of_the_model_and_states_their_bounds():
    assert "(no crashes, no duplicates)" in all_orders().headline()
    assert "(at most 1 crash, no restarts, no duplicates, " in all_orders(NodeLoss()).headline()
    assert all_orders(Crashes()).counterexample


@pytest.mark.parametrize(
    ("faults", "bounds"),
    [
        ((), {"crashes": 1}),
        ((), {"duplicates": None}),
        ((), {"losses": 1}),
        ((Crashes(at_once="minority"),), {"crashes": 2}),
        ((Crashes(of=("n1",)),), {"crashes": 1}),
        ((NodeLoss(),), {"restarts": 1}),
    ],
)
def test_bounds_beyond_the_model_are_refused(faults, bounds):
    with pytest.raises(LabkitError, match="would leave the system model"):
        all_orders(*faults, **bounds)


def test_faults_that_an_exhaustive_search_cannot_inject_are_named():
    assert "were not searched: ClockSkew(" in all_orders(ClockSkew(drift=0.1)).headline()


@pytest.mark.usefixtures("slow")
def test_an_exhaustive_search_does_not_duplicate_the_requests_of_clients():
    once = invariant(lambda moment: moment.state["n1"]["pings"] <= 1)
    assert all_orders(Duplicates(), workload=Script(c1=[("n1", Ping())]), rules=once)


@pytest.mark.usefixtures("slow")
def test_a_goal_beyond_the_depth_makes_the_verdict_unknown():
    def two_pings(moment):
        return moment.state["n1"]["pings"] == 2

    report = all_orders(workload=TWO_PINGS, goals=[two_pings], depth=2)
    assert report.outcome == "unknown"
