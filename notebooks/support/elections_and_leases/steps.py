"""Checks for the tasks of the unit "Leader election and leases".

The tasks: two leaders from one slow link, and fencing of reads and writes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    describe_step,
    request,
)
from labkit.protocols.bully import Bully
from labkit.protocols.lease_lock import Worker
from labkit.view.director import Focus, NarratedStep, SendRecord, Tag

from .animations import draw_timeout, leader_label, tag_election
from .challenges import describe_storage

FIRST_ELECTION_SECONDS = 0.5  # seconds after which the first election is over
RECOVERY_SECONDS = 1.0
USUAL_LATENCY = 0.025  # seconds that a message takes at most, as the text says


def _check_only_one_link_was_slowed(past: Past) -> None:
    only_delays = all(
        fault.kind == "link" and set(fault.data) <= {"latency", "one_way"} for fault in past.faults
    )
    assert only_delays, (
        "Change only the latency of a link. Crashes, pauses, partitions and lost messages do not "
        "count."
    )
    links = {frozenset((fault.node, fault.peer)) for fault in past.faults}
    assert links, "No link was changed. Call `cluster.link` with two servers and a latency."
    names_both_ends = all(None not in link for link in links)
    assert len(links) == 1 and names_both_ends, (
        "Change only one link, and name both of its servers."
    )


def _is_slow(latency: Any) -> bool:
    """Judge a number or a range. Whether a distribution is too slow shows in the recovery."""
    longest = max(latency) if isinstance(latency, tuple | list) else latency
    return isinstance(longest, int | float) and longest > USUAL_LATENCY


def _is_link_restored(past: Past) -> bool:
    """Return whether the last latency that each direction was given is a usual one."""
    latencies = {}
    for fault in past.faults:
        latencies[fault.node, fault.peer] = fault.data.get("latency")
        if not fault.data.get("one_way"):
            latencies[fault.peer, fault.node] = fault.data.get("latency")
    return not any(map(_is_slow, latencies.values()))


def check_slow_link(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that slowing down one link gave the bully algorithm a second leader, for a while."""
    cluster = Cluster(Bully, size=5, seed=1)
    cluster.run(FIRST_ELECTION_SECONDS)
    find("rush_hour")(cluster)
    rush_hour_end = cluster.now
    cluster.run(2.0)
    past = Past.of(cluster.trace)
    _check_only_one_link_was_slowed(past)

    role_changes = [
        step
        for step in past.steps(since=FIRST_ELECTION_SECONDS)
        if step.before["role"] != step.after["role"]
    ]
    rivals = [step for step in role_changes if step.after["role"] == "leader" and step.node != "n5"]
    assert role_changes, (
        "No server started an election. A ping to the leader must go unanswered for 60 ms, and "
        "the servers ping every 100 ms. Is it the right link, is it slow enough, and does it "
        "stay slow for long enough?"
    )
    assert rivals, (
        f"{role_changes[0].node} started an election, but did not become a leader. Did a higher "
        "server answer it in time?"
    )
    deadline = rush_hour_end + RECOVERY_SECONDS
    recovered = not any(
        step.node != "n5" and "leader" in (step.before["role"], step.after["role"])
        for step in past.steps(since=deadline)
    )
    assert recovered, (
        "There were two leaders, but the shop has not recovered a second later. Do you restore "
        "the link, and is its latency well under a second? Messages that are already in flight "
        "stay slow."
    )
    assert _is_link_restored(past), (
        "There were two leaders, but the link is still slower than usual at the end. Restore it "
        "in both directions, with `latency=None`."
    )

    first_rival = rivals[0]
    cluster.trace.mark(first_rival.seq, f"{first_rival.node} and n5 are both leaders")
    return (
        (
            f"{first_rival.node} became a leader while n5 was still one, although nothing crashed "
            "and no message was lost. The shop recovered because their messages to each other "
            "did arrive in the end."
        ),
        cluster.trace,
    )


def _caption_rival(step: NarratedStep) -> str | None:
    if step.changed["role"] == "leader":
        return f"{step.node} gets no answer in time, and becomes a leader."
    if step.changed["role"] == "candidate" and not step.sender:
        return f"{step.node} gets no reply in time, and starts an election."
    return None


def _tag_slow_link(flight: SendRecord) -> Tag | None:
    if flight.name in ("AreYouUp", "Up") and "n4" in (flight.sender, flight.receiver):
        return Tag("ping" if flight.name == "AreYouUp" else "reply")
    return tag_election(flight)


SLOW_LINK = Focus(
    title="Can a slow link make a second leader?",
    ring=True,
    watch=leader_label,
    draw=draw_timeout,
    messages=_tag_slow_link,
    says={"role": _caption_rival},
    start=FIRST_ELECTION_SECONDS,
)


# For each seed, the order in which the workers' requests reach the storage server. A digit names a
# worker, whose first request is its Fetch and whose second is its Store.
ARRIVALS = ("1122", "1221", "1212", "2112", "2121", "2211", "122")
RUNS = (*ARRIVALS, "lost reply", *["any leases"] * 16, *["pauses"] * 5, "long outage")
OTHER_WORKERS = ("w3", "w4", "w5")
CUSTOMERS = ("Ann", "Bob", "Cho", "Dora", "Eve", "Al", "Zoe", "Maximilian")
LATENCY = 0.01  # seconds
CLOCK_RATE = 0.02  # of the workers
LONG_PAUSE = 30 * 86400.0  # seconds; outlasts a fence that expires
MANY_RETRIES = 110  # of each request in a long outage; outlasts a server that limits them


def _lose_first_reply(cluster: Cluster) -> None:
    """Let w2's requests through, but lose the reply to its Fetch, so that it has to ask again."""
    cluster.link("storage", "w2", one_way=True, loss=1.0)
    cluster.link("w2", "storage", one_way=True, clog=False)
    cluster.run(3 * LATENCY)
    cluster.link("storage", "w2", one_way=True, loss=0.0)
    cluster.run(Worker.RESEND / CLOCK_RATE)


def _lease(s: Scenario, token: int, customer: str) -> Iterator[None]:
    """Make the requests of one lease, some of them repeatedly. Yield after each."""
    worker = s.random.choice(OTHER_WORKERS)
    number = s.random.randint(1, 9)
    for _ in range(s.random.randint(1, 3)):
        fetch = s.call(worker, "storage", "Fetch", request=number, token=token, timeout=0.05)
        yield
    if fetch.reply is None:
        return
    for _ in range(s.random.choice([0, 1, 1, 2, 3])):
        orders = [*fetch.reply.value, customer]
        s.call(worker, "storage", "Store", token=token, value=orders, timeout=0.05)
        yield


def _long_outage(s: Scenario) -> None:
    """A worker repeats each of its requests many times, because the replies are lost."""
    s.crash("w1", "w2")
    s.cluster.client("w3")
    s.cluster.link("storage", "w3", one_way=True, loss=1.0)
    requests = (s.message("Fetch", request=1, token=1), s.message("Store", token=1, value=["Ann"]))
    for message in requests:
        for _ in range(MANY_RETRIES):
            s.call("w3", "storage", message, timeout=0.05)


def _any_leases(s: Scenario, pause: float) -> None:
    """The requests of several leases overlap. Other leases have ended without any request."""
    s.crash("w1", "w2")
    count = s.random.randint(2, len(CUSTOMERS))
    first_token = s.random.choice([1, 7, 97, 996])
    span = s.random.choice([count + 3, count + 3, 100_000])
    tokens = sorted(s.random.sample(range(first_token, first_token + span), count))
    customers = s.random.sample(CUSTOMERS, count)
    leases = [_lease(s, *lease) for lease in zip(tokens, customers, strict=True)]
    while leases:
        lease = s.random.choice(leases[:3])
        if next(lease, "over") == "over":
            leases.remove(lease)
        if seconds := s.random.choice([0.0, pause]):
            s.pause("storage", seconds=seconds)


def late_requests(s: Scenario) -> None:
    """w1's lease expires and w2 gets the next one.

    Their clocks are so slow that both keep working, and the network delivers their requests in the
    order that the seed selects. One run has a lost reply instead, and the rest draw their leases.
    """
    cluster = s.cluster
    cluster.link(latency=LATENCY)
    run = s.draw(run=RUNS)
    if run in ("any leases", "pauses"):
        _any_leases(s, pause=LONG_PAUSE if run == "pauses" else 0.0)
        return
    if run == "long outage":
        _long_outage(s)
        return
    for client, worker in (("Ann", "w1"), ("Bob", "w2")):
        cluster.clock(worker, rate=CLOCK_RATE)
        cluster.link(worker, "storage", one_way=True, clog=True)
        cluster.client(client).invoke(worker, request(cluster, "Add", value=client), timeout=None)
        cluster.run(0.45)
    if run == "lost reply":
        _lose_first_reply(cluster)
        return
    for worker_number in run:
        # Open the link for long enough to let exactly one request through.
        cluster.link(f"w{worker_number}", "storage", one_way=True, clog=False)
        cluster.run(1.5 * LATENCY)
        cluster.link(f"w{worker_number}", "storage", one_way=True, clog=True)
        cluster.run(3 * LATENCY)


no_lost_order = Rule(
    "No lost update", "An order never disappears from the list, and no stale write is accepted."
)


@no_lost_order.on_change("value")
def _find_loss_without_write(past: Past, step: Step) -> Violation | None:
    if step.node != "storage" or (step.message and step.message.kind == "Store"):
        return None
    for name in step.before.get("value") or ():
        if name not in (step.after["value"] or ()):
            text = f"{name}'s order disappears from the list, in a step that serves no Store"
            evidence = [cite(step, describe_step(step), attribute="value")]
            return Violation(text, ["storage"], diagnosis="no-write", evidence=evidence)
    return None


@no_lost_order.on_change("value")
def _find_overwrite(past: Past, step: Step) -> Violation | None:
    write = step.message
    if write is None or write.kind != "Store":
        return None
    previous_token = past.memory.get("token", 0)
    previous_writer = past.memory.get("writer")
    past.memory.update(token=write["token"], writer=write.sender)
    lost_orders = [name for name in step.before["value"] if name not in step.after["value"]]
    requests = [request for request in past.steps(step.node) if request.message]
    evidence = [
        cite(request, describe_step(request), attribute="value") for request in requests[::-1][:3]
    ]
    if write["token"] < previous_token:
        text = (
            f"{write.sender}'s write with token {write['token']} is accepted after a write with "
            f"token {previous_token}"
        )
        if lost_orders:
            text += f", and erases {lost_orders[0]}'s order"
        return Violation(
            text,
            [write.sender, step.node],
            hint="Is `self.highest` up to date, and does `store` compare `msg.token` with it?",
            diagnosis="stale",
            evidence=evidence,
        )
    if lost_orders:
        text = (
            f"{lost_orders[0]}'s order was on the list after {previous_writer}'s write with token "
            f"{previous_token}, and now {write.sender}'s write with token {write['token']} "
            "erases it"
        )
        hint = (
            "A `Fetch` has a token too. What must `self.highest` be after it, and may it ever "
            "decrease?"
        )
        return Violation(
            text, [write.sender, step.node], hint=hint, diagnosis="unfenced-read", evidence=evidence
        )
    for name in step.after["value"]:
        if step.after["value"].count(name) > max(1, write["value"].count(name)):
            text = f"{name}'s order is on the list more than once after {write.sender}'s write"
            hint = "A worker may repeat its `Store`. To serve one, return `super().store(...)`"
            return Violation(text, [step.node], hint, "repeated", evidence=evidence)
    return None


newest_gets_through = Rule(
    "Progress", "The worker with the newest token can add its order.", "liveness"
)


@newest_gets_through.on_end
def _find_rejected_worker(past: Past) -> Violation | None:
    newest_token = 0
    for step in past.steps("storage"):
        request = step.message
        if request is None or request["token"] < newest_token:
            continue
        newest_token = request["token"]
        worker = request.sender
        evidence = [cite(step, describe_step(step))]
        reply_kind = "Fetched" if request.kind == "Fetch" else "Stored"
        if not any(reply.kind == reply_kind and reply.receiver == worker for reply in step.sent):
            hint = (
                "A worker uses the same token for both requests, and repeats one whose reply is "
                f"lost. To serve a request, return `super().{request.kind.lower()}(...)`"
            )
            text = (
                f"{worker} has the newest token so far, {newest_token}, but no reply to its "
                f"{request.kind} reaches it"
            )
            return Violation(text, [worker, "storage"], hint, request.kind, evidence=evidence)
    return None


@newest_gets_through.on_send("Fetched", "Stored")
def _find_unmatched_reply(past: Past, reply: Envelope) -> Violation | None:
    request = reply.cause
    if request is None or reply.step is None:
        return None
    for field in ("request", "token"):
        if field not in request.fields or field not in reply.fields:
            continue
        if reply[field] != request[field]:
            text = (
                f"{request.sender}'s {request.kind} has `{field}={request[field]}`, but the reply "
                f"has `{field}={reply[field]}`"
            )
            hint = (
                "A worker recognises its reply by these fields. To serve a request, return "
                f"`super().{request.kind.lower()}(...)`. To reject it, return nothing"
            )
            evidence = [cite(reply.step, describe_step(reply.step))]
            return Violation(text, ["storage"], hint, "unmatched", evidence=evidence)
    return None


@no_lost_order.on_send("Stored")
def _find_empty_confirmation(past: Past, stored: Envelope) -> Violation | None:
    write = stored.cause
    if write is None or stored.step is None or write.kind != "Store":
        return None
    customer = write["value"][-1]
    if customer in stored.step.after["value"]:
        return None
    text = f"{customer}'s order is confirmed, but is not on the list"
    hint = "To serve a request, call `super().store`. To reject it, return nothing"
    evidence = [cite(stored.step, f"{describe_step(stored.step)}, and replies Stored")]
    return Violation(text, ["storage"], hint, "confirmed", evidence=evidence)


STEPS = (
    StepCheck("rush hour", ("rush_hour",), check_slow_link, focus=SLOW_LINK),
    StepCheck(
        "fence off",
        ("Fenced",),
        Part(
            "fence off",
            "No order disappears",
            points=1,
            scenario=late_requests,
            rules=(no_lost_order, newest_gets_through),
            roles={"lock": "LockServer", "storage": "Fenced", "w1": "Worker", "w2": "Worker"},
        ),
        lambda trace: f"In {len(RUNS)} runs with late and repeated requests, no order disappeared.",
        seeds=range(len(RUNS)),
        shrinking=0,
        repairs=Repair("the lost order", replaces={"Trusting": "Fenced"}, outcome=describe_storage),
    ),
)
