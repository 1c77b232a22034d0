"""The regions, and `Choice`: a design with its placement and its settings."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from typing import Any

from labkit import LabkitError

REGIONS = ("virginia", "ohio", "oregon", "frankfurt", "tokyo")
ROUND_TRIPS = (  # in milliseconds: round numbers of the size that public clouds have
    (1, 12, 70, 90, 150),
    (12, 1, 50, 100, 136),
    (70, 50, 1, 144, 100),
    (90, 100, 144, 1, 230),
    (150, 136, 100, 230, 1),
)
SETTINGS = {  # of each design, besides those that all have
    "primary-backup": ("write_quorum", "local_reads"),
    "raft": ("local_reads",),
    "quorums": ("write_quorum", "read_quorum"),
    "sharded-raft": ("shards", "local_reads"),
    "crdt": (),
}
COMMON = ("design", "replicas", "timeout", "tls")
MOST_REPLICAS = 9
MOST_SHARDS = 8
TIMEOUTS = (0.1, 2.0)  # seconds: the shortest and the longest


def round_trip(one: str, other: str) -> int:
    """The round-trip time between two regions in milliseconds.

    Raises LabkitError for an unknown region.
    """
    for region in (one, other):
        if region not in REGIONS:
            raise LabkitError(
                f"there is no region {region!r:.40}; the regions are {', '.join(REGIONS)}"
            )
    return ROUND_TRIPS[REGIONS.index(one)][REGIONS.index(other)]


@dataclass(frozen=True)
class Choice:
    """A way to run the store. Raises LabkitError, naming the setting, if it is invalid.

    design: "primary-backup", "raft", "quorums", "sharded-raft" or "crdt". replicas: the region of
    each replica. The first starts as the primary or leader; backups take over in this order.
    timeout: the seconds of silence after which a client tries another replica, or a replica
    suspects the leader. tls: whether servers accept replication messages only from the
    authenticated replicas of their own shard. write_quorum, read_quorum: how many replicas an
    operation waits for, including the one that the client contacts. local_reads: whether any
    replica answers reads from its own copy, without asking the primary or leader. shards: the
    number of independent Raft groups that share the keys. Each has its own servers in `replicas`.
    """

    design: str
    replicas: Sequence[str]
    timeout: float = 0.5
    tls: bool = False
    write_quorum: int = 1
    read_quorum: int = 1
    local_reads: bool = False
    shards: int = 1

    def __post_init__(self) -> None:
        if not isinstance(self.design, str) or self.design not in SETTINGS:
            raise LabkitError(
                f"there is no design {self.design!r:.40}; the designs are {', '.join(SETTINGS)}"
            )
        if (
            not isinstance(self.replicas, list | tuple)
            or not 1 <= len(self.replicas) <= MOST_REPLICAS
        ):
            raise LabkitError(
                f'`replicas` must be a list of 1 to {MOST_REPLICAS} regions, such as ["ohio", "tokyo"]'
            )
        for region in self.replicas:
            round_trip(region, region)
        object.__setattr__(self, "replicas", tuple(self.replicas))
        for field in fields(self):
            if (
                field.name not in (*COMMON, *SETTINGS[self.design])
                and getattr(self, field.name) != field.default
            ):
                raise _no_such_setting(field.name, self.design)
        count = len(self.replicas)
        self._require("timeout", (int, float), *TIMEOUTS, "a number of seconds from {} to {}")
        self._require("shards", (int,), 1, MOST_SHARDS, "a whole number from {} to {}")
        for name in ("write_quorum", "read_quorum"):
            self._require(
                name, (int,), 1, count, "a whole number from {} to {}, the number of replicas"
            )
        for name in ("tls", "local_reads"):
            self._require(name, (bool,), False, True, "{} or {}")

    def _require(
        self, name: str, types: tuple[type, ...], least: float, most: float, what: str
    ) -> None:
        value = getattr(self, name)
        if type(value) not in types or not least <= value <= most:
            raise LabkitError(
                f"`{name}` is {value!r:.40}, but it must be {what.format(least, most)}"
            )

    @classmethod
    def of(cls, data: Any) -> Choice:
        """The choice that a dict of settings describes. Raises LabkitError if it describes none."""
        if not isinstance(data, Mapping) or not {"design", "replicas"} <= set(data):
            raise LabkitError(
                'a choice must be a dict with a design and replicas, such as {"design": "raft", "replicas": ["ohio"]}'
            )
        design = cls(data["design"], data["replicas"]).design
        for name in data:
            if name not in (*COMMON, *SETTINGS[design]):
                raise _no_such_setting(name, design)
        return cls(**data)

    @property
    def servers(self) -> int:
        """The number of servers to pay for."""
        return len(self.replicas) * self.shards

    @property
    def groups(self) -> list[tuple[str, ...]]:
        """The ids of each shard's servers, in the order of `replicas`: "ohio-2", or "ohio-b2" in
        the second shard.
        """
        letters = "abcdefgh"[: self.shards] if self.shards > 1 else [""]
        return [
            tuple(f"{region}-{shard}{n}" for n, region in enumerate(self.replicas, 1))
            for shard in letters
        ]


def region_of(node: str) -> str:
    """The region of a server or a client, which is the first part of its id."""
    return node.partition("-")[0]


def _no_such_setting(name: Any, design: str) -> LabkitError:
    known = ", ".join((*COMMON[1:], *SETTINGS[design]))
    return LabkitError(f"the design {design} has no setting {name!r:.40}; its settings are {known}")
