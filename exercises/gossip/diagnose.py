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

from labkit.authoring import Call, Cause, Envelope, Evidence, Past, Step, cite


@dataclass(eq=False)
class Update:
    """An Add or a Remove that has reached its replica.

    Attributes:
        call: The client's request.
        bit: The bit that stands for it in sets of updates.
        observed: The updates that the replica may have seen when it replied or crashed; None
            until then.
    """

    call: Call
    bit: int
    observed: int | None = None

    @property
    def element(self) -> int:
        element: int = self.call.request["element"]
        return element

    def __str__(self) -> str:
        return f"{self.call.kind}({self.element}) at {self.call.node} ({self.call.time:.2f} s)"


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
        self.adds: dict[int, list[Update]] = defaultdict(list)  # element -> its adds
        self.removes: dict[int, list[Update]] = defaultdict(list)
        self.possible: Counter[str] = Counter()  # node -> the updates that it may have seen
        # step that sent messages -> the updates that its node may have seen by then
        self.possible_at: dict[Step | None, int] = {}
        self.certain: dict[str, Certain] = defaultdict(Certain)  # node -> what it must know
        self.certain_at: dict[Call, Certain] = {}  # request -> what its replica had to know then
        self.last_read: dict[str, Call] = {}  # node -> the last read that it answered
        self.last_reply: Call | None = None  # a valid reply that has not been learnt from yet
        self.last_update = 0.0  # when an update last reached its replica

    def track_step(self, past: Past, step: Step) -> None:
        """Follow the flow of information through one step."""
        message = step.message
        if message is not None and message.sender in past.nodes:
            self.possible[step.node] |= self.possible_at.get(message.step, 0)
        elif message is not None and message.kind != "Read":
            call = past.last_call(message.sender)
            update = Update(call, bit=1 << len(self.updates))
            self.updates[call] = update
            by_element = self.adds if call.kind == "Add" else self.removes
            by_element[call.request["element"]].append(update)
            self.possible[step.node] |= update.bit
            self.last_update = step.time
        if step.sent:
            self.possible_at[step] = self.possible[step.node]

    def track_crash(self, node: str) -> None:
        """End the updates that were in progress at a node."""
        for update in self.updates.values():
            if update.call.node == node and update.observed is None:
                update.observed = self.possible[node]

    def learn_from_last_reply(self) -> None:
        """Record what the last reply proves, unless that has been done."""
        call = self.last_reply
        if call is None:
            return
        self.last_reply = None
        assert call.reply is not None
        possible_bits = self.possible_for(call)
        certain_before = self.certain_at[call]
        seen_bits = 0
        removed_bits = 0
        if call.kind == "Read":
            returned_elements = set(call.reply["value"])
            for element, adds in self.adds.items():
                if element not in returned_elements:
                    removed_bits |= _bits(adds) & certain_before.seen
                    continue
                # If only one add can explain the element, the replica must have seen that one.
                explanations = _bits(adds) & possible_bits & ~certain_before.removed
                if explanations.bit_count() == 1:
                    seen_bits |= explanations
            self.last_read[call.node] = call
        else:
            self.updates[call].observed = possible_bits
            if call.kind == "Add":
                seen_bits = self.updates[call].bit
            else:
                removed_bits = _bits(self.adds[call.request["element"]]) & certain_before.seen
        self.certain[call.node] = self.certain[call.node].union(Certain(seen_bits, removed_bits))

    def possible_for(self, call: Call) -> int:
        """Return the updates that may have influenced the reply to a call."""
        return self.possible_at[call.answer.step] if call.answer else 0

    def visible_to(self, read: Call, updates: list[Update]) -> list[Update]:
        """Select the updates that may have influenced a read."""
        possible_bits = self.possible_for(read)
        return [update for update in updates if update.bit & possible_bits]

    def may_observe(self, later: Update, earlier: Update) -> bool:
        """Return whether the replica that executed `later` may have seen `earlier` by then."""
        observed_bits = self.possible[later.call.node] if later.observed is None else later.observed
        return bool(earlier.bit & observed_bits)

    def missing(self, read: Call, certain: Certain) -> Update | None:
        """Return an add that the read must reflect but lacks, if there is one.

        That is an add that the replica must have seen, and that no remove can have observed.
        """
        for element in sorted(self.adds.keys() - elements(read)):
            removes = self.visible_to(read, self.removes[element])
            for add in self.adds[element]:
                if not add.bit & certain.seen:
                    continue
                if not any(self.may_observe(remove, add) for remove in removes):
                    return add
        return None

    def surplus(self, read: Call, certain: Certain) -> int | None:
        """Return an element of the read whose adds have not arrived or are certainly removed."""
        possibly_alive = self.possible_for(read) & ~certain.removed
        for element in elements(read):
            if not _bits(self.adds[element]) & possibly_alive:
                return element
        return None


def _bits(updates: list[Update]) -> int:
    if len(updates) == 1:  # a shortcut for the usual case under load
        return updates[0].bit
    return sum(update.bit for update in updates)


def elements(read: Call) -> list[int]:
    """Return the elements that a read has returned."""
    return list(read.reply["value"]) if read.reply else []


def cite_read(read: Call, element: int) -> Evidence:
    """Cite whether a read has returned an element."""
    outcome = "returns" if element in elements(read) else "lacks"
    return cite(read, f"a read at {read.node} {outcome} the element {element}", key=element)


def cite_request(update: Update) -> Evidence:
    """Cite the request for an update."""
    call = update.call
    text = f"{call.client} asks {call.node} to {call.kind.lower()} the element {update.element}"
    return cite(call, text, at_request=True)


def cite_arrival(past: Past, knowledge: Knowledge, update: Update, node: str) -> list[Evidence]:
    """Cite the first message that may have brought an update to another replica, if any."""
    if node == update.call.node:
        return []
    for step in past.steps(node, update.call.time):
        message = step.message
        if message is not None and _may_carry(knowledge, message, update):
            arrival = f"{node} gets {message.sender}'s {message.written_name}"
            return [cite(step, f"{arrival}, which mentions {update.element}")]
    return []


def cite_shown(past: Past, read: Call, element: int) -> list[Evidence]:
    """Cite the last step before a read that added the element to a public set, or removed it.

    The lab requires no attribute, so any set or list counts whose change agrees with the read.
    """
    is_returned = element in elements(read)
    for step in reversed(past.steps(read.node)):
        if read.answer and step.first > read.answer.seq:
            continue
        for name, new_value in step.changed.items():
            old_value = step.before.get(name)
            if not isinstance(new_value, list) or not isinstance(old_value, list):
                continue
            is_change = (element in new_value) != (element in old_value)
            if is_change and (element in new_value) == is_returned:
                change = f"puts {element} into" if is_returned else f"no longer has {element} in"
                text = f"{read.node} {change} `{name}`"
                if step.message is not None and step.message.sender in past.nodes:
                    text += f", on receiving {step.message.sender}'s {step.message.written_name}"
                return [cite(step, text, attribute=name, key=element)]
    return []


def _may_carry(knowledge: Knowledge, message: Envelope, update: Update) -> bool:
    """Return whether a message causally follows an update, and mentions its element."""
    if not knowledge.possible_at.get(message.step, 0) & update.bit:
        return False
    return _mentions(message, update.element)


def _mentions(message: Envelope, element: int) -> bool:
    # In a trace, the keys of a dict are strings.
    return message.contains(element) or message.contains(str(element))


def _cite_silence(past: Past, update: Update, node: str) -> list[Evidence]:
    """Cite the reply to an update, if no message has mentioned its element to a replica since."""
    reply = update.call.answer
    if reply is None:
        return []
    if any(_mentions(message, update.element) for message in past.received(node, since=reply.time)):
        return []
    return [cite(reply, f"from here on, no message that mentions {update.element} reaches {node}")]


def _blame_restart(past: Past, knowledge: Knowledge, node: str, element: int) -> Cause | None:
    """Blame the disk if a replica has restarted since its last reply that involved an element."""
    updates = knowledge.adds[element] + knowledge.removes[element]
    calls = [update.call for update in updates if update.call.node == node]
    if node in knowledge.last_read:
        calls.append(knowledge.last_read[node])
    reply_times = [call.answer.time for call in calls if call.answer]
    if reply_times and max(reply_times) <= past.crashed.get(node, -1.0):
        hint = f"{node} has restarted since. What was on its disk when it last replied?"
        return Cause("not-durable", hint, [cite(past.boots(node)[-1], f"{node} restarts")])
    return None


def why_lost(past: Past, knowledge: Knowledge, read: Call, add: Update) -> Cause:
    """Explain why a read lacks the element of an add that its replica has seen."""
    if cause := _blame_restart(past, knowledge, read.node, add.element):
        return cause
    removes = knowledge.visible_to(read, knowledge.removes[add.element])
    if not removes:
        return Cause("lost", "No remove of it has reached this replica")
    for remove in removes:
        if not knowledge.may_observe(add, remove):
            hint = (
                f"{remove} was concurrent with that add. How does a replica tell which adds a "
                "remove has observed?"
            )
            return Cause("concurrent-remove", hint, [cite_request(remove)])
    hint = (
        f"{removes[-1]} came before that add. Can a replica tell the new add from all earlier ones"
    )
    if past.crashed.get(add.call.node, past.now) < add.call.time:
        hint += ", even after a restart"
    return Cause("earlier-remove", f"{hint}?", [cite_request(removes[-1])])


def why_present(past: Past, knowledge: Knowledge, read: Call, element: int) -> Cause:
    """Explain why a read has an element that its replica must know to be removed."""
    if cause := _blame_restart(past, knowledge, read.node, element):
        return cause
    previous_read = knowledge.last_read.get(read.node)
    if previous_read and element not in elements(previous_read):
        hint = "Its previous read lacked the element. What if a message brings the old add again?"
        return Cause("resurrected", hint, [cite_read(previous_read, element)])
    return Cause("not-removed")


def why_behind(past: Past, knowledge: Knowledge, node: str, update: Update) -> Cause:
    """Explain why a replica does not reflect an update after a quiet period."""
    origin = update.call.node
    if node == origin or cite_arrival(past, knowledge, update, node):
        return Cause("not-reflected")
    if not past.connected(origin, node):
        hint = (
            f"{node} cannot reach {origin}, and no replica that may know of that update has "
            f"mentioned {update.element} to it. Does a replica pass on what it has learned from "
            "others?"
        )
        return Cause("not-relayed", hint)

    lost_messages = [
        message
        for message in past.sent(to=node, since=update.call.time)
        if message.dropped and _may_carry(knowledge, message, update)
    ]
    if not lost_messages:
        return Cause("not-spread", evidence=_cite_silence(past, update, node))
    last_message = lost_messages[-1]
    hint = (
        f"Replicas that may know of that update have mentioned {update.element} to {node}, but no "
        "such message has arrived. Who sends the update again, how soon, and how often?"
    )
    text = f"{last_message.sender}'s {last_message.written_name} to {node} is lost"
    return Cause("not-repaired", hint, [cite(last_message, text)])
