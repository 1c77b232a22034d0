"""Checks for the tasks of the unit "Final project".

The tasks: a program, a workload, a rule, a system model, and the fix.
"""

from __future__ import annotations

import inspect
import itertools
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random
from typing import Any

from labkit import Cluster, Operation, Trace, on
from labkit.authoring import (
    Call,
    Evidence,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_call,
    describe_value,
)
from labkit.explore import Activity, Crashes, Delays, MessageLoss, Partitions, SystemModel

from .kafka import BROKERS, Assignment, BaseBroker, Produce, Record, Stored, kafka

Find = Callable[[str], Any]

ORDERS = ("tea", "jam", "figs")
CUSTOMERS = ("ann", "bob", "anna", "abe", "cleo", "dan", "eve", "zoe")
FAILOVER_SECONDS = 0.5  # a session timeout, a heartbeat interval and a round trip, rounded up
ATTACK_SECONDS = 3.0
RECOVERY_SECONDS = 1.5  # time for late messages, a failover and a client's timeouts
DAY = 24 * 3600.0  # seconds
LONG_LOG = 1100  # records; more than a limit of 1,000 or 1,024 would allow
ROLES = {"b1": "FixedBroker", "b2": "FixedBroker", "controller": "Controller"}
MODEL = SystemModel(
    clusters=ROLES, faults=(Crashes(of=BROKERS), Partitions(), MessageLoss(), Delays())
)


def three_orders(broker: type, *, has_controller: bool = True) -> Cluster:
    """Return a cluster at the moment when Ann has the reply to her third order, or has given up.

    Args:
        broker: The class of the two brokers.
        has_controller: A run without faults needs none, and its heartbeats crowd a picture.
    """

    class WithoutHeartbeats(broker):  # type: ignore[misc]
        def send_heartbeat(self) -> None:
            pass

    nodes = kafka(broker) if has_controller else dict.fromkeys(BROKERS, WithoutHeartbeats)
    cluster = Cluster(nodes=nodes, seed=1, latency=0.02)
    ann = cluster.client("ann")
    cluster.link("ann", latency=0.005)
    for order in ORDERS:
        ann.invoke("b1", Produce(value=order))
        cluster.run(until=lambda cluster: cluster.history[-1].outcome != "pending")
    return cluster


def _other_broker(broker: str) -> str:
    return BROKERS[1 - BROKERS.index(broker)]


def _require_no_exception(cluster: Cluster) -> None:
    """Report the exception of a node or a client, before a check blames its consequences."""
    for event in cluster.trace:
        if event.kind == "error":
            raise AssertionError(f"{event.node} raised {event.data['error']}")


# --- Rules


def _values(past: Past, broker: str) -> list[str]:
    return [record.value for record in past.state[broker]["log"] or ()]


durability = Rule("Durability", "A leader has every record that was acknowledged.")


@durability.on_change("role", "log")
@durability.on_reply("Produce")
def _find_lost_record(past: Past, trigger: Step | Call) -> Violation | None:
    leaders = [id for id in BROKERS if id in past.up and past.state[id]["role"] == "leader"]
    for leader in leaders:
        values = _values(past, leader)
        for call in past.calls:
            value = call.request["value"]
            if call.reply and value not in values:
                evidence = [
                    past.cite(leader, "role", f"{leader} becomes the leader"),
                    past.cite(leader, "log", f"{leader}'s log becomes {describe_value(values)}"),
                    cite(call, describe_call(call)),
                ]
                text = f"{leader} leads without “{value}”, which was acknowledged"
                return Violation(text, [leader], evidence=evidence)
    return None


agreement = Rule("Agreement", "Below both high watermarks, the two logs are the same.")


def _cite_conflict(past: Past, offset: int) -> list[Evidence]:
    """Cite where each broker got its record at an offset, and when a follower took its role."""
    evidence = []
    for broker in BROKERS:
        stored = f"{broker} stores “{_values(past, broker)[offset]}” at offset {offset}"
        evidence.append(past.cite(broker, "log", stored, key=offset))
        if past.state[broker]["role"] == "follower":
            epoch = past.state[broker]["epoch"]
            evidence.append(past.cite(broker, "epoch", f"{broker} follows in epoch {epoch}"))
    return evidence


@agreement.on_change("log", "watermark")
def _find_divergence(past: Past, step: Step) -> Violation | None:
    committed = [_values(past, id)[: past.state[id]["watermark"]] for id in BROKERS]
    for offset, (first, second) in enumerate(zip(*committed, strict=False)):
        if first != second:
            return Violation(
                f"b1 has committed “{first}” at offset {offset}, and b2 has committed “{second}”",
                BROKERS,
                "Before it fetches, a follower must remove every record that the leader lacks",
                evidence=_cite_conflict(past, offset),
            )
    return None


recovery = Rule("Progress", "After the last fault, a new record is acknowledged.", "liveness")


@recovery.on_stable(RECOVERY_SECONDS)
def _find_stall(past: Past) -> Violation | None:
    recent_calls = [call for call in past.calls if call.time >= past.now - RECOVERY_SECONDS]
    if not recent_calls or any(call.reply for call in recent_calls):
        return None
    followers = [id for id in BROKERS if past.state[id]["role"] == "follower"]
    return Violation(
        f"no record is acknowledged in {RECOVERY_SECONDS:g} s without a fault",
        followers,
        evidence=[fact for id in followers for fact in cite_stall(past, id)],
    )


RULES = (durability, agreement, recovery)


# --- The program


def check_program(find: Find, rng: Random) -> str:
    """Check that the brokers follow the description, bug included."""
    _check_replication(find("Broker"))
    _check_epochs(find("Broker"), find("Fetch"))
    _check_truncation(find("Broker"))
    for most_records, begins_with_commit in ((2, True), (4, False), (30, True)):
        cluster = Cluster(nodes=kafka(find("Broker")), seed=rng.getrandbits(32), latency=0.02)
        cluster.start()
        for epoch, leader in enumerate(BROKERS * 2, start=1):
            batch_count = 2 if epoch > 1 or begins_with_commit else 0
            for _ in range(batch_count):
                _check_catching_up(cluster, leader, rng.randint(1, most_records), rng)
            count = most_records if epoch == 1 else rng.randint(0, most_records)
            _check_failover(cluster, leader, find("Fetch"), count, rng)
    for length in (8, 2 * LONG_LOG):
        _check_inherited_log(find("Broker"), find("Fetch"), length, rng)
    return "The brokers followed the description in every run."


def _check_replication(broker: type) -> None:
    cluster = three_orders(broker)
    _require_no_exception(cluster)
    follower: Any = cluster.nodes["b2"]
    assert all(order.outcome == "ok" for order in cluster.history), (
        "Ann's orders are not all acknowledged. The follower must append what it fetches, and "
        "the leader must call `self.commit` when a `Fetch` shows that."
    )
    values = [record.value for record in follower.log]
    assert values == list(ORDERS), (
        f"When {list(ORDERS)} have been acknowledged, b2 has {values}. The offset of a `Fetch` "
        "says both what may be committed, and where the missing records begin."
    )
    assert follower.watermark < len(ORDERS), (
        f"b2's high watermark is {follower.watermark} before news of the third commit can have "
        "reached it. Where does that number come from?"
    )
    cluster.run(FAILOVER_SECONDS)
    assert follower.watermark == len(ORDERS), (
        f"Well after the third commit, b2's high watermark is {follower.watermark}. Does the "
        "leader send its high watermark, and does b2 adopt it?"
    )
    assert _is_saved(follower), (
        "b2's disk does not hold its current log and high watermark. Does `fetch` save them last?"
    )


def _is_saved(broker: Any) -> bool:
    return bool(broker.disk.get("log") == (broker.log, broker.watermark))


def _check_epochs(broker: type, fetch: type) -> None:
    cluster = three_orders(broker)
    for receiver, epoch in (("b1", 0), ("b1", 2), ("b2", 1)):
        request = cluster.client("bob").invoke(receiver, fetch(epoch=epoch, offset=0), timeout=0.1)
        cluster.run(0.2)
        assert request.reply is None, (
            f"{receiver} answers a `Fetch` of epoch {epoch}, although it does not lead that epoch."
        )


def _check_truncation(broker: type) -> None:
    """Let b1 append a record that is never committed, and then become the follower."""
    cluster = three_orders(broker)
    cluster.partition({"b1"}, {"b2", "controller"})
    cluster.client("ann").invoke("b1", Produce(value="milk"))
    cluster.run(FAILOVER_SECONDS)
    cluster.heal()
    cluster.link("b1", "b2", cut=True)
    cluster.run(FAILOVER_SECONDS)
    _require_no_exception(cluster)
    follower: Any = cluster.nodes["b1"]
    assert len(follower.log) == len(ORDERS), (
        f"b1 has become the follower, and keeps {len(follower.log)} records, with a high watermark "
        f"of {follower.watermark}. It should keep the {len(ORDERS)} that were committed."
    )
    assert _is_saved(follower), (
        "b1's disk does not hold its current log and high watermark. Does `truncate` save them?"
    )


def _append_unreplicated(cluster: Cluster, leader: str, count: int, rng: Random) -> None:
    """Cut the link between the brokers, and let the leader append some records."""
    cluster.link(*BROKERS, cut=True)
    for number in range(count):
        cluster.client(f"c{number}").invoke(leader, Produce(rng.choice(ORDERS)), timeout=0.1)
    cluster.run(0.15)


def _require_truncation(follower: Any, log: list[Any], watermark: int, occasion: str) -> None:
    assert follower.log == log[:watermark], (
        f"{follower.id} has {len(log)} records and a high watermark of {watermark}. {occasion}, it "
        f"keeps {len(follower.log)}. It should keep exactly those that its high watermark covers."
    )
    assert _is_saved(follower), (
        f"{follower.id}'s disk does not hold its current log and high watermark. Does `truncate` "
        "save them?"
    )


def _check_catching_up(cluster: Cluster, leader_id: str, count: int, rng: Random) -> None:
    """The follower fetches several records at once, restarts, and fetches them again."""
    follower_id = _other_broker(leader_id)
    _append_unreplicated(cluster, leader_id, count, rng)
    leader: Any = cluster.nodes[leader_id]
    follower: Any = cluster.nodes[follower_id]
    log = list(leader.log)
    committed = len(log) - count
    cluster.heal()
    cluster.run(until=lambda _: len(follower.log) != committed, limit=FAILOVER_SECONDS)
    assert (follower.log, follower.watermark) == (log, committed), (
        f"In epoch {leader.epoch}, {leader_id} leads with {[record.value for record in log]} and a "
        f"high watermark of {committed}. After a `Fetch` for offset {committed}, {follower_id} has "
        f"{[record.value for record in follower.log]} and a high watermark of {follower.watermark}."
        " It should have the same records, unchanged, and the same high watermark."
    )
    assert _is_saved(follower), (
        f"{follower_id} has fetched records, but its disk does not hold its current log and high "
        "watermark. Does `fetch` always save them?"
    )

    cluster.restart(follower_id)
    cluster.run(0.001)
    follower = cluster.nodes[follower_id]
    _require_truncation(follower, log, committed, "After a restart")
    cluster.run(FAILOVER_SECONDS)
    assert (follower.log, follower.watermark, leader.watermark) == (log, len(log), len(log)), (
        f"{leader_id} has {len(log)} records, of which {count} arrived together. Well afterwards, "
        f"it has committed {leader.watermark}, and {follower_id} has {len(follower.log)} records "
        f"and a high watermark of {follower.watermark}."
    )


def _check_replies(cluster: Cluster, leader_id: str, fetch: type, rng: Random) -> None:
    """Send the brokers requests of which none may commit a record."""
    leader: Any = cluster.nodes[leader_id]
    watermark = leader.watermark
    client = cluster.client("bob")
    for receiver, epoch in (
        (leader_id, leader.epoch - 1),
        (leader_id, leader.epoch + rng.randint(1, 3)),
        (_other_broker(leader_id), leader.epoch),
    ):
        broker: Any = cluster.nodes[receiver]
        old_watermark = broker.watermark
        request = client.invoke(receiver, fetch(epoch=epoch, offset=len(leader.log)), timeout=0.05)
        cluster.run(0.06)
        assert request.reply is None and broker.watermark == old_watermark, (
            f"{receiver} acts on a `Fetch` of epoch {epoch}, although it does not lead that epoch."
        )

    offset = rng.randint(0, watermark)
    request = client.invoke(leader_id, fetch(epoch=leader.epoch, offset=offset), timeout=0.05)
    cluster.run(0.06)
    setting = (
        f"{leader_id} leads with {len(leader.log)} records and a high watermark of {watermark}, "
        f"and gets a late `Fetch` for offset {offset}."
    )
    reply: Any = request.reply
    assert reply is not None, f"{setting} It does not answer."
    assert (list(reply.records), reply.watermark) == (leader.log[offset:], watermark), (
        f"{setting} It replies with {count_of(len(reply.records), 'record')} and a high watermark "
        f"of {reply.watermark}. It should send its records from that offset on, and {watermark}."
    )


def _check_failover(cluster: Cluster, leader_id: str, fetch: type, count: int, rng: Random) -> None:
    """The leader appends records that are never committed, and then becomes the follower."""
    leader: Any = cluster.nodes[leader_id]
    committed = len(leader.log)
    _append_unreplicated(cluster, leader_id, count, rng)
    _check_replies(cluster, leader_id, fetch, rng)
    log = list(leader.log)
    cluster.partition({leader_id})
    cluster.run(FAILOVER_SECONDS)
    cluster.heal()
    cluster.link(*BROKERS, cut=True)
    cluster.run(FAILOVER_SECONDS)
    _require_truncation(leader, log, committed, "When it starts to follow")


def _check_inherited_log(broker: Any, fetch: type, length: int, rng: Random) -> None:
    """Both brokers restart with a log from earlier epochs, of which little is committed."""
    epoch = rng.randint(3, 12)
    leader_id, follower_id = rng.sample(BROKERS, 2)
    epochs = sorted(rng.choices(range(1, epoch), k=length))
    log = [Record(earlier_epoch, rng.choice(ORDERS)) for earlier_epoch in epochs]
    watermark = rng.randint(1, length // 4)

    class Restarted(broker):
        def start(self) -> None:
            self.disk["log"] = (log, watermark)
            self.disk["assignment"] = (epoch, leader_id)
            super().start()

        def send_heartbeat(self) -> None:
            pass

    cluster = Cluster(nodes=dict.fromkeys(BROKERS, Restarted), latency=0.02)
    cluster.link(*BROKERS, cut=True)
    cluster.run(0.05)
    follower: Any = cluster.nodes[follower_id]
    _require_truncation(follower, log, watermark, "After a restart")

    setting = (
        f"{leader_id} leads epoch {epoch} with {length} records from earlier epochs, and a high "
        f"watermark of {watermark}."
    )
    offset = rng.randrange(3 * length // 4, length)
    request = cluster.client("bob").invoke(leader_id, fetch(epoch=epoch, offset=offset))
    cluster.run(0.05)
    _require_no_exception(cluster)
    reply: Any = request.reply
    assert reply is not None, f"{setting} It does not answer a `Fetch` for offset {offset}."
    assert reply.watermark == offset, (
        f"{setting} It answers a `Fetch` for offset {offset} with a high watermark of "
        f"{reply.watermark}. It should first commit all records before that offset."
    )

    cluster.heal()
    cluster.run(until=lambda _: len(follower.log) != watermark, limit=FAILOVER_SECONDS)
    assert len(follower.log) == length, (
        f"{setting} After a `Fetch` for offset {watermark}, {follower_id} has "
        f"{len(follower.log)} records. One reply should bring exactly the remaining ones."
    )
    assert follower.log == log, (
        f"{setting} {follower_id} fetches them, but its log differs. Each record should keep its "
        "value, and the epoch in which it was appended."
    )


# --- The workload


MANY_ORDERS = 2200  # of two producers together, so that a counter to 1,000 runs out
# Without a simulation, a producer can be taken much further: through an outage that outlasts 1,000
# attempts, and then beyond a counter to 100,000.
REHEARSED_TIMEOUTS = 1100
REHEARSED_STEPS = 102_000


def _start_producers(find: Find, broker: type, names: Sequence[str], rng: Random) -> Scenario:
    s = Scenario(Cluster(nodes=kafka(broker), seed=rng.getrandbits(32)), "producers")
    producers = [find("producer")(s, name) for name in names]
    assert inspect.isgenerator(producers[0]), "`producer` must `yield` what it waits for."
    s.spawn(*producers)
    return s


def _require_unique_values(s: Scenario) -> None:
    sender_by_value: dict[str, str] = {}
    for order in s.cluster.history:
        value = order.request.value
        assert value not in sender_by_value, (
            f"“{value}” is sent more than once: by the producer “{sender_by_value[value]}”, and "
            f"then by “{order.client}”. If one copy were lost, another would hide that."
        )
        sender_by_value[value] = order.client


def _check_failovers(s: Scenario, names: Sequence[str], outages: Sequence[float]) -> None:
    """Crash one leader after another for so many seconds. Each must serve every producer."""
    last_outage = 0.0
    for leader, outage in zip(itertools.cycle(BROKERS), outages):
        began = s.now
        s.wait(ATTACK_SECONDS + last_outage)  # a producer may have backed off during the outage
        _require_no_exception(s.cluster)
        orders = s.cluster.history
        served = {order.client for order in orders if order.reply and order.invoked >= began}
        for name in names:
            assert name in served, (
                f"While {leader} leads, from {began:g} s to {s.now:g} s, {name} gets no "
                "acknowledgement. A producer must keep sending, wait about 0.3 s for each reply, "
                "and try the other broker if none comes."
            )
        s.crash(leader)
        s.wait(outage)
        s.restart(leader)
        last_outage = outage
    _require_unique_values(s)


class _InstantBroker(BaseBroker):
    """Acknowledges orders without storing them, so that a long run is quick."""

    def start(self) -> None:
        self.role = "leader" if self.id == BROKERS[0] else "follower"

    @on(Produce)
    def produce(self, msg: Produce, sender: str) -> Stored | None:
        return Stored() if self.role == "leader" else None


def _check_endurance(s: Scenario, names: Sequence[str]) -> None:
    clients = [s.cluster.client(name) for name in names]

    def is_over() -> bool:
        order_count = sum(len(client.operations) for client in clients)
        return order_count >= MANY_ORDERS or len(s.activities) < len(names)

    s.wait_until(is_over, 3600.0, may_time_out="a producer may be slow")
    _require_no_exception(s.cluster)
    assert len(s.activities) == len(names), (
        f"A producer stops after {s.now:.0f} s. It must send orders forever."
    )
    _require_unique_values(s)


class _Rehearsal(Scenario):
    """Completes each order at once, and counts a minute for it. The first ones time out."""

    order_count = 0

    @property
    def now(self) -> float:
        return 60.0 * self.order_count

    def invoke(self, client: str, to: str, kind: Any, /, **options: Any) -> Operation:
        order = Operation(client, self.order_count + 1, to, kind, invoked=self.now)
        self.order_count += 1
        order.completed = self.now
        order.outcome = "info"
        if self.order_count > REHEARSED_TIMEOUTS:
            order.outcome = "ok"
            order.reply = Stored()
        return order


def _check_persistence(find: Find) -> None:
    """Check that a producer neither gives up in a long outage nor stops long afterwards."""
    s = _Rehearsal(Cluster(nodes=kafka(_InstantBroker)), "rehearsal")
    producer = find("producer")(s, "ann")
    has_stopped = False
    # A producer may look at the cluster, which stands still here. What it raises proves nothing.
    with suppress(Exception):
        try:
            awaited = next(producer)
            for _ in range(REHEARSED_STEPS):
                awaited = producer.send(awaited if isinstance(awaited, Operation) else None)
        except StopIteration:
            has_stopped = True
    timeout_count = min(s.order_count, REHEARSED_TIMEOUTS)
    assert not has_stopped, (
        f"A producer stops after {s.order_count:,} orders in {s.now:,.0f} s, of which the first "
        f"{timeout_count:,} timed out. It must send orders forever."
    )


def check_workload(find: Find, rng: Random) -> str:
    """Check that producers follow failovers, never stop, and send unique values."""
    names = ["ann", "bob"]
    s = _start_producers(find, find("Broker"), names, rng)
    _check_failovers(s, names, [FAILOVER_SECONDS] * 2)

    # With the following names, a value must show where the name ends and a number begins.
    customer = rng.choice(CUSTOMERS[3:])
    names = [customer, f"1{customer}"]
    outages = [FAILOVER_SECONDS, rng.randint(4, 6), FAILOVER_SECONDS, 0.0]
    _check_failovers(_start_producers(find, find("Broker"), names, rng), names, outages)

    names = ["customer1", "customer11"]
    _check_endurance(_start_producers(find, _InstantBroker, names, rng), names)
    _check_persistence(find)
    return "Your producers found each new leader, kept sending, and sent no value twice."


# --- The rule

LATE_LOSSES = ((120, -1), (LONG_LOG, 0))  # the number of orders, and the offset of the lost one
LAST_EPOCH = 6  # of a run with such a loss


def _innocent_run(broker: type) -> Trace:
    """A follower is briefly without an acknowledged record, and an unacknowledged one is lost."""
    cluster = three_orders(broker)
    cluster.restart("b2")
    cluster.run(FAILOVER_SECONDS)
    cluster.partition({"b1"}, {"b2", "controller"})
    cluster.client("ann").invoke("b1", Produce(value="milk"), timeout=0.1)
    cluster.run(FAILOVER_SECONDS)
    return cluster.trace


def _hurried_run(broker: type) -> Trace:
    """Orders overtake each other, and the leader crashes before the follower knows of their commit.

    When the follower takes over, another client is still waiting for the old leader.
    """
    cluster = Cluster(nodes=kafka(broker), seed=1, latency=0.02)
    orders = []
    for client, value, latency in (("ann", "jam", 0.015), ("bob", "tea", 0.005)):
        sender = cluster.client(client)
        cluster.link(client, latency=latency)
        orders.append(sender.invoke("b1", Produce(value)))
    cluster.run(until=lambda _: all(order.completed for order in orders))
    cluster.crash("b1")
    cluster.link(*BROKERS, cut=True)  # which loses the reply with the new high watermark
    cluster.client("eve").invoke("b1", Produce("milk"), timeout=None)
    cluster.run(FAILOVER_SECONDS)
    return cluster.trace


def _guilty_run(broker: Any, lost_value: str) -> Trace:
    """The follower garbles one acknowledged record, and becomes the leader."""

    class Garbling(broker):
        def take_role(self) -> None:
            for offset, record in enumerate(self.log):
                if record.value == lost_value:
                    self.log[offset] = type(record)(epoch=record.epoch, value="?")
            super().take_role()

    cluster = three_orders(Garbling)
    cluster.crash("b1")
    cluster.run(FAILOVER_SECONDS)
    return cluster.trace


# What a new leader may do to the acknowledged record at an offset of its log.
DAMAGES: dict[str, Callable[[list[Any], int], list[Any]]] = {
    "removed “{}” from": lambda log, offset: log[:offset] + log[offset + 1 :],
    "removed “{}” and all later records from": lambda log, offset: log[:offset],
    "appended a 0 to “{}” in": lambda log, offset: [
        Record(record.epoch, f"{record.value}0") if record is log[offset] else record
        for record in log
    ],
}


def _draw_orders(rng: Random, count: int) -> list[tuple[str, str, str]]:
    """Return the client, the value and the fate of each order. At least one is acknowledged."""
    fates = ["acknowledged", *rng.choices(["acknowledged", "ignored", "timed out"], k=count - 1)]
    rng.shuffle(fates)
    clients = rng.choices(rng.sample(CUSTOMERS, 3), k=count)
    orders = []
    for index, (client, fate) in enumerate(zip(clients, fates, strict=True)):
        number = 2 * clients[:index].count(client) + 1
        orders.append((client, f"{client} {number}", fate))
    return orders


def _drawn_run(
    broker: Any,
    orders: Sequence[tuple[str, str, str]],
    failover_count: int,
    damage: Callable[[list[Any]], list[Any]] = list,
) -> Trace:
    """Place the orders at one leader after another. The last leader applies `damage` to its log."""

    class Damaging(broker):
        log: list[Any]

        def take_role(self) -> None:
            if self.epoch == failover_count + 1 and self.leader == self.id:
                self.log = damage(self.log)
            super().take_role()

    cluster = Cluster(nodes=kafka(Damaging), seed=1, latency=0.01)
    for reign, leader in zip(range(failover_count), itertools.cycle(BROKERS)):
        for client, value, fate in orders[reign::failover_count]:
            receiver = _other_broker(leader) if fate == "ignored" else leader
            timeout = 0.2 if fate == "acknowledged" else 0.001
            cluster.client(client).invoke(receiver, Produce(value), timeout=timeout)
            cluster.run(0.25)
        cluster.partition({leader})
        cluster.run(FAILOVER_SECONDS)
        cluster.heal()
        cluster.run(FAILOVER_SECONDS)
    return cluster.trace


def _require_silence(rule: Rule, trace: Trace) -> None:
    if violation := rule(trace):
        raise AssertionError(
            f"Your rule reports “{violation.message}” in a run that keeps the guarantee. Nothing "
            "is promised about a follower's log, about a record that was not acknowledged, or "
            "about the order of the records. A record above the high watermark counts too."
        )


def _check_drawn_loss(find: Find, rng: Random, order_count: int, action: str) -> None:
    """Try the rule on random orders, first without a loss and then with one."""
    orders = _draw_orders(rng, order_count)
    failover_count = rng.randint(1, 3)
    _require_silence(find("durability"), _drawn_run(find("Broker"), orders, failover_count))

    acknowledged = [value for _, value, fate in orders if fate == "acknowledged"]
    lost_value = rng.choice([acknowledged[0], acknowledged[-1], rng.choice(acknowledged)])

    def damage(log: list[Any]) -> list[Any]:
        return DAMAGES[action](log, [record.value for record in log].index(lost_value))

    assert find("durability")(_drawn_run(find("Broker"), orders, failover_count, damage)), (
        f"In one run, these orders were acknowledged: {sorted(acknowledged)}. We "
        f"{action.format(lost_value)} the log of {BROKERS[failover_count % 2]} when it became the "
        f"leader of epoch {failover_count + 1}. Your rule did not notice."
    )


def _check_late_loss(rule: Rule, order_count: int, lost_offset: int) -> None:
    """Try the rule on many orders and many failovers, a day apart. Only the last loses a record."""
    log = [Record(1, f"ann {number}") for number in range(1, order_count + 1)]

    class Appointed(_InstantBroker):
        """Gets its log with its role, so that a long run is quick."""

        def start(self) -> None:
            self.assignment(Assignment(epoch=1, leader=BROKERS[0]), "controller")

        @on(Assignment)
        def assignment(self, msg: Assignment, sender: str) -> None:
            self.epoch = msg.epoch
            self.leader = msg.leader
            self.role = "leader" if msg.leader == self.id else "follower"
            self.log = list(log) if msg.epoch > 1 else []
            if msg.epoch == LAST_EPOCH and self.role == "leader":
                del self.log[lost_offset]
            self.watermark = len(self.log)

    cluster = Cluster(nodes=kafka(Appointed), latency=0.01)
    for record in log:
        cluster.client("ann").call(BROKERS[0], Produce(record.value))
    for epoch in range(2, LAST_EPOCH + 1):
        if epoch == LAST_EPOCH:
            _require_silence(rule, cluster.trace)
        leader = BROKERS[(epoch - 1) % 2]
        for broker in (_other_broker(leader), leader):
            cluster.send("controller", broker, Assignment(epoch=epoch, leader=leader))
            cluster.run(DAY / 2)
    assert rule(cluster.trace), (
        f"In one run, {order_count:,} orders were acknowledged. Days later, we removed "
        f"“{log[lost_offset].value}” from the log of {leader} when it became the leader of epoch "
        f"{LAST_EPOCH}. Your rule did not notice."
    )


def check_rule(find: Find, rng: Random) -> str:
    """Check that the learner's rule reports a loss, and only a loss."""
    rule = find("durability")
    innocent_runs = (_innocent_run, _hurried_run)
    for run in innocent_runs:
        _require_silence(rule, run(find("Broker")))
    for value in ORDERS:
        assert rule(_guilty_run(find("Broker"), value)), (
            f"We replaced “{value}” in the log of a new leader, after it had been acknowledged. "
            "Your rule did not notice."
        )
    drawn_cases = list(itertools.product((1, 3, 9), DAMAGES))
    for order_count, action in drawn_cases:
        _check_drawn_loss(find, rng, order_count, action)
    for order_count, lost_offset in LATE_LOSSES:
        _check_late_loss(rule, order_count, lost_offset)
    pair_count = len(drawn_cases) + len(LATE_LOSSES)
    return (
        f"Your rule reports {len(ORDERS) + pair_count} planted losses, and accepts "
        f"{len(innocent_runs) + pair_count} runs that keep the guarantee."
    )


# --- The system model

NETWORK_FAULTS: dict[type[Any], str] = {
    Partitions: "be partitioned",
    MessageLoss: "lose messages",
    Delays: "be slow",
}


def check_model(find: Find) -> str:
    """Check that the learner's model allows exactly the faults that the text does."""
    model = find("system_model")()
    assert isinstance(model, SystemModel), "Return a `SystemModel(faults=(...))`."
    for fault in model.faults:
        assert type(fault) in (Crashes, *NETWORK_FAULTS), (
            f"Your model says: “{fault.describe()}” That is not among the assumptions."
        )

    s = Scenario(Cluster(nodes=kafka(find("Broker"))), "the nodes")
    crashes = [fault for fault in model.faults if isinstance(fault, Crashes)]
    crashing = {node for fault in crashes for node in s.nodes(*fault.of)}
    assert "controller" not in crashing, "Your model lets the controller crash. Use `of=`."
    assert crashing == set(BROKERS), "Either broker may crash, but not in your model."
    for fault in crashes:
        node_count = len(s.nodes(*fault.of))
        is_unlimited = fault.at_once == "all" or (
            isinstance(fault.at_once, int) and fault.at_once >= node_count
        )
        assert is_unlimited, "Both brokers may be down at once, but not in your model."
        assert fault.downtime == Crashes().downtime, (
            "A broker may be down for any length of time, but not in your model."
        )
    assert not any(fault.spacing for fault in crashes), (
        "A crash may follow a restart at once, but not in your model."
    )
    for kind, ability in NETWORK_FAULTS.items():
        nemesis = model.find(kind)
        assert nemesis is not None and s.nodes(*nemesis.of) == s.nodes(), (
            f"The network between all three nodes may {ability}, but not in your model."
        )
        assert getattr(nemesis, "up_to", None) is None, "Delays have no bound."
    losses = [fault for fault in model.faults if isinstance(fault, MessageLoss)]
    assert max(fault.rate for fault in losses) >= MessageLoss().rate, (
        "The assumptions do not say that losses are rare, but your model does."
    )
    assert not model.fifo, "Messages may overtake each other, but not in your model."
    assert model.bandwidth is None, "The assumptions put no limit on the bandwidth, but you do."
    return " ".join(fault.describe() for fault in model.faults)


# --- The fix

# A follower cannot reach its leader for so many seconds, which outlasts a timeout of 30 s, or 300
# attempts. Heartbeats make a longer wait slow.
LONG_CUT = 32.0
LARGE_BURST = 110  # orders; more than a limit of 100 records would allow
ROUND_TRIP = 0.05  # seconds, at most


def _producer(s: Scenario, broker: str) -> Activity:
    for number in itertools.count(1):
        order = Produce(value=f"order {number} at {broker}")
        yield s.invoke(f"{broker}-client", broker, order, timeout=0.3)


def _restart_then_failover(s: Scenario) -> None:
    """The follower restarts just as a record is committed, and the leader crashes soon after."""
    s.wait_until(s.sends("Stored"), 1.0, may_time_out="the rule Progress reports it")
    s.restart("b2")
    # The delay catches a follower that first talks to the leader, and then truncates too much.
    s.wait(0.0, up_to=0.06)
    s.crash("b1")
    s.wait(FAILOVER_SECONDS)


def _alternating_leaders(s: Scenario) -> None:
    """The brokers take turns to lead and to append, without hearing from each other."""
    for leader in ("b1", "b2", "b1"):
        s.isolate(leader)
        s.wait(FAILOVER_SECONDS, up_to=1.5 * FAILOVER_SECONDS)


def _burst(s: Scenario, broker: str, rng: Random, size: int | None = None) -> None:
    """Send a broker orders at once, whose values do not tell where they went.

    By default there are up to a dozen.
    """
    for _ in range(size or rng.choice([2, rng.randint(3, 12), 12])):
        s.invoke(s.idle_client(), broker, Produce(value=f"{rng.getrandbits(32):x}"), timeout=0.3)


def _wait_for_reply(s: Scenario, leader: str) -> None:
    link = (leader, _other_broker(leader))
    replies = s.sends(where=lambda reply: (reply.sender, reply.receiver) == link)
    s.wait_until(replies, 0.1, may_time_out="the follower need not ask anything")


def _restart_in_a_burst(s: Scenario) -> None:
    """Like `_restart_then_failover`, but later, with either leader, and with many records."""
    rng = s.rng("faults")
    leader = rng.choice(BROKERS)
    if leader != BROKERS[0]:
        s.isolate(BROKERS[0])
        s.wait(FAILOVER_SECONDS)
        s.repair()
    s.wait(0.3, up_to=1.0)
    _burst(s, leader, rng)
    commits_burst = s.sends("Stored", lambda reply: not reply.receiver.endswith("-client"))
    s.wait_until(commits_burst, 1.0, may_time_out="the rule Progress reports it")
    follower = _other_broker(leader)
    s.restart(follower)
    s.wait(0.001)
    for _ in range(rng.choice([0, 1, 1, 1, 2])):  # the replies that the follower still gets
        _wait_for_reply(s, leader)
    s.crash(leader)
    s.wait(FAILOVER_SECONDS)


def _bursts_at_alternating_leaders(s: Scenario) -> None:
    """Like `_alternating_leaders`, but with more turns, some commits, and many records."""
    rng = s.rng("faults")
    for leader in (BROKERS * 3)[: rng.randint(1, 6)]:
        if rng.random() < 0.3:
            s.repair()
            s.wait(FAILOVER_SECONDS)
        s.isolate(leader)
        _burst(s, leader, rng)
        s.wait(FAILOVER_SECONDS, up_to=1.5 * FAILOVER_SECONDS)
    _burst(s, _other_broker(leader), rng)
    s.wait(0.1)


def _random_faults(s: Scenario) -> None:
    s.attack(MODEL, seconds=ATTACK_SECONDS)


def _long_cut_then_failover(s: Scenario) -> None:
    """The follower restarts just as a record is committed, and never reaches that leader again."""
    _burst(s, "b1", s.rng("faults"))
    s.wait_until(s.sends("Stored"), 1.0, may_time_out="the rule Progress reports it")
    s.cluster.link(*BROKERS, cut=True)
    s.restart("b2")
    s.wait(LONG_CUT)
    s.crash("b1")
    s.wait(FAILOVER_SECONDS)


def _long_cut_from_an_idle_leader(s: Scenario) -> None:
    """The old leader has records, and for a long time cannot ask the new one, which has none."""
    s.isolate("b1")
    _burst(s, "b1", s.rng("faults"))
    s.wait(FAILOVER_SECONDS)
    s.repair()
    s.cluster.link(*BROKERS, cut=True)
    s.wait(LONG_CUT)
    s.repair()
    s.wait(RECOVERY_SECONDS + FAILOVER_SECONDS)


def _large_bursts(s: Scenario) -> None:
    """A follower must keep a long log, and later another must remove many records."""
    rng = s.rng("faults")
    _burst(s, "b1", rng, LARGE_BURST)
    s.wait(FAILOVER_SECONDS)
    s.crash("b2")
    s.wait(ROUND_TRIP)  # until its last request has been answered
    s.restart("b2")
    _wait_for_reply(s, "b1")
    s.crash("b1")
    s.wait(FAILOVER_SECONDS)

    _burst(s, "b2", rng, LARGE_BURST)
    s.wait(0.1)
    s.isolate("b2")
    s.restart("b1")
    s.wait(2 * FAILOVER_SECONDS)
    s.repair()
    s.wait(FAILOVER_SECONDS + LARGE_BURST * ROUND_TRIP)  # a follower may ask about each record


# During these attacks, a client keeps writing at each broker. Their timing varies from run to run.
BUSY_ATTACKS = (
    _restart_then_failover,
    _alternating_leaders,
    _random_faults,
    _restart_in_a_burst,
    _bursts_at_alternating_leaders,
)
# These take longer, so each has one run, and those clients begin only afterwards.
QUIET_ATTACKS = (_long_cut_then_failover, _long_cut_from_an_idle_leader, _large_bursts)
ATTACKS = 6 * BUSY_ATTACKS + QUIET_ATTACKS


def failovers(s: Scenario) -> None:
    """A client writes at each broker, during or after faults of a kind that the seed chooses."""
    producers = [_producer(s, broker) for broker in BROKERS]
    attack = s.draw(attack=ATTACKS)
    if attack in BUSY_ATTACKS:
        s.spawn(*producers)
        attack(s)
    else:
        attack(s)
        s.spawn(*producers)
    s.repair()
    s.wait(RECOVERY_SECONDS + FAILOVER_SECONDS)


def describe_brokers(cluster: Cluster) -> str:
    sentences = []
    for id in BROKERS:
        if not cluster.up(id):
            sentences.append(f"{id} is down.")
            continue
        broker = cluster.nodes[id]
        role = "leads" if broker.role == "leader" else "does not lead"
        verb = "has" if any(record.value == "figs" for record in broker.log) else "lacks"
        sentences.append(f"{id} {role}, and {verb} the figs.")
    return " ".join(sentences)


def report_fix(trace: Trace) -> str:
    return "No acknowledged record was lost, the logs agreed, and the brokers always recovered."


STEPS = (
    StepCheck("the program", ("Broker",), Seeded(check_program)),
    StepCheck("the workload", ("producer",), Seeded(check_workload)),
    StepCheck("the rule", ("find_lost_record",), Seeded(check_rule)),
    StepCheck("the system model", ("system_model",), check_model),
    StepCheck(
        "the fix",
        ("FixedBroker",),
        Part(
            "the fix",
            "No acknowledged record is lost",
            points=1,
            scenario=failovers,
            rules=RULES,
            roles=ROLES,
        ),
        report_fix,
        seeds=range(len(ATTACKS)),
        repairs=Repair(
            "lose the figs", replaces={"Broker": "FixedBroker"}, outcome=describe_brokers
        ),
    ),
)
