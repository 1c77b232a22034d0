"""Rules for a shard controller and for a store whose shards move.

The lab sharded-store uses them too; there, an owner is a group of servers.
"""

from __future__ import annotations

from collections.abc import Callable
from hashlib import sha256
from typing import Any

from labkit.authoring import Call, Envelope, Fields, Finding, Past, Rule, id_list

CONTROLLER = "controller"
ADMIN = "admin"
PROBE = "lou"
ORDERS = ("Join", "Leave", "Move")
SHARDS = range(10)
# one per shard
KEYS = ("pears", "juice", "figs", "apples", "grapes", "carrots", "lemons", "plums", "honey", "nuts")
NOBODY = Fields(number=0, servers=[], owners=[None] * len(SHARDS))
SOON = 0.9  # seconds in which a shard that does not move answers
POLL = 0.1  # seconds between two evaluations of a deferred condition
QUERIES = 0.8  # messages from clerks to the controller for each request
LARGE = 20_000  # bytes in a large value
COPIES = 5  # of a large value that its owner's disk may hold, saved replies included
Explain = Callable[[Past, Call], tuple[str, str]]  # gives a diagnosis and a hint


def shard_of(key: str) -> int:
    """The same as in the notebook."""
    return int.from_bytes(sha256(key.encode()).digest()[:8]) % len(SHARDS)


def shards_of(call: Call) -> list[int]:
    """The shards that a request or a transaction needs."""
    return sorted(
        {shard_of(command["key"]) for command in call.request["commands"] or [call.request]}
    )


def is_server(node: str) -> bool:
    return len(node) == 2


def owner_name(server: str) -> str:
    """What configurations call a server: n1 is itself, and a1 is part of group a."""
    return server if server.startswith("n") else server[0]


def orders(past: Past) -> list[Call]:
    return [call for call in past.calls if call.kind in ORDERS]


def owner(past: Past, shard: int) -> Any:
    """The owner of a shard in the last configuration that the administrator was told."""
    return next((call.reply for call in reversed(orders(past)) if call.reply), NOBODY)["owners"][
        shard
    ]


# --- the controller

configurations = Rule(
    "Configurations",
    "Each change creates the next configuration: balanced, with the fewest moves, and immutable.",
    memory=lambda: {"known": [NOBODY], "told": {}},
)
DURABLE = "Is a configuration on disk before it is announced?"


def is_config(reply: Fields) -> bool:
    lists = all(isinstance(reply[name], list) for name in ("servers", "owners")) and len(
        reply["owners"]
    ) == len(SHARDS)
    return (
        lists
        and isinstance(reply["number"], int)
        and all(isinstance(one, str) for one in reply["servers"])
    )


@configurations.on_send("Config")
def _redefined(past: Past, message: Envelope) -> Finding | None:
    number = str(message["number"])
    owners = message["owners"]
    if (
        message.sender == CONTROLLER
        and (first := past.memory["told"].setdefault(number, owners)) != owners
    ):
        text = (
            f"the controller tells {message.receiver} that configuration {number} is {owners}, "
            f"but it was previously {first}"
        )
        hint = (
            DURABLE
            if CONTROLLER in past.crashed
            else "Does a new configuration share a list with an old one?"
        )
        return Finding(text, [CONTROLLER], hint, "redefined")
    return None


@configurations.on_reply(*ORDERS, "GetConfig")
def _answer(past: Past, call: Call) -> Finding | None:
    known = past.memory["known"]
    new = Fields(call.reply or {})
    request = call.request
    wrong: tuple[str, str, str] | None = None
    if not is_config(new):
        wrong = "is not a Config with ten owners", "malformed", "What does the handler return?"
    elif call.kind == "GetConfig":
        right = known[min(request["number"] or len(known), len(known) - 1)]
        if any(new[name] != right[name] for name in ("number", "owners")) or {*new["servers"]} != {
            *right["servers"]
        }:
            text = f"is not configuration {right['number']}, with the owners {right['owners']}"
            wrong = (
                text,
                "wrong-configuration",
                "Does the controller keep every configuration, unchanged?",
            )
    elif (
        new["number"] < known[-1]["number"] + (new["owners"] != known[-1]["owners"])
        and CONTROLLER in past.crashed
    ):
        wrong = (
            f"has number {new['number']}, which was used before the controller restarted",
            "forgotten",
            DURABLE,
        )
    elif not (wrong := _wrong_change(request, known[-1], new)) and new["number"] == len(known):
        known.append(new)
    fields = ", ".join(f"{name}={value!r}" for name, value in request.items() if name != "$")
    return wrong and Finding(
        f"the reply to {call.kind}({fields}) {wrong[0]}", [CONTROLLER], wrong[2], wrong[1]
    )


def _wrong_change(order: Fields, old: Fields, new: Fields) -> tuple[str, str, str] | None:
    """What is wrong with the configuration that follows an order: a text, a diagnosis and a hint."""
    before = old["owners"]
    after = new["owners"]
    move = order["$"] == "Move"
    servers = sorted(
        {*old["servers"], order["server"]}
        if order["$"] == "Join"
        else {*old["servers"]} - {order["server"]}
    )
    moved = [shard for shard in SHARDS if before[shard] != after[shard]]
    changes = before[order["shard"]] != order["to"] if move else servers != sorted(old["servers"])
    if new["number"] != old["number"] + changes:
        hint = (
            "Each change creates one configuration. A request that changes nothing, such as a "
            "retry, creates none"
        )
        return (
            f"has number {new['number']} instead of {old['number'] + changes}",
            "wrong-number",
            hint,
        )
    if sorted(new["servers"]) != servers:
        return (
            f"lists the servers {new['servers']} instead of {servers}",
            "wrong-servers",
            "Which servers have joined and not left?",
        )
    if move or not changes:
        right = [order["to"] if shard == order["shard"] else before[shard] for shard in SHARDS]
        hint = (
            "Only a server that joins or leaves causes rebalancing. Move affects only the shard "
            "that it names"
        )
        return (
            None
            if after == right
            else (f"has the owners {after} instead of {right}", "wrong-move", hint)
        )
    if orphans := [shard for shard in SHARDS if after[shard] not in servers]:
        return (
            f"gives shard {orphans[0]} to {after[orphans[0]]}",
            "no-owner",
            f"The owner must be one of {id_list(servers)}",
        )
    poor = min(servers, key=after.count)
    rich = max(servers, key=after.count)
    if after.count(rich) > after.count(poor) + 1:
        text = f"gives {rich} {after.count(rich)} shards and {poor} {after.count(poor)}"
        return text, "unbalanced", "No two servers may differ by more than one shard"
    least, more = divmod(len(SHARDS), len(servers))
    shares = sorted(map(before.count, servers), reverse=True)
    needed = len(SHARDS) - sum(
        min(share, least + (place < more)) for place, share in enumerate(shares)
    )
    hint = "Which servers should get the larger shares, and which shards can stay?"
    return (
        (f"moves {len(moved)} shards, but {needed} would suffice", "too-many-moves", hint)
        if len(moved) > needed
        else None
    )


few_queries = Rule(
    "Cached configuration",
    f"Clerks query the controller at most {QUERIES:g} times per request.",
    "cost",
)


@few_queries.on_end
def _too_many(past: Past) -> Finding | None:
    calls = [call for call in past.calls if call.client != ADMIN and call.ended is not None]
    sent = past.sent(to=CONTROLLER)
    queries = sum(
        one.sender == call.node and call.time <= one.time <= (call.ended or 0)
        for call in calls
        for one in sent
    )
    if queries > QUERIES * len(calls) + 5:
        hint = (
            "Cache the configuration, and query the controller again only occasionally, or when "
            "a server does not reply"
        )
        return Finding(
            f"the clerks sent the controller {queries} messages during {len(calls)} requests",
            [CONTROLLER],
            hint,
        )
    return None


# --- the store


def is_available(past: Past, name: str) -> bool:
    """Whether an owner is running: the server, or a majority of the group."""
    return bool(
        past.majority([node for node in past.nodes if is_server(node) and owner_name(node) == name])
    )


def _undisturbed(past: Past, seconds: float) -> bool:
    """Whether there has been no fault, partition or order for so long."""
    last = orders(past)[-1:]
    ordered = max(
        (past.now if call.reply is None else call.ended or 0.0 for call in last), default=past.now
    )
    return not past.period.groups and min(past.stable_for, past.now - ordered) >= seconds


def _all_available(past: Past) -> bool:
    return CONTROLLER in past.up and all(
        is_available(past, owner_name(id)) for id in filter(is_server, past.nodes)
    )


def _when_settled(rule: Rule, seconds: float, then: Callable[[Past], Finding | None]) -> None:
    """Call `then` when the last order has had `seconds` to take effect, and note that time as
    `memory["settled"]`.
    """

    def check(past: Past, call: Call) -> Finding | None:
        if orders(past)[-1] is not call:
            return None
        if not (_undisturbed(past, seconds) and _all_available(past)):
            return past.after(POLL, lambda: check(past, call))  # type: ignore[func-returns-value, no-any-return]
        past.memory["settled"] = past.now
        return then(past)

    @rule.on_request(*ORDERS)
    def _ordered(past: Past, call: Call) -> None:
        past.memory.pop("settled", None)
        past.after(seconds, lambda: check(past, call))


def progress(within: float, settled: float, explain: Explain) -> Rule:
    """The rule that requests are answered.

    Once moves have had `settled` seconds, only the owners are needed for that, and the controller
    by a node that has not yet served these shards.
    """
    rule = Rule(
        "Progress",
        f"A request is answered within {within:g} s of the last fault or reconfiguration.",
        "liveness",
    )
    _when_settled(rule, settled, lambda past: None)

    def able(past: Past, call: Call) -> bool:
        if "settled" not in past.memory:
            return _all_available(past)
        served = (
            one
            for one in past.calls
            if one.node == call.node and one.reply and one.time > past.memory["settled"]
        )
        informed = CONTROLLER in past.up or any(shards_of(one) == shards_of(call) for one in served)
        return informed and all(is_available(past, owner(past, shard)) for shard in shards_of(call))

    def overdue(past: Past, first: Call) -> Finding | None:
        call = past.last_call(first.client)
        if call.ended is not None or not (
            call is first or (first.request["serial"] and call.request == first.request)
        ):
            return None
        if not (
            _undisturbed(past, within)
            and past.up.get(call.node, past.now) <= call.time
            and able(past, call)
        ):
            return past.after(POLL, lambda: overdue(past, first))  # type: ignore[func-returns-value, no-any-return]
        diagnosis, hint = explain(past, call)
        text = (
            f"{call.client}'s {call.kind} at {first.time:.3f} s has no reply after {within:g} s "
            "without a fault"
        )
        return Finding(text, [call.client, call.node], hint, diagnosis)

    @rule.on_request("Get", "Put", "Append", "Transact")
    def _asked(past: Past, call: Call) -> None:
        past.after(within, lambda: overdue(past, call))

    return rule


def unaffected_shards(explain: Explain) -> Rule:
    """The rule for the client `PROBE`, who asks only for shards that have not moved lately."""
    rule = Rule(
        "Availability during moves",
        f"A request for a shard that stays with its owner is answered within {SOON:g} s.",
        "liveness",
    )

    def overdue(past: Past, call: Call) -> Finding | None:
        shard = shards_of(call)[0]
        if (
            call.ended is not None
            or past.stable_for < SOON
            or not is_available(past, owner(past, shard))
        ):
            return None
        diagnosis, hint = explain(past, call)
        text = (
            f"{PROBE} has waited {SOON:g} s for shard {shard}, which stays with "
            f"{owner(past, shard)} while others move"
        )
        return Finding(text, [PROBE, call.node], hint, diagnosis)

    @rule.on_request()
    def _asked(past: Past, call: Call) -> None:
        if call.client == PROBE:
            past.after(SOON, lambda: overdue(past, call))

    return rule


def garbage_collection(settled: float, explain: Callable[[Past], tuple[str, str] | None]) -> Rule:
    """The rule that a server deletes what has moved away.

    Its disk has room only for the shards that it owns.
    """
    rule = Rule(
        "Garbage collection", f"A server deletes a shard within {settled:g} s of its move.", "cost"
    )

    def kept(past: Past) -> Finding | None:
        owners = [owner(past, shard) for shard in SHARDS]
        question = (
            "How does it learn that the new owner has the shard, and what does it delete then?"
        )
        diagnosis, hint = explain(past) or ("kept", question)
        for server in filter(is_server, past.nodes):
            for place, data in (
                ("on its disk", str(past.disk[server])),
                ("in memory", str(past.state[server])),
            ):
                if keys := [
                    key
                    for key, one in zip(KEYS, owners, strict=True)
                    if one != server and f"'{key}': " in data
                ]:
                    text = (
                        f"{server} still has {keys[0]!r} {place}, although it no longer owns that "
                        "shard"
                    )
                    return Finding(text, [server], hint, diagnosis)
            if (size := past.disk_size(server)) > LARGE * (
                COPIES * (owned := owners.count(server)) + 0.5
            ):
                text = (
                    f"{server} owns {owned or 'no'} shard{'s' * (owned > 1)}, but its disk holds "
                    f"{size:,} bytes"
                )
                return Finding(text, [server], hint, diagnosis)
        return None

    _when_settled(rule, settled, kept)
    return rule
