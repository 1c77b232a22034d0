"""Programs whose state grows with each write, in the shapes that people give it."""

from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Done, Put


class Copy(Message):
    key: str
    value: int


class Replica(Node):
    """The README's store. A subclass says how it holds what was written."""

    def start(self) -> None:
        self.data: Any = self.empty()

    def empty(self) -> Any:
        return {}

    def write(self, key: str, value: int) -> None:
        self.data[key] = value

    @on(Put)
    def put(self, msg: Put, sender: str) -> Done:
        self.write(msg.key, msg.value)
        self.broadcast(Copy(msg.key, msg.value))
        return Done()

    @on(Copy)
    def copy(self, msg: Copy, sender: str) -> None:
        self.write(msg.key, msg.value)


@dataclass
class Row:
    key: str
    value: int


class Table:
    def __init__(self) -> None:
        self.rows: dict[str, int] = {}
        self.count = 0

    def add(self, key: str, value: int) -> None:
        self.rows[key] = value
        self.count += 1


class WithPart(Replica):
    def start(self) -> None:
        self.store = self.part("store", Replica)

    def write(self, key: str, value: int) -> None:
        self.store.write(key, value)


class Queue(Replica):
    """Loses its head after every other write."""

    def empty(self) -> Any:
        return deque()

    def write(self, key: str, value: int) -> None:
        self.data.append((key, value))
        if value % 2:
            self.data.popleft()


class Rebuilt(Replica):
    def empty(self) -> Any:
        return []

    def write(self, key: str, value: int) -> None:
        self.data = [*self.data, (key, value)]


class Journal(Replica):
    """Writes its whole log to the disk each time."""

    def start(self) -> None:
        self._log: list[tuple[str, int]] = []
        self.count = 0

    def write(self, key: str, value: int) -> None:
        self._log.append((key, value))
        self.disk["log"] = self._log
        self.count += 1


def _replica(empty: Callable[[], Any], write: Callable[[Any, str, int], object]) -> type[Node]:
    class Shaped(Replica):
        def empty(self) -> Any:
            return empty()

        def write(self, key: str, value: int) -> None:
            write(self.data, key, value)

    return Shaped


SHAPES: dict[str, type[Node]] = {
    "raft": RaftLog,
    "dict": Replica,
    "list": _replica(list, lambda log, key, value: log.append((key, value))),
    "set": _replica(set, lambda keys, key, value: keys.add(key)),
    "queue": Queue,
    "defaultdict": _replica(
        lambda: defaultdict(list), lambda lists, key, value: lists[value % 10].append(key)
    ),
    "nested": _replica(dict, lambda rows, key, value: rows.update({key: {"value": value}})),
    "dataclasses": _replica(list, lambda rows, key, value: rows.append(Row(key, value))),
    "object": _replica(Table, Table.add),
    "part": WithPart,
    "rebuilt": Rebuilt,
    "disk": Journal,
}


def request(shape: str, number: int) -> Put:
    """Return a client's write. Raft's all have one key, so that only its log grows."""
    return Put("x" if shape == "raft" else f"k{number}", number)


def writes_in(shape: str, state: Mapping[str, Any]) -> int:
    """Return about how many writes a node has taken, from the attributes that a rule gets."""
    if shape == "disk":
        return int(state["count"])
    value = state[{"raft": "log", "part": "store.data"}.get(shape, "data")]
    if shape == "defaultdict":
        return sum(map(len, value.values()))
    if shape == "queue":
        return 2 * len(value)
    return len(value.rows if shape == "object" else value)


def run(shape: str, write_count: int) -> Cluster:
    """Return three nodes that have taken this many writes, one after the other."""
    cluster = Cluster(SHAPES[shape], size=3, seed=1)
    cluster.run(1)
    roles = {getattr(node, "role", ""): id for id, node in cluster.nodes.items()}
    client = cluster.client("c1")
    for number in range(write_count):
        client.call(roles.get("leader", "n1"), request(shape, number))
    return cluster
