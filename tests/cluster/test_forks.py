"""A fork equals the original up to the fork point, and can diverge from there."""

from contextlib import suppress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import Cluster, Fault, Faults, LabkitError, Message, Node, on
from labkit.engine.trace.trace import have_same_prefix
from labkit.protocols.raft import RaftElection
from tests.engine.faults.broken_nodes import Keeper, Letter


class Add(Message):
    n: int


class Total(Message):
    total: int


class Adder(Node):
    def start(self):
        self.total = 0
        self.every(0.02, self.tick)

    def tick(self):
        self.broadcast(Letter(n=self.random.randrange(100)))

    @on(Letter)
    def letter(self, msg, sender):
        self.last = msg.n

    @on(Add)
    def add(self, msg, sender):
        self.total += msg.n
        return Total(total=self.total)


def lived() -> Cluster:
    """Return a run that has received every kind of external input, at irregular times."""
    cluster = Cluster(
        Adder,
        size=3,
        seed=4,
        latency=0.01,
        faults=[Fault(0.3, "pause", "n3"), Fault(2.0, "crash", "n1")],
    )
    cluster.link("n1", "n2", loss=0.2)
    client = cluster.client("c1")
    cluster.run(0.101)
    for n in range(3):
        client.call("n1", Add(n=n))
    cluster.client("c2").invoke("n2", Add(n=10))
    cluster.crash("n2")
    cluster.run(until=lambda c: c.nodes["n1"].total > 2 and c.now > 0.5, limit=2)
    cluster.restart("n2")
    cluster.inject([Fault(cluster.now + 0.1, "resume", "n3")])
    cluster.run(0.3)
    with suppress(LabkitError):
        cluster.drop("n1", "n3")
    client.call("n1", Add(n=100))
    cluster.run(0.4)
    return cluster


@settings(deadline=None, max_examples=40)
@given(st.integers(0, 10**9))
def test_a_fork_at_any_event_shares_all_events_up_to_its_step(number):
    cluster = lived()
    seq = number % len(cluster.trace)
    fork = cluster.fork(after_event=seq)
    assert len(fork.trace) > seq and have_same_prefix(fork.trace, cluster.trace, len(fork.trace))
    assert fork.trace[-1].time == fork.now == cluster.trace[seq].time


@settings(deadline=None, max_examples=20)
@given(st.floats(0, 1))
def test_an_unchanged_fork_reaches_the_same_end(share):
    cluster = lived()
    fork = cluster.fork(at=share * cluster.now)
    assert len(fork.trace) == cluster.trace.count(fork.now)
    twin = cluster.fork()
    assert twin.trace.digest() == cluster.trace.digest() and twin.now == cluster.now
    assert str(twin.faults) == str(cluster.faults)


def test_a_fork_keeps_scheduled_faults_but_not_later_injected_ones():
    cluster = Cluster(RaftElection, size=3, seed=1, faults=[Fault(1.0, "crash", "n1")])
    cluster.run(0.5)
    cluster.crash("n2")
    cluster.run(1.0)
    fork = cluster.fork(at=0.4)
    fork.run(1.0)
    assert fork.up("n2") and not fork.up("n1")
    assert fork.faults == Faults([Fault(1.0, "crash", "n1")])


def test_a_fork_can_be_replayed_and_forked_without_changing_the_original():
    cluster = Cluster(RaftElection, size=3, seed=1, title="Raft")
    cluster.run(2.0)
    before = cluster.trace.digest()
    fork = cluster.fork(at=1.0, title="without n1")
    fork.crash("n1")
    fork.run(1.0)
    assert cluster.trace.digest() == before and cluster.up("n1") and fork.title == "without n1"
    again = Cluster(RaftElection, size=3, seed=1, faults=fork.faults)
    again.run(2.0)
    assert again.trace.digest() == fork.trace.digest()
    deeper = fork.fork(at=1.5)
    deeper.restart("n1")
    deeper.run(0.5)
    assert deeper.up("n1") and have_same_prefix(deeper.trace, fork.trace, fork.trace.count(1.5))


def test_a_fault_can_occur_between_two_deliveries_at_one_instant():
    cluster = Cluster(Adder, size=3, seed=1, latency=0.01)
    cluster.run(0.2)
    first, second = [event for event in cluster.trace.select("deliver") if event.time > 0.1][:2]
    assert first.time == second.time
    fault = Fault(0.0, "drop", second.peer, second.node, when=first.seq)
    fork = cluster.fork(after_event=first.seq, faults=[fault])
    fork.run(0.1)
    lost = next(fork.trace.select("drop"))
    assert (lost.time, lost.id) == (second.time, second.id) and fork.faults == [fault]


@pytest.mark.parametrize("at", [None, 0.0])
def test_a_fork_leaves_a_step_that_is_due_now_to_be_taken_later(at):
    class Eager(Node):
        def start(self):
            self.after(0.0, setattr, self, "is_awake", True)

    cluster = Cluster(Eager, size=2)
    cluster.start()
    fork = cluster.fork(at)
    assert fork.trace.digest() == cluster.trace.digest()
    cluster.run(1.0)
    fork.run(1.0)
    assert fork.trace.digest() == cluster.trace.digest()


@pytest.mark.parametrize(("now", "at"), [(1.0, None), (1.0, 1.0), (1.0, 0.5), (0.0, None)])
def test_a_fault_can_occur_at_the_very_time_of_the_fork(now, at):
    cluster = Cluster(RaftElection, size=3, seed=1)
    cluster.run(now)
    time = now if at is None else at
    fork = cluster.fork(at, faults=[Fault(time, "crash", "n1"), Fault(time + 1, "restart", "n1")])
    fork.run(2.0)
    assert [crash.time for crash in fork.trace.select("crash")] == [pytest.approx(time)]
    assert fork.up("n1")
    assert fork.fork().trace.digest() == fork.trace.digest()


def test_a_later_fault_can_strike_a_node_that_is_added_at_the_time_of_the_fork():
    cluster = Cluster(Node, size=2)
    cluster.run(1.0)
    fork = cluster.fork(faults=[Fault(1.0, "add", "n3"), Fault(2.0, "crash", "n3")])
    fork.run(2.0)
    assert "n3" in fork.ids and not fork.up("n3")


def test_a_fork_can_redeliver_a_message_from_before_it():
    cluster = Cluster(Adder, size=2, seed=1, latency=0.001)
    cluster.run(0.03)
    fork = cluster.fork(faults=[Fault(0.03, "redeliver", "n1", "n2")])
    fork.run(0.005)
    assert len(list(fork.trace.select("deliver", node="n2"))) == 2


def test_code_that_is_not_deterministic_cannot_be_forked():
    tosses = iter(range(10**6))

    class Moody(Node):
        def start(self):
            self.every(0.1, self.tick)

        def tick(self):
            self.toss = next(tosses)

    cluster = Cluster(Moody, size=2, seed=1)
    cluster.run(1.0)
    with pytest.raises(LabkitError, match=r"cannot be forked.*\n.*event 7, at 0.1 s on n1"):
        cluster.fork(at=0.5)


def test_a_fork_detects_a_node_that_was_modified_from_outside():
    cluster = Cluster(Keeper, size=3, seed=1)
    cluster.run(0.1)
    cluster.nodes["n1"].round = 1000
    cluster.run(0.1)
    assert cluster.fork(at=0.05).now == 0.05
    with pytest.raises(LabkitError, match="changed from outside"):
        cluster.fork()


@pytest.mark.parametrize("at", [-1, 10**6, -0.5, 99.0, "now", True])
def test_a_fork_point_outside_the_run_is_refused(at):
    cluster = Cluster(RaftElection, size=3)
    cluster.run(0.5)
    with pytest.raises(LabkitError):
        cluster.fork(at=at)


def test_a_fault_before_the_fork_is_refused():
    cluster = Cluster(RaftElection, size=3)
    cluster.run(0.5)
    with pytest.raises(LabkitError, match="before the fork"):
        cluster.fork(at=0.4, faults=[Fault(0.3, "crash", "n1")])


def test_a_whole_number_is_a_time_like_any_other():
    cluster = Cluster(Node, size=3)
    cluster.run(3)
    assert cluster.fork(at=2).now == 2.0


def test_a_run_can_be_forked_after_its_condition_has_raised():
    class Ticker(Node):
        def start(self):
            self.every(1.0, self.note, "tick")

    cluster = Cluster(Ticker, size=2)
    with pytest.raises(ZeroDivisionError):
        cluster.run(until=lambda _: cluster.now == 2.0 and 1 / 0)
    cluster.crash("n1")
    assert cluster.fork().trace.digest() == cluster.trace.digest()
