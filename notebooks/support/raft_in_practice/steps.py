"""Checks for the tasks of the unit "Raft: compaction, membership and reads".

The tasks: log compaction, a counterexample for membership changes as they were first published, and
the fix.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import cycle
from typing import Any

from labkit import Cluster, Fault, Trace
from labkit.authoring import (
    Amount,
    Call,
    Part,
    Past,
    Rule,
    Scenario,
    Seeded,
    Step,
    StepCheck,
    Violation,
    cite,
    describe_step,
    describe_value,
    disk_limit,
)
from labkit.protocols.raft import AddServer, Raft, RemoveServer
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.sessions import Done, Put
from labkit.view.director import join_names

from .animations import SCHEDULE_START, TWO_CHANGES

MAX_LOG_LENGTH = 10  # orders in the log when the till compacts it
# In the first runs, the number of the write after which the power fails: those around the first
# compaction. With None, a run draws its drinks and several power cuts.
POWER_CUTS = (*range(MAX_LOG_LENGTH - 2, MAX_LOG_LENGTH + 4), *[None] * 16)
IS_LONG_DAY = (False,) * len(POWER_CUTS) + (True,)
LONG_DAY = 320  # orders; their numbers outgrow two digits, and one byte
DRINKS = (
    *("tea", "Tea", "iced tea", "tea, no milk", "espresso", "cocoa", "Americano", "latte"),
    *("lemonade", "chai", "7 Up", "café au lait", "juice: apple", "half-and-half"),
)
# Several snapshots of all drinks fit, with a full log. All the orders of a long day do not.
MAX_DISK_BYTES = 1500
CLIENTS = ("ann", "bob", "cho", "dora", "eve")  # one for each server that might be a leader


def _order(s: Scenario, drink: str) -> None:
    s.call("ann", "till", "Order", drink=drink, timeout=0.06)
    if not s.cluster.up("till"):
        s.restart("till")


def _fail_during_recovery(s: Scenario) -> None:
    """Restart the till, and cut the power again if `start` writes to the disk."""
    s.crash("till")
    s.crash_at("till", s.random.choice(["write", "disk"]), s.random.randint(1, 2), within=0.002)
    s.wait(0.001)
    s.restart("till")
    s.wait(0.002)
    s.restart("till")


def _draw_orders(s: Scenario, menu: Sequence[str], count: int) -> None:
    for _ in range(count):
        # Most of the power cuts come with the order that fills the log.
        is_nearly_full = len(s.state("till")["log"] or ()) >= MAX_LOG_LENGTH - 1
        if s.random.random() < (0.6 if is_nearly_full else 0.1):
            event = s.random.choice(["write", "disk"])
            s.crash_at("till", event, s.random.randint(1, 4), within=0.03)
        _order(s, s.random.choice(menu))
        if s.random.random() < 0.1:
            _fail_during_recovery(s)


def power_cut(s: Scenario) -> None:
    """Ann orders one drink after another, and the power fails around some of the till's writes."""
    if s.draw(is_long_day=IS_LONG_DAY):
        _draw_orders(s, DRINKS, LONG_DAY)
    elif write_number := s.draw(write_number=POWER_CUTS):
        s.cluster.do(Fault(s.now, "crash", "till", when=("write", "till", write_number)))
        for _ in range(25):
            _order(s, "tea")
    else:
        menu = s.random.sample(DRINKS, s.random.randint(1, 5))
        _draw_orders(s, menu, s.random.randint(15, 60))
    s.restart("till")
    s.wait(0.1)


adds_up = Rule(
    "Exactly once",
    "The till counts every order once, even across a crash.",
    memory=lambda: {"ordered": Counter(), "served": Counter()},
)


@adds_up.on_receive("Order")
def _note_order(past: Past, step: Step) -> None:
    assert step.message is not None
    past.memory["ordered"][step.message["drink"]] += 1


@adds_up.on_reply()
def _note_serving(past: Past, call: Call) -> None:
    if call.reply is not None:
        past.memory["served"][call.request["drink"]] += 1


@adds_up.on_change()
def _find_miscount(past: Past, step: Step) -> Violation | None:
    sold = step.after["sold"] or {}
    ordered = past.memory["ordered"]
    served = past.memory["served"]
    miscounted = [
        drink
        for drink in [*ordered, *sold]
        if not served[drink] <= sold.get(drink, 0) <= ordered[drink]
    ]
    if not miscounted:
        return None

    drink = miscounted[0]
    sold_count = sold.get(drink, 0)
    writes = [write for write in past.steps("till") if write.written and write is not step]
    evidence = [
        cite(step, f"{describe_step(step)}, and then counts {sold_count}", attribute="sold")
    ]
    for write in writes[-1:]:
        evidence.append(cite(write, f"the till writes {describe_value(write.written)} to its disk"))
    is_restart = step.cause == "boot"
    if sold_count > ordered[drink]:
        hint = (
            "Can an order be in both the snapshot and the log when the power fails? How could "
            "start() tell?"
        )
        text = (
            f"Ann has ordered {drink} {_format_times(ordered[drink])}, "
            f"but the till says that it has sold {sold_count}"
        )
        return Violation(
            text, ["till"], hint if is_restart else "", "counted-twice", evidence=evidence
        )
    hint = "Is there a moment when an order is neither in the log nor in the snapshot?"
    text = (
        f"Ann has been served {drink} {_format_times(served[drink])}, but the till has counted "
        f"{sold_count}"
    )
    return Violation(text, ["till"], hint if is_restart else "", "lost", evidence=evidence)


@adds_up.on_boot
def _find_forgotten_number(past: Past, step: Step) -> Violation | None:
    before = step.before["number"]
    after = step.after["number"]
    if step.interrupted or not step.before["sold"] or step.before["sold"] != step.after["sold"]:
        return None
    if before == after:
        return None
    text = f"The number of the last order was {before}, but after a restart `number` is {after}"
    hint = "Which of the till's attributes cannot be recovered from an empty log?"
    fact = f"the till restarts, and sets `number` to {after}"
    return Violation(text, ["till"], hint, "number", evidence=[cite(step, fact)])


def _format_times(number: int) -> str:
    return "once" if number == 1 else f"{number} times"


tidied_up = Rule("Log compaction", f"The log holds at most {MAX_LOG_LENGTH} orders.", "cost")


@tidied_up.on_change("log")
def _find_long_log(past: Past, step: Step) -> Violation | None:
    log_length = len(step.after["log"] or ())
    # After compactions that were interrupted, a restart may find a longer log.
    if log_length > MAX_LOG_LENGTH and step.cause != "boot":
        history = [
            (own.time, len(own.after["log"] or ()))
            for own in past.steps(step.node)
            if "log" in own.changed
        ]
        return Violation(
            f"The log holds {log_length} orders",
            ["till"],
            "Does `compact` empty both self.log and the log on the disk?",
            evidence=[cite(step, f"the log grows to {log_length} orders", attribute="log")],
            amount=Amount.of_history(history, MAX_LOG_LENGTH, "orders"),
        )
    return None


@tidied_up.on_reply()
def _find_leftover_orders(past: Past, call: Call) -> Violation | None:
    step = call.answer.step if call.answer else None
    if step is None or step.interrupted or len(step.before["log"] or ()) < MAX_LOG_LENGTH - 1:
        return None
    # A till may keep its snapshot in the log, where one write replaces the orders with it.
    log = past.state["till"]["log"] or ()
    orders = [entry for entry in log if isinstance(entry, tuple | list) and entry[-1] in DRINKS]
    if not orders:
        return None
    text = f"After `compact`, the log still holds {describe_value(orders)}"
    hint = "Does `compact` empty both self.log and the log on the disk?"
    evidence = [cite(step, describe_step(step), attribute="log")]
    return Violation(text, ["till"], hint, "leftover", evidence=evidence)


small_disk = disk_limit(
    MAX_DISK_BYTES,
    statement="The disk does not fill up with old orders.",
    hint="A snapshot needs only the current state. Does each one replace the one before?",
)


def report_compaction(trace: Trace) -> str:
    return (
        "The power failed before, during and after a compaction, and the till counted every order "
        f"once. No finished order left more than {MAX_LOG_LENGTH} orders in its log."
    )


# --- Membership changes


def _run_schedule(program: type, schedule: Callable[[Cluster], Any]) -> Cluster:
    """Start four servers, led by n1, and a fifth that may join. Then run the learner's schedule."""
    cluster = Cluster(program, size=4, seed=2)
    cluster.add("n5", peers=["n1"])
    cluster.run(SCHEDULE_START)
    schedule(cluster)
    return cluster


def _acknowledging_leaders(cluster: Cluster) -> list[str]:
    """Send a different write to each leader, and return the leaders that acknowledge theirs."""
    nodes: Any = cluster.nodes
    leaders = [id for id in cluster.ids if cluster.up(id) and nodes[id].role == "leader"]
    writes = {}
    for index, leader in enumerate(leaders):
        put = Put(key="espresso", value=220 + 10 * index, serial=1)
        writes[leader] = cluster.client(CLIENTS[index]).invoke(leader, put, timeout=0.5)
    cluster.run(0.5)
    return [leader for leader, write in writes.items() if write.reply == Done()]


def check_counterexample(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that the learner's schedule gives two leaders a quorum in their own configurations."""
    cluster = _run_schedule(find("Published"), find("bad_luck"))
    confirming_leaders = _acknowledging_leaders(cluster)
    if len(confirming_leaders) < 2:
        raise AssertionError(_describe_progress(cluster))
    if len(_acknowledging_leaders(_run_schedule(Raft, find("bad_luck")))) > 1:
        raise AssertionError(
            "That breaks correct Raft too. Use only the listed functions, and don't modify the "
            "servers."
        )
    first, second = confirming_leaders[:2]
    trace = cluster.trace
    last_reply = [event for event in trace.select("ok") if event.peer in confirming_leaders][-1]
    summary = f"{first} and {second} are both leaders, and each has acknowledged a different price"
    trace.mark(last_reply.seq, summary)
    return (
        f"{summary}. Each change involved a single server, and yet their quorums do not overlap.",
        trace,
    )


def _describe_progress(cluster: Cluster) -> str:
    """Tell the learner how close the schedule came to two disjoint quorums."""
    nodes: Any = cluster.nodes
    founders = ["n1", "n2", "n3", "n4"]
    configurations = {id: nodes[id].members for id in founders if cluster.up(id)}
    changed_servers = [id for id, members in configurations.items() if members != [founders]]
    if not changed_servers:
        return (
            "The running servers still have the original configuration: n1, n2, n3 and n4. Do you "
            "ask n1 to add n5?"
        )
    if any(configurations[id] != configurations[changed_servers[0]] for id in changed_servers):
        return (
            "The servers know about different changes, but no two leaders both acknowledge a "
            "price. Which servers must miss each change, so that two quorums do not overlap?"
        )
    if len(changed_servers) > 2:
        return (
            f"{join_names(changed_servers)} all have the same new configuration. "
            "Which servers must miss the first change?"
        )
    verb = "know" if len(changed_servers) > 1 else "knows"
    return (
        f"Of the four original servers, only {join_names(changed_servers)} {verb} about a change. "
        "Now another leader has to make one."
    )


def _add_after_failover(cluster: Cluster) -> None:
    cluster.crash("n1")
    cluster.run(1.0)
    cluster.restart("n1")
    cluster.client("ann").invoke(leader_of(cluster) or "n2", AddServer(server="n5"), timeout=1.0)
    cluster.run(1.0)


def _two_changes_without_quorum(cluster: Cluster) -> None:
    cluster.partition({"n1", "n5"}, {"n2", "n3", "n4"})
    for change in (AddServer(server="n5"), RemoveServer(server="n4")):
        cluster.client("ann").invoke("n1", change, timeout=0.2)
        cluster.run(0.2)


def _has_wrong_rule(cluster: Cluster) -> bool:
    """Check the rule of every leader. Return False, so that `run` can ask after every step."""
    for id, node in cluster.nodes.items():
        server: Any = node
        if server.role == "leader":
            answer = bool(server.may_change())
            assert answer == Raft.may_change(server), (
                f"{id} leads term {server.term}. Its last committed entry has the index "
                f"{server.commit_index} and the term {server.term_at(server.commit_index)}, and "
                f"its configuration has the index {server.members_index}. `may_change` should "
                f"return {not answer} there, but returns {answer}"
            )
    return False


def _elect_again(cluster: Cluster, leader: str) -> None:
    """Make a leader step down without a restart, and let it be the first to stand again."""
    cluster.run(until=_has_wrong_rule, limit=0.1)
    cluster.partition(*({id} for id in cluster.ids))
    cluster.run(until=_has_wrong_rule, limit=0.7)
    cluster.heal()
    cluster.expire_timer(leader)


def _watch_rule(cluster: Cluster, rng: random.Random) -> None:
    """Draw writes, changes and failovers, and check the rule after every step."""
    changes = cycle([AddServer(server="n5"), RemoveServer(server="n5")])
    events = ["write", "write", "change", "failover"] * 5 + ["re-election"] * 2
    for number, event in enumerate(rng.sample(events, len(events))):
        cluster.run(until=lambda _: _has_wrong_rule(cluster) or leader_of(cluster), limit=2.0)
        leader = leader_of(cluster) or "n1"
        if event == "failover":
            cluster.restart(leader)
        elif event == "re-election":
            _elect_again(cluster, leader)
        else:
            put = Put(key="espresso", value=rng.randint(200, 300), serial=1)
            request = put if event == "write" else next(changes)
            cluster.client(f"c{number}").invoke(leader, request)
        cluster.run(until=_has_wrong_rule, limit=rng.choice([0.03, 0.3]))


def check_fix(find: Callable[[str], Any], rng: random.Random) -> str:
    """Check that the learner's rule survives the counterexample, and still lets servers join."""
    confirming_leaders = _acknowledging_leaders(_run_schedule(find("Fixed"), find("bad_luck")))
    if len(confirming_leaders) > 1:
        raise AssertionError(
            f"{join_names(confirming_leaders)} each still have a majority. "
            "When the second leader made its change, what had it committed in its own term?"
        )

    nodes: Any = _run_schedule(find("Fixed"), _add_after_failover).nodes
    if any("n5" not in node.members[0] for node in nodes.values()):
        raise AssertionError(
            "After a failover, Ann asks the new leader to add n5, but a second later n5 has not "
            "joined. Is your rule too strict?"
        )

    nodes = _run_schedule(find("Fixed"), _two_changes_without_quorum).nodes
    if "n4" not in nodes["n1"].members[0]:
        raise AssertionError(
            "n1 has added n5 and removed n4, although the first change was not committed. That "
            "is two changes at once. The old rule must hold too: `super().may_change()` says "
            "whether it does."
        )

    for _ in range(2):
        _run_schedule(find("Fixed"), lambda cluster: _watch_rule(cluster, rng))
    return "The counterexample no longer works, and n5 can still join."


STEPS = (
    StepCheck(
        "tidy up",
        ("Tidy",),
        Part(
            "till",
            "The till remembers",
            points=1,
            scenario=power_cut,
            rules=(adds_up, tidied_up, small_disk),
            roles={"till": "Tidy"},
        ),
        report_compaction,
        seeds=range(len(IS_LONG_DAY)),
    ),
    StepCheck("two changes", ("bad_luck",), check_counterexample, focus=TWO_CHANGES),
    StepCheck("one line", ("Fixed",), Seeded(check_fix)),
)
