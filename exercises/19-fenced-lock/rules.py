"""Rules of a lock with leases and fencing tokens (Gray and Cheriton 1989; Burrows 2006; Kleppmann
2016).

Workers show `holding`, and the storage shows `lines`, a list of (token, text) pairs. A client sends
a worker a `Job`, and no two jobs have the same text.
"""

from __future__ import annotations

import math
from functools import partial
from itertools import pairwise
from typing import Any

from labkit.authoring import Call, Envelope, Finding, Past, Rule, Step, shows_attributes
from labkit.protocols.lease_lock.invariants import one_holder

from .diagnose import LONGEST, MOMENT, clock_rates, stalled, two_holders
from .given import DRIFT, SERVER, STORAGE

PATIENCE = 3.0  # seconds of a stable period in which some job must finish: several leases


def is_worker(node: str) -> bool:
    return node not in (SERVER, STORAGE)


shows_holding = shows_attributes({"holding": bool}, is_worker)
shows_lines = Rule(
    "Required attributes", "The storage has the attribute lines, a list of (token, text) pairs."
)


@shows_lines.on_boot
@shows_lines.on_change("lines")
def _not_pairs(past: Past, step: Step) -> Finding | None:
    def is_line(line: Any) -> bool:
        return isinstance(line, list) and [type(item) for item in line] == [int, str]

    lines = step.after["lines"]
    if (
        step.node != STORAGE
        or step.interrupted
        or (isinstance(lines, list) and all(map(is_line, lines)))
    ):
        return None
    return Finding(
        f"{STORAGE}.lines is {lines!r}",
        [STORAGE],
        "It must be a list of (token, text) pairs",
        "lines",
    )


def _cannot_know(past: Past, worker: str) -> bool:
    """Whether a lease may have expired unnoticed, because of a faulty clock or a recent pause."""
    if any(
        abs(rate - 1) > DRIFT + 1e-9
        for node in (SERVER, worker)
        for rate in clock_rates(past, node)
    ):
        return True
    until = -math.inf
    for fault in past.faults:
        if fault.node == worker and fault.time >= past.up[worker]:
            if fault.kind == "pause":
                until = math.inf
            elif fault.kind == "resume":
                until = min(until, fault.time + LONGEST)
    return past.now <= until


mutual_exclusion = one_holder(_cannot_know, two_holders)

under_the_lock = Rule(
    "Work under the lock",
    "A worker holds the lock for as long as its job takes, and then writes the line under a "
    "token that it was granted.",
)


@under_the_lock.on_change("holding")
def _acquires(past: Past, step: Step) -> None:
    if step.after["holding"]:
        past.memory[step.node] = past.now


@under_the_lock.on_send("Write")
def _writes(past: Past, write: Envelope) -> Finding | None:
    worker = write.sender
    token = write["token"]
    text = write["text"]
    step = write.step
    if step is None or past.memory.get(key := repr([token, text])) == worker:  # a retransmission
        return None
    past.memory[key] = worker
    job = next(
        (call for call in past.calls if call.node == worker and call.request["text"] == text), None
    )
    held = step.cause != "boot" and step.before["holding"]
    worked = (past.now - past.memory[worker]) * max(clock_rates(past, worker)) if held else 0.0
    # a job of 0 s may begin and end in one step
    just_granted = step.message and step.message.kind == "Granted"
    if job is None:
        diagnosis = "foreign-job"
        what = "which is not one of its jobs"
    elif not any(grant["token"] == token for grant in past.received(worker, "Granted", SERVER)):
        diagnosis = "not-granted"
        what = f"under token {token}, which {SERVER} has not granted it"
    elif worked < job.request["seconds"] - MOMENT or not (
        held or step.after["holding"] or just_granted
    ):
        diagnosis = "too-soon"
        what = f"after holding the lock for only {worked:.3f} s of its {job.request['seconds']:g} s"
        if not held and not step.after["holding"]:
            diagnosis = "not-holding"
            what = "while `holding` is False"
    else:
        return None
    hint = "Acquire the lock, work for the job's seconds, write, and then release the lock"
    return Finding(f"{worker} writes {text!r}, {what}", [worker], hint, diagnosis)


@under_the_lock.on_change("lines")
def _invents(past: Past, step: Step) -> Finding | None:
    for line in step.after["lines"] if step.node == STORAGE else ():
        if repr(line) not in past.memory:
            hint = "A line consists of the token and the text of one Write"
            return Finding(
                f"{STORAGE} shows the line {line!r}, which no worker wrote",
                [STORAGE],
                hint,
                "invented",
            )
    return None


durability = Rule(
    "Durability", "The ledger is append-only, and holds every line whose job was reported as done."
)


@durability.on_reply("Job")
def _done_too_soon(past: Past, call: Call) -> Finding | None:
    worker = call.node
    text = call.request["text"]
    reply = call.reply
    if not reply or reply["$"] != "Done":
        return Finding(
            f"{worker} replied to a Job with {reply!r}",
            [worker],
            "Reply with Done(token)",
            "wrong-reply",
        )
    past.memory.setdefault("done", []).append(text)
    if STORAGE not in past.up or any(line[1] == text for line in past.state[STORAGE]["lines"]):
        return None
    told = f"{worker} told {call.client} that {text!r} is written, but the ledger does not hold it"
    if any(message["text"] == text for message in past.received(worker, "Written")):
        hint = (
            f"{STORAGE} sent a Written for it. Is a line on disk before the storage acknowledges "
            "it?"
        )
        return Finding(told, [worker, STORAGE], hint, "confirmed-too-soon")
    return Finding(
        told,
        [worker],
        "A job is done only when the Written for its own line has arrived",
        "unconfirmed",
    )


@durability.on_change("lines")
def _loses_lines(past: Past, step: Step) -> Finding | None:
    if step.node != STORAGE:
        return None
    before = past.memory.get("lines", [])
    lines = step.after["lines"]
    past.memory["lines"] = lines
    texts = {text for _, text in lines}
    lost = [line[1] for place, line in enumerate(before) if lines[place : place + 1] != [line]]
    if not (lost := lost or [text for text in past.memory.get("done", ()) if text not in texts]):
        return None
    if step.cause == "boot":
        hint = "Is every line on disk before it is acknowledged, and read back in start?"
        return Finding(
            f"after a restart, {STORAGE}'s ledger is missing {lost[0]!r}",
            [STORAGE],
            hint,
            "not-durable",
        )
    return Finding(
        f"{STORAGE} removed or changed the line {lost[0]!r}",
        [STORAGE],
        "Only append lines",
        "rewritten",
    )


fencing = Rule("Fencing", "The tokens in the ledger never decrease.")


@fencing.on_change("lines")
def _stale_write(past: Past, step: Step) -> Finding | None:
    for (newer, first), (older, second) in pairwise(
        step.after["lines"] if step.node == STORAGE else ()
    ):
        if older < newer:
            text = (
                f"{STORAGE} accepts {second!r} under token {older}, after {first!r} under token "
                f"{newer}"
            )
            if [newer, first] in (past.boots(STORAGE)[-1].after["lines"] or ()):
                hint = (
                    f"{STORAGE} restarted in between. Does it still know the highest token that "
                    "it has accepted?"
                )
                return Finding(text, [STORAGE], hint, "after-restart")
            hint = (
                "A worker may be paused, or its Write delayed. Reject any token lower than one "
                "already accepted"
            )
            return Finding(text, [STORAGE], hint, "stale-token")
    return None


progress = Rule(
    "Progress",
    f"While jobs are pending in a stable period, one of them finishes every {PATIENCE:g} s.",
    "liveness",
)


@progress.on_stable(PATIENCE)
def _no_job_finishes(past: Past) -> Finding | None:
    since = past.now - PATIENCE + 1e-9
    if past.stable_for < PATIENCE - 1e-9 or not past.connected(*{SERVER: 0, STORAGE: 0, **past.up}):
        return None
    if any(call.reply and (call.ended or 0.0) > since for call in past.calls):
        return None
    for call in past.calls:
        if call.ended is None and past.up.get(call.node, past.now) <= call.time <= since:
            diagnosis, hint = stalled(past, call, since)
            text = (
                f"{call.node} has had the job {call.request['text']!r} since {call.time:.3f} s, "
                "and no job has "
            )
            return Finding(
                f"{text}finished in {PATIENCE:g} s without a fault", [call.node], hint, diagnosis
            )
    return None


@progress.on_request("Job")
@progress.on_reply("Job")
def _restarts_the_count(past: Past, call: Call) -> None:
    past.after(PATIENCE, partial(_no_job_finishes, past))
