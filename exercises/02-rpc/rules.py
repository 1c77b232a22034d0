"""The guarantees of a store and its clients under message loss, duplication, delay and crashes (Birrell and Nelson,
"Implementing Remote Procedure Calls", TOCS 1984, section 3; Lee et al., "Implementing Linearizability at Large Scale
and Low Latency", SOSP 2015, sections 3 and 4)."""

from __future__ import annotations

from collections import defaultdict, deque

from labkit.authoring import Envelope, Finding, Past, Rule, disk_limit, key_value, requests_answered

from .diagnose import SERVER, why_unanswered, why_wrong

PROGRESS = 5.0  # seconds of a stable period within which a request is answered
DISK = 1_000  # bytes; the reference answer needs about 250
IDLE, PER_REQUEST = 10, 50  # messages per second; a client that retries every 0.2 s sends 5 per request

linearizability = key_value.linearizability(why_wrong)
progress = requests_answered(
    PROGRESS, able=lambda past, call: past.connected(call.node, SERVER), explain=why_unanswered
)
bounded_state = disk_limit(
    DISK,
    statement=f"With four short values and at most four pending requests, a disk holds at most {DISK:,} bytes.",
    hint="Does it keep something for every request? `done` tells the server which requests it may forget",
)
message_rate = Rule(
    "Message rate",
    f"In any second, a client sends at most {IDLE} messages, plus {PER_REQUEST} for each request that it handles.",
    "cost",
    memory=lambda: defaultdict(deque),
)


@message_rate.on_send()
def _too_many(past: Past, message: Envelope) -> Finding | None:
    client, since = message.sender, past.now - 1.0
    times = past.memory[client]
    times.append(past.now)
    while times[0] < since:
        times.popleft()
    if client == SERVER or len(times) <= IDLE:
        return None
    requests = sum(call.node == client and (call.ended is None or call.ended >= since) for call in past.calls)
    if len(times) <= IDLE + PER_REQUEST * requests:
        return None
    text = f"{client} sent {len(times)} messages within a second"
    if not requests:
        return Finding(f"{text}, with no request pending", [client], "Stop retrying once the reply has arrived", "idle")
    hint = "Does it wait for a whole round trip before it retries, and stop once the reply has arrived?"
    return Finding(f"{text}, for {requests} request{'s' * (requests > 1)}", [client], hint, "too-frequent")
