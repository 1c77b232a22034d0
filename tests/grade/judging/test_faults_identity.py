"""Every fault affects a sandboxed node exactly as it affects the same node in a notebook."""

from collections.abc import Callable
from typing import Any

import pytest

from labkit import Cluster, Fault, Faults, Trace, latency
from labkit.authoring import Adversary
from labkit.checkers import Past
from labkit.course.program.assembly import Program
from labkit.explore import Crashes, Delays, Duplicates, MessageLoss, Scenario, SystemModel
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from tests.grade.judging.test_identity import EVERYTHING, Build, Cells, home
from tests.harness.audit import every_nth, in_audit
from tests.harness.faults import random_faults
from tests.harness.suites import LABS, lab_suite

__all__ = ["home"]

# A node that gives faults something to act on: it writes to disk in two places, syncs explicitly,
# carries on when the disk is full, and has a rare path.
KEEPER: Cells = [
    EVERYTHING[0],
    (
        "cell 2",
        """
class Keeper(Node):
    def start(self):
        self.disk.autosync = False
        self.round = 0
        self.lost = []
        for name in ("a", "b", "c"):
            try:
                self.round = max(self.round, *self.disk.get(name, [0]))
            except OSError as error:
                self.lost = [*self.lost, name, error.errno]
        self.every(0.05, self.tick)

    def tick(self):
        self.round += 1
        try:
            self.disk["a"] = [self.round] * 5
            self.disk["b"] = [self.round, 1]
            self.disk.sync()
            self.disk["c"] = [self.round]
        except OSError as error:
            self.full = error.errno
        self.broadcast(Ping(n=self.round))

    @on(Ping)
    async def ping(self, msg, sender):
        self.disk["c"] = [msg.n]
        await self.sleep(0.003)
        try:
            pong = Pong(n=msg.n, table={"x": [msg.n]}, log=[Entry(1, "ab")])
            answer = await self.call(sender, pong, timeout=0.04)
            self.answer = answer.n
        except TimeoutError:
            self.late = msg.n

    @on(Pong)
    def pong(self, msg, sender):
        self.heard = [msg.pair, msg.log, msg.table, msg.raw]
        return Ping(n=0)
""",
    ),
]
HARSH = Faults(
    [
        Fault(0.0, "disk", "n1", survive="subset", torn=1.0, rot=0.3),
        Fault(
            0.0,
            "disk",
            "n2",
            latency=0.02,
            checksum=False,
            survive="none",
            torn=0.5,
            misdirect=0.2,
            lost=0.1,
        ),
        Fault(0.1, "crash", "n1", when=("write", "n1", 5)),
        Fault(0.1, "restart", "n1", when=("crash", "n1", 1)),
        Fault(0.2, "link", "n1", "n3", corrupt=0.4, checksum=False),
        Fault(
            0.2, "link", "n2", "n3", corrupt=0.3, latency=latency.LogNormal(median=0.02, sigma=1.0)
        ),
        Fault(0.3, "pause", "n3"),
        Fault(0.5, "resume", "n3"),
        Fault(0.6, "slow", "n3", seconds=latency.Exponential(mean=0.004)),
        Fault(0.7, "disk", "n1", full=True),
        Fault(0.8, "crash", "n2", when=("send", "n2", 3)),
        Fault(0.9, "restart", "n2"),
        Fault(1.0, "disk", "n1", full=False),
        Fault(1.1, "clock", "n3", jump=-0.3),
        Fault(1.1, "clock", "n3", drift=0.2),
        Fault(1.2, "link", "n1", "n2", clog=True),
        Fault(1.4, "link", "n1", "n2", clog=False, bandwidth=4000, queue=3),
        Fault(1.5, "partition", ["n1", "n2"], ["n2", "n3"]),
        Fault(1.6, "restart", "n1", when=("disk", "n1", 1)),
        Fault(1.7, "partition", ["n1"], ["n2", "n3"], one_way=True),
        Fault(1.8, "heal"),
        Fault(1.9, "restart", "n3"),
        Fault(2.0, "restart", "n2", wipe=True),
        Fault(2.0, "crash", "n3", when=("disk", "n3", 2), within=0.2),
        Fault(2.0, "crash", "n1", when=("send", "n1", 99), within=0.1),
        Fault(2.1, "link", duplicate=0.5, latency=(0.01, 0.1), clients=False),
    ]
)


def same(build: Build, far: Build, **options: Any) -> Cluster:
    clusters = [make(size=3, raise_errors=False, **options) for make in (build, far)]
    for cluster in clusters:
        cluster.run(2.5)
    near, away = clusters
    for mine, theirs in zip(near.trace, away.trace, strict=False):
        assert str(mine) == str(theirs)
    assert near.trace.digest() == away.trace.digest()
    assert sizes(near.trace) == sizes(away.trace)
    return near


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("fifo", [False, True])
def test_chains_and_priorities_make_the_same_run_in_sandbox_and_notebook(
    home: Callable[..., Build],
    fifo: bool,
) -> None:
    model = SystemModel(faults=(Crashes(), MessageLoss(), Duplicates(), Delays()))
    actions: set[str] = set()
    with Child(KEEPER, ["Keeper"], probe()) as child:
        for strategy, seed in (("chains", 1), ("pct", 1)):
            digests = set()
            for build in (home(KEEPER, "Keeper"), builder(child)):
                cluster = build(size=3, seed=seed, fifo=fifo)
                Scenario(cluster, "test", strategy).attack(model, 1.0)
                digests.add(cluster.trace.digest())
                actions |= {fault.action for fault in cluster.faults}
            assert len(digests) == 1
    assert actions >= {"redeliver", "prioritize", "drop"}


def sizes(trace: Trace) -> list[int]:
    past = Past.of(trace)
    return [message.size for message in past.sent()] + [past.disk_size(node) for node in past.nodes]


def test_faults_survive_json() -> None:
    assert Faults.from_json(HARSH.to_json()) == HARSH


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("lab", every_nth(3, LABS))
@pytest.mark.parametrize("seeds", [range(1), in_audit(range(1, 7))], ids=["one", "more"])
def test_the_adversary_makes_the_same_runs_in_the_sandbox(lab: str, seeds: range) -> None:
    suite = lab_suite(lab)
    if not isinstance(adversary := suite.exercise.parts[-1], Adversary):
        return
    given = [("given", suite.given)]
    program = Program([*given, ("solution", suite.solution)], [name for name, _ in given])
    with Child(program.cells, suite.exercise.nodes, probe(), given=program.given) as child:
        child.load()
        for seed in seeds:
            near, far = (
                adversary.run(build, seed)
                for build in (suite.build(suite.solution), builder(child))
            )
            assert (far.trace.digest(), far.faults, far.violation) == (
                near.trace.digest(),
                near.faults,
                None,
            )
            assert sizes(far.trace) == sizes(near.trace)


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize(("cells", "node"), [(KEEPER, "Keeper"), (EVERYTHING, "Player")])
def test_every_fault_has_the_same_effect_in_sandbox_and_notebook(
    cells: Cells, node: str, home: Callable[..., Build]
) -> None:
    kinds: set[str] = set()
    with Child(cells, [node], probe()) as child:
        for seed in (1, 2):
            cluster = same(home(cells, node), builder(child), seed=seed, faults=HARSH)
            kinds |= {event.kind for event in cluster.trace}
        same(home(cells, node), builder(child), seed=5, faults=random_faults(5, 3, 2.0))
    assert kinds >= {"pause", "resume", "slow", "wait", "faulty", "partition", "clock", "crash"}
    if node == "Keeper":
        assert kinds >= {"damage", "corrupt"}
