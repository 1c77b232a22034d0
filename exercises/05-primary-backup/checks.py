"""Checks for the primary-backup lab: a store with one backup and a view service."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial, wraps
from string import ascii_letters

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Envelope,
    Exercise,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Pauses,
    Process,
    Scenario,
    SystemModel,
    in_flight,
    key_value,
    scenario,
)

from .diagnose import SERVICE, View, Views
from .rules import (
    DISTINCT,
    FAILOVER,
    PROGRESS,
    failover,
    few_lookups,
    linearizability,
    no_data_in_views,
    progress,
    view_changes,
)

SERVERS = ("n1", "n2", "n3")
USERS = {"ann": "client1", "bob": "client2", "eve": "client1", "joe": "client2"}
ROLES = {
    SERVICE: "ViewService",
    **dict.fromkeys(SERVERS, "Server"),
    "client1": "Clerk",
    "client2": "Clerk",
}
LONGEST = PROGRESS + 0.5  # seconds for which a scenario waits for a reply


def _primary(s: Scenario) -> str | None:
    return next((id for id in s.nodes("Server") if s.state(id)["role"] == "primary"), None)


MODEL = SystemModel(
    clusters=(ROLES, ROLES, ROLES | {"n4": "Server"}),
    faults=(
        Crashes(of=("Server",), at_once=1, downtime=(0.0, 0.6), spacing=0.4),
        Crashes(of=("Clerk",), spacing=0.4),
        NodeLoss(of=("Clerk",)),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
        Pauses(of=("Server",), up_to=0.8),
    ),
    asynchronous=True,
    epoch=("view", "role"),
    leader=_primary,
    assumptions=(
        "The view service never crashes. No server in the first view crashes before that view is "
        "acknowledged.",
        "The `boot` in a Ping is the number of times its sender has started, as counted by "
        "`Member`.",
        "As exceptions to the limit on crashes, both servers of a view may fail at once, and all "
        "servers but one may fail permanently.",
        "Progress is required as long as the primary of the latest view has not crashed, or that "
        f"view is acknowledged and its backup has not crashed. Then, {FAILOVER:g} s after the "
        "faults end, the view must be complete and acknowledged, and each request must be "
        f"answered within {PROGRESS:g} s.",
        no_data_in_views.statement,
        few_lookups.statement,
    ),
)


class Stuck(Exception):
    """The program has not reached the state that a scenario needs.

    The liveness rules judge whether it had to.
    """


class Script:
    """A scenario that follows the views, by the messages and not by what servers show, and times
    its faults by them.
    """

    def __init__(self, s: Scenario):
        self.s = s
        self.views = Views()
        self.users: list[Process] = []
        self._follow = s.sends(where=self._see)
        self._over = False

    def _see(self, message: Envelope) -> None:
        if (message.kind, message.receiver) == ("Ping", SERVICE):
            self.views.ping(message, message.time)
        self.views.announce(message)

    def _intact(self, view: View) -> list[str]:
        """The members of a view that have not crashed."""
        machines = self.s.cluster.network.machines
        return [
            id
            for id in view.members
            if id in machines and machines[id].process and machines[id].boots <= view.boots[id]
        ]

    def is_hopeless(self) -> bool:
        """Whether all servers that could be the next primary have crashed."""
        self._follow()
        view = self.views.current
        return view is not None and self._intact(view) in (
            [],
            [view.backup] * (not view.acknowledged),
        )

    def view(self, acknowledged: bool = True, timeout: float = FAILOVER + 0.1) -> View | None:
        """Wait for a view of two servers that have not crashed, and perhaps until the view service
        has the acknowledgement.
        """

        def complete() -> View | None:
            self._follow()
            view = self.views.current
            if view is None or view.backup is None or (acknowledged and not view.acknowledged):
                return None
            return view if self._intact(view) == view.members else None

        end = self.s.now + timeout
        while view := self.s.wait_until(complete, end - self.s.now):
            self.s.wait(0.03 * acknowledged)
            if complete() is view:
                return view  # type: ignore[no-any-return]
        return None

    def members(self, acknowledged: bool = True) -> list[str]:
        """The primary and the backup of the next such view.

        Raises `Stuck` if there is none even after a repair.
        """
        if (view := self.view(acknowledged)) is None:
            self.s.repair()
            view = self.view(acknowledged)
        if view is None:
            raise Stuck
        return view.members

    def start_users(self, readers: Sequence[str] = ("joe",), pause: float = 0.1) -> None:
        """Start four users, two at each clerk. The readers send only Get."""
        for name, clerk in USERS.items():
            mix = ("Get",) if name in readers else key_value.MIXED
            self.users += self.s.spawn(
                key_value.reconnecting(self.s, name, partial(self._user, clerk, mix, pause))
            )

    def _user(self, clerk: str, mix: Sequence[str], pause: float, name: str) -> Process:
        for wish in key_value.client(self.s, name, [clerk], mix=mix, pause=pause):
            yield wish
            if self._over:
                return

    def lose(self, server: str) -> None:
        """Crash a server for good."""
        self.s.lost.add(server)
        self.s.crash(server)

    def read_back(self, keys: str = "xy") -> None:
        """Wait for the pending replies, lose a clerk for good, and read all keys through the other."""
        s = self.s
        self._over = True
        if s.join(self.users, LONGEST):
            if len(clerks := s.running("Clerk")) > 1:
                self.lose(clerks.pop(s.cluster.seed // 2 % 2))
            s.join(
                s.spawn(*(key_value.read_all(s, "zoe", clerk, keys) for clerk in clerks)), LONGEST
            )

    def finish(self) -> None:
        """Write a value that is too large for the view service.

        Then lose the primary, and either its successor or, before it has the data, the new backup.
        """
        s = self.s
        early = self.s.cluster.seed % 2 == 0
        s.repair()
        value = "".join(s.random.choices(ascii_letters, k=2 * DISTINCT))
        s.call("zoe", "client1", "Put", key="z", value=value, timeout=LONGEST)
        self.lose(self.members()[0])
        self.lose(self.members(acknowledged=not early)[early])
        s.wait(0.3)
        self.read_back("wxyz")


def scripted(function: Callable[[Scenario, Script], None]) -> Callable[[Cluster], None]:
    """Like `scenario`, for a function that also takes a `Script`."""

    @wraps(function)
    def run(s: Scenario) -> None:
        with suppress(Stuck):
            function(s, Script(s))

    return scenario(run)


@scripted
def views(s: Scenario, script: Script) -> None:
    """Servers that only ping join late, restart, are cut off and return.

    Old pings arrive after a restart.
    """
    for server in s.others(among=SERVERS)[: s.cluster.seed % 3]:
        s.cluster.link(server, SERVICE, cut=True)
    s.wait(0.3)
    s.repair()
    for place in s.random.sample([0, 1], 2):
        server = script.members()[place]
        if s.wait_until(s.sends("Ping", lambda ping, server=server: ping.sender == server), 0.1):  # type: ignore[misc]
            s.cluster.duplicate(server, SERVICE, "Ping", seconds=s.random.uniform(0.08, 0.15))
        s.restart(server)
        s.wait(0.3)
    s.isolate(script.members()[0])
    s.wait(0.6)
    s.repair()
    s.crash(script.members()[1])
    s.isolate(script.members(acknowledged=False)[0])  # nobody else has the data
    s.wait(0.6)
    s.repair()
    script.lose(script.members()[s.cluster.seed // 2 % 2])
    primary, backup = script.members(acknowledged=s.cluster.seed % 2 == 0)
    s.restart(primary)  # with odd seeds, nobody has the data any more
    s.wait(0.2)
    s.crash(backup if s.cluster.seed % 2 else None)
    s.wait(FAILOVER + 0.1)


@scripted
def primary_dies(s: Scenario, script: Script) -> None:
    """The primary dies, on a good network."""
    script.start_users(pause=0.05)
    s.wait(1.0, 1.2)
    script.finish()


@scripted
def restarts(s: Scenario, script: Script) -> None:
    """One server after another restarts, while messages between servers and clerks are lost and
    duplicated.
    """
    script.start_users()
    for server in SERVERS:
        for other in s.others(server, SERVICE):
            s.cluster.link(server, other, one_way=other in SERVERS, loss=0.08, duplicate=0.1)
    for place, downtime in s.random.sample([(0, 0.0), (0, 0.0), (1, 0.0), (1, 0.5)], 4):
        script.members()
        s.wait(0.3, 0.5)
        s.crash(server := script.members()[place])
        s.wait(downtime)
        s.restart(server)
    script.members()
    s.repair()
    _slow_transfer(s, script)
    _old_messages(s, script, next_view=s.cluster.seed % 2 == 0)
    script.finish()


def _slow_transfer(s: Scenario, script: Script) -> None:
    """The primary cannot reach its new backup for a while, and restarts as soon as it has
    acknowledged the view.
    """
    primary, backup = script.members()
    for other in s.others(primary, among=SERVERS):
        s.cluster.link(primary, other, cut=True)
    s.restart(backup)
    if not script.view(timeout=0.7):
        s.cluster.heal()
    s.restart(script.members()[0])
    s.cluster.heal()


def _old_messages(s: Scenario, script: Script, next_view: bool) -> None:
    """The first messages of a primary to its new backup arrive again: after many later ones, or
    throughout the beginning of the next view of the same two servers.
    """
    primary, backup = script.members()
    s.crash(*s.others(primary, backup, among=SERVERS))
    s.wait(0.3)
    s.restart(backup)
    s.wait_until(s.changes("view", among=[primary]), 1.0)
    script.users += s.spawn(
        key_value.client(s, "max", ["client1"], "w", mix=("Append",), requests=12, pause=0.0)
    )
    start = s.now
    for _ in range(10 if next_view else 1):
        for one in [one for one in in_flight(s.cluster.network) if one[:2] == (primary, backup)][
            -1:
        ]:
            for due in range(60, 90, 4) if next_view else [60]:
                s.cluster.duplicate(*one[:4], seconds=start + due / 100 - s.now)
        s.wait_until(
            s.sends(where=lambda one: (one.sender, one.receiver) == (primary, backup)),
            start + 0.45 - s.now,
        )
    s.wait(max(0.0, start + 0.45 - s.now))
    s.restart(backup if next_view else None)
    s.wait(0.6 if next_view else 0.2)


@scripted
def partitions(s: Scenario, script: Script) -> None:
    """A server is cut off together with one clerk, but perhaps still reaches the other server of
    its view.

    In half of the runs nobody writes there, because a write that is stuck can hold up the reads
    that would be stale.
    """
    script.start_users(("bob", "joe") if s.cluster.seed % 2 else ("joe",))
    for place, bridged, seconds in s.random.sample(
        [(0, False, 1.0), (0, True, 1.0), (1, True, 0.5)], 3
    ):
        script.members()
        s.wait(0.3, 0.5)
        members = script.members()
        side = [members[place], "client2"]
        s.cluster.partition(side + [members[1 - place]] * bridged, s.others(*side))
        s.wait(seconds)
        s.repair()
    script.finish()


@scripted
def adversary(s: Scenario, script: Script) -> None:
    script.start_users(
        s.random.choice([(), ("joe",), ("bob", "joe")]), s.random.choice([0.05, 0.15, 0.4])
    )
    if s.random.random() < 0.15:  # one server pings first, and nobody hears of the first view
        s.isolate(*s.others(among=s.nodes("Server"))[1:])
        s.cluster.link(SERVICE, one_way=True, loss=1.0)
        s.wait(0.15)
        s.cluster.heal()
        s.wait(0.2)
        s.repair()
    script.members()
    s.attack(MODEL, s.random.choice([1.0, 2.0]))
    if s.wait_until(script.is_hopeless, 0.3):
        s.wait(0.5)  # nothing is required of it now, except that it gives no wrong reply
        return
    if s.random.random() < 0.8:
        script.lose(script.members()[0])
    script.read_back()


VIEWS = (view_changes, failover)
STORE = (no_data_in_views, *VIEWS, linearizability, progress)

exercise = Exercise(
    "A store that survives its server",
    ("ViewService", "Server", "Clerk"),
    (
        Part(
            "views",
            "The view service replaces a server that fails",
            2.5,
            views,
            VIEWS,
            roles={SERVICE: "ViewService", **dict.fromkeys(SERVERS, "Member")},
        ),
        Part(
            "dies",
            "The primary crashes, and no data is lost",
            1.5,
            primary_dies,
            (*STORE, few_lookups),
            roles=ROLES,
        ),
        Part(
            "restarts",
            "Servers restart one after another on an unreliable network",
            2,
            restarts,
            STORE,
            roles=ROLES,
        ),
        Part(
            "apart",
            "An old primary does not know that it has been replaced",
            2,
            partitions,
            STORE,
            roles=ROLES,
        ),
        Adversary(3, MODEL, adversary, STORE, runs=300, strict_runs=10),
    ),
)
