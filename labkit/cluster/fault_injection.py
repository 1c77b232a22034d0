"""The methods of `Cluster` that inject a fault into a node, link, clock, disk or message.

Each creates a `Fault` at the current time and records it in `cluster.faults`, so it can be replayed
in another run.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from labkit.engine.faults import Fault
from labkit.engine.message_faults import find_pending, in_flight
from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.engine.latency import Latency
    from labkit.engine.network import Network


class FaultInjection:
    """Mixin that gives `Cluster` one method for each kind of fault."""

    ids: tuple[str, ...]
    scripted: bool
    network: Network

    if TYPE_CHECKING:  # the cluster's own

        def check_id(self, id: Any, clients: bool = False) -> str: ...
        def _check_new_id(self, id: Any) -> None: ...
        def _injection_time(self) -> float: ...
        def do(self, fault: Fault) -> None: ...

    def crash(self, id: str) -> None:
        """Crash the node `id`, unless it is down.

        It loses its state and keeps what was synced to its disk.
        """
        self.do(Fault(self._injection_time(), "crash", self.check_id(id)))

    def restart(self, id: str, *, wipe: bool = False) -> None:
        """Boot the node `id`, crashing it first if it is running.

        With `wipe`, it boots with an empty disk.
        """
        self.do(
            Fault(
                self._injection_time(),
                "restart",
                self.check_id(id),
                **({"wipe": True} if wipe else {}),
            )
        )

    def add(self, id: str, *, like: str | None = None, peers: Iterable[str] = ()) -> None:
        """Add a node to the cluster.

        It runs the same class as the node `like`, by default the first node.

        The new node knows only `peers`, and the other nodes' `peers` do not change: membership is
        up to the protocol. Raises LabkitError if the id is taken or the cluster has a topology.
        """
        options: dict[str, Any] = {} if like is None else {"like": self.check_id(like)}
        if peers:
            options["peers"] = [
                self.check_id(peer) for peer in ([peers] if isinstance(peers, str) else peers)
            ]
        self._check_new_id(id)
        self.do(Fault(self._injection_time(), "add", id, **options))

    def twin(self, id: str) -> None:
        """Make a node Byzantine by booting a second copy of it, which has its identity and a copy
        of its disk (Bano et al., "Twins: BFT Systems Made Robust", 2021).

        Each copy follows the protocol, but together they equivocate.

        The twin of n1 is called n1' in faults, in the trace and by clients. Nodes cannot tell the
        two apart: both get what is sent to n1, and both send and sign as n1. Raises LabkitError if
        the node has a twin or is one, or if the cluster has a topology.
        """
        fault = Fault(self._injection_time(), "twin", self.check_id(id))
        if not self.scripted:
            self._check_new_id(fault.creates)
        self.do(fault)

    def remove(self, id: str) -> None:
        """Remove the node `id` and its disk permanently.

        No other node is notified, and messages to it are lost.
        """
        self.do(Fault(self._injection_time(), "remove", self.check_id(id)))

    def pause(self, id: str) -> None:
        """Pause the node `id`, like a long garbage collection.

        Its messages and timers wait until `resume`.
        """
        self.do(Fault(self._injection_time(), "pause", self.check_id(id)))

    def resume(self, id: str) -> None:
        """Resume the paused node `id`. It handles the waiting messages and timers in order."""
        self.do(Fault(self._injection_time(), "resume", self.check_id(id)))

    def slow(self, id: str, seconds: Latency | None) -> None:
        """Make the node `id` spend `seconds` (a number, a pair of bounds or a distribution) on each
        message and timer.

        Events queue while it is busy. 0 or None restores the normal speed.
        """
        self.do(Fault(self._injection_time(), "slow", self.check_id(id), seconds=seconds))

    def partition(self, *groups: Any, one_way: bool = False) -> None:
        """Split the network: `partition({"n1", "n2"}, {"n3"})`.

        Messages pass only within a group; nodes not named form one more group. A node in several
        groups is a bridge between them. With `one_way`, messages also pass from a later group to an
        earlier one.

        Clients reach every group. A new partition replaces the old one.
        """
        sides = [
            [group] if isinstance(group, str) else sorted(group, key=self._place)
            for group in groups
        ]
        named = {self.check_id(id) for side in sides for id in side}
        rest = [id for id in self.ids if id not in named] if named else []
        options = {"one_way": True} if one_way else {}
        self.do(
            Fault(self._injection_time(), "partition", *sides, *([rest] if rest else []), **options)
        )

    def heal(self) -> None:
        """End the partition, all cuts and all clogs.

        Other link settings, such as loss and latency, remain.
        """
        self.do(Fault(self._injection_time(), "heal"))

    def link(
        self, a: str | None = None, b: str | None = None, *, one_way: bool = False, **settings: Any
    ) -> None:
        """Change the link between `a` and `b`, in both directions unless `one_way`.

        An omitted id matches every node.

        latency: seconds, (shortest, longest), a distribution, or None for the cluster's default.
        loss, duplicate, reorder, corrupt: probabilities per message. A corrupted message is dropped
        on arrival; with checksum=False it is delivered with one wrong field. burst: the mean number
        of consecutive losses, or None for independent losses. bandwidth: bytes per second in each
        direction. queue: how many messages may wait before more are dropped. cut: True drops all
        messages. clog: True holds all messages, and False releases them in order. withhold:
        patterns of messages to hold until the setting changes, such as [{"$": "Vote", "term": 2}],
        where "$" is the class name. A message is held if it, or a message inside it, has all the
        values of one pattern. clients: False leaves the links of clients alone. Settings that are
        not given keep their values.
        """
        for id in (a, b):
            if id is not None:
                self.check_id(id, clients=True)
        self.do(
            Fault(
                self._injection_time(),
                "link",
                a,
                b,
                **settings,
                **({"one_way": True} if one_way else {}),
            )
        )

    def clock(self, id: str, **settings: Any) -> None:
        """Set or skew the local clock of the node `id`, with these `settings`.

        offset (seconds, default 0) and rate (default 1) make it read `offset + rate * time`.
        Alternatively, jump=0.5 moves it by 0.5 s and drift=0.01 makes it gain 1%. Timers, sleeps
        and timeouts use the node's monotonic clock: a jump does not move them, and a new rate
        applies only to those set afterwards.
        """
        self.do(Fault(self._injection_time(), "clock", self.check_id(id), **settings))

    def disk(self, id: str, **settings: Any) -> None:
        """Make the disk of the node `id` slow, full or faulty.

        Any `settings` that are not given keep their values.

        latency: seconds per sync, as for a link. The node blocks meanwhile, and its later sends
        wait. full: True makes writes raise OSError (ENOSPC). survive: which unsynced writes survive
        a crash: "prefix", "subset" or "none". torn: the probability that the first write lost in a
        crash is half written. lost, misdirect: the probability that a write never reaches the disk,
        or lands on another key. rot: the probability, per value and boot, of silent corruption.
        checksum: if True (the default), reading a corrupt value raises OSError (EIO); if False, it
        returns that value.
        """
        self.do(Fault(self._injection_time(), "disk", self.check_id(id), **settings))

    def drop(self, sender: str, receiver: str, kind: str | None = None, number: int = 1) -> None:
        """Drop one message that is in flight from `sender` to `receiver`.

        kind: its class name, or None for any. number: its position among those in flight, from 1 in
        sending order. Raises LabkitError if there is no such message; a scheduled `Fault` does
        nothing in that case.
        """
        self._do_to_message("drop", sender, receiver, kind, number)

    def deliver(self, sender: str, receiver: str, kind: str | None = None, number: int = 1) -> None:
        """Deliver one message now. sender, receiver, kind, number: as for `drop`."""
        self._do_to_message("deliver", sender, receiver, kind, number)

    def delay(
        self,
        sender: str,
        receiver: str,
        kind: str | None = None,
        number: int = 1,
        *,
        seconds: float = 0.1,
    ) -> None:
        """Delay one message by `seconds`. sender, receiver, kind, number: as for `drop`."""
        self._do_to_message("delay", sender, receiver, kind, number, seconds=seconds)

    def duplicate(
        self,
        sender: str,
        receiver: str,
        kind: str | None = None,
        number: int = 1,
        *,
        seconds: float | None = None,
    ) -> None:
        """Duplicate one message.

        The copy arrives right after it, or `seconds` from now. sender, receiver, kind, number: as
        for `drop`.
        """
        self._do_to_message("duplicate", sender, receiver, kind, number, seconds=seconds)

    def _do_to_message(self, action: str, *args: Any, **options: Any) -> None:
        for id in args[:2]:
            self.check_id(id, clients=True)
        options = {name: value for name, value in options.items() if value is not None}
        fault = Fault(self._injection_time(), action, *args, **options)
        if not self.scripted and find_pending(self.network, *args) is None:
            there = ", ".join(map(str, in_flight(self.network)[:8])) or "none"
            raise LabkitError(
                f"no such message is in flight at {round(fault.time, 9):g} s; in flight: {there}"
            )
        self.do(fault)

    def _place(self, id: str) -> int:
        return self.ids.index(self.check_id(id))
