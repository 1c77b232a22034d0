"""The claims in a figure's rows, each with the pattern of its words and a check against the trace.

A rule may say anything in a row. Such a row is checked as far as it uses the same words.
"""

import ast
import re
from collections import Counter

from labkit.engine.data.values import plain
from tests.harness.figures.facts import are_separated, short_name

ID = r"[\w'-]+"
MESSAGE = r"(?:\w+\.)*[A-Z]\w*"
FIELDS = r"(?:\(.*?\))?"
NAMES = rf"{MESSAGE}(?:(?:, | and ){MESSAGE})*"
LITERAL = r"-?\d+|True|False|None|'[^'…\\]*'"
# The events of which a row's step must have one, by the words for a fault.
FAULT_EVENTS = {
    r"the network (cuts|splits)": ("partition",),
    r"the network blocks all": ("partition", "link"),
    r"the network (loses \d+%|holds back|withholds|delays messages|reorders)": ("link",),
    rf"^the network delays {MESSAGE} from": ("retime",),
    rf"^the network duplicates {MESSAGE} from": ("duplicate",),
    rf"^the network corrupts {MESSAGE} from": ("corrupt",),
    rf"^{ID} crashes": ("crash", "error"),
    rf"^{ID} restarts": ("start",),
    r" is paused$": ("pause",),
    r"'s clock (jumps|runs \S+ (fast|slow)|is \S+ s (ahead|behind))": ("clock",),
    r" has a disk fault| loses its disk": ("damage",),
}
CLAIMS = []


def false_rows(facts, diagram):
    for row in diagram.steps:
        step = facts.steps.get(row.number)
        losses = [f"in the restart, {loss}" for loss in row.losses]
        for caption in [*row.captions, *losses] if step else ():
            for pattern, kinds in FAULT_EVENTS.items():
                if re.search(pattern, caption) and not facts.of(step.number, *kinds):
                    yield f"fault: step {step.number}: {caption}"
            for kind, pattern, holds in CLAIMS:
                words = re.search(pattern, caption)
                if words and not holds(facts, step, *words.groups()):
                    yield f"{kind}: step {step.number}: {caption} ({holds.__name__})"


def claim(kind, pattern):
    """Register a check, which gets the facts, the row's step and the groups of the pattern."""

    def register(holds):
        CLAIMS.append((kind, pattern, holds))
        return holds

    return register


# --- Faults


@claim("fault", rf"^({ID}) (?:crashes|restarts)")
def strikes_that_node(facts, step, node):
    return node == step.node or node not in facts.trace.nodes


@claim("fault", r"crashes in the middle of a step")
def interrupts_a_step(facts, step):
    before = facts.events[step.first_seq - 1]
    return before.time == step.time and step.node in (before.node, before.peer)


@claim("fault", r"the network cuts (.+) off from (?!each other|\d+ other)(.+)")
def separates_those_nodes(facts, step, smaller, larger):
    groups = [set(re.split(", | and ", names)) for names in (smaller, larger)]
    pairs = [(one, other) for one in groups[0] for other in groups[1]]
    return any(
        all(are_separated(event.data, *pair) for pair in pairs)
        for event in facts.of(step.number, "partition")
    )


@claim("fault", r"^(?:from here on|for (\S+) s), ")
def lasts_that_long(facts, step, seconds):
    fault = facts.events[step.first_seq]
    repairs = {"partition": ("partition", "heal"), "pause": ("resume", "crash", "remove")}
    kinds = repairs.get(fault.kind, (fault.kind, "heal", "crash", "start"))
    durations = [
        f"{event.time - fault.time:.3g}"
        for event in facts.select(*kinds)
        if event.seq > fault.seq and event[2:] != fault[2:]
        if fault.kind not in repairs or event.node == fault.node
    ]
    if fault.kind in repairs:
        return durations[:1] == ([seconds] if seconds else [])
    return seconds is None or seconds in durations  # A setting may be repaired piece by piece.


@claim("fault", r"holds back all messages (?:from (\S+) to|between (\S+) and) (\S+)$")
def lets_nothing_through(facts, step, sender, either_end, receiver):
    routes = [(sender, receiver)] if sender else [(either_end, receiver), (receiver, either_end)]
    for event in facts.events[step.end_seq :]:
        if event.kind == "heal" or (event.kind == "link" and event.data.get("clog") is False):
            break
        if event.kind == "deliver" and (event.peer, event.node) in routes:
            return False
    return True


@claim("fault", r"(?:is|has been) down for (\S+) s$")
def is_down_that_long(facts, step, seconds):
    changes = facts.select("crash", "start", node=step.node)
    if facts.of(step.number, "crash"):
        other_ends = [event for event in changes if event.seq > step.first_seq][:1]
    else:
        other_ends = [event for event in changes if event.seq < step.first_seq][-1:]
    return [f"{abs(event.time - step.time):.3g}" for event in other_ends] == [seconds]


@claim("fault", rf"^the network loses ({MESSAGE}){FIELDS} from ({ID}) to ({ID})")
def loses_that_message(facts, step, name, sender, receiver):
    return any(
        (facts.name_of(drop), drop.peer, drop.node) == (short_name(name), sender, receiver)
        for drop in facts.of(step.number, "drop")
    )


@claim("count", r"^the network never delivers ([\d,]+) messages?(.*)")
def withholds_that_many(facts, step, total, details):
    routes = Counter(
        (send.node, send.peer)
        for send in facts.select("send")
        if send.due is None and send.id not in facts.fates and send.time < facts.violation.time
    )
    shares = re.findall(rf"([\d,]+) from ({ID})(?: to ({ID}))?", f"{total}{details}")
    for count, sender, receiver in shares:
        own_routes = {to: number for (source, to), number in routes.items() if source == sender}
        if f"{sum(own_routes.values()):,}" != count or (receiver and [*own_routes] != [receiver]):
            return False
    return f"{routes.total():,}" == total


# --- Messages


@claim("message", rf"^({ID}) receives ({MESSAGE}){FIELDS} from ({ID})(?:$|[,.])")
def receives_that_message(facts, step, receiver, name, sender):
    # The receiver takes a twin for its original.
    return any(
        (event.node, facts.name_of(event)) == (receiver, short_name(name))
        and sender in (event.peer, event.peer.rstrip("'"))
        for event in facts.of(step.number, "deliver")
    )


@claim("message", rf"^{ID} runs (\w+)\(\) on a timer")
def runs_that_timer(facts, step, name):
    return name in [event.data for event in facts.of(step.number, "timer")]


@claim("message", rf", (?:and )?(?:only )?(?:sends|sends back|replies with) ({NAMES})$")
def sends_those_messages(facts, step, names):
    sent_names = {facts.name_of(send) for send in facts.of(step.number, "send")}
    return set(map(short_name, re.split(", | and ", names))) <= sent_names


@claim("message", rf"from ({ID}), and (?:sends back|replies with) {MESSAGE}$")
def sends_to_the_asker(facts, step, asker):
    return asker in [send.peer for send in facts.of(step.number, "send")]


@claim("message", rf"and sends nothing to ({ID}) in this step")
def sends_nothing_back(facts, step, asker):
    return not sends_to_the_asker(facts, step, asker)


@claim("message", rf"from ({ID}), and no reply follows")
def is_never_answered(facts, step, asker):
    """A call has no reply if the engine has linked none. Anything may answer another message."""
    requests = {facts.original_of(arrival).id for arrival in facts.of(step.number, "deliver")}
    sends = facts.select("send", node=step.node)
    sent_back = [send.id for send in sends if send.peer == asker and send.seq > step.first_seq]
    if requests & set(facts.trace.causes.calls.get(asker, {}).values()):
        return not requests & {facts.trace.causes.messages.get(id) for id in sent_back}
    return not sent_back


@claim("message", r"It never sends (\w+) to (another node|\S+?)(?: after (\S+) s)?$")
def never_sends(facts, step, name, receiver, since):
    peers = set(facts.trace.nodes) - {step.node} if receiver == "another node" else {receiver}
    rounding = 0.005
    return not any(
        send.peer in peers and name in ("anything", facts.name_of(send))
        for send in facts.select("send", node=step.node)
        if since is None or send.time > float(since) + rounding
    )


@claim("message", rf"^({MESSAGE}){FIELDS} from {ID} to ({ID}) has not been handled yet")
def has_not_arrived(facts, step, name, receiver):
    return any(
        (facts.name_of(send), send.peer) == (short_name(name), receiver)
        for send in facts.of(step.number, "send")
        if send.id not in facts.fates
    )


@claim("message", r"and is still waiting$")
def has_no_reply_yet(facts, step):
    calls = {event.id for event in facts.of(step.number, "invoke")}
    return bool(calls) and not calls & {event.id for event in facts.select("ok", node=step.node)}


# --- Values


@claim("value", r", and (changes nothing|only sends)")
def has_no_other_effect(facts, step, words):
    allowed_kinds = {"send"} if words == "only sends" else set()
    return {event.kind for event in facts.effects(step.number)} <= allowed_kinds


@claim("value", rf"^{ID} receives {MESSAGE}\((.*?)\) from {ID}")
def quotes_the_fields(facts, step, text):
    while (flat_text := re.sub(r"[(\[{][^()\[\]{}]*[)\]}]", "…", text)) != text:
        text = flat_text
    quoted = re.findall(rf"(?:^|, )(\w+)=({LITERAL})(?=,|$)", text)
    return all(
        _is_quoted_right(literal, fields.get(name, ...))
        for fields in map(facts.fields_of, facts.of(step.number, "deliver"))
        for name, literal in quoted
    )


@claim("value", rf"sets `([a-z]\w*)((?:\[(?:{LITERAL})\])*)` to ({LITERAL})(?:$|, and)")
def sets_that_value(facts, step, attribute, keys, literal):
    is_interrupted = any(later.interrupts == step.number for later in facts.steps.values())
    if is_interrupted and attribute != "disk":
        return True  # The trace lacks what a step changed before a crash interrupted it.
    value = facts.attributes_after(step.number)
    if attribute == "disk":
        writes = facts.of(step.number, "disk")
        value = {"disk": {key: item for event in writes for key, item in event.data.items()}}
    try:
        for key in [attribute, *map(ast.literal_eval, re.findall(rf"\[({LITERAL})\]", keys))]:
            value = value[key if isinstance(value, list) else str(key)]
    except LookupError, TypeError:
        return True  # The trace has no unsynced write, and no item of an object that it abridges.
    return _is_quoted_right(literal, value)


@claim("value", rf"^({ID})'s ([a-z]\w*)((?:\[(?:{LITERAL})\])*) is ({LITERAL})$")
def holds_that_value(facts, step, node, attribute, keys, literal):
    return node != step.node or sets_that_value(facts, step, attribute, keys, literal)


@claim("value", rf"^in the restart, ([a-z]\w*): ({LITERAL}) → ({LITERAL})$")
def loses_that_value(facts, step, attribute, old_literal, new_literal):
    changes = facts.select("state", node=step.node)
    earlier_changes = [event for event in changes if event.seq < step.first_seq]
    last_seq = earlier_changes[-1].seq if earlier_changes else -1
    old_value = plain(dict(facts.trace.after(last_seq).state.get(step.node, {}))).get(attribute)
    # The trace lacks what a step changed before a crash interrupted it.
    is_interrupted = any(facts.steps[number].interrupts for number in step.needs)
    is_old_right = is_interrupted or _is_quoted_right(old_literal, old_value)
    return is_old_right and sets_that_value(facts, step, attribute, "", new_literal)


def _is_quoted_right(literal, value):
    """Compare a quoted value with one from the trace, which writes a huge integer as a string."""
    quoted = ast.literal_eval(literal)
    return quoted == value or str(quoted) == value
