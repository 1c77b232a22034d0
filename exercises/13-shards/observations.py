"""A run of the lab shards, read once for all its rules: what the controller decided, and which server answered what."""

from __future__ import annotations

from hashlib import sha256
from itertools import pairwise
from typing import Any, NamedTuple

from labkit import Event, Trace
from labkit.authoring import plain
from labkit.check import DISTURBANCES, ClusterState, events, read_once

CONTROLLER = "controller"
SERVERS = ("n1", "n2", "n3")
ADMIN = "admin"
SETTLED = 1.5  # seconds after the last order, by which all shards are where they belong
KEYS = (
    "pears",
    "juice",
    "figs",
    "apples",
    "grapes",
    "carrots",
    "lemons",
    "plums",
    "honey",
    "nuts",
)  # one in each shard

Key = tuple[str, int]  # a client, and the number of its request


def shard_of(key: str) -> int:
    """The same as in the notebook."""
    return int.from_bytes(sha256(key.encode()).digest()[:8]) % 10


class Configuration(NamedTuple):
    """What the controller decided, and when it first told anybody."""

    number: int
    servers: list[str]
    owners: list[str | None]
    told: Event

    def __str__(self) -> str:
        return f"configuration {self.number}"


class Answer(NamedTuple):
    """A server's reply to a client."""

    sent: Event
    request: Key
    command: dict[str, Any]
    shard: int

    @property
    def server(self) -> str:
        return str(self.sent.node)

    @property
    def text(self) -> str:
        return str(self.sent.data.get("answer"))


class Record:
    """What happened in a run. All lists are in the order of time."""

    def __init__(self, trace: Trace):
        self.configurations: list[Configuration] = []
        self.contradiction: tuple[Configuration, Configuration] | None = None  # two with one number
        self.answers: list[Answer] = []
        self.commands: dict[Key, tuple[dict[str, Any], int]] = {}  # what was asked, and the shard
        self.operations: list[
            tuple[Event, Event | None]
        ] = []  # what customers and the administrator asked, and the end
        self.questions, self.tries = 0, 0  # GetConfigs and Requests that clients sent
        self.disturbed: list[Event] = []
        self._told: dict[Any, Configuration] = {}
        open_: dict[tuple[str | None, int | None], int] = {}
        for event in events(trace):
            kind = event.kind
            if kind == "send":
                self._sent(event)
            elif kind == "invoke":
                open_[event.node, event.id] = len(self.operations)
                self.operations.append((event, None))
            elif kind in ("ok", "info"):
                place = open_.pop((event.node, event.id))
                self.operations[place] = self.operations[place][0], event
            elif kind in DISTURBANCES:
                self.disturbed.append(event)

    def _sent(self, event: Event) -> None:
        message, node, peer = event.data, event.node, event.peer
        name = message.get("$")
        if name == "Config" and node == CONTROLLER:
            self._decided(event)
        elif name == "Request" and node not in SERVERS and peer in SERVERS:
            self.tries += 1
            key = message["client"], message["number"]
            if key not in self.commands:
                command = plain(message["command"])
                self.commands[key] = command, shard_of(command["key"])
        elif name == "Reply" and node in SERVERS:
            key = str(peer), message["number"]
            if key in self.commands:
                self.answers.append(Answer(event, key, *self.commands[key]))
        elif name == "GetConfig" and node not in SERVERS:
            self.questions += 1

    def _decided(self, event: Event) -> None:
        number, servers, owners = (event.data[field] for field in ("number", "servers", "owners"))
        known = self._told.get(number)
        if known is None:
            known = self._told[number] = Configuration(number, servers, owners, event)
            self.configurations.append(known)
        elif known.owners != owners and self.contradiction is None:
            self.contradiction = known, Configuration(number, servers, owners, event)

    def up(self, time: float) -> set[str]:
        """Which nodes are running at this time."""
        running: set[str] = set()
        for event in self.disturbed:
            if event.time <= time and event.kind in ("start", "crash"):
                (running.add if event.kind == "start" else running.discard)(str(event.node))
        return running

    def quiet_since(self, time: float) -> float | None:
        """Since when nothing has happened to nodes and links; None if messages may get lost or come late."""
        moment, last = ClusterState(), 0.0
        for event in self.disturbed:
            if event.time <= time:
                moment.apply(event)
                last = event.time
        rough = any(link.get("reorder") or link.get("latency") for link in moment.links.values())
        return last if moment.clean and not rough else None

    def needed(self, time: float) -> set[str]:
        """Those without whom some customers have to wait: the controller, the servers of the newest configuration, and
        those that crashed before they had the time to hand over what they held."""
        told = [one for one in self.configurations if one.told.time <= time]
        found = {CONTROLLER, *(told[-1].servers if told else ())}
        crashed = {event.node: event.time for event in self.disturbed if event.kind == "crash" and event.time <= time}
        for one, after in pairwise(told):
            for server in {*one.servers} - {*after.servers}:
                if crashed.get(server, time) < after.told.time + SETTLED:
                    found.add(server)
        return found

    def owner(self, shard: int, time: float) -> tuple[str | None, float]:
        """The owner of a shard at this time, as the controller decided, and since when."""
        owner, since = None, 0.0
        for one in self.configurations:
            if one.told.time <= time and one.owners[shard] != owner:
                owner, since = one.owners[shard], one.told.time
        return owner, since


record = read_once(Record)
