"""The regions, and `Choice`: a design with its placement and its settings."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from typing import Any

from labkit import LabkitError

REGIONS = ("virginia", "ohio", "oregon", "frankfurt", "tokyo")
# In milliseconds, in the order of REGIONS. These are round numbers like those of public clouds.
ROUND_TRIPS = (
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
COMMON_SETTINGS = ("design", "replicas", "timeout", "tls")
MOST_REPLICAS = 9
MOST_SHARDS = 8
TIMEOUTS = (0.1, 2.0)  # seconds: the shortest and the longest


def round_trip(first: str, second: str) -> int:
    """Return the round-trip time between two regions, in milliseconds.

    Raises:
        LabkitError: One of the regions is unknown.
    """
    _check_region(first)
    _check_region(second)
    return ROUND_TRIPS[REGIONS.index(first)][REGIONS.index(second)]


def _check_region(region: Any) -> None:
    if region not in REGIONS:
        raise LabkitError(
            f"there is no region {region!r:.40}; the regions are {', '.join(REGIONS)}"
        )


@dataclass(frozen=True)
class Choice:
    """A way to run the store.

    Attributes:
        design: "primary-backup", "raft", "quorums", "sharded-raft" or "crdt".
        replicas: The region of each replica. The first starts as the primary or leader, and backups
            take over in this order.
        timeout: The seconds of silence after which a client tries another replica, or a replica
            suspects the leader.
        tls: Whether servers accept replication messages only from the authenticated replicas of
            their own shard.
        write_quorum: How many replicas a write waits for, including the one that the client
            contacts.
        read_quorum: How many replicas a read waits for, counted as for `write_quorum`.
        local_reads: Whether any replica answers reads from its own copy, without asking the primary
            or leader.
        shards: The number of independent Raft groups that share the keys. Each has its own servers
            in the regions of `replicas`.

    Raises:
        LabkitError: A setting is invalid. The message names it.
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
        is_list = isinstance(self.replicas, list | tuple)
        if not is_list or not 1 <= len(self.replicas) <= MOST_REPLICAS:
            raise LabkitError(
                f"`replicas` must be a list of 1 to {MOST_REPLICAS} regions, "
                'such as ["ohio", "tokyo"]'
            )
        for region in self.replicas:
            _check_region(region)
        # A choice must be hashable, because runs are cached by it.
        object.__setattr__(self, "replicas", tuple(self.replicas))

        for field in fields(self):
            if getattr(self, field.name) != field.default:
                _check_setting_exists(field.name, self.design)

        self._require("timeout", (int, float), TIMEOUTS, "a number of seconds from {} to {}")
        self._require("shards", (int,), (1, MOST_SHARDS), "a whole number from {} to {}")
        for name in ("write_quorum", "read_quorum"):
            description = "a whole number from {} to {}, the number of replicas"
            self._require(name, (int,), (1, len(self.replicas)), description)
        for name in ("tls", "local_reads"):
            self._require(name, (bool,), (False, True), "{} or {}")

    def _require(
        self, name: str, types: tuple[type, ...], bounds: tuple[float, float], description: str
    ) -> None:
        """Check a setting's type and range. `description` has a placeholder for each bound."""
        value = getattr(self, name)
        minimum, maximum = bounds
        if type(value) not in types or not minimum <= value <= maximum:
            raise LabkitError(
                f"`{name}` is {value!r:.40}, but it must be {description.format(minimum, maximum)}"
            )

    @classmethod
    def of(cls, data: Any) -> Choice:
        """Make a choice from a dict of settings.

        Raises:
            LabkitError: `data` does not describe a valid choice.
        """
        if not isinstance(data, Mapping) or not {"design", "replicas"} <= set(data):
            raise LabkitError(
                "a choice must be a dict with a design and replicas, "
                'such as {"design": "raft", "replicas": ["ohio"]}'
            )
        design = cls(data["design"], data["replicas"]).design  # validates these two first
        for name in data:
            _check_setting_exists(name, design)
        return cls(**data)

    @property
    def servers(self) -> int:
        """The number of servers to pay for."""
        return len(self.replicas) * self.shards

    @property
    def groups(self) -> list[tuple[str, ...]]:
        """The ids of each shard's servers, in the order of `replicas`.

        An id is like "ohio-2". With several shards, it has the shard's letter: "ohio-b2".
        """
        letters = "abcdefgh"[: self.shards] if self.shards > 1 else [""]
        return [
            tuple(f"{region}-{letter}{n}" for n, region in enumerate(self.replicas, start=1))
            for letter in letters
        ]


def region_of(node: str) -> str:
    """Return the region of a server or a client, which is the first part of its id."""
    return node.partition("-")[0]


def _check_setting_exists(name: Any, design: str) -> None:
    settings = (*COMMON_SETTINGS, *SETTINGS[design])
    if name not in settings:
        setting_names = ", ".join(setting for setting in settings if setting != "design")
        raise LabkitError(
            f"the design {design} has no setting {name!r:.40}; its settings are {setting_names}"
        )
