"""Cluster membership: which class runs at which id, the links between nodes, and the mapping of
running nodes.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Protocol

from labkit.display import Displayable
from labkit.engine.network import Network
from labkit.errors import LabkitError, NodeDown
from labkit.node import Node

if TYPE_CHECKING:
    import networkx as nx


DRAWN = (
    "label", "badge",
    "role", "term", "vote", "log", "commit", "discarded", "applied", "promised", "accepted", "value", "tried", "chosen",
    "part", "waiting", "active", "rumour", "replica", "tokens", "keys", "space",
)  # fmt: skip


class Membership(Protocol):
    """What `Nodes` needs of a cluster."""

    ids: tuple[str, ...]
    network: Network
    started: bool

    def check_id(self, id: str) -> str: ...
    def up(self, id: str) -> bool: ...


class Nodes(Displayable, Mapping[str, Node]):
    """The running nodes of a cluster, by id."""

    def __init__(self, cluster: Membership):
        self._cluster = cluster

    def __getitem__(self, id: str) -> Node:
        process = self._cluster.network.machines[self._cluster.check_id(id)].process
        if process is None:
            why = (
                "it crashed"
                if self._cluster.started
                else "the cluster has not started; call cluster.run(0) first"
            )
            raise NodeDown(f"{id} is not running: {why}")
        return process.node  # type: ignore[attr-defined,no-any-return]

    def __iter__(self) -> Iterator[str]:
        return (id for id in self._cluster.ids if self._cluster.up(id))

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __repr__(self) -> str:
        return f"{{{', '.join(f'{id!r}: {node!r}' for id, node in self.items())}}}"


def assign(
    node: type[Node] | None,
    size: int | None,
    nodes: Mapping[str, type[Node]] | None,
    topology: nx.Graph | None,
) -> tuple[dict[str, type[Node]], list[list[str]] | None]:
    """Return the class of each node id, and the links (None: all pairs).

    Raises LabkitError for invalid arguments.
    """
    programs: dict[str, Any]
    edges = None
    if nodes is not None:
        programs = dict(nodes)
        if node is not None or size is not None:
            raise LabkitError("pass either a class and a size, or nodes={...}, not both")
    elif topology is not None:
        ids = {
            name: name if isinstance(name, str) else f"n{number}"
            for number, name in enumerate(topology.nodes, 1)
        }
        programs = {ids[name]: data.get("node", node) for name, data in topology.nodes(data=True)}
        if size not in (None, len(programs)):
            raise LabkitError(
                f"size={size}, but the topology has {len(programs)} nodes; leave out the size"
            )
    else:
        if size is None:
            raise LabkitError(
                "the number of nodes is missing: pass a size, as in Cluster(Player, size=5)"
            )
        if not isinstance(size, int) or size < 1:
            raise LabkitError(f"size={size!r}: a cluster needs at least one node")
        programs = {f"n{number}": node for number in range(1, size + 1)}
    if topology is not None:
        names = list(topology.nodes)
        known = ids if nodes is None else {name: name for name in programs}
        if nodes is not None and set(names) != set(programs):
            raise LabkitError("nodes={...} and the topology name different nodes")
        edges = [[known[a], known[b]] for a, b in topology.edges if a != b]
    if not programs:
        raise LabkitError("a cluster needs at least one node")
    for id, program in programs.items():
        if not (isinstance(program, type) and issubclass(program, Node)):
            raise LabkitError(
                f"{id} cannot run {program!r}: pass a subclass of Node, as in Cluster(Player, "
                "size=5)"
            )
        if not isinstance(id, str) or not id:
            raise LabkitError(f"{id!r} is not a valid node id: use a string, such as 'n1'")
    return programs, edges


def drawings(programs: Mapping[str, type[Node]]) -> dict[str, dict[str, Any]]:
    """Collect and validate the class attribute `drawn` of each node, which tells the views what to
    display.

    `drawn = {"label": "ballot", "badge": "queue", "log": "journal"}` shows the attribute `ballot`
    below the node's name and `queue` on a badge, and says that its log is in `journal`. Raises
    LabkitError for a key that is not in `DRAWN`, or a value that is not the name of a public
    attribute.

    `"says": {"rallies": "{} has won {} rallies."}` captions a change of `rallies` with the node and
    the new value.
    """
    found = {}
    for id, program in programs.items():
        drawn = getattr(program, "drawn", None)
        if drawn is None:
            continue
        name = f"{program.__name__}.drawn"
        if not isinstance(drawn, Mapping):
            raise LabkitError(
                f'{name} is {drawn!r}: it must be a dict such as {{"label": "ballot"}}'
            )
        for sign, attribute in drawn.items():
            if sign == "says":
                _check_sentences(name, attribute)
                continue
            if sign not in DRAWN:
                near = difflib.get_close_matches(str(sign), DRAWN, n=1)
                guess = f" Did you mean {near[0]!r}?" if near else ""
                raise LabkitError(
                    f"{name} has the unknown key {sign!r}.{guess} The valid keys are "
                    f"{', '.join(DRAWN)}, says"
                )
            if not isinstance(attribute, str) or not all(map(_is_public, attribute.split("."))):
                raise LabkitError(
                    f"{name} has {sign!r}: {attribute!r}: use the name of a public attribute of "
                    "the node, as a string"
                )
        if drawn:
            found[id] = dict(drawn)
    return found


def _is_public(name: str) -> bool:
    return name.isidentifier() and not name.startswith("_")


def _check_sentences(name: str, says: Any) -> None:
    """Raises LabkitError unless `says` gives a sentence for each of some attributes."""
    if not isinstance(says, Mapping) or not all(
        isinstance(text, str) for text in (*says, *says.values())
    ):
        raise LabkitError(
            f'{name} has "says": {says!r}: it must be a dict such as {{"rallies": "{{}} has won {{}} rallies."}}'
        )
    for attribute, text in says.items():
        if text.count("{}") > 2:
            raise LabkitError(
                f"{name} has the template {text!r} for {attribute}: it needs two placeholders "
                "{}, for the node and the new value"
            )
