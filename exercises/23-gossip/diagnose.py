"""What each replica of a set has seen, and why its read is wrong.

The checks cannot look inside a replica, so they bound what it has seen from both sides. It *may*
have seen an update only if a chain of messages leads from that update to it. It *must* have seen
what it has acknowledged, what its reads have revealed, and, after a quiet period, what its
reachable peers must have seen. A read is wrong only if no state between these bounds explains it.
Sets of updates are integers, with one bit for each update.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import NamedTuple

from labkit.authoring import Call, Past, Step


@dataclass(eq=False)
class Update:
    """An Add or a Remove that has reached its replica.

    observed: the updates that the replica may have seen when it replied or crashed; None until
    then.
    """

    call: Call
    bit: int
    observed: int | None = None

    def __str__(self) -> str:
        return (
            f"{self.call.kind}({self.call.request['element']}) at {self.call.node} "
            f"({self.call.time:.2f} s)"
        )


class Certain(NamedTuple):
    """The adds that a replica must have seen, and those that it must know to be removed."""

    seen: int = 0
    removed: int = 0

    def union(self, other: Certain) -> Certain:
        return Certain(self.seen | other.seen, self.removed | other.removed)


class Knowledge:
    """Both bounds for every replica, as the run proceeds."""

    def __init__(self) -> None:
        self.updates: dict[Call, Update] = {}
        self.adds: dict[int, list[Update]] = defaultdict(list)  # by element
        self.removes: dict[int, list[Update]] = defaultdict(list)
        self.possible: Counter[str] = Counter()  # by node
        self.possible_at: dict[Step | None, int] = {}  # for each step that has sent something
        self.certain: dict[str, Certain] = defaultdict(Certain)
        self.certain_at: dict[Call, Certain] = {}  # when each request was made
        self.last_read: dict[str, Call] = {}  # by node
        self.last_update = 0.0

    def take(self, past: Past, step: Step) -> None:
        """Follow the flow of information through one step."""
        message = step.message
        if message is not None and message.sender in past.nodes:
            self.possible[step.node] |= self.possible_at.get(message.step, 0)
        elif message is not None and message.kind != "Read":
            call = past.last_call(message.sender)
            update = self.updates[call] = Update(call, 1 << len(self.updates))
            (self.adds if call.kind == "Add" else self.removes)[call.request["element"]].append(
                update
            )
            self.possible[step.node] |= update.bit
            self.last_update = step.time
        if step.sent:
            self.possible_at[step] = self.possible[step.node]

    def crashed(self, node: str) -> None:
        """End the updates that were in progress at a node."""
        for update in self.updates.values():
            if update.call.node == node and update.observed is None:
                update.observed = self.possible[node]

    def learn(self, call: Call) -> None:
        """Record what a valid reply proves."""
        assert call.reply is not None
        possible = self.possible_for(call)
        before = self.certain_at[call]
        seen = 0
        removed = 0
        if call.kind == "Read":
            shown = set(call.reply["value"])
            for element, adds in self.adds.items():
                if element not in shown:
                    removed |= _bits(adds) & before.seen
                elif (causes := _bits(adds) & possible & ~before.removed).bit_count() == 1:
                    seen |= causes
            self.last_read[call.node] = call
        else:
            self.updates[call].observed = possible
            if call.kind == "Add":
                seen = self.updates[call].bit
            else:
                removed = _bits(self.adds[call.request["element"]]) & before.seen
        self.certain[call.node] = self.certain[call.node].union(Certain(seen, removed))

    def possible_for(self, call: Call) -> int:
        """The updates that may have influenced the reply to a call."""
        return self.possible_at[call.answer.step] if call.answer else 0

    def may_observe(self, later: Update, earlier: Update) -> bool:
        """Whether the replica of one update may have seen another by then."""
        return bool(
            earlier.bit
            & (self.possible[later.call.node] if later.observed is None else later.observed)
        )

    def missing(self, read: Call, certain: Certain) -> Update | None:
        """A certain add whose element the read lacks, although no remove can have observed it."""
        possible = self.possible_for(read)
        for element in sorted(self.adds.keys() - elements(read)):
            removes = [remove for remove in self.removes[element] if remove.bit & possible]
            for add in self.adds[element]:
                if add.bit & certain.seen and not any(
                    self.may_observe(remove, add) for remove in removes
                ):
                    return add
        return None

    def surplus(self, read: Call, certain: Certain) -> int | None:
        """An element of the read that no add explains, because none has arrived or all are
        certainly removed.
        """
        alive = self.possible_for(read) & ~certain.removed
        return next(
            (element for element in elements(read) if not _bits(self.adds[element]) & alive), None
        )


def _bits(updates: list[Update]) -> int:
    return updates[0].bit if len(updates) == 1 else sum(update.bit for update in updates)


def elements(read: Call) -> list[int]:
    """The elements that a read has returned."""
    return list(read.reply["value"]) if read.reply else []


def _restarted(past: Past, known: Knowledge, read: Call, element: int) -> tuple[str, str] | None:
    """The diagnosis if the replica has restarted since it last told a client anything about the
    element.
    """
    node = read.node
    told = [one.call for one in known.adds[element] + known.removes[element]] + [
        known.last_read.get(node)
    ]
    times = [call.answer.time for call in told if call and call.node == node and call.answer]
    if times and max(times) <= past.crashed.get(node, -1.0):
        return (
            "not-durable",
            f"{node} has restarted since. What was on its disk when it last replied?",
        )
    return None


def why_lost(past: Past, known: Knowledge, read: Call, add: Update) -> tuple[str, str]:
    """The diagnosis and the hint for a read that lacks the element of an add that its replica has
    seen.
    """
    element = add.call.request["element"]
    if restarted := _restarted(past, known, read, element):
        return restarted
    removes = [remove for remove in known.removes[element] if remove.bit & known.possible_for(read)]
    for remove in removes:
        if not known.may_observe(add, remove):
            hint = (
                f"{remove} was concurrent with that add. How does a replica tell which adds a "
                "remove has observed?"
            )
            return "concurrent-remove", hint
    if removes:
        hint = (
            f"{removes[-1]} came before that add. Can a replica tell the new add from all earlier "
            "ones"
        )
        again = past.crashed.get(add.call.node, past.now) < add.call.time
        return "earlier-remove", hint + (", even after a restart?" if again else "?")
    return (
        "lost",
        "No remove of it has reached this replica. Where does it store an add, and what can "
        "overwrite that?",
    )


def why_present(past: Past, known: Knowledge, read: Call, element: int) -> tuple[str, str]:
    """The diagnosis and the hint for a read that has an element which its replica must know to be
    removed.
    """
    if restarted := _restarted(past, known, read, element):
        return restarted
    last = known.last_read.get(read.node)
    if last and element not in elements(last):
        return (
            "resurrected",
            "Its previous read lacked the element. What if a message brings the old add again?",
        )
    return (
        "not-removed",
        "Does a remove cancel every add that its replica has seen, and does that survive a merge?",
    )


def why_behind(past: Past, read: Call, update: Update) -> tuple[str, str]:
    """The diagnosis and the hint for a read that does not reflect an update after a quiet period."""
    origin = update.call.node
    node = read.node
    if not past.connected(origin, node):
        return (
            "not-relayed",
            f"{node} cannot reach {origin}. Does a replica pass on what it has learned from "
            "others?",
        )
    if any(message.dropped for message in past.sent(to=node, since=update.call.time)):
        return (
            "not-repaired",
            f"Messages to {node} were lost. Who sends the update again, how soon, and how often?",
        )
    return (
        "not-spread",
        f"Which message should bring the update to {node}, and what does {node} do with it?",
    )
