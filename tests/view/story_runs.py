"""A run of each protocol, by seed, with or without faults, for the tests of captions."""

from __future__ import annotations

from typing import Any

from labkit import Cluster, Message, Node
from labkit.catalog import current_course
from labkit.cluster.drawn import name_protocol
from labkit.protocols import (
    abd,
    bully,
    chandy_lamport,
    crdt,
    gossip,
    lease_lock,
    multi_paxos,
    ntp,
    tendermint,
    two_phase_commit,
)
from labkit.protocols.load_balancing.nodes import balancing
from labkit.protocols.mutual_exclusion import Bakery, Peterson
from labkit.protocols.raft.nodes import election as raft
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.ring_election import ChangRoberts
from labkit.protocols.sessions import Put
from labkit.protocols.shared_objects import FromTestAndSet
from labkit.shared_memory import run_together
from tests.harness.faults import random_faults
from tests.harness.references import reference_module
from tests.protocols.nodes import paxos
from tests.protocols.nodes.failure_detector import EventuallyPerfect
from tests.protocols.nodes.lease_lock import Storage
from tests.protocols.nodes.vector_clocks import Process

primary_backup = reference_module(current_course().lab("primary-backup"))

# virtual seconds
STABLE = 1.6
FAULTY = 4.0


def leader(cluster: Cluster) -> str:
    """The leader of the highest term."""
    return max(
        (node.term, id)
        for id, node in cluster.nodes.items()
        if cluster.up(id) and node.role == "leader"
    )[1]


class Gossip(gossip.Gossip):
    """A gossip node. n1 starts a rumour about a fire."""

    FANOUT = 2

    def start(self):
        super().start()
        if self.id == "n1":
            self.after(0.15, self.hear, "fire")


class Numbered(ChangRoberts):
    NUMBERS = (3, 7, 2, 9, 5)


def _greets(process: type[Node]) -> type[Node]:
    """Three processes with logical clocks: n1 greets n2, which passes it on; n3 greets n2
    meanwhile.
    """

    class Greeter(process):
        def started(self):
            if self.id != "n2":
                self.every(0.1, self.post, "n2", f"from {self.id}")

        def received(self, msg, sender):
            if msg.text == "from n1":
                self.post("n3", "psst")

    return Greeter


def _coordinated() -> dict[str, type[Node]]:
    return {"n1": two_phase_commit.Coordinator} | {
        f"n{n}": two_phase_commit.Participant for n in range(2, 6)
    }


def _locked() -> dict[str, type[Node]]:
    return {
        "n1": lease_lock.LockServer,
        "n2": Storage,
        "n3": lease_lock.Worker,
        "n4": lease_lock.Worker,
    }


def _backed_up() -> dict[str, type[Node]]:
    servers = {f"n{n}": primary_backup.Server for n in range(1, 4)}
    return {"views": primary_backup.ViewService, **servers, "client1": primary_backup.Clerk}


Request = tuple[str, Message]  # the receiver and the message
PROGRAMS: dict[str, tuple[Any, int | None, list[Request]]] = {
    "raft": (raft.RaftElection, 5, []),
    "raft log": (
        raft_log.RaftLog,
        5,
        [("leader", Put(key="x", value=n, serial=n)) for n in range(1, 4)],
    ),
    "bully": (bully.Bully, 4, []),
    "Chang and Roberts": (Numbered, 5, []),
    "paxos": (
        paxos.Paxos,
        5,
        [("n1", paxos.Propose(value="apples")), ("n4", paxos.Propose(value="pears"))],
    ),
    "Tendermint": (
        tendermint.Tendermint,
        4,
        [(f"n{n}", tendermint.Start(value=f"B{n}")) for n in (2, 1, 3, 4)],
    ),
    "multi-paxos": (multi_paxos.MultiPaxos, 5, []),
    "quorums": (
        abd.Register,
        5,
        [("n1", abd.Write(key="x", value="7")), ("n4", abd.Read(key="x"))] * 2,
    ),
    "primary and backup": (_backed_up, None, [("client1", primary_backup.Put(key="x", value="7"))]),
    "two-phase commit": (
        _coordinated,
        None,
        [("n1", two_phase_commit.Transact(key=key, value=str(n))) for n, key in enumerate("xyyz")],
    ),
    "leases": (
        _locked,
        None,
        [(f"n{3 + n % 2}", lease_lock.Add(value=text)) for n, text in enumerate("abcd")],
    ),
    "heartbeats": (EventuallyPerfect, 4, []),
    "vector clocks": (_greets(Process), 3, []),
    "NTP": (lambda: {"n1": ntp.Server, "n2": ntp.Client}, None, []),
    "snapshots": (chandy_lamport.Branch, 3, []),
    "gossip": (Gossip, 12, []),
    "CRDT": (
        crdt.SetReplica,
        3,
        [("n1", crdt.Add("tea")), ("n2", crdt.Add("jam")), ("n1", crdt.Remove("tea"))],
    ),
    "load balancing": (balancing.shop, None, []),
}
SHARED = {"Peterson": (Peterson, 2), "bakery": (Bakery, 3), "consensus": (FromTestAndSet, 2)}


def run(name: str, seed: int, *, faulty: bool = False) -> Cluster:
    """A protocol at work: its clients ask one after the other, and with `faulty` a nemesis injects
    faults.
    """
    if name in SHARED:
        program, size = SHARED[name]
        cluster = run_together(program, size, seed=seed)
        cluster.run(STABLE)
        return cluster
    program, size, requests = PROGRAMS[name]
    nodes: dict[str, Any] = {"node": program, "size": size} if size else {"nodes": program()}
    ids = [f"n{n}" for n in range(1, size + 1)] if size else list(nodes["nodes"])
    seconds = FAULTY if faulty else STABLE
    faults = random_faults(seed, ids, seconds) if faulty else None
    cluster = Cluster(**nodes, seed=seed, faults=faults, title=name)
    if name == "primary and backup":
        name_protocol(cluster.trace, ("primary_backup", "rpc"))
    cluster.run(0.4 if requests else 0.2)
    if name == "snapshots" and cluster.up("n1"):
        cluster.nodes["n1"].begin("first")
    for number, (to, request) in enumerate(requests):
        target = _leader_or_first(cluster) if to == "leader" else to
        cluster.client(f"c{number + 1}").invoke(target, request, timeout=1.0)
        cluster.run(0.05 if number % 2 else 0.2)
    if name == "heartbeats" and not faulty:  # without a crash there would be no captions
        cluster.crash(ids[-1])
    cluster.run(max(0.0, seconds - cluster.now))
    return cluster


def _leader_or_first(cluster: Cluster) -> str:
    try:
        return leader(cluster)
    except ValueError:
        return cluster.ids[0]


EVERY = [*PROGRAMS, *SHARED]
