"""Rules for a shard controller and for a store whose shards move.

The lab sharded-store uses them too; there, an owner is a group of servers.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field
from functools import partial
from hashlib import sha256
from itertools import pairwise
from typing import Any, NamedTuple

from labkit.authoring import (
    Amount,
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    MeasuredMemory,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    cite_stall,
    cite_traffic,
    count_of,
    describe_value,
    hash_key,
    id_list,
    key_value,
    nested_values,
)

CONTROLLER = "controller"
ADMIN = "admin"  # the client that gives the controller orders
PROBE = "lou"  # the client that asks for shards that stay, while other shards move
ORDERS = ("Join", "Leave", "Move")
SHARDS = range(10)
# The key at each position belongs to the shard with that number.
KEYS = ("pears", "juice", "figs", "apples", "grapes", "carrots", "lemons", "plums", "honey", "nuts")
NOBODY = Fields(number=0, servers=[], owners=[None] * len(SHARDS))  # the initial configuration
# Seconds in which a request for a shard that does not move is answered.
UNAFFECTED_REPLY_TIME = 0.9
POLL_INTERVAL = 0.1  # seconds between two evaluations of a deferred condition
# The limit on the messages from clerks to the controller, per request. It is below 1, so that a
# clerk cannot ask every time.
MAX_QUERY_RATIO = 0.8
INITIAL_QUERIES = 5  # further messages that are allowed for the clerks' first requests
# The users whose requests measure that ratio. They make enough for a clerk that always asks to
# exceed the limit, in spite of INITIAL_QUERIES.
READERS = ("pam", "tom", "ivy")
READS_PER_USER = 12
LARGE_VALUE = 20_000  # bytes
MAX_COPIES = 5  # how often a large value may be on its owner's disk, saved replies included
# The further room in a server's memory. Its variables may still have the last shard that it has
# handled, in two encodings, with the large value and its saved reply in each.
SPARE_BYTES = 90_000
Explain = Callable[[Past, Call], Cause]


def shard_of(key: str) -> int:
    """Return the shard of a key, as the notebook's function of this name does."""
    return int.from_bytes(sha256(key.encode()).digest()[:8]) % len(SHARDS)


def shards_of(call: Call) -> list[int]:
    """Return the shards that a request or a transaction needs."""
    commands = call.request["commands"] if call.kind == "Transact" else [call.request]
    return sorted({shard_of(command["key"]) for command in commands})


def is_server(node: str) -> bool:
    """Return whether a node is a server. Only their ids, such as n1 or a1, have two characters."""
    return len(node) == 2


def owner_name(server: str) -> str:
    """Return what configurations call a server: n1 is itself, and a1 is part of group a."""
    return server if server.startswith("n") else server[0]


def orders(past: Past) -> list[Call]:
    """Return the administrator's requests to change the configuration."""
    return [call for call in past.calls if call.kind in ORDERS]


def owner(past: Past, shard: int) -> Any:
    """Return the owner of a shard in the last configuration that the administrator received."""
    configs = [call.reply for call in orders(past) if call.reply]
    latest_config = configs[-1] if configs else NOBODY
    return latest_config["owners"][shard]


def last_move(past: Past, shard: int) -> Call | None:
    """Return the administrator's request that last gave a shard a new owner."""
    history = [(call, call.reply["owners"][shard]) for call in orders(past) if call.reply]
    moves = [call for (_, old), (call, new) in pairwise(history) if old != new]
    return moves[-1] if moves else None


def cite_last_move(past: Past, shard: int) -> list[Evidence]:
    """Cite the step in which the controller last gave a shard a new owner, if it has."""
    move = last_move(past, shard)
    if move is None or move.reply is None:
        return []
    # If the first reply to the order was lost, then the one that arrived has changed nothing.
    configs = past.sent(CONTROLLER, "Config")
    announcements = [config for config in configs if config["number"] == move.reply["number"]]
    text = f"The controller gives shard {shard} ({KEYS[shard]}) to {owner(past, shard)}"
    return [cite(config.step, text) for config in announcements[:1] if config.step]


def describe_request(call: Call) -> str:
    """Name a user's request, as in "ann's Get(pears)" or "ann's transaction 2"."""
    if call.kind == "Transact":
        return f"{call.client}'s transaction {call.request['serial']}"
    return f"{call.client}'s {call.kind}({key_value.describe_key(call.request['key'])})"


# --- the controller


@dataclass
class Configurations:
    """The memory of the rule on configurations.

    Attributes:
        history: The configurations that the administrator has received, by their numbers.
        announced: For each number, the first Config that the controller sent.
    """

    history: list[Fields] = field(default_factory=lambda: [NOBODY])
    announced: dict[Hashable, Envelope] = field(default_factory=dict)


class Flaw(NamedTuple):
    """What is wrong with a reply of the controller."""

    text: str  # continues a sentence whose subject is the reply
    diagnosis: str
    hint: str = ""


configurations = Rule(
    "Configurations",
    "Each change creates the next configuration: balanced, with the fewest moves, and immutable.",
    memory=Configurations,
)
DURABILITY_HINT = "Is a configuration on disk before it is announced?"


def is_config(reply: Fields) -> bool:
    """Return whether a reply has the fields of a Config, with the right types."""
    return (
        isinstance(reply["number"], int)
        and isinstance(reply["owners"], list)
        and len(reply["owners"]) == len(SHARDS)
        and isinstance(reply["servers"], list)
        and all(isinstance(server, str) for server in reply["servers"])
    )


@configurations.on_send("Config")
def _redefined(past: Past, message: Envelope) -> Violation | None:
    if message.sender != CONTROLLER:
        return None
    number = message["number"]
    owners = message["owners"]
    first_message = past.memory.announced.setdefault(hash_key(number), message)
    first_owners = first_message["owners"]
    if first_owners == owners:
        return None

    text = f"the controller announces configuration {number} twice, with different owners"
    restart = past.cite_restart(CONTROLLER, after=first_message.step)
    evidence = [_cite_config(message), _cite_config(first_message), *restart]
    hint = DURABILITY_HINT if restart else ""
    return Violation(text, [CONTROLLER], hint, "redefined", evidence=evidence)


def _cite_config(message: Envelope) -> Evidence:
    """Cite a Config, with the shards of each owner."""
    if not is_config(message.fields):
        return cite(message, f"The controller sends {describe_value(message.message)}")
    shares = _describe_shares(dict(enumerate(message["owners"])), "{owner} has {shards}")
    return cite(message, f"In configuration {message['number']}, {shares}")


def _describe_shares(owners: dict[int, Any], pattern: str) -> str:
    """Describe the owners of some shards, with one clause of this pattern for each owner."""
    shards: dict[str, list[str]] = {}
    for shard, name in owners.items():
        shards.setdefault(str(name or "nobody"), []).append(str(shard))
    clauses = [
        pattern.format(owner=name, shards=", ".join(shards[name])) for name in sorted(shards)
    ]
    return "; ".join(clauses)


def _cite_moves(reply: Envelope, old_config: Fields) -> Evidence:
    """Cite the shards that change their owners in a Config."""
    owners = reply["owners"]
    moves = {
        shard: owners[shard] for shard in SHARDS if owners[shard] != old_config["owners"][shard]
    }
    return cite(reply, f"Shards that move: {_describe_shares(moves, '{shards} to {owner}')}")


@configurations.on_reply(*ORDERS, "GetConfig")
def _wrong_reply(past: Past, call: Call) -> Violation | None:
    history = past.memory.history
    reply = Fields(call.reply or {})
    flaw: Flaw | None
    if not is_config(reply):
        flaw = Flaw("is not a Config with ten owners", "malformed")
    elif call.kind == "GetConfig":
        flaw = _wrong_lookup(history, call.request["number"], reply)
    else:
        latest_config = history[-1]
        flaw = _reused_number(past, latest_config, reply) or _wrong_change(
            call.request, latest_config, reply
        )
        if flaw is None and reply["number"] == len(history):
            history.append(reply)
    if flaw is None:
        return None

    fields = ", ".join(f"{name}={value!r}" for name, value in call.request.items() if name != "$")
    text = f"the reply to {call.kind}({fields}) {flaw.text}"
    assert call.answer is not None
    evidence = [_cite_config(call.answer)]
    if flaw.diagnosis == "too-many-moves":
        evidence.append(_cite_moves(call.answer, history[-1]))
    # The configuration that was asked for, or else the one that the order had to start from.
    number = call.request["number"] if call.kind == "GetConfig" else None
    if earlier_message := past.memory.announced.get(hash_key(number or len(history) - 1)):
        evidence += [
            _cite_config(earlier_message),
            *past.cite_restart(CONTROLLER, after=earlier_message.step),
        ]
    evidence.append(cite(call, f"{call.client} gets this wrong reply to {call.kind}({fields})"))
    return Violation(text, [CONTROLLER], flaw.hint, flaw.diagnosis, evidence=evidence)


def _wrong_lookup(history: list[Fields], number: int | None, reply: Fields) -> Flaw | None:
    """Check the reply to GetConfig. No number, or a future one, asks for the latest Config."""
    expected = history[number] if number and number < len(history) else history[-1]
    if (
        reply["number"] == expected["number"]
        and reply["owners"] == expected["owners"]
        and set(reply["servers"]) == set(expected["servers"])
    ):
        return None
    text = f"is not configuration {expected['number']}, with the owners {expected['owners']}"
    return Flaw(text, "wrong-configuration")


def _reused_number(past: Past, old_config: Fields, new_config: Fields) -> Flaw | None:
    """Detect that the controller has forgotten configurations in a crash."""
    went_back = new_config["number"] < old_config["number"]
    redefines = (
        new_config["number"] == old_config["number"]
        and new_config["owners"] != old_config["owners"]
    )
    if CONTROLLER in past.crashed and (went_back or redefines):
        text = f"has number {new_config['number']}, which was used before the controller restarted"
        return Flaw(text, "forgotten", DURABILITY_HINT)
    return None


def _wrong_change(order: Fields, old_config: Fields, new_config: Fields) -> Flaw | None:
    """Check the configuration that follows an order."""
    if order["$"] == "Join":
        servers = sorted(set(old_config["servers"]) | {order["server"]})
    else:
        servers = sorted(set(old_config["servers"]) - {order["server"]})
    expected_owners = list(old_config["owners"])
    if order["$"] == "Move":
        expected_owners[order["shard"]] = order["to"]
        changes_owners = expected_owners != old_config["owners"]
    else:
        changes_owners = servers != sorted(old_config["servers"])

    number = old_config["number"] + 1 if changes_owners else old_config["number"]
    if new_config["number"] != number:
        hint = (
            "Each change creates one configuration. "
            "A request that changes nothing, such as a retry, creates none"
        )
        return Flaw(f"has number {new_config['number']} instead of {number}", "wrong-number", hint)
    if sorted(new_config["servers"]) != servers:
        text = f"lists the servers {new_config['servers']} instead of {servers}"
        return Flaw(text, "wrong-servers")

    if changes_owners and order["$"] != "Move":
        return _wrong_balance(servers, before=old_config["owners"], after=new_config["owners"])
    if new_config["owners"] != expected_owners:
        text = f"has the owners {new_config['owners']} instead of {expected_owners}"
        hint = (
            "Only a server that joins or leaves causes rebalancing. "
            "Move affects only the shard that it names"
        )
        return Flaw(text, "wrong-move", hint)
    return None


def _wrong_balance(servers: list[str], before: list[Any], after: list[Any]) -> Flaw | None:
    """Check that the shards are spread evenly over the servers, with the fewest moves."""
    for shard in SHARDS:
        if after[shard] not in servers:
            hint = f"The owner must be one of {id_list(servers)}"
            return Flaw(f"gives shard {shard} to {after[shard]}", "no-owner", hint)

    emptiest = min(servers, key=after.count)
    fullest = max(servers, key=after.count)
    if after.count(fullest) > after.count(emptiest) + 1:
        text = (
            f"gives {fullest} {count_of(after.count(fullest), 'shard')} and {emptiest} "
            f"{after.count(emptiest)}"
        )
        return Flaw(text, "unbalanced", "No two servers may differ by more than one shard")

    move_count = sum(before[shard] != after[shard] for shard in SHARDS)
    needed_moves = _fewest_moves(servers, before)
    if move_count > needed_moves:
        hint = "Which servers should get the larger shares, and which shards can stay?"
        return Flaw(
            f"moves {count_of(move_count, 'shard')}, but {needed_moves} would suffice",
            "too-many-moves",
            hint,
        )
    return None


def _fewest_moves(servers: list[str], owners: list[Any]) -> int:
    """Return how many shards must move to balance them over these servers."""
    share, remainder = divmod(len(SHARDS), len(servers))
    shares = [share + 1] * remainder + [share] * (len(servers) - remainder)
    holdings = sorted((owners.count(server) for server in servers), reverse=True)
    staying_count = sum(min(held, allowed) for held, allowed in zip(holdings, shares, strict=True))
    return len(SHARDS) - staying_count


few_queries = Rule(
    "Cached configuration",
    f"Once the shards have moved, the clerks need at most {MAX_QUERY_RATIO:g} queries to the "
    f"controller per request. Three clerks handle {READS_PER_USER} requests each. Every message "
    "that a clerk sends the controller during a request counts, except for the first "
    f"{INITIAL_QUERIES} in all.",
    "cost",
)


@few_queries.on_reply("Get")
def _too_many_queries(past: Past, last_read: Call) -> Violation | None:
    if last_read.client not in READERS:
        return None
    reads = [call for call in past.calls if call.client in READERS and call.reply]
    if len(reads) < len(READERS) * READS_PER_USER:
        return None

    queries = [
        message
        for message in past.sent(to=CONTROLLER, since=reads[0].time)
        if any(_is_sent_during(message, read) for read in reads)
    ]
    allowed_count = INITIAL_QUERIES + int(MAX_QUERY_RATIO * len(reads))
    if len(queries) <= allowed_count:
        return None
    text = (
        f"no shard is moving, but the clerks send the controller {len(queries)} messages during "
        f"{len(reads)} requests. Only {allowed_count} are allowed"
    )
    hint = "Does a clerk keep the configuration? When does it query the controller again?"
    evidence = cite_traffic(queries)
    amount = Amount.of_count([query.time for query in queries], allowed_count, "messages")
    return Violation(text, [last_read.node], hint, "too-high", evidence=evidence, amount=amount)


def _is_sent_during(message: Envelope, call: Call) -> bool:
    """Return whether the node that handles a call has sent a message while it was pending."""
    return message.sender == call.node and call.time <= message.time <= (call.ended or 0)


# --- the store


def is_available(past: Past, name: str) -> bool:
    """Return whether an owner is running: the server, or a majority of the group."""
    servers = [node for node in past.nodes if is_server(node) and owner_name(node) == name]
    return bool(past.majority(servers))


def _undisturbed_for(past: Past, seconds: float) -> bool:
    """Return whether the last order was answered, and the last fault ended, `seconds` ago."""
    all_orders = orders(past)
    if past.period.groups or not all_orders or all_orders[-1].reply is None:
        return False
    since_order = past.now - (all_orders[-1].ended or 0.0)
    return min(past.stable_for, since_order) >= seconds


def _all_available(past: Past) -> bool:
    """Return whether the controller and all possible owners are running."""
    names = {owner_name(node) for node in past.nodes if is_server(node)}
    return CONTROLLER in past.up and all(is_available(past, name) for name in names)


def _when_settled(rule: Rule, seconds: float, then: Callable[[Past], Violation | None]) -> None:
    """Make a rule call `then` when the last order has had `seconds` to take effect.

    From then until the next order, the rule's `memory["settled"]` holds that time.
    """

    def check(past: Past, order: Call) -> Violation | None:
        if orders(past)[-1] is not order:
            return None
        if not (_undisturbed_for(past, seconds) and _all_available(past)):
            past.after(POLL_INTERVAL, partial(check, past, order))
            return None
        past.memory["settled"] = past.now
        return then(past)

    @rule.on_request(*ORDERS)
    def _new_order(past: Past, order: Call) -> None:
        past.memory.pop("settled", None)
        past.after(seconds, partial(check, past, order))


def _has_needed_nodes(past: Past, call: Call) -> bool:
    """Return whether all nodes are running that a request may depend on."""
    if "settled" not in past.memory:
        return _all_available(past)
    shards = shards_of(call)
    answered_calls = (
        earlier
        for earlier in past.calls
        if earlier.node == call.node and earlier.reply and earlier.time > past.memory["settled"]
    )
    can_find_owners = CONTROLLER in past.up or any(
        shards_of(earlier) == shards for earlier in answered_calls
    )
    return can_find_owners and all(is_available(past, owner(past, shard)) for shard in shards)


def _report_stall(past: Past, call: Call, text: str, cause: Cause) -> Violation:
    """Report an unanswered request. Unless the cause has evidence, follow the request itself."""
    shards = shards_of(call)
    needs = f"shard{'s' if len(shards) > 1 else ''} {id_list([str(shard) for shard in shards])}"
    text_of_request = f"{describe_request(call)} needs {needs}"
    first_attempt = call
    if call.kind == "Transact":  # whose client retries
        attempts = [other for other in past.calls if other.client == call.client]
        first_attempt = next(other for other in attempts if other.request == call.request)
    if first_attempt is not call:
        text_of_request += ", and is retried until the end"
    request = cite(first_attempt, text_of_request, at_request=True)
    stall = [] if cause.evidence else cite_stall(past, call)[1:]
    return cause.violation(text, [call.client, call.node], [request, *stall])


def progress(within: float, settled: float, explain: Explain) -> Rule:
    """Make the rule that requests are answered `within` so many seconds.

    Once moves have had `settled` seconds, a request may depend only on its shards' owners. It may
    also depend on the controller, if its node has not served these shards since.
    """
    rule = Rule(
        "Progress",
        f"A request is answered within {within:g} s of the last fault or reconfiguration.",
        "liveness",
        # The labs shards and sharded-store share this rule, and each has only some of these names.
        optional=("Get", "Put", "Append", "Transact", "serial"),
    )
    _when_settled(rule, settled, lambda past: None)

    def overdue(past: Past, first_attempt: Call) -> Violation | None:
        # In the lab sharded-store, a client retries a transaction under the same serial number.
        call = past.last_call(first_attempt.client)
        is_retry = first_attempt.request["serial"] and call.request == first_attempt.request
        if call.ended is not None or not (call is first_attempt or is_retry):
            return None

        node_has_stayed_up = past.up.get(call.node, past.now) <= call.time
        is_due = _undisturbed_for(past, within) and node_has_stayed_up
        if not (is_due and _has_needed_nodes(past, call)):
            past.after(POLL_INTERVAL, partial(overdue, past, first_attempt))
            return None

        text = f"{describe_request(call)} has no reply after {within:g} s without a new fault"
        return _report_stall(past, call, text, explain(past, call))

    @rule.on_request("Get", "Put", "Append", "Transact")
    def _expect_reply(past: Past, call: Call) -> None:
        past.after(within, partial(overdue, past, call))

    return rule


def unaffected_shards(explain: Explain) -> Rule:
    """Make the rule for the client `PROBE`, who asks only for shards that have not moved lately."""
    rule = Rule(
        "Availability during moves",
        "A request for a shard that stays with its owner is answered within "
        f"{UNAFFECTED_REPLY_TIME:g} s.",
        "liveness",
    )

    def overdue(past: Past, call: Call) -> Violation | None:
        if call.ended is not None or past.stable_for < UNAFFECTED_REPLY_TIME:
            return None
        shard = shards_of(call)[0]
        if not is_available(past, owner(past, shard)):
            return None
        text = (
            f"{PROBE} has waited {UNAFFECTED_REPLY_TIME:g} s for shard {shard}, "
            f"which stays with {owner(past, shard)} while others move"
        )
        return _report_stall(past, call, text, explain(past, call))

    @rule.on_request()
    def _expect_reply(past: Past, call: Call) -> None:
        if call.client == PROBE:
            past.after(UNAFFECTED_REPLY_TIME, partial(overdue, past, call))

    return rule


def _has_key(data: Any, key: str) -> bool:
    """Return whether a dictionary at any depth of some data has this key."""
    return any(isinstance(value, dict) and key in value for value in nested_values(data))


def _has_combined_key(past: Past, data: Any, key: str) -> bool:
    """Return whether some data has a key's value under a longer name, such as "3/apples"."""
    tables = [value for value in nested_values(data) if isinstance(value, dict)]
    items = [item for table in tables for item in table.items()]
    entries = [entry for name, entry in items if key.casefold() in str(name).casefold()]
    texts = [value for value in nested_values(entries) if isinstance(value, str)]
    writes = [call for call in past.calls if call.kind in ("Put", "Append")] if texts else []
    values = [write.request["value"] for write in writes if write.request["key"] == key]
    return any(value in text for value in values if value for text in texts)


def _last_write(past: Past, server: str, key: str | None = None) -> Step:
    """Return the last step in which a server wrote a key of the store to disk, or else anything."""
    writes = [step for step in past.steps(server) if step.written]
    writes_of_key = [step for step in writes if key and _has_key(step.written, key)]
    return (writes_of_key or writes or past.steps(server))[-1]


class Leftover(NamedTuple):
    """What a server keeps of a shard that it does not own."""

    text: str
    facts: list[Evidence]
    shard: int | None = None
    hint: str = ""
    is_missing_at_owner: bool = False


def _leftover_key(past: Past, server: str, key: str, location: str, fact: Evidence) -> Leftover:
    """Describe a key that a former owner still has."""
    shard = shard_of(key)
    new_owner = owner(past, shard)
    kept = f"{server} still has {key!r} {location}"
    facts = [fact, *cite_last_move(past, shard), *cite_last_transfer(past, server, shard)]
    new_owners_data = [past.disk.get(new_owner), past.state.get(new_owner)]
    if _has_key(new_owners_data, key) or _has_combined_key(past, new_owners_data, key):
        hint = (
            f"{new_owner} has that key too. Does {server} learn that the hand-over is complete, "
            "even after a lost message or a restart, and does it then delete its copy?"
        )
        return Leftover(
            f"{kept}, although shard {shard} belongs to {new_owner}", facts, shard, hint
        )
    text = (
        f"the hand-over of shard {shard} has not finished in time: {kept}, and the new owner "
        f"{new_owner} shows no copy of it"
    )
    # No hint: this move may be stuck itself, or held up by another shard that has been lost.
    return Leftover(text, facts, shard, is_missing_at_owner=True)


def _find_leftover(past: Past, server: str, owners: list[Any]) -> Leftover | None:
    """Describe and cite what a server keeps of shards that it does not own, or return None."""
    foreign_keys = [KEYS[shard] for shard in SHARDS if owners[shard] != server]
    for location, data in (("on its disk", past.disk[server]), ("in memory", past.state[server])):
        dictionaries = [value for value in nested_values(data) if isinstance(value, dict)]
        for key in foreign_keys:
            if not any(key in dictionary for dictionary in dictionaries):
                continue
            for name, value in past.state[server].items():
                if _has_key(value, key):
                    fact = past.cite(server, name, f"{server}'s `{name}` holds {key!r}")
                    return _leftover_key(past, server, key, location, fact)
            write = _last_write(past, server, key)
            fact = cite(write, f"{server} writes {key!r} to its disk")
            return _leftover_key(past, server, key, location, fact)

    for key in foreign_keys:
        if _has_combined_key(past, past.disk[server], key):
            write = _last_write(past, server)
            fact = cite(write, f"After this last write, {server}'s disk has {key!r}")
            return _leftover_key(past, server, key, "on its disk", fact)

    # An encoded copy escapes that search, but not the limit on size. The limit includes half the
    # size of a large value for the server's other state.
    owned_count = owners.count(server)
    size = past.disk_size(server)
    if size > LARGE_VALUE * (MAX_COPIES * owned_count + 0.5):
        text = f"{_describe_share(server, owned_count)}, but its disk holds {size:,} bytes"
        fact = cite(_last_write(past, server), f"After this last write, it holds {size:,} bytes")
        return Leftover(text, [fact])
    return None


def _find_leftover_in_memory(past: Past, memory: MeasuredMemory) -> Leftover | None:
    """Like `_find_leftover`, for the parts of a server's memory that a trace does not show."""
    server = memory.node
    last_step = past.steps(server)[-1]
    # A coroutine's variable may have the last shard that it handled, so only its size is limited.
    attributes = [holding for holding in memory.holdings if holding.is_attribute]
    for holding in attributes:
        for key in holding.keys:
            shard = shard_of(key)
            if owner(past, shard) != server:
                kept = f"{server} still has {key!r} in {holding.place}"
                text = f"{kept}, although shard {shard} belongs to {owner(past, shard)}"
                return Leftover(text, [cite(last_step, kept), *cite_last_move(past, shard)], shard)

    owned_count = sum(owner(past, shard) == server for shard in SHARDS)
    if memory.size <= LARGE_VALUE * MAX_COPIES * owned_count + SPARE_BYTES:
        return None
    largest = max(memory.holdings, key=lambda holding: holding.size)
    text = f"{_describe_share(server, owned_count)}, but its memory holds {memory.size:,} bytes"
    fact = cite(last_step, f"{server} keeps {largest.size:,} bytes in {largest.place}")
    return Leftover(text, [fact], hint=f"The largest item is {largest.place}")


def _describe_share(server: str, shard_count: int) -> str:
    return f"{server} owns {shard_count or 'no'} {'shards' if shard_count > 1 else 'shard'}"


def _leftovers(past: Past) -> Iterator[tuple[str, Leftover]]:
    owners = [owner(past, shard) for shard in SHARDS]
    for server in filter(is_server, past.nodes):
        if leftover := _find_leftover(past, server, owners):
            yield server, leftover


def hand_over(settled: float, explain: Callable[[Past, int | None], Cause | None]) -> Rule:
    """Make the rule that a shard reaches its new owner within `settled` seconds of its move.

    It must precede `garbage_collection`, which would take a stalled move for a mere cost.
    """
    statement = f"A shard reaches its new owner within {settled:g} s of its move."
    rule = Rule("Hand-over", statement, "liveness")

    def has_stalled(past: Past) -> Violation | None:
        for server, leftover in _leftovers(past):
            cause = explain(past, leftover.shard)
            if cause or leftover.is_missing_at_owner:
                cause = cause or Cause("kept", leftover.hint, leftover.facts)
                return cause.violation(leftover.text, [server], leftover.facts[:1])
        return None

    _when_settled(rule, settled, has_stalled)
    return rule


def garbage_collection(settled: float) -> Rule:
    """Make the rule that a server deletes a shard within `settled` seconds of its move."""
    statement = (
        f"A server deletes a shard within {settled:g} s of its move, from its disk and its memory. "
        "Its memory includes private attributes, pending timers and waiting coroutines, and may "
        f"hold {SPARE_BYTES:,} bytes more than there is room for on its disk."
    )
    rule = Rule("Garbage collection", statement, "cost")

    def keeps_moved_shard(past: Past) -> Violation | None:
        for server, leftover in _leftovers(past):
            return Cause("kept", leftover.hint).violation(leftover.text, [server], leftover.facts)
        return None

    @rule.on_memory
    def _keeps_it_in_memory(past: Past, memory: MeasuredMemory) -> Violation | None:
        if "settled" not in past.memory or not is_server(memory.node):
            return None
        leftover = _find_leftover_in_memory(past, memory)
        if leftover is None:
            return None
        return Cause("kept", leftover.hint).violation(leftover.text, [memory.node], leftover.facts)

    _when_settled(rule, settled, keeps_moved_shard)
    return rule


def cite_last_transfer(past: Past, server: str, shard: int) -> list[Evidence]:
    """Cite the last message with a shard's key from a server to another, and what became of it."""
    transfers = [
        message
        for message in past.sent(server)
        if is_server(message.receiver) and (message.delivered or message.dropped)
        if message.contains(KEYS[shard])
    ]
    if not transfers:
        return []
    transfer = transfers[-1]
    text = f"{server} sends {transfer.written_name}, with {KEYS[shard]!r}, to {transfer.receiver}"
    return [cite(transfer, text), *cite_stall(past, transfer)[:2]]
