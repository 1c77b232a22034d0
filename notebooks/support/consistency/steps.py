"""Checks for the tasks of the unit "Consistency models".

The tasks: session guarantees, convergence, and linearizable local reads.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import count
from typing import Any

from labkit import Trace
from labkit.authoring import (
    Activity,
    Amount,
    Call,
    Envelope,
    Part,
    Past,
    Rule,
    Scenario,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_call,
    describe_step,
    describe_value,
    request,
)

CITIES = ("paris", "tokyo")
REPLY_TIME = 1.0  # seconds within which a replica must reply if it is up to date for the client
MAX_REPLICATION_DELAY = 9.0  # the longest replication delay in the stories, in seconds
WEEK = 7 * 24 * 3600.0  # seconds: it outlasts a replica that stops waiting after some time
# These outlast a replica that stops waiting after some number of tries. More would make its verdict
# slow, because each try of a failing run is traced.
MAX_POLLS = 2_000
POLLING_TIME = 3 * 3600.0  # seconds that suffice for those tries
HELD = 100 * WEEK  # a message with this latency arrives only when the scenario delivers it
CROWD = 20  # readers that wait at once, more than a replica with a few places for them can hold
INSTANT = 1e-6  # seconds between two writes that rounded timestamps cannot tell apart
KEYS = ("dinner", "lunch", "breakfast", "party", "picnic")
DISHES = ("sushi", "pizza", "soup", "rice", "curry", "tacos", "pasta", "salad", "stew", "fish")
FRIENDS = ("Ann", "Bob", "Cho", "Dan")
# A run's budget. Waiting replicas poll, and some learners let them do so a thousand times a second.
MAX_STEPS = 500_000
# Seconds between the cities. They differ widely, so that no fixed sleep can stand for a message.
LINK_LATENCIES = (0.3, 1.0, 5.0, 0.05)
# For each run with fast reads, the city whose messages are held, if any.
HELD_SENDERS = (None,) * 3 * len(LINK_LATENCIES) + CITIES
LOCAL_REPLY_TIME = 0.001  # seconds that a replica may take to reply "at once"


def _let_replicas_poll(
    s: Scenario, seconds: float, until: Callable[[], bool] = lambda: False
) -> None:
    """Wait for about `MAX_POLLS` steps, however short a learner's sleep is, or else `seconds`."""
    last_step = s.cluster.loop.steps_taken + MAX_POLLS
    start = s.now
    while s.cluster.loop.steps_taken < last_step and s.now < start + seconds and not until():
        s.wait(0.1 + (s.now - start) / 4)


def _outlast_patience(s: Scenario) -> None:
    """Let a week pass at no cost, and then let a waiting replica try very often."""
    for city in CITIES:
        s.cluster.pause(city)
    _let_replicas_poll(s, WEEK)  # They do poll if shrinking omits the pauses.
    for city in CITIES:
        s.cluster.resume(city)
    _let_replicas_poll(s, POLLING_TIME)


def _release_messages(s: Scenario) -> None:
    """Deliver all messages that were held, at once and in order, and wait for the replies."""

    def is_answered() -> bool:
        return all(operation.outcome != "pending" for operation in operations)

    operations = s.cluster.history
    s.cluster.link("paris", "tokyo", latency=None)
    for message in s.in_flight(where=lambda sent: {sent.sender, sent.receiver} == set(CITIES)):
        s.deliver(message)
    s.wait_until(is_answered, REPLY_TIME, may_time_out="a replica may sleep for longer")
    _let_replicas_poll(s, WEEK, until=is_answered)


def sessions(s: Scenario) -> None:
    latency = s.draw(latency=(HELD, None, None, None, 0.3, 1.0, 3.0, 1.0))
    if latency is None:
        hop(s)
    elif latency == HELD:
        held_notes(s)
    else:
        travel(s, latency)


def travel(s: Scenario, latency: float) -> None:
    """The friends write and read in both cities at once.

    Each key is written in only one city, so its notes arrive in order.
    """
    s.cluster.link("paris", "tokyo", latency=latency)
    homes = dict(zip(s.random.sample(KEYS, 2), CITIES, strict=True))
    dishes = (f"{s.random.choice(DISHES)} for {guests}" for guests in count(2))

    def phone(name: str) -> Activity:
        for _ in range(4):
            key = s.random.choice(list(homes))
            operation = s.invoke(name, homes[key], "Read", key=key, since=0.0, timeout=timeout)
            yield operation
            for _ in range(s.random.randint(0, 2)):
                operation = s.invoke(name, homes[key], "Write", key=key, value=next(dishes))
                yield operation
            for city in s.random.choices(CITIES, k=2):
                since = getattr(operation.reply, "time", 0.0)
                operation = s.invoke(name, city, "Read", key=key, since=since, timeout=timeout)
                yield operation
            yield s.random.choice([0.0, latency / 3])

    timeout = latency + MAX_REPLICATION_DELAY
    phones = s.spawn(*map(phone, FRIENDS))
    s.join(phones, 20 * timeout, may_time_out="a rule reports that")


def held_notes(s: Scenario) -> None:
    """Ann writes a key twice in an instant. Her second note is held, and so is Bob's after it.

    Ann waits for her note in the other city, and in the end a crowd that has read it waits too.
    """
    home, away = s.others()
    key = s.random.choice(KEYS)
    old_dish, anns_dish, bobs_dish = s.random.sample(DISHES, 3)
    s.cluster.client("Ann")
    s.cluster.link("Ann", latency=INSTANT)
    s.call("Ann", home, "Write", key=key, value=old_dish)
    s.cluster.link(home, away, one_way=True, latency=HELD)
    write = s.call("Ann", home, "Write", key=key, value=anns_dish)
    since = getattr(write.reply, "time", 0.0)
    s.invoke("Ann", away, "Read", key=key, since=since, timeout=HELD)
    s.wait(REPLY_TIME)
    _outlast_patience(s)

    crowd = [f"c{number + 1}" for number in range(CROWD)]
    for client in crowd:
        s.invoke(client, home, "Read", key=key, since=0.0)
    s.wait(REPLY_TIME + INSTANT)
    for client in crowd:
        s.invoke(client, away, "Read", key=key, since=since, timeout=HELD)
    s.call("Bob", home, "Write", key=key, value=bobs_dish)
    _release_messages(s)


def hop(s: Scenario) -> None:
    """Ann writes two notes in Paris. She reads the older one there, and the newer one in Tokyo.

    Meanwhile Bob, who has seen neither, writes a third note in Tokyo and reads there too. So Tokyo
    has a recent timestamp, but not for the key that Ann reads. Cho reads in Paris, which is
    ahead of her.
    """
    cluster = s.cluster
    cluster.link("paris", "tokyo", latency=s.random.uniform(3.0, MAX_REPLICATION_DELAY))
    cluster.run(0.1)
    newest_seen_stamps: dict[tuple[str, str], float] = {}  # by client and key

    def send(name: str, city: str, kind: str, key: str, **fields: Any) -> None:
        """Play the part of a client's phone, which has one request in progress at a time."""
        client = cluster.client(name)

        def is_idle() -> bool:
            return all(operation.outcome != "pending" for operation in client.operations)

        if not s.wait_until(is_idle, MAX_REPLICATION_DELAY, may_time_out="a rule reports that"):
            return
        if kind == "Read":
            fields["since"] = newest_seen_stamps.get((name, key), 0.0)
        operation = client.invoke(city, request(cluster, kind, key=key, **fields), timeout=None)
        cluster.run(0.1)
        newest_seen_stamps[name, key] = getattr(operation.reply, "time", 0.0)

    send("Ann", "paris", "Write", "lunch", value="soup")
    send("Ann", "paris", "Write", "dinner", value="pizza")
    send("Bob", "tokyo", "Write", "breakfast", value="rice")
    send("Ann", "paris", "Read", "lunch")
    send("Ann", "tokyo", "Read", "dinner")
    send("Bob", "tokyo", "Read", "dinner")
    send("Cho", "paris", "Read", "dinner")
    cluster.run(MAX_REPLICATION_DELAY + 2 * REPLY_TIME)


read_your_writes = Rule(
    "Session guarantees", "A client never reads a value older than one that it has written or read."
)


def _copies(past: Past, key: str) -> list[Envelope]:
    """Return the copy that a city has sent the other for each write of a key."""
    notes = [note for note in past.sent(kind="Note") if note.request is None]
    return [note for note in notes if note.receiver in CITIES and note["key"] == key]


@read_your_writes.on_reply("Read")
def _find_stale_read(past: Past, call: Call) -> Violation | None:
    if call.reply is None or call.answer is None or call.answer.step is None:
        return None
    key = call.request["key"]
    since = call.request["since"]
    city = call.node.title()
    value = call.reply.get("value", call.reply["$"])
    copies = _copies(past, key)
    time = next((copy["time"] for copy in copies if copy["value"] == value), 0.0)
    evidence = cite_stall(past, call)

    if time < since:
        seen = next(copy for copy in copies if copy["time"] == since)
        is_own = any(
            write.kind == "Write" and write.request["value"] == seen["value"]
            for write in past.calls
            if write.client == call.client
        )
        verb = "written" if is_own else "read"
        text = f"{call.client} had {verb} {seen['value']}, but {city} says {value!r}"
        hint = (
            f"msg.since is the timestamp of that write. Did {city} have a note that recent when "
            "your code built the reply?"
        )
        whose = f"{call.client}'s " if is_own else ""
        fact = (
            f"{seen.sender} stores {whose}{seen['value']} with the time {since:g}, and sends a copy"
        )
        return Violation(text, [call.client], hint, evidence=[*evidence, cite(seen, fact)])

    own_value = (call.answer.step.after["notes"] or {}).get(key, "nothing")
    if (value, call.reply["time"]) != (own_value, time):
        text = (
            f"{city} replies with {describe_value(call.answer.message)}, which is not its own note"
        )
        hint = "`City.read(self, msg, sender)` returns the ordinary reply"
        return Violation(text, [call.node], hint, "not-own", evidence=evidence)
    return None


answered = Rule("Progress", "A read waits only for a write that its client has seen.", "liveness")


@answered.on_request("Read")
def _await_reply(past: Past, call: Call) -> None:
    def no_reply() -> Violation | None:
        if call.reply:
            return None
        return _no_reply(past, call, REPLY_TIME, "A client that has seen nothing need not wait")

    if not call.request["since"]:
        past.after(REPLY_TIME, no_reply)


def _no_reply(past: Past, call: Call, seconds: float, hint: str = "") -> Violation:
    text = (
        f"{call.client} asked {call.node.title()} about {call.request['key']}, "
        f"and still had no reply {seconds:.0f} s later"
    )
    return Violation(text, [call.client], hint, call.client, evidence=cite_stall(past, call))


@answered.on_end
def _find_needless_wait(past: Past) -> Violation | None:
    """Reject even a short wait, because later cells count on `SessionCity` to reply at once.

    This is checked at the end, so that a stale read, the graver fault, is reported first.
    """
    arrivals = {step.message.id: step for step in past.steps() if step.message}
    for call in past.calls:
        if call.kind != "Read" or call.question is None:
            continue
        if call.answer is None:
            return _no_reply(past, call, (call.ended or past.now) - call.time)
        since = call.request["since"]
        own_time = (arrivals[call.question.id].before["times"] or {}).get(call.request["key"], 0.0)
        if own_time < since or call.answer.time == call.question.delivered:
            continue
        reason = "its note was recent enough" if since else "msg.since was 0"
        text = f"{call.node.title()} made {call.client} wait, although {reason}"
        hint = "Can your code sleep although the replica's note is recent enough?"
        return Violation(text, [call.node], hint, evidence=cite_stall(past, call))
    return None


def report_wait(trace: Trace) -> str:
    read = Past.of(trace).last_call("Ann")
    assert read.reply is not None and read.ended is not None
    dinner = read.reply["value"]
    seconds = read.ended - read.time
    return (
        f"Ann reads her own write, {dinner}, after waiting {seconds:.1f} s. Bob's read did not "
        "have to wait."
    )


def concurrent_writes(s: Scenario) -> None:
    """Ann in Paris and Bob in Tokyo write at nearly the same time, and then the writes stop.

    In some runs the last dinner closely follows another from the same city, which catches a
    replica that records the time of arrival. In others, a newer note has another key.
    """
    cluster = s.cluster
    is_bob_first, third_key, is_story = s.draw(
        is_bob_first=(True, False), third_key=(None, "dinner", "lunch"), is_story=(True, False)
    )
    if not is_story:
        many_writes(s)
        return
    cluster.link("paris", "tokyo", latency=s.random.uniform(2.0, MAX_REPLICATION_DELAY))
    cluster.run(0.1)
    writes = [("Ann", "paris", "dinner", "pizza"), ("Bob", "tokyo", "dinner", "sushi")]
    if is_bob_first:
        writes.reverse()
    first_writer, last_writer = (write[:2] for write in writes)
    if third_key == "dinner":
        writes.insert(1, (*last_writer, "dinner", "soup"))
    elif third_key == "lunch":
        writes.append((*first_writer, "lunch", "soup"))
    for name, city, key, value in writes:
        write = request(cluster, "Write", key=key, value=value)
        cluster.client(name).invoke(city, write, timeout=None)
        s.wait(0.1, up_to=1.0)
    cluster.run(2 * MAX_REPLICATION_DELAY)


def many_writes(s: Scenario) -> None:
    """Write each key a few times in quick succession, over a link that reorders the notes."""
    longest_delay = s.random.choice([1.0, MAX_REPLICATION_DELAY, WEEK])
    s.cluster.link(latency=0.01)  # The writes reach the cities with the same pauses between them.
    s.cluster.link("paris", "tokyo", latency=(0.01, longest_delay))
    for key in s.random.sample(KEYS, len(KEYS)):
        dishes = ["", *s.random.sample(DISHES, 3)]  # so few that a dish is often written twice
        pause = s.random.choice([INSTANT, 0.02, longest_delay / 5])
        for dish in s.random.choices(dishes, k=s.random.randint(2, 6)):
            s.invoke(s.idle_client(), s.random.choice(CITIES), "Write", key=key, value=dish)
            _wait_cheaply(s, pause)
    _wait_cheaply(s, longest_delay)
    _wait_cheaply(s, longest_delay)  # A replica may pass a note on.


def _wait_cheaply(s: Scenario, seconds: float) -> None:
    """Pause the replicas for most of a long wait, in case their timers repeat."""
    if seconds > MAX_REPLICATION_DELAY:
        s.wait(REPLY_TIME)
        s.pause(*CITIES, seconds=seconds)
    s.wait(min(seconds, MAX_REPLICATION_DELAY))


def values_of(past: Past, key: str) -> list[Any]:
    """Return the value at each replica, in words."""
    return [_in_words((past.state[city]["notes"] or {}).get(key, "nothing")) for city in CITIES]


def _in_words(value: Any) -> Any:
    return "an empty note" if value == "" else value


convergence = Rule(
    "Convergence", "Once the writes stop, both replicas converge to the last one.", "liveness"
)


@convergence.on_end
def _find_divergence(past: Past) -> Violation | None:
    last_values = {write["key"]: write["value"] for write in past.received(kind="Write")}
    for key, last_value in last_values.items():
        if violation := _compare_replicas(past, key, _in_words(last_value)):
            return violation
    return None


def _compare_replicas(past: Past, key: str, last_value: str) -> Violation | None:
    paris, tokyo = values_of(past, key)
    evidence = []
    for city in CITIES:
        steps = [step for step in past.steps(city) if step.message and step.message.contains(key)]
        evidence += [cite(step, describe_step(step)) for step in steps[-3:]]
    if paris != tokyo:
        return Violation(
            f"The replicas diverge on {key}: Paris has {paris}, Tokyo has {tokyo}",
            CITIES,
            diagnosis="diverged",
            evidence=evidence,
        )
    if paris != last_value:
        text = f"Both replicas have {paris} for {key}, but {last_value} was written later"
        return Violation(
            text,
            CITIES,
            hint="Which of two notes does your code keep, and which timestamps decide that?",
            diagnosis="older-wins",
            evidence=evidence,
        )
    for city in CITIES:
        if key not in (past.state[city]["times"] or {}):
            text = f"{city.title()} has {last_value} for {key}, but `times` lacks the timestamp"
            hint = "Reads use both `notes` and `times`. `City.keep` stores a note in both"
            return Violation(text, [city], hint, "no-time", evidence=evidence)
    return None


def report_convergence(trace: Trace) -> str:
    dinner = values_of(Past.of(trace), "dinner")[0]
    loser = "Ann" if dinner == "sushi" else "Bob"
    return (
        f"Both replicas converge to {dinner}. The cost of last writer wins: {loser}'s write is "
        "silently discarded."
    )


def keep_reading(
    s: Scenario, reader: str, city: str, max_pause: float, keys: Sequence[str] = ("dinner",)
) -> Activity:
    """Read in one city, again and again."""
    rng = s.rng(reader)
    while True:
        yield s.invoke(reader, city, "Read", key=rng.choice(keys), timeout=10_000.0)
        yield rng.uniform(0, max_pause)


def held_write(s: Scenario, sender: str) -> None:
    """The messages of one city are held during a write, while both cities receive reads."""

    def read(reader: str, city: str) -> None:
        s.invoke(reader, city, "Read", key=key, timeout=HELD)
        s.wait(0.1)

    key = s.random.choice(KEYS)
    old_dish, new_dish = s.random.sample(DISHES, 2)
    s.call("Ann", "paris", "Write", key=key, value=old_dish, timeout=MAX_REPLICATION_DELAY)
    s.cluster.link(sender, *s.others(sender), one_way=True, latency=HELD)
    s.invoke("Ann", "paris", "Write", key=key, value=new_dish, timeout=HELD)
    s.wait(REPLY_TIME)
    read("Bob", "tokyo")
    read("Cho", "paris")
    _outlast_patience(s)
    for _ in range(CROWD):
        s.invoke(s.idle_client(), "paris", "Read", key=key, timeout=HELD)
    read("Dan", "paris")
    read("Eva", "tokyo")
    _release_messages(s)


def reads_during_writes(s: Scenario) -> None:
    """Ann writes, while Bob keeps reading in Tokyo, and Cho in Paris.

    In the story she writes two dinners. Later runs have other keys, more writes, and more readers.
    """
    if sender := s.draw(held_sender=HELD_SENDERS):
        held_write(s, sender)
        return
    latency, is_story = s.draw(latency=LINK_LATENCIES, is_story=(True, False, False))
    s.cluster.link("paris", "tokyo", latency=(latency, 2 * latency))
    cities = {"Bob": "tokyo", "Cho": "paris"}
    keys = ["dinner"]
    dishes = list(DISHES[:2])
    if not is_story:
        cities |= {"Fay": "paris", "Gus": "tokyo"}
        keys = s.random.sample(KEYS, s.random.randint(1, 2))
        dishes = s.random.sample(DISHES, s.random.randint(2, 5) if latency < 5 else 1)
        dishes.insert(s.random.randint(0, len(dishes)), "")
    # Enough for a design with three round trips, whose reads poll slowly.
    timeout = 12 * latency + 2 * REPLY_TIME
    readers = s.spawn(
        *(keep_reading(s, reader, city, latency / 2, keys) for reader, city in cities.items())
    )
    for dish in dishes:
        s.call("Ann", "paris", "Write", key=s.random.choice(keys), value=dish, timeout=timeout)
        s.wait(2 * latency if is_story else s.random.choice([0.0, 2 * latency]))
    s.stop(readers)
    for key in keys:
        for reader, city in (("Dan", "paris"), ("Eva", "tokyo")):  # these overlap no write
            s.invoke(reader, city, "Read", key=key, timeout=timeout)
        s.wait(timeout)


single_copy = Rule(
    "Linearizability",
    "Once a write has finished, or a read has returned its value, no read returns an older one.",
)


def _dinner_of(call: Call) -> Any:
    """Return the value that an operation has written or read."""
    if call.kind == "Write":
        return call.request["value"]
    return call.reply["value"] if call.reply else None


@single_copy.on_reply("Read")
def _find_older_value(past: Past, read: Call) -> Violation | None:
    dinner = _dinner_of(read)
    result = f"{read.client} reads {dinner!r} in {read.node.title()}"
    calls = [call for call in past.calls if call.request["key"] == read.request["key"]]
    written = [_dinner_of(call) for call in calls if call.kind == "Write"]
    versions = ["nothing", *written]  # with one writer, there is only this order
    if dinner not in versions:
        text = f"{result}, which nobody has written for {read.request['key']}"
        return Violation(text, [read.node], evidence=[cite(read, result)])

    newer_dinners = versions[versions.index(dinner) + 1 :]
    for earlier in calls:
        has_finished = earlier.reply and earlier.ended is not None and earlier.ended < read.time
        if has_finished and _dinner_of(earlier) in newer_dinners:
            verb = "written" if earlier.kind == "Write" else "read"
            text = (
                f"{result}, although {earlier.client} had already {verb} {_dinner_of(earlier)!r} "
                f"in {earlier.node.title()}"
            )
            evidence = [cite(call, describe_call(call)) for call in (read, earlier)]
            return Violation(text, [read.node], evidence=evidence)
    return None


fast_reads = Rule(
    "Fast reads", "While no write is in progress, a read is answered at once.", "cost"
)


@fast_reads.on_reply("Read")
def _find_slow_read(past: Past, read: Call) -> Violation | None:
    if read.answer is None or read.question is None or read.question.delivered is None:
        return None
    seconds = read.answer.time - read.question.delivered
    if seconds <= LOCAL_REPLY_TIME:
        return None
    writes = [call for call in past.calls if call.kind == "Write"]
    if any(write.ended is None or write.ended >= read.time for write in writes):
        return None
    text = (
        f"{read.client}'s read in {read.node.title()} waits {seconds:.2g} s, although no write is "
        "in progress"
    )
    amount = Amount(round(seconds, 4), LOCAL_REPLY_TIME, "seconds")
    return Violation(text, [read.node], evidence=[cite(read, describe_call(read))], amount=amount)


all_answered = Rule("Progress", "Every request is answered.", "liveness")


@all_answered.on_end
def _find_unanswered_request(past: Past) -> Violation | None:
    for call in past.calls:
        if call.reply is None:
            text = (
                f"{call.client}'s {call.kind.lower()} in {call.node.title()} gets no reply in time"
            )
            return Violation(text, [call.node], evidence=cite_stall(past, call))
    return None


def report_write_latency(trace: Trace) -> str:
    write = Past.of(trace).last_call("Ann")
    assert write.ended is not None
    return (
        "Every run was linearizable, and reads between writes were local. The wait has moved to "
        f"Ann, whose write takes {write.ended - write.time:.1f} s."
    )


STEPS = (
    StepCheck(
        "fresh",
        ("SessionCity",),
        Part(
            "fresh",
            "Ann reads what she wrote",
            points=1,
            scenario=sessions,
            rules=(read_your_writes, answered),
            roles={"paris": "SessionCity", "tokyo": "SessionCity"},
            steps=MAX_STEPS,
        ),
        report_wait,
        seeds=range(1, 9),
    ),
    StepCheck(
        "agree",
        ("ConvergingCity",),
        Part(
            "agree",
            "The replicas converge",
            points=1,
            scenario=concurrent_writes,
            rules=(convergence,),
            roles={"paris": "ConvergingCity", "tokyo": "ConvergingCity"},
        ),
        report_convergence,
        seeds=range(1, 25),
    ),
    StepCheck(
        "fast reads",
        ("Local",),
        Part(
            "fast reads",
            "Reads are local and linearizable",
            points=1,
            scenario=reads_during_writes,
            rules=(single_copy, fast_reads, all_answered),
            roles={"paris": "Local", "tokyo": "Local"},
            steps=MAX_STEPS,
        ),
        report_write_latency,
        seeds=range(len(HELD_SENDERS)),
        shrinking=0,
    ),
)
