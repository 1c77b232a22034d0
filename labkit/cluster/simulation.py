"""`Cluster`: a distributed system simulated in one process, in virtual time."""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from labkit import display
from labkit.client import Client, ClientNode
from labkit.cluster.fault_injection import FaultInjection
from labkit.cluster.forking import Input, replay
from labkit.cluster.membership import Nodes, assign, drawings
from labkit.engine import fault_effects
from labkit.engine.disk import Store
from labkit.engine.faults import Fault, Faults
from labkit.engine.latency import DEFAULT, Latency
from labkit.engine.loop import VirtualLoop
from labkit.engine.network import Machine, Network
from labkit.engine.process import Process
from labkit.engine.timetable import Priorities, Timetable
from labkit.engine.trace import Trace, compact
from labkit.engine.triggers import FaultTriggers
from labkit.engine.values import plain
from labkit.engine.world import ProcessHandle
from labkit.errors import BudgetExceeded, LabkitError, UnknownNode
from labkit.message import Message
from labkit.node import Node

if TYPE_CHECKING:
    import networkx as nx

STEP_LIMIT = 20_000_000  # steps of one run
_FIRST_INSTANT = (
    # the smallest time above zero: what is done at time 0 after the boot is not what is done before
    # it
    5e-324
)
Launch = Callable[["Cluster", Machine, str], ProcessHandle]
# gets a new cluster and its seed, and says which seed it is to have
Examiner = Callable[["Cluster", int], int]


class Cluster(FaultInjection, display.Displayable):
    """A set of nodes and the simulated network between them.

    `Cluster(Player, size=5)` runs five nodes n1 to n5 of one class; `nodes={"n1": A, "n2": B}`
    names and mixes them; `topology=graph` takes nodes and links from a networkx graph (a node's
    class may be its attribute "node").

    seed: the source of all random choices. The same code, seed and faults give the same trace.
    latency: the one-way delay in virtual seconds: a number, the two bounds of a uniform
    distribution, or a distribution such as `latency.Exponential(mean=0.02)`. bandwidth: bytes per
    second of a healthy link, in each direction; unlimited by default. faults: the faults to inject,
    such as another run's `cluster.faults` or the result of `nemesis`. trace: False records nothing,
    for speed. title: the heading of its views; by default the first node's class name. launch: for
    the grader; a function that starts a node's process.

    Raises LabkitError for invalid arguments, as its methods do; for an unknown node id, the
    subclass UnknownNode.
    """

    # is shown every new cluster, for `labkit doctor --determinism`
    examiner: ClassVar[Examiner | None] = None

    def __init__(
        self,
        node: type[Node] | None = None,
        size: int | None = None,
        *,
        nodes: Mapping[str, type[Node]] | None = None,
        topology: nx.Graph | None = None,
        seed: int = 0,
        latency: Latency = DEFAULT,
        bandwidth: float | None = None,
        faults: Faults | list[Fault] | None = None,
        trace: bool = True,
        title: str | None = None,
        launch: Launch | None = None,
    ):
        if Cluster.examiner is not None:
            seed = Cluster.examiner(self, seed)
        self.arguments: dict[str, Any] = {
            "node": node,
            "size": size,
            "nodes": None if nodes is None else dict(nodes),
            "topology": topology,
            "seed": seed,
            "latency": latency,
            "bandwidth": bandwidth,
            "trace": trace,
            "title": title,
            "launch": launch,
        }
        programs, edges = assign(node, size, nodes, topology)
        if not isinstance(seed, int):
            raise LabkitError(f"seed={seed!r}: the seed must be an integer")
        self.ids = tuple(programs)
        self.seed = seed
        self.title = title or next(iter(programs.values())).__name__
        self.trace = Trace(title=self.title, seed=seed, nodes=self.ids, edges=edges)
        self.trace.drawn = drawings(programs)
        self.faults = Faults()
        self.schedule: Timetable | Priorities | None = None
        # if True, fault methods do nothing and only scheduled faults take effect
        self.scripted = False
        self.nodes: Mapping[str, Node] = Nodes(self)
        self.programs = programs
        self.launch = launch or _launch
        self.loop = VirtualLoop()  # type: ignore[abstract]  # what it lacks, it refuses by name
        self.loop.tidy_up = partial(compact, self.trace)
        self.network = self._make_network(seed, latency, self.trace if trace else None)
        self.network.links.limit(bandwidth)
        self.network.on_failure = self._failed
        self._watch = FaultTriggers(self.network, self.trace, self._apply)
        self._clients: dict[str, Client] = {}
        self.started = False
        self._steps_left: int | None = None  # of a run with a budget
        self.endless = ""  # the traceback of the step that exceeded that budget, if one did
        self._watchers: list[Callable[[], None]] = []
        self._unreported: list[tuple[str, float, str]] = []
        self.inputs: list[Input] = []  # what a fork does again
        self._expected: set[str] = set()  # nodes that scheduled faults add
        linked: dict[str, set[str]] = {id: set() for id in self.ids}
        for one, other in edges or ():
            linked[one].add(other)
            linked[other].add(one)
        for place, id in enumerate(self.ids):
            reach = None if edges is None else frozenset(linked[id] | {id})
            peers = self.ids[:place] + self.ids[place + 1 :]
            if reach is not None:
                peers = tuple(peer for peer in peers if peer in reach)
            self.network.add(id, peers, reach)
        self.inject(faults or ())

    def _make_network(self, seed: int, latency: Latency, trace: Trace | None) -> Network:
        return Network(seed, latency, self.loop, trace)

    # --- running

    @property
    def now(self) -> float:
        """Virtual seconds since the start, on the global clock, which nodes cannot read."""
        return self.loop.now

    def run(
        self,
        seconds: float | None = None,
        *,
        until: Callable[[Cluster], bool] | None = None,
        limit: float = 60.0,
    ) -> bool | None:
        """Run for `seconds` of virtual time, or until `until(cluster)` is true, for at most `limit`
        seconds.

        `until` is evaluated before every step. Returns whether it became true (None without
        `until`). An exception in a node crashes it and is printed. Raises BudgetExceeded if time
        stands still or messages multiply without end.
        """
        if (seconds is None) == (until is None):
            raise LabkitError(
                "specify how long to run: cluster.run(5.0), or cluster.run(until=predicate, "
                "limit=60)"
            )
        span = limit if seconds is None else seconds
        if not isinstance(span, int | float) or not span >= 0:
            raise LabkitError(
                f"cannot run for {span!r} s: pass a non-negative number of virtual seconds"
            )
        try:
            if until is None:
                self.advance(self.now + span)
                return None
            predicate = until
            self.advance(self.now + span, lambda: predicate(self))
            return bool(predicate(self))
        finally:
            self._report()

    def advance(self, to: float, stop: Callable[[], bool] | None = None) -> None:
        """Run until the virtual time `to`, or until `stop()` is true.

        Does not print the nodes' errors.
        """
        self.start()
        try:
            budget = (
                STEP_LIMIT
                if self._steps_left is None
                else max(0, self._steps_left - self.loop.taken)
            )
            self.loop.advance(to, budget, stop)
            if not (stop is not None and stop()):
                self.loop.now = max(self.loop.now, to)
        finally:
            self.trace.now = self.loop.now
            self._notify_watchers()

    def limit(self, steps: int, seconds: float, still: int) -> None:
        """Set a budget: `steps` for the whole run, `seconds` of CPU time per step, and `still`
        steps at one instant.

        A run that exceeds it raises BudgetExceeded, with the node's traceback if a step never
        ended.
        """
        self._steps_left = steps
        self.loop.patience = seconds
        self.loop.standstill = still

    def start(self) -> None:
        """Boot the nodes, unless they have been booted."""
        if not self.started:
            self.started = True
            with self.loop.running():
                for id in self.ids:
                    self._boot(self.network.machines[id])

    def _boot(self, machine: Machine) -> None:
        if machine.boots < 0:  # crashed before the start
            machine.boots = 0
            return
        machine.boots += 1
        self.network.record((self.now, "start", machine.id, None, machine.boots, None, None))
        machine.store.boot()
        process = self.launch(self, machine, _node_seed(self.seed, machine))
        machine.run(process)
        process.boot()

    def _failed(self, process: ProcessHandle) -> None:
        """A node's program raised an error: a crash, by itself."""
        self._unreported.append((process.id, self.now, process.traceback))
        self._down(self.network.machines[process.id], "error")
        if self._steps_left is not None and (
            "\nEndlessLoop" in process.traceback or "\nFlood" in process.traceback
        ):
            self.endless = process.traceback
            raise BudgetExceeded(process.traceback)

    def _down(self, machine: Machine, why: str) -> None:
        machine.process = None
        stream = self.network.stream(f"disk/{machine.id}/{machine.boots}")
        faulty = type(machine.store) is not Store  # it records its damage, which follows the crash
        if not faulty and (survived := machine.store.crash(stream)) and self.network.traced:
            # triggers no fault
            self.trace.record((self.now, "disk", machine.id, None, None, None, plain(survived)))
        self.network.record((self.now, "crash", machine.id, None, None, None, why))
        if faulty:
            machine.store.crash(stream)
        if machine.gate is not None:
            machine.gate.crash()

    def forget_errors(self) -> None:
        """Discard the nodes' exceptions that have not been printed yet."""
        self._unreported.clear()

    def _report(self) -> None:
        """Print the errors of nodes since the last report, each text once."""
        texts: dict[str, list[tuple[str, float]]] = {}
        for id, time, text in self._unreported:
            texts.setdefault(text, []).append((id, time))
        self._unreported.clear()
        for text, where in texts.items():
            id, time = where[0]
            more = f" (and {len(where) - 1} more with the same error)" if len(where) > 1 else ""
            print(f"{id} crashed at {time:.3f} s{more}:\n{text}", file=sys.stderr)

    # --- faults

    def inject(self, faults: Iterable[Fault]) -> None:
        """Schedule faults at their virtual times.

        A fault with `when=` is armed at its time and takes effect at that event. Raises LabkitError
        if a time is in the past.
        """
        faults = Faults(faults)
        expected = self._expected.copy()
        for fault in faults:
            if fault.creates is not None:
                self._check_new_id(fault.creates, expected)
                expected.add(fault.creates)
            for id in fault.nodes:
                if id not in expected:
                    self.check_id(id)
            if fault.time < self.now or (self.started and not fault.time):
                raise LabkitError(
                    f"{fault!r} is in the past, because the time is {self.now:g} s; "
                    "faults.shift(cluster.now) makes the times relative to now"
                )
        self._expected = expected
        if faults:
            self._log_input("inject", faults)
        for fault in faults:
            if fault.time == 0:
                self._activate(fault)
            else:
                self.loop.push_last(fault.time, self._activate, fault)

    def follow(self, schedule: Timetable | Priorities) -> None:
        """Let a `Timetable` or `Priorities` decide when messages arrive.

        A timetable overrides the links' latency, loss and duplication; partitions and cuts still
        apply. Raises LabkitError if the run has started or already follows a schedule.
        """
        if self.started or self.schedule is not None:
            raise LabkitError(
                "a run can follow only one schedule, from its start: pass this one to a new cluster"
            )
        self._log_input("follow", schedule)
        self.schedule = schedule
        self.network.schedule = schedule.scheduler(self.network)
        self.network.record((0.0, "link", None, None, None, None, {"schedule": schedule.withholds}))
        self.network.disturb(self.network.machines)

    def _injection_time(self) -> float:
        """The time of a fault injected now.

        Events that are due run first, so that a replay is exact.
        """
        if not self.started:
            return 0.0
        if self.loop.is_running():
            raise LabkitError(
                "a node must not control the cluster: faults are injected from outside"
            )
        self.loop.advance(self.now, STEP_LIMIT)
        self.loop.now = max(self.now, _FIRST_INSTANT)
        return self.now

    def do(self, fault: Fault) -> None:
        """Inject a fault now."""
        if self.scripted:
            return
        self._log_input("fault", fault)
        if self.loop.is_running():
            self._activate(fault)
        else:
            with self.loop.running():
                self._activate(fault)
        self._report()
        self._notify_watchers()

    def _log_input(self, do: str, *args: Any) -> None:
        """Internal: log the external input `do` with its `args`, so that a fork can replay it."""
        self.inputs.append(
            Input(self.started, self.now, self.loop.taken, len(self.trace), do, args)
        )

    def _activate(self, fault: Fault) -> None:
        self.faults.append(fault)
        if fault.when is None:
            self._apply(fault)
        else:
            self._watch.arm(fault)

    def _apply(self, fault: Fault) -> None:
        if fault.action == "add":
            self._add(fault.args[0], **fault.options)
            return
        if fault.action != "partition" and not all(id in self.ids for id in fault.nodes):
            return  # the node was removed, or has not joined yet
        if fault.action == "twin":
            self._add(str(fault.creates), fault.args[0], twin=True)
            return
        if fault.action not in ("crash", "restart", "remove"):
            fault_effects.apply(self.network, fault)
            return
        machine = self.network.machines[fault.args[0]]
        self._crash(machine, "removed" if fault.action == "remove" else "fault")
        if fault.action == "remove":
            machine.removed = True
            self.ids = tuple(id for id in self.ids if id != machine.id)
            self.network.record((self.now, "remove", machine.id, None, None, None, None))
        elif fault.action == "restart":
            if fault.options.get("wipe") and (lost := machine.store.wipe()):
                damage = {"how": "wiped", "disk": plain(dict.fromkeys(lost))}
                self.network.record((self.now, "damage", machine.id, None, None, None, damage))
            if self.started:
                self._boot(machine)
            else:
                machine.boots = 0

    def _add(
        self, id: str, like: str | None = None, peers: Iterable[str] = (), twin: bool = False
    ) -> None:
        like = like or next(iter(self.programs))
        if id in self.network.machines or like not in self.programs:
            return  # as for a message that a scheduled fault does not find
        self.programs[id] = self.programs[like]
        self.ids = (*self.ids, id)
        self.trace.nodes = (*self.trace.nodes, id)
        self.trace.joined = (*self.trace.joined, id)
        if like in self.trace.drawn:
            self.trace.drawn[id] = self.trace.drawn[like]
        machine = (
            self.network.add_twin(id, self.network.machines[like])
            if twin
            else self.network.add(id, tuple(peers))
        )
        self.network.record(
            (self.now, "add", id, like, 1 if twin else None, None, list(machine.peers))
        )
        if self.started:
            self._boot(machine)

    def _crash(self, machine: Machine, why: str) -> None:
        if machine.process is not None:
            machine.process.stop()
            self._down(machine, why)
        elif not self.started:
            machine.boots = -1

    # --- other runs

    def fork(
        self,
        at: int | float | None = None,
        faults: Iterable[Fault] = (),
        *,
        title: str | None = None,
    ) -> Cluster:
        """Return a new cluster that has replayed this run up to `at`, and can continue differently
        from there.

        at: an event number (int) or virtual seconds (float); by default now. faults: additional
        faults from then on. title: that of the new cluster. Raises LabkitError if `at` is outside
        this run, or if the replay differs because the code is not deterministic or a node was
        modified from outside.
        """
        other = type(self)(
            **(self.arguments if title is None else self.arguments | {"title": title})
        )
        replay(self, other, at, faults)
        return other

    # --- clients and watchers

    def client(self, name: str) -> Client:
        """Return the client `name`, such as "c1", creating it on first use.

        Raises LabkitError for a node's id.
        """
        if name in self.programs:
            raise LabkitError(
                f"{name} is a node of this cluster: give the client a different name, such as 'c1'"
            )
        if name not in self._clients:
            self._clients[name] = Client(self, name, self._prepare_request)
        return self._clients[name]

    def _prepare_request(self, id: str, to: str, msg: Message, timeout: float | None) -> Any:
        """Log a request of the client `id`. Return its process, which boots on first use."""
        self.check_id(to)
        self._log_input("invoke", id, to, msg, timeout)
        self.start()
        machine = self.network.machines.get(id)
        if machine is None:
            machine = self.network.add(id, (), None, is_client=True)
            process = _process(self, machine, ClientNode, f"{self.seed}/client/{id}", traced=False)
            machine.run(process)
            with self.loop.running():
                process.boot()
        return machine.process

    @property
    def history(self) -> list[Any]:
        """All operations of all clients, in the order in which they were invoked."""
        return sorted(
            (operation for client in self._clients.values() for operation in client.operations),
            key=lambda operation: operation.invoked,
        )

    def up(self, id: str) -> bool:
        """Whether the node `id` is running, that is, has booted and not crashed since."""
        return self.network.machines[self.check_id(id)].process is not None

    def watch(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call `callback()` after every run and fault. Returns a function that unregisters it."""
        self._watchers.append(callback)
        return lambda: self._watchers.remove(callback) if callback in self._watchers else None

    def _notify_watchers(self) -> None:
        """Call the callbacks that were registered with `watch`."""
        self.trace.now = self.now
        for watcher in tuple(self._watchers):
            watcher()

    def view(self, *views: str, **options: Any) -> Any:
        """Show the cluster live, with its controls, in a notebook: `cluster.view()`, or with the
        views that you name, `cluster.view("cluster", "logs")`.

        The options are those of `labkit.view.show`.
        """
        from labkit.view import show

        return show(self, *views, **options)

    # --- ids

    def check_id(self, id: Any, clients: bool = False) -> str:
        """Return `id`. Raises UnknownNode unless it names a node or, if `clients` is true, a
        client.
        """
        if (id in self.programs and not self.network.machines[id].removed) or (
            clients and id in self._clients
        ):
            return id  # type: ignore[no-any-return]
        why = f"{id} was removed from" if id in self.programs else f"there is no node {id!r} in"
        also = (
            ", and a client exists only after cluster.client(...) has been called"
            if clients
            else ""
        )
        raise UnknownNode(f"{why} this cluster; the nodes are {', '.join(self.ids)}{also}")

    def _check_new_id(self, id: Any, expected: Collection[str] = ()) -> None:
        """Raises LabkitError if a node `id` cannot be added.

        expected: the ids of nodes that will be added before it.
        """
        if self.trace.edges is not None:
            raise LabkitError(
                f"{id} cannot join: this cluster has a topology, whose nodes and links are fixed"
            )
        if str(id).endswith("''"):
            raise LabkitError(f"{id[:-1]} cannot have a twin, because its name marks it as one")
        if id in self.programs or id in self._clients or id in expected:
            raise LabkitError(
                f"{id} cannot join: the name has already been used in this run; choose a new one"
            )

    def __repr__(self) -> str:
        down = [id for id in self.ids if self.started and not self.up(id)]
        end = f", down: {', '.join(down)}" if down else ""
        return f"<Cluster of {len(self.ids)} {self.title}, {self.now:g} s, seed {self.seed}{end}>"


def _node_seed(seed: int, machine: Machine) -> str:
    """Where one boot's random numbers come from.

    A hash, so that a node cannot work out the seed of the whole run.
    """
    return hashlib.sha256(f"{seed}/node/{machine.id}/{machine.boots}".encode()).hexdigest()


def _launch(cluster: Cluster, machine: Machine, seed: str) -> ProcessHandle:
    """Run a node in this process, from its class."""
    return _process(cluster, machine, cluster.programs[machine.id], seed)


def _process(
    cluster: Cluster, machine: Machine, program: type[Node], seed: str, traced: bool = True
) -> Process:
    network = cluster.network
    return Process(
        program,
        machine.id,
        machine.peers,
        loop=cluster.loop,
        world=network,
        seed=seed,
        boot=machine.boots,
        clock=machine.clock,
        stored=machine.store.durable,
        traced=traced and network.traced,
        broken=machine.store.broken,
        identity=machine.identity,
    )
