"""Checks for the tasks of the unit "Transactions and isolation".

The tasks: a lock, a transfer that cannot deadlock, and a transaction that avoids write skew.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import count, pairwise

from labkit import Trace
from labkit.authoring import (
    Activity,
    Cause,
    Envelope,
    Part,
    Past,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)

from .transactions import DOCTORS, on_call

DEPOSITS = 50  # euros that each saver puts in
OTHER_CLIENTS = ("al", "anna", "bo", "cho", "dora", "zoe")
NEWCOMERS = {"three savers": 1, "five savers": 3, "long wait": 0}  # besides Ann and Bob, by plot
SAVING_PLOTS = ("story", *NEWCOMERS, "crowd")
FUNDS = ("holiday", "bicycle")
# A run takes its banks from one of these groups. Some names differ only slightly.
BANK_NAMES = (
    (*FUNDS, "boat", "rent", "Zoo"),
    tuple(f"savings account of the whole family {number}" for number in (1, 2, 12, 21)),
    ("car fund", "cat fund", "art fund", "Art fund"),
)
# Each of these pairs has a run of its own. A careless order takes its two names for equal.
LOOKALIKES = (BANK_NAMES[1][2:], BANK_NAMES[2][:2], BANK_NAMES[2][2:])
TRANSFERS = {"ann": FUNDS, "bob": FUNDS[::-1]}  # each client's source and target
TRANSFER_ROLES = dict.fromkeys(FUNDS, "Fund") | dict.fromkeys(TRANSFERS, "Orderly")
LONG_PAUSE = 30 * 86400.0  # seconds; outlasts code that merely waits for a while
LONG_WAIT_STEPS = 10_100  # outlasts a handler that looks at the lock only so many times
# A run's budget. Waiting handlers poll, and some learners let them do so every 0.1 ms.
MAX_STEPS = 200_000
CROWD = 110  # clients that wait at once; more than a queue with a limit is likely to take
# A run is stuck if nobody has sent a message for both so many steps and so many seconds. It ends
# then, because a bank that polls makes every further second costly.
STUCK_STEPS = 500
STUCK_SECONDS = 0.15
FRIDAY_ROLES = {"roster": "Roster"} | dict.fromkeys(DOCTORS, "CollidingDoctor")


def _is_stuck(s: Scenario) -> Callable[[], bool]:
    """Make a condition that holds when the nodes have been polling in silence for a while."""
    sends = s.sends()
    silent_since = s.now
    steps = 0

    def is_stuck() -> bool:
        nonlocal sends, silent_since, steps
        if sends():
            sends = s.sends()
            silent_since = s.now
            steps = 0
        steps += 1
        return steps > STUCK_STEPS and s.now > silent_since + STUCK_SECONDS

    return is_stuck


def _hold_for_many_steps(s: Scenario) -> None:
    """Run until a waiting handler has polled very often, or has stopped waiting."""
    replies = s.sends("Done")
    steps = count()
    s.wait_until(
        lambda: replies() or next(steps) > LONG_WAIT_STEPS,
        LONG_PAUSE,
        may_time_out="a bank need not poll",
    )


def _deposit_one_euro(s: Scenario, client: str) -> Activity:
    yield s.invoke(client, "bank", "Lock", timeout=LONG_PAUSE)
    read = yield s.invoke(client, "bank", "Read")
    if read.reply is None:
        return
    yield s.invoke(client, "bank", "Euros", amount=read.reply.amount + 1)
    yield s.invoke(client, "bank", "Unlock", timeout=LONG_PAUSE)


def _crowd(s: Scenario) -> None:
    """Instead of Ann and Bob, many clients come at once, with one euro each."""
    s.crash("ann", "bob")
    s.cluster.link(latency=0.00005)
    s.wait(0.1)
    s.spawn(*(_deposit_one_euro(s, f"c{number}") for number in range(1, CROWD + 1)))
    s.wait_until(_is_stuck(s), 2.0 * CROWD, may_time_out="a rule says why")


def save(s: Scenario) -> None:
    """Let Ann and Bob deposit all their euros. In some runs others join, and a holder is slow."""
    plot = s.draw(plot=SAVING_PLOTS)
    if plot == "crowd":
        _crowd(s)
        return
    if plot != "story":
        s.cluster.link(latency=(0.0002, 0.001))  # A handler that polls is costly on slow links.
        for name in s.random.sample(OTHER_CLIENTS, NEWCOMERS[plot]):
            s.cluster.add(name, like="ann", peers=["bank"])
        s.wait(0.05, up_to=0.15)
        if read := s.wait_until(s.sends("Read"), 2.0, may_time_out="a rule says why"):
            s.cluster.pause(read.sender)
            s.wait(0.01)
            if plot == "long wait":
                _hold_for_many_steps(s)
            s.pause("bank", seconds=LONG_PAUSE)
            s.wait(0.05)
            s.cluster.resume(read.sender)
    s.wait_until(_is_stuck(s), 20.0, may_time_out="the savers have finished")


one_holder = Rule("Mutual exclusion", "At most one client holds the lock at a time.")


@one_holder.on_receive("Unlock")
def _record_release(past: Past, step: Step) -> None:
    if step.message is not None and step.message.sender == past.memory.get("holder"):
        del past.memory["holder"]


@one_holder.on_send("Lock", "Read", "Euros", "Unlock")
def _record_request(past: Past, request: Envelope) -> None:
    past.memory["last request", request.sender] = request.kind


@one_holder.on_send("Done")
def _find_second_holder(past: Past, done: Envelope) -> Violation | None:
    if past.memory.get(("last request", done.receiver)) != "Lock":
        return None
    if holder := past.memory.get("holder"):
        hint = "While self.holder isn't None, the next request has to wait for its reply"
        evidence = [
            cite(done, f"the bank gives {done.receiver} the lock"),
            cite(past.memory["grant"], f"the bank gives {holder} the lock"),
        ]
        return Violation(
            f"{done.receiver} gets the lock while {holder} still holds it",
            ["bank"],
            hint,
            evidence=evidence,
        )
    past.memory["holder"] = done.receiver
    past.memory["grant"] = done
    return None


nothing_lost = Rule("Progress", "In the end, every euro is in the piggy bank.", "liveness")


@nothing_lost.on_end
def _find_missing_euros(past: Past) -> Violation | None:
    euros = past.state["bank"]["euros"] or 0
    crowd = {call.client for call in past.calls}
    expected = DEPOSITS * (len(past.up) - 1) + len(crowd)
    if euros == expected:
        return None
    text = f"the piggy bank has {euros} of the {expected} euros"
    answered = {reply.request for reply in past.sent("bank")}
    open_requests = [request for request in past.received("bank") if request not in answered]
    if not open_requests:
        return Violation(text, ["bank"], evidence=[past.cite("bank", "euros", text)])

    # An unanswered Unlock may be the reason why an earlier Lock is still waiting.
    request = min(open_requests, key=lambda request: request.kind != "Unlock")
    cause = _explain_wait(past, request)
    return cause.violation(text, ["bank"], cite_stall(past, request))


def _explain_wait(past: Past, request: Envelope) -> Cause:
    """Say what the run shows about a request to which the bank has not replied."""
    client = request.sender
    waiting = f"{client} is still waiting for the reply to {request.kind}"
    for done in past.sent("bank", "Done", to=client, since=request.time):
        hint = f"{waiting}. A message from `send` is not a reply: the handler must return `Done()`"
        fact = cite(done, f"the bank sends {client} Done, but not as a reply")
        return Cause("sent", hint, [fact])

    holder = past.state["bank"].get("holder")
    if request.kind != "Lock" or holder == client:
        return Cause("no-reply", f"{waiting}. Does the handler return `Done()`?")
    if holder is None:
        hint = f"{waiting}, although `holder` is None. Does the handler wait, and then reply?"
        return Cause("dropped", hint)

    for step in reversed(past.steps("bank")):
        if step.message and step.message.sender == holder and step.message.kind == "Unlock":
            if step.after.get("holder") != holder:
                break
            fact = cite(step, f"{describe_step(step)}, but `holder` is still {holder!r}")
            return Cause("not-released", f"{waiting}. Does Unlock release the lock?", [fact])
    return Cause("waiting", waiting)


def report_savings(trace: Trace) -> str:
    duration = max(event.time for event in trace.select("deliver"))
    return (
        f"All {2 * DEPOSITS} euros are there. It took them {duration:.1f} seconds, with one client "
        "holding the lock at a time."
    )


def start_transfers(s: Scenario, transfers: Mapping[str, Sequence[str]]) -> None:
    """Tell each client the source and the target of its transfer."""
    s.cluster.start()
    for client, (source, target) in transfers.items():
        s.cluster.send(client, client, s.message("Transfer", source=source, target=target))


def _draw_transfers(s: Scenario) -> dict[str, Sequence[str]]:
    """Add banks and clients. Their transfers form a cycle, and one more goes anywhere."""
    banks = s.random.sample(s.random.choice(BANK_NAMES), s.random.choice([2, 2, 3, 4]))
    banks = list(s.draw(lookalikes=(*LOOKALIKES, None, None, None, None)) or banks)
    routes: list[Sequence[str]] = [*pairwise([*banks, banks[0]]), s.random.sample(banks, 2)]
    clients = [*TRANSFERS, *s.random.sample(OTHER_CLIENTS, len(routes) - len(TRANSFERS))]
    for id in banks + clients:
        if id not in s.nodes():
            s.cluster.add(id, like="holiday" if id in banks else "ann")
    s.cluster.start()
    s.crash(*(fund for fund in FUNDS if fund not in banks))  # An answer must not rely on them.
    return dict(zip(clients, s.random.sample(routes, len(routes)), strict=True))


def opposite_transfers(s: Scenario) -> None:
    """Hold back the first requests, so that the transfers meet even if one of them starts late."""
    is_story = s.draw(is_story=(True,) * 4 + (False,) * 16)
    transfers = TRANSFERS if is_story else _draw_transfers(s)
    banks = s.running("Fund")
    for bank in banks:
        s.cluster.link(bank, clog=True)
    start_transfers(s, transfers)
    s.wait(10.0)
    if not is_story:
        s.pause(*s.running(), seconds=LONG_PAUSE)
        s.wait(0.01)
        # If a client asks for two locks at once, either request may arrive first.
        for lock in s.in_flight("Lock"):
            if lock.receiver == transfers[lock.sender][0]:
                s.deliver(lock)
    for bank in banks:
        s.cluster.link(bank, clog=False, latency=None if is_story else (0.001, 0.004))
    if not is_story:
        _stall_a_later_request(s, banks)
    _wait_for_transfers(s, lambda: False, 6.0)
    if not is_story and all(s.state(client)["done"] for client in transfers):
        # What a client remembers of its first transfer must not spoil its second.
        start_transfers(s, {"ann": transfers["ann"]})
        s.wait(20.0)


def _is_deadlocked(s: Scenario) -> bool:
    """Return whether each unfinished transfer waits for the reply to a Lock."""
    past = Past.of(s.cluster.trace)
    answered = {reply.request for reply in past.sent(kind="Done")}
    waiting = {lock.sender for lock in past.sent(kind="Lock") if lock not in answered}
    clients = [transfer.receiver for transfer in past.sent(kind="Transfer")]
    return all(client in waiting or past.state[client]["done"] for client in clients)


def _wait_for_transfers(s: Scenario, condition: Callable[[], object], timeout: float) -> None:
    """Run until a condition holds, or until there is a deadlock."""
    is_stuck = _is_stuck(s)
    next_look = 0.0

    def is_over() -> object:
        nonlocal next_look
        if is_stuck() and s.now >= next_look:
            if _is_deadlocked(s):
                return True
            next_look = s.now + STUCK_SECONDS  # That question is too slow to ask after every step.
        return condition()

    s.wait_until(is_over, timeout, may_time_out="a rule says why")


def _stall_a_later_request(s: Scenario, banks: Sequence[str]) -> None:
    """Let the banks take very long over a request, which defeats any timeout."""
    sends = s.sends(s.draw(stalled_request=("Lock", "Read", "Euros", "Unlock")))
    _wait_for_transfers(s, sends, 1.0)
    if sends():
        s.pause(*s.running(), seconds=LONG_PAUSE)  # All, because any of them may poll.
        s.pause(*banks, seconds=0.01)  # The clients' overdue timers expire first.


two_phases = Rule(
    "Two-phase locking",
    "A transfer uses a bank only under its lock, and acquires no lock after releasing one.",
)


def _transfer_start(past: Past, client: str) -> float:
    """Return the time at which a client's latest transfer began."""
    return max((transfer.time for transfer in past.sent(kind="Transfer", to=client)), default=0.0)


@two_phases.on_send("Lock")
def _find_late_lock(past: Past, lock: Envelope) -> Violation | None:
    unlocks = past.sent(lock.sender, "Unlock", since=_transfer_start(past, lock.sender))
    if not unlocks:
        return None
    release = f"{lock.sender} releases the lock on {unlocks[0].receiver}"
    request = f"asks for the lock on {lock.receiver}"
    evidence = [cite(lock, f"{lock.sender} {request}"), cite(unlocks[0], release)]
    return Violation(f"{release}, and then {request}", [lock.sender], evidence=evidence)


@two_phases.on_send("Unlock")
def _find_needless_release(past: Past, unlock: Envelope) -> Violation | None:
    client = unlock.sender
    bank = unlock.receiver
    if len(past.sent(client, "Unlock", to=bank)) <= len(past.sent(client, "Lock", to=bank)):
        return None
    text = f"{client} releases the lock on {bank} more often than it has asked for it"
    hint = "Another client may hold the lock by now, and would lose it"
    evidence = [cite(unlock, f"{client} releases the lock on {bank}")]
    return Violation(text, [client, bank], hint, "released", evidence=evidence)


@two_phases.on_send("Read", "Euros")
def _find_unlocked_access(past: Past, request: Envelope) -> Violation | None:
    client = request.sender
    bank = request.receiver
    if not past.received(client, "Transfer"):
        return None
    start = _transfer_start(past, client)
    has_asked = past.sent(client, "Lock", to=bank, since=start)
    was_granted = has_asked and past.received(client, "Done", sender=bank, since=start)
    if was_granted and not past.sent(client, "Unlock", to=bank, since=start):
        return None
    text = f"{client} uses {bank} without holding its lock"
    return Violation(text, [client, bank], evidence=[cite(request, text)])


transfers_finish = Rule("Progress", "All transfers finish, and each moves one euro.", "liveness")


@transfers_finish.on_change("euros")
def _record_change(past: Past, step: Step) -> None:
    if step.message is not None:
        changes = past.memory.setdefault(step.message.sender, Counter())
        changes[step.node] += step.after["euros"] - step.before["euros"]


@transfers_finish.on_end
def _find_unfinished_transfer(past: Past) -> Violation | None:
    transfers = {transfer.receiver: transfer for transfer in past.sent(kind="Transfer")}
    waiting = [client for client in transfers if not past.state[client]["done"]]
    if waiting:
        evidence = [fact for client in waiting for fact in cite_stall(past, client)]
        text = ", and ".join(_describe_wait(past, client) for client in waiting)
        hint = ""
        if any(lock.receiver in past.crashed for lock in past.sent(kind="Lock")):
            hint = "In this run, only the banks that the transfers name are running"
        return Violation(text, waiting, hint, evidence=evidence)
    for client, transfer in transfers.items():
        source = transfer["source"]
        target = transfer["target"]
        euros = len(past.sent(kind="Transfer", to=client))
        if past.memory.get(client) != Counter({source: -euros, target: euros}):
            text = f"{client} finishes without having moved one euro from {source} to {target}"
            if euros > 1:
                text = f"{client}'s {euros} transfers do not each move one euro to {target}"
            return Violation(text, [client], evidence=[past.cite(client, "done", text)])
    return None


def _describe_wait(past: Past, client: str) -> str:
    requests = past.sent(client)
    if requests and requests[-1].kind == "Lock":
        return f"{client} is stuck after asking for the lock on {requests[-1].receiver}"
    return f"{client} has not finished"


def _late_commit(s: Scenario, latecomer: str) -> None:
    """One doctor's Commit is so slow that it overlaps with a transaction of much later."""
    s.cluster.link(latecomer, "roster", clog=True)
    if commit := s.wait_until(s.sends("Commit"), 1.0, may_time_out="a rule says why"):
        s.delay(commit, LONG_PAUSE + 10.0)
    s.pause(*s.nodes(), seconds=LONG_PAUSE)
    s.cluster.link(latecomer, "roster", clog=False)


def friday(s: Scenario) -> None:
    """Let both doctors commit. On some Fridays one is slow, even too slow for a conflict."""
    plot = s.draw(plot=("story",) * 4 + ("slow link",) * 14 + ("late commit",) * 2)
    if plot == "slow link":
        doctor = s.random.choice(DOCTORS)
        s.cluster.link(doctor, "roster", latency=s.random.choice([0.03, 0.06, 0.3, 60.0]))
    if plot == "late commit":
        _late_commit(s, s.draw(latecomer=DOCTORS))
    s.wait(1000.0)


one_stays = Rule("On call", "The first doctor to commit goes home, and the other stays.")


@one_stays.on_change("number")
def _find_wrong_roster(past: Past, step: Step) -> Violation | None:
    if step.message is None:
        return None
    first_commit = past.memory.setdefault("first", step)
    first_doctor = first_commit.message.sender
    staying = on_call(step.after["versions"])
    if not staying:
        text = "both have gone home, so nobody is in the hospital"
    elif first_doctor in staying:
        text = f"{first_doctor} was the first to commit, but is on call"
    else:
        return None
    commits = dict.fromkeys([step, first_commit])
    evidence = [cite(commit, describe_step(commit), attribute="versions") for commit in commits]
    return Violation(text, ["roster"], evidence=evidence)


both_commit = Rule("Progress", "Each doctor's transaction commits in the end.", "liveness")


@both_commit.on_end
def _find_uncommitted_doctor(past: Past) -> Violation | None:
    for doctor in DOCTORS:
        if not past.received(doctor, "Done"):
            text = f"at the end, {doctor} has not committed"
            return Violation(text, [doctor], evidence=cite_stall(past, doctor))
    return None


def report_fridays(trace: Trace) -> str:
    return (
        "On every Friday, one doctor went home and the other stayed. Forcing two transactions to "
        "write the same row is called materializing the conflict."
    )


STEPS = (
    StepCheck(
        "one at a time",
        ("LockedBank",),
        Part(
            "lock",
            "All the euros are there",
            points=1,
            scenario=save,
            rules=(one_holder, nothing_lost),
            roles={"bank": "LockedBank", "ann": "LockingSaver", "bob": "LockingSaver"},
            steps=MAX_STEPS,
        ),
        report_savings,
        seeds=range(len(SAVING_PLOTS)),
        shrinking=0,
    ),
    StepCheck(
        "no deadlock",
        ("Orderly",),
        Part(
            "no deadlock",
            "Opposite transfers finish",
            points=1,
            scenario=opposite_transfers,
            rules=(two_phases, transfers_finish),
            roles=TRANSFER_ROLES,
            steps=MAX_STEPS,
        ),
        lambda trace: "In every run, all transfers finished and kept to two-phase locking.",
        seeds=range(20),
        shrinking=0,
    ),
    StepCheck(
        "make them collide",
        ("CollidingDoctor",),
        Part(
            "make them collide",
            "One doctor stays",
            points=1,
            scenario=friday,
            rules=(one_stays, both_commit),
            roles=FRIDAY_ROLES,
        ),
        report_fridays,
        seeds=range(20),
    ),
)
