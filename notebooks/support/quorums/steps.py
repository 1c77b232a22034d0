"""Checks for the tasks of the unit "Quorums and chain replication".

The tasks: a read quorum, and the write-back of the ABD algorithm.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations, count, islice
from typing import Any

from labkit import Operation, Trace
from labkit.authoring import (
    Call,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_call,
    describe_step,
)

from .challenges import describe_reads

SERVERS = ("n1", "n2", "n3", "n4", "n5")
PHONES = {"Dora": "phone1", "Ann": "phone2", "Bob": "phone3"}
# Cho borrows Dora's phone, which never writes back. Eve borrows Ann's, and waits far longer.
BORROWED_PHONES = {"Cho": "phone1", "Eve": "phone2"}
FIRST_GATE = (1, 12)  # the version and the number with which a server starts
CHANGES = 20  # gate changes in one run, before two servers crash
OVERLAPPED_VERSIONS = (14, 16, 18, 20)  # Dora begins the next write while Ann is reading these
REPLY_TIMEOUT = 15.0  # seconds that a client waits, enough for a phone that reads again and again
SLOW_LATENCY = 1.0  # seconds that a message takes on a slow link
SLOWEST_LATENCY = 1.3  # more than on any link over which a later cell lets a `QuorumPhone` read
FAR_LATENCY = 30.0  # Eve's links, which outlast every timeout with which a phone is quick enough
EVES_TIMEOUT = 20 * FAR_LATENCY
WEEK = 7 * 24 * 3600.0  # seconds: it outlasts the timeout of any phone that stops waiting
HELD = 100 * WEEK  # a write with this latency does not arrive during the run
GATES = (0, 12, 40, 53)  # so few that a flight often returns to an earlier gate
ROUNDS = 9  # of writes and reads on a busy day, of which a third follow the crashes
BUSY_DAYS = (False,) * 5 + (True,) * 6  # whether each seed has a busy day instead of the story


def _timeout_of(client: str) -> float:
    return EVES_TIMEOUT if client == "Eve" else REPLY_TIMEOUT


def _phone_of(client: str) -> str:
    return (PHONES | BORROWED_PHONES)[client]


def ask(s: Scenario, client: str, kind: str, to: str | None = None, **fields: int) -> None:
    """Send a client's request to its phone, or to the node `to`, and wait for the reply."""
    s.call(client, to or _phone_of(client), kind, timeout=_timeout_of(client), **fields)


def _gate_number(version: int) -> int:
    """Return an arbitrary gate number. No two versions in a run have the same one."""
    return 10 + 30 * version % 47


def _set_slow_links(
    s: Scenario, client: str, slow_servers: list[str], latency: float = SLOW_LATENCY
) -> None:
    """Make the links between a client's phone and `slow_servers` slow, and the others normal."""
    for server in SERVERS:
        s.cluster.link(
            _phone_of(client), server, latency=latency if server in slow_servers else None
        )


def _draw_victims(s: Scenario) -> tuple[str, str]:
    return s.draw(victims=list(combinations(SERVERS, 2)))


def _crash_two_servers(s: Scenario) -> None:
    """Crash two servers, and then write and read once more."""
    s.crash(*_draw_victims(s))
    version = CHANGES + 4
    ask(s, "Dora", "Gate", version=version, number=_gate_number(version))
    ask(s, "Bob", "Read")
    s.cluster.run(SLOW_LATENCY)  # a missing reply is reported only once its deadline has passed


def _draw_gates(s: Scenario) -> Iterator[dict[str, Any]]:
    """Yield the fields of Dora's writes, each of which changes the gate."""
    number = FIRST_GATE[1]
    for version in count(2):
        number = s.random.choice([other for other in GATES if other != number])
        yield {"version": version, "number": number}


def _announce(s: Scenario, gate: dict[str, Any]) -> list[str]:
    """Let Dora announce a gate that only three servers get, and return those."""
    updated_servers = s.random.sample(s.running("Server"), 3)
    _set_slow_links(s, "Dora", s.others(*updated_servers, among=SERVERS), HELD)
    ask(s, "Dora", "Gate", **gate)
    return updated_servers


def _stall_read(s: Scenario, after: float) -> None:
    """Eve reads. After some seconds, her phone's messages are held up for a week.

    The phones are paused meanwhile, so that the week costs nothing even if they poll.
    """
    phone = _phone_of("Eve")
    read = s.invoke("Eve", phone, "Read", timeout=2 * WEEK)
    if s.wait_until(lambda: read.completed, after, may_time_out="a quorum is far away"):
        return
    for message in s.in_flight(where=lambda sent: phone in (sent.sender, sent.receiver)):
        s.delay(message, WEEK)
    s.pause(*PHONES.values(), seconds=WEEK)
    s.wait_until(
        lambda: read.completed, EVES_TIMEOUT, expecting="Eve's phone replies", waiting=["Eve"]
    )


def _read_from_afar(s: Scenario, gates: Iterator[dict[str, Any]], has_flat_battery: bool) -> None:
    """Make Eve's phone wait very long for its quorums."""
    _set_slow_links(s, "Eve", _announce(s, next(gates)), FAR_LATENCY)
    _stall_read(s, after=0.5 * FAR_LATENCY)  # during the query
    if has_flat_battery:
        updated_server, *others = s.others(among=SERVERS)
        ask(s, "Dora", "Gate", to=updated_server, **next(gates))
        _set_slow_links(s, "Eve", others, FAR_LATENCY)
        _set_slow_links(s, "Bob", [updated_server])
        _stall_read(s, after=2.5 * FAR_LATENCY)  # during the write-back
        ask(s, "Bob", "Read")
    s.wait(2 * FAR_LATENCY)


def _share_a_phone(s: Scenario, gate: dict[str, Any], has_flat_battery: bool) -> None:
    """Eve looks at Ann's phone while it is still reading for Ann. Bob follows the first reply."""
    if has_flat_battery:
        updated_server, *slow_servers = s.others(among=SERVERS)
        ask(s, "Dora", "Gate", to=updated_server, **gate)
    else:
        slow_servers = _announce(s, gate)
    _set_slow_links(s, "Ann", slow_servers)
    _set_slow_links(s, "Bob", s.others(*slow_servers, among=SERVERS))
    gap = s.draw(gap=(0.0, 0.1))
    reads = []
    for client in ("Ann", "Eve"):
        reads.append(s.invoke(client, _phone_of(client), "Read", timeout=_timeout_of(client)))
        s.wait(gap)
    reason = "a rule reports that"
    s.wait_until(lambda: any(read.completed for read in reads), EVES_TIMEOUT, may_time_out=reason)
    ask(s, "Bob", "Read")
    _await_reads(s, *reads)
    s.wait(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read


def _await_reads(s: Scenario, *reads: Operation) -> None:
    s.wait_until(
        lambda: all(read.completed for read in reads),
        EVES_TIMEOUT,
        may_time_out="a rule reports that",
    )


def _announce_between_reads(s: Scenario, gates: Iterator[dict[str, Any]]) -> None:
    """Dora announces a gate just after Ann's read, and another during one. Then Eve reads."""
    _set_slow_links(s, "Ann", [])
    ask(s, "Ann", "Read")
    _announce(s, next(gates))
    ask(s, "Eve", "Read")

    for server in SERVERS:
        s.cluster.link(server, PHONES["Ann"], one_way=True, latency=SLOW_LATENCY)
    read = s.invoke("Ann", PHONES["Ann"], "Read", timeout=REPLY_TIMEOUT)
    s.wait(0.1)  # The servers' replies are on their way.
    _announce(s, next(gates))
    ask(s, "Eve", "Read")
    _await_reads(s, read)
    s.wait(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read


def _write_between_reads(s: Scenario, gates: Iterator[dict[str, Any]]) -> None:
    """While Ann's phone is writing back, it finds a newer gate for Eve. Bob follows Ann."""
    updated_server, *others = s.others(among=SERVERS)
    _set_slow_links(s, "Ann", others)
    _set_slow_links(s, "Bob", [updated_server])
    reads = []
    for client in ("Ann", "Eve"):
        ask(s, "Dora", "Gate", to=updated_server, **next(gates))
        reads.append(s.invoke(client, _phone_of(client), "Read", timeout=_timeout_of(client)))
        s.wait(1.5 * SLOW_LATENCY)
    _await_reads(s, reads[0])
    ask(s, "Bob", "Read")
    _await_reads(s, *reads)
    s.wait(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read


def _crash_during_read(s: Scenario) -> None:
    """The first two servers that reply to Ann's phone crash before it has a third reply."""
    victims = _draw_victims(s)
    _set_slow_links(s, "Ann", s.others(*victims, among=SERVERS))
    read = s.invoke("Ann", PHONES["Ann"], "Read", timeout=REPLY_TIMEOUT)
    s.wait(0.5 * SLOW_LATENCY)
    s.crash(*victims)
    _await_reads(s, read)


def busy_day(s: Scenario, *, has_flat_battery: bool) -> None:
    """Servers miss several writes in a row, and anybody reads from any of them.

    With a flat battery, some of Dora's writes reach only one or two servers.
    """
    s.cluster.start()
    gates = _draw_gates(s)
    for number in range(ROUNDS):
        if number == 2 * ROUNDS // 3:
            _share_a_phone(s, next(gates), has_flat_battery)
            _announce_between_reads(s, gates)
            if has_flat_battery:
                _write_between_reads(s, gates)
            _read_from_afar(s, gates, has_flat_battery)
            _announce(s, next(gates))
            _crash_during_read(s)
        for gate in islice(gates, s.random.randint(1, 3)):
            if has_flat_battery and s.random.random() < 0.7:
                for server in s.random.sample(s.running("Server"), s.random.randint(1, 2)):
                    ask(s, "Dora", "Gate", to=server, **gate)
            else:
                _announce(s, gate)
        for reader in s.random.sample(["Ann", "Bob", "Cho"], 3 if has_flat_battery else 2):
            _set_slow_links(s, reader, s.random.sample(SERVERS, s.random.randint(2, 3)))
            ask(s, reader, "Read")
        s.wait(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read
    s.wait(REPLY_TIMEOUT)


def announced(s: Scenario) -> None:
    """The gate changes again and again. Bob looks at his phone while two servers still lack it."""
    if s.draw(is_busy=BUSY_DAYS):
        busy_day(s, has_flat_battery=False)
        return
    s.cluster.start()
    for version in range(2, CHANGES + 2):
        _set_slow_links(s, "Dora", s.random.sample(SERVERS, 2))
        ask(s, "Dora", "Gate", version=version, number=_gate_number(version))
        ask(s, "Bob", "Read")
        s.cluster.run(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read
    for server in SERVERS:
        s.cluster.link(PHONES["Ann"], server, latency=SLOWEST_LATENCY)
    ask(s, "Ann", "Read")
    _crash_two_servers(s)


def _read_during_write(s: Scenario, server: str, version: int) -> None:
    """Give one server a new gate between the two phases of Ann's read."""
    read = s.invoke("Ann", PHONES["Ann"], "Read", timeout=REPLY_TIMEOUT)
    s.wait(SLOW_LATENCY)
    ask(s, "Dora", "Gate", to=server, version=version, number=_gate_number(version))
    s.wait_until(
        lambda: read.outcome != "pending", REPLY_TIMEOUT, may_time_out="a rule reports that"
    )


def _read_outdated_servers_first(s: Scenario) -> None:
    """Dora announces a gate, and the two servers that still lack it are the first to answer Bob."""
    _set_slow_links(s, "Dora", list(SERVERS[3:]))
    _set_slow_links(s, "Bob", list(SERVERS[:3]))
    version = CHANGES + 3
    ask(s, "Dora", "Gate", version=version, number=_gate_number(version))
    ask(s, "Bob", "Read")
    s.cluster.run(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read


def half_told(s: Scenario) -> None:
    """Each write reaches one or two servers. Ann looks at her phone, and then Bob looks at his.

    Ann's links to three of the other servers are slow. If her phone waits for fewer than three
    servers to store the gate, those three still lack it when Bob looks.
    """
    if s.draw(is_busy=BUSY_DAYS):
        busy_day(s, has_flat_battery=True)
        return
    s.cluster.start()
    for version in range(2, CHANGES + 2):
        updated_servers = s.random.sample(SERVERS, 1 + version % 2)
        _set_slow_links(s, "Ann", s.others(*updated_servers, among=SERVERS)[:3])
        for server in updated_servers:
            ask(s, "Dora", "Gate", to=server, version=version, number=_gate_number(version))
        if version in OVERLAPPED_VERSIONS:
            _read_during_write(s, updated_servers[0], version + 1)
        else:
            ask(s, "Ann", "Read")
        ask(s, "Bob", "Read")
        s.cluster.run(2 * SLOW_LATENCY)  # so that no late reply arrives during the next read
    _read_outdated_servers_first(s)
    _crash_two_servers(s)


says_a_gate = Rule("Progress", "A phone answers every request with a gate.", "liveness")


@says_a_gate.on_request()
def _await_reply(past: Past, call: Call) -> None:
    hint = ""
    if past.crashed:
        hint = f"With {len(past.crashed)} of 5 servers down, how many replies can a phone wait for?"

    def no_reply() -> Violation | None:
        # Shrinking may leave a link so slow that no phone could reply in time.
        delays = [(sent.due or 0.0) - sent.time for sent in past.sent(call.node, since=call.time)]
        # After a pause, the scenario itself waits for the reply.
        if any(fault.kind == "pause" and fault.time >= call.time for fault in past.faults):
            return None
        if call.reply or max(delays, default=0.0) > _timeout_of(call.client) / 5:
            return None
        text = f"{call.client}'s phone does not reply"
        return Violation(text, [call.client], hint, "no-reply", evidence=cite_stall(past, call))

    past.after(_timeout_of(call.client), no_reply)


@says_a_gate.on_reply()
def _no_gate(past: Past, call: Call) -> Violation | None:
    if call.answer is not None and call.answer.kind != "Gate":
        text = f"{call.client}'s phone says {call.answer.message}, which is not a Gate"
        return Violation(
            text,
            [call.client],
            "`ask` returns a list of Gates. Return one of them",
            evidence=[cite(call, describe_call(call))],
        )
    return None


never_goes_back = Rule(
    "No stale reads",
    "A read returns a gate that was written. Once a gate has been announced or read, no later read "
    "returns an older one.",
)


@never_goes_back.on_reply("Read")
def _find_invented_gate(past: Past, read: Call) -> Violation | None:
    if read.reply is None:
        return None
    writes = [call.request for call in past.calls if call.kind == "Gate"]
    written_gates = [FIRST_GATE, *((gate["version"], gate["number"]) for gate in writes)]
    if (read.reply["version"], read.reply["number"]) in written_gates:
        return None
    text = (
        f"{read.client}'s phone shows gate {read.reply['number']} with version "
        f"{read.reply['version']}, but Dora has written no such gate"
    )
    hint = "Only Dora chooses versions and numbers. Does your phone build a `Gate` of its own?"
    evidence = [cite(read, describe_call(read))]
    return Violation(text, [read.client], hint, "invented", evidence=evidence)


def _answers_heard(past: Past, call: Call) -> dict[Step, int]:
    """Return the servers' replies that a phone had when it stopped waiting, with their versions."""
    answers = {}  # by server
    for step in past.steps(call.node, since=call.time):
        reply = step.message
        if reply and reply.sender in SERVERS and (reply.request or reply).time >= call.time:
            answers[reply.sender] = step, reply["version"]
        if answers and step.sent:  # the phone replies, or starts to write back
            break
    return dict(answers.values())


@never_goes_back.on_reply()
def _note_newest_gate(past: Past, call: Call) -> None:
    """Remember the newest gate that any client has been told, and who that client was."""
    if call.reply is None or call.node in SERVERS or call.client == "Cho":
        return  # What Cho's phone shows binds nobody.
    newest = past.memory.get("newest")
    if newest is None or call.reply["version"] > newest[1]["version"]:
        past.memory["newest"] = call.client, call.reply


@never_goes_back.on_request("Read")
def _note_start_of_read(past: Past, read: Call) -> None:
    """A read is bound only by what was told before it began."""
    past.memory[read.seq] = past.memory.get("newest")


@never_goes_back.on_reply("Read")
def _find_stale_read(past: Past, call: Call) -> Violation | None:
    if call.reply is None or past.memory[call.seq] is None:
        return None
    witness, newest_gate = past.memory[call.seq]
    if call.reply["version"] >= newest_gate["version"]:
        return None
    news = "Dora has announced" if witness == "Dora" else f"{witness}'s phone has shown"
    text = (
        f"{news} gate {newest_gate['number']}, and then {call.client}'s phone shows gate "
        f"{call.reply['number']}, which is older"
    )
    if call.reply["number"] == newest_gate["number"]:
        text += f" (version {call.reply['version']}, instead of {newest_gate['version']})"
    earlier_calls = [other for other in past.calls if other.reply is newest_gate]
    evidence = [cite(shown, describe_call(shown)) for shown in (call, *earlier_calls)]
    heard_versions = _answers_heard(past, call)
    answers = sorted(heard_versions, key=heard_versions.__getitem__)
    # There is no room for five replies, but the oldest and the newest must both be there.
    evidence += [cite(answer, describe_step(answer)) for answer in answers[:2] + answers[-2:]]
    if any(version >= newest_gate["version"] for version in heard_versions.values()):
        hint = (
            "Your phone also received a newer gate. Every `Gate` has a `version`: which reply "
            "is the newest?"
        )
        return Violation(
            text, [call.client, witness], hint=hint, diagnosis="not-newest", evidence=evidence
        )
    if not heard_versions:
        hint = "Each read needs replies of its own. An earlier read's replies may be out of date"
        return Violation(
            text, [call.client, witness], hint=hint, diagnosis="old-replies", evidence=evidence
        )
    if len(heard_versions) < 3:
        hint = (
            f"Your phone heard from {len(heard_versions)} of 5 servers. "
            "If any three have the newer gate, "
            "how many replies must it wait for?"
        )
        return Violation(
            text, [call.client, witness], hint=hint, diagnosis="small-quorum", evidence=evidence
        )
    hint = (
        f"When {witness} saw the new gate, fewer than three servers had it. What must be true "
        "before a phone replies?"
    )
    return Violation(
        text, [call.client, witness], hint=hint, diagnosis="no-write-back", evidence=evidence
    )


def report_read_quorum(trace: Trace) -> str:
    return (
        f"Bob's phone saw all {CHANGES} changes, because any three of the five servers include one "
        "that has Dora's write. It also kept working when two servers crashed."
    )


def report_write_back(trace: Trace) -> str:
    waits = [
        call.ended - call.time
        for call in Past.of(trace).calls
        if call.client == "Ann" and call.ended
    ]
    return (
        f"Bob never read an older gate than Ann. Her reads now take up to {max(waits):.1f} s "
        f"instead of {2 * SLOW_LATENCY:.1f} s. Reading from a quorum, and writing the newest value "
        "back to a quorum before replying, is the ABD algorithm, named after Hagit Attiya, Amotz "
        "Bar-Noy and Danny Dolev."
    )


def _roles(phone: str) -> dict[str, str]:
    phones = dict.fromkeys(PHONES.values(), phone) | {PHONES["Dora"]: "QuorumPhone"}
    return dict.fromkeys(SERVERS, "Server") | phones


STEPS = (
    StepCheck(
        "ask enough",
        ("QuorumPhone",),
        Part(
            "ask enough",
            "Bob's phone knows every gate that was announced",
            points=1,
            scenario=announced,
            rules=(says_a_gate, never_goes_back),
            roles=_roles("QuorumPhone"),
        ),
        report_read_quorum,
        seeds=range(1, 11),
        repairs=Repair("the wrong gate", replaces={"Phone": "QuorumPhone"}, outcome=describe_reads),
    ),
    StepCheck(
        "write back",
        ("LinearizablePhone",),
        Part(
            "write back",
            "No read returns an older gate than an earlier read",
            points=1,
            scenario=half_told,
            rules=(says_a_gate, never_goes_back),
            roles=_roles("LinearizablePhone"),
        ),
        report_write_back,
        seeds=range(1, 11),
        repairs=Repair(
            "back to gate 12", replaces={"QuorumPhone": "LinearizablePhone"}, outcome=describe_reads
        ),
    ),
)
