"""Rules of a lock with leases and fencing tokens.

See Gray and Cheriton 1989, Burrows 2006, and Kleppmann 2016.

Workers show `holding`, and the storage shows `lines`, a list of (token, text) pairs. A client sends
a worker a `Job`, and no two jobs have the same text.
"""

from __future__ import annotations

import math
from functools import partial
from itertools import pairwise
from typing import Any

from labkit.authoring import (
    Call,
    Envelope,
    Evidence,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    count_of,
    describe_call,
    shows_attributes,
)
from labkit.protocols.lease_lock.invariants import one_holder

from .diagnose import (
    EPSILON,
    LONGEST_LEASE,
    TIME_TOLERANCE,
    cite_grant,
    clock_rates,
    why_stalled,
    why_two_holders,
)
from .given import DRIFT, SERVER, STORAGE

PROGRESS_DEADLINE = 3.0  # seconds of a stable period in which some job must finish: several leases


def is_worker(node: str) -> bool:
    return node not in (SERVER, STORAGE)


shows_holding = shows_attributes({"holding": bool}, is_worker, subject="A worker")
shows_lines = Rule(
    "Required attributes", "The storage has the attribute lines, a list of (token, text) pairs."
)


@shows_lines.on_boot
@shows_lines.on_change("lines")
def _check_lines_type(past: Past, step: Step) -> Violation | None:
    def is_line(line: Any) -> bool:
        return isinstance(line, list) and [type(item) for item in line] == [int, str]

    if step.node != STORAGE or step.interrupted:
        return None
    lines = step.after["lines"]
    if isinstance(lines, list) and all(is_line(line) for line in lines):
        return None
    text = f"{STORAGE}.lines is {lines!r}"
    hint = "It must be a list of (token, text) pairs"
    return Violation(text, [STORAGE], hint, "lines", evidence=[cite(step, text, attribute="lines")])


def _cite_write(write: Envelope) -> Evidence:
    return cite(write, f"{write.sender} writes {write['text']!r} under token {write['token']}")


def _cite_line(past: Past, text: str) -> list[Evidence]:
    """Cite the first step after which the ledger held a text, or else the last Write of it."""
    for step in past.steps(STORAGE):
        for index, (token, line_text) in enumerate(step.changed.get("lines") or ()):
            if line_text == text:
                fact = f"{STORAGE} appends {text!r} under token {token}"
                return [cite(step, fact, attribute="lines", key=index)]
    return [_cite_write(write) for write in past.sent(kind="Write") if write["text"] == text][-1:]


def _may_miss_expiry(past: Past, worker: str) -> bool:
    """Return whether a lease may expire unnoticed, because of a faulty clock or a recent pause."""
    rates = clock_rates(past, SERVER) + clock_rates(past, worker)
    if any(abs(rate - 1) > DRIFT + EPSILON for rate in rates):
        return True
    excused_until = -math.inf
    for fault in past.faults:
        if fault.node == worker and fault.time >= past.up[worker]:
            if fault.kind == "pause":
                excused_until = math.inf
            elif fault.kind == "resume":
                excused_until = min(excused_until, fault.time + LONGEST_LEASE)
    return past.now <= excused_until


mutual_exclusion = one_holder(_may_miss_expiry, why_two_holders)

under_the_lock = Rule(
    "Work under the lock",
    "A worker holds the lock for as long as its job takes, and then writes the line under a "
    "token that it was granted.",
)


# This rule's memory maps each worker to the time at which it last got the lock, and "writes" to a
# list of each worker and line that has been sent.
@under_the_lock.on_change("holding")
def _record_acquisition(past: Past, step: Step) -> None:
    if step.after["holding"]:
        past.memory[step.node] = past.now


@under_the_lock.on_send("Write")
def _check_write(past: Past, write: Envelope) -> Violation | None:
    worker = write.sender
    token = write["token"]
    text = write["text"]
    step = write.step
    writes = past.memory.setdefault("writes", [])
    if step is None or (worker, [token, text]) in writes:  # a retransmission
        return None
    writes.append((worker, [token, text]))

    def finding(problem: str, diagnosis: str) -> Violation:
        holding = "holds" if step.after["holding"] else "does not hold"
        evidence = [
            _cite_write(write),
            past.cite(worker, "holding", f"{worker} {holding} the lock from this step on"),
            *map(cite_grant, past.received(worker, "Granted", SERVER)[-1:]),
        ]
        message = f"{worker} writes {text!r}, {problem}"
        return Violation(message, [worker], diagnosis=diagnosis, evidence=evidence)

    jobs = [call for call in past.calls if call.node == worker and call.request["text"] == text]
    if not jobs:
        return finding("which is not one of its jobs", "foreign-job")
    if not any(grant["token"] == token for grant in past.received(worker, "Granted", SERVER)):
        return finding(f"under token {token}, which {SERVER} has not granted it", "not-granted")

    held_before = step.cause != "boot" and step.before["holding"]
    worked_seconds = 0.0  # measured generously, by the fastest rate of the worker's clock
    if held_before:
        worked_seconds = (past.now - past.memory[worker]) * max(clock_rates(past, worker))
    seconds = jobs[0].request["seconds"]
    too_soon = worked_seconds < seconds - TIME_TOLERANCE

    if not held_before and not step.after["holding"]:
        # A job of 0 s may begin and end in the step of its grant.
        just_granted = step.message and step.message.kind == "Granted"
        if too_soon or not just_granted:
            return finding("while `holding` is False", "not-holding")
    if too_soon:
        problem = f"after holding the lock for only {worked_seconds:.3f} s of its {seconds:g} s"
        return finding(problem, "too-soon")
    return None


@under_the_lock.on_change("lines")
def _check_invented_lines(past: Past, step: Step) -> Violation | None:
    if step.node != STORAGE:
        return None
    written_lines = [line for _, line in past.memory.get("writes", ())]
    for line in step.after["lines"]:
        if line not in written_lines:
            text = f"{STORAGE} shows the line {line!r}, which no worker wrote"
            hint = "A line consists of the token and the text of one Write"
            evidence = [cite(step, f"{STORAGE}'s ledger gains {line!r}", attribute="lines")]
            return Violation(text, [STORAGE], hint, "invented", evidence=evidence)
    return None


durability = Rule(
    "Durability", "The ledger is append-only, and holds every line whose job was reported as done."
)


@durability.on_reply("Job")
def _check_done_reply(past: Past, call: Call) -> Violation | None:
    worker = call.node
    if not call.reply or call.reply["$"] != "Done":
        text = f"{worker} replied to a Job with {call.reply!r}"
        evidence = [cite(call, describe_call(call))]
        return Violation(text, [worker], "Reply with Done(token)", "wrong-reply", evidence=evidence)

    job_text = call.request["text"]
    past.memory.setdefault("done", []).append(job_text)
    if STORAGE not in past.up or any(line[1] == job_text for line in past.state[STORAGE]["lines"]):
        return None

    text = (
        f"{worker} told {call.client} that {job_text!r} is written, but the ledger does not hold it"
    )
    evidence = [cite(call, describe_call(call)), *_cite_line(past, job_text)]
    for message in past.received(worker, "Written"):
        if message["text"] == job_text:
            evidence.append(cite(message, f"{message.sender} acknowledges {job_text!r}"))
            return Violation(
                text, [worker, STORAGE], diagnosis="confirmed-too-soon", evidence=evidence
            )
    hint = "Does the worker wait for the Written of this very line, and is the line stored by then?"
    return Violation(text, [worker], hint, "unconfirmed", evidence=evidence)


@durability.on_change("lines")
def _check_lost_lines(past: Past, step: Step) -> Violation | None:
    if step.node != STORAGE:
        return None
    old_lines = past.memory.get("lines", [])
    lines = step.after["lines"]
    past.memory["lines"] = lines

    lost_texts = [
        line[1]
        for index, line in enumerate(old_lines)
        if index >= len(lines) or lines[index] != line
    ]
    texts = {text for _, text in lines}
    lost_texts += [text for text in past.memory.get("done", ()) if text not in texts]
    if not lost_texts:
        return None
    fact = f"{STORAGE}'s ledger now has {count_of(len(lines), 'line')}"
    evidence = [cite(step, fact, attribute="lines"), *_cite_line(past, lost_texts[0])]
    if step.cause == "boot":
        text = f"after a restart, {STORAGE}'s ledger is missing {lost_texts[0]!r}"
        hint = "Is every line on disk before it is acknowledged, and read back in start?"
        return Violation(text, [STORAGE], hint, "not-durable", evidence=evidence)
    text = f"{STORAGE} removed or changed the line {lost_texts[0]!r}"
    return Violation(text, [STORAGE], "Only append lines", "rewritten", evidence=evidence)


fencing = Rule("Fencing", "The tokens in the ledger never decrease.")


@fencing.on_change("lines")
def _check_token_order(past: Past, step: Step) -> Violation | None:
    if step.node != STORAGE:
        return None
    for (token, line_text), (next_token, next_text) in pairwise(step.after["lines"]):
        if next_token >= token:
            continue
        text = (
            f"{STORAGE} accepts {next_text!r} under token {next_token}, after {line_text!r} under "
            f"token {token}"
        )
        evidence = [
            cite(step, f"{STORAGE}'s ledger gains token {next_token}", attribute="lines"),
            *_cite_line(past, line_text),
        ]
        last_boot = past.boots(STORAGE)[-1]
        if [token, line_text] in (last_boot.after["lines"] or ()):
            hint = (
                f"{STORAGE} restarted in between. Does it still know the highest token that it "
                "has accepted?"
            )
            evidence.append(cite(last_boot, f"{STORAGE} restarts"))
            return Violation(text, [STORAGE], hint, "after-restart", evidence=evidence)
        hint = (
            "A worker may be paused, or its Write delayed. Does the storage compare each token "
            "with the highest that it has accepted?"
        )
        return Violation(text, [STORAGE], hint, "stale-token", evidence=evidence)
    return None


progress = Rule(
    "Progress",
    "While jobs are pending in a stable period, one of them finishes every "
    f"{PROGRESS_DEADLINE:g} s.",
    "liveness",
)


@progress.on_stable(PROGRESS_DEADLINE)
def _check_progress(past: Past) -> Violation | None:
    since = past.now - PROGRESS_DEADLINE + EPSILON
    if past.stable_for < PROGRESS_DEADLINE - EPSILON:
        return None
    if not past.connected(*{SERVER, STORAGE, *past.up}):
        return None
    if any(call.reply and (call.ended or 0.0) > since for call in past.calls):
        return None

    for job in past.calls:
        # A job from before its worker's last boot was lost in the crash.
        boot_time = past.up.get(job.node, past.now)
        if job.ended is None and boot_time <= job.time <= since:
            cause = why_stalled(past, job, since)
            text = (
                f"{job.node} has had the job {job.request['text']!r} since {job.time:.3f} s, and "
                f"no job has finished in {PROGRESS_DEADLINE:g} s without a fault"
            )
            return cause.violation(text, [job.node], [cite(job, describe_call(job))])
    return None


@progress.on_request("Job")
@progress.on_reply("Job")
def _schedule_progress_check(past: Past, call: Call) -> None:
    past.after(PROGRESS_DEADLINE, partial(_check_progress, past))
