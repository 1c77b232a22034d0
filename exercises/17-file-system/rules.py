"""The rules of the file system lab.

They follow the clients' requests, and read `chunks` at the chunk servers. A final audit, in which
clients read from each server while the master is down, verifies that attribute.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import Any, Literal

from labkit import Trace
from labkit.authoring import (
    Call,
    Envelope,
    Finding,
    Past,
    Rule,
    disk_limit,
    encoded_size,
    id_list,
    traffic_limit,
)

MASTER = "master"
AUDITOR = "auditor"
COPIES = 3
# seconds of a stable period after which lost copies are replaced and garbage is deleted
HEALED = 1.5
PATIENCE = 1.5  # seconds of a stable period in which a client must be served
GRACE = 1.0  # seconds after its boot in which the master need not know of a server
# bytes per second through the master; the reference answer needs a sixth of it
MASTER_RATE = 30_000
# bytes on the master's disk
MASTER_DISK = 1_000
PER_REQUEST = 100
SUCCESS = {"Store": "Stored", "Fetch": "Text", "Remove": "Removed"}
CHECKSUM = "Its disk was corrupted. Store a checksum with each chunk, and verify it after a restart"
REUSED = (
    "The master gave two pieces the same chunk number. Does it remember every number that it has "
    "used?"
)
METADATA = "The master should store only the chunk locations. Does their data pass through it?"


def is_server(node: str) -> bool:
    return node != MASTER


def running(past: Past) -> list[str]:
    return [node for node in past.nodes if node in past.up and is_server(node)]


def shown(past: Past, server: str) -> dict[str, Any]:
    return chunks if isinstance(chunks := past.state[server]["chunks"], dict) else {}


def corrupted(past: Past, since: float = 0.0) -> set[str | None]:
    return {event.node for event in past.faults if event.kind == "damage" and event.time >= since}


def succeeded(call: Call) -> bool:
    return call.reply is not None and call.reply["$"] == SUCCESS.get(call.kind)


@dataclass
class Piece:
    """A piece whose storage was acknowledged at `stored`.

    At the time `since`, it had to have `copies` copies.
    """

    name: str
    chunk: str
    text: str
    stored: float
    since: float
    copies: int

    def holders(self, past: Past) -> list[str]:
        return [
            server for server in running(past) if shown(past, server).get(self.chunk) == self.text
        ]

    def owed(self, past: Past, available: list[str]) -> int:
        """The copies that the available servers must still have, if every fault has destroyed one."""
        used = {
            node
            for node in past.nodes
            if node in past.up or past.crashed.get(node, -1.0) >= self.since
        }
        return self.copies - len(used - {MASTER, *available} | corrupted(past, self.since))


class Ledger:
    """What the clients have been told."""

    def __init__(self) -> None:
        self.pieces: dict[tuple[str, int], Piece] = {}  # those that are stored and still needed
        self.placed: dict[tuple[str, int], str] = {}  # the chunk that the master assigned last
        self.obsolete: dict[str, float] = {}  # chunk: since when no client needs it
        self.lookup: dict[str, Call] = {}  # client: its last Place or Find
        # client: what it is trying to do, and since when
        self.began: dict[str, tuple[Any, float]] = {}

    def piece(self, call: Call) -> Piece | None:
        """The piece that a Find, Store or Fetch is about."""
        if lookup := self.lookup.get(call.client):
            return self.pieces.get((lookup.request["file"], lookup.request["piece"]))
        return next(
            (piece for piece in self.pieces.values() if piece.chunk == str(call.request["chunk"])),
            None,
        )

    def asked(self, past: Past, call: Call) -> None:
        if call.kind == "Remove":
            self.pieces = {
                place: piece
                for place, piece in self.pieces.items()
                if place[0] != call.request["file"]
            }
        else:
            self.lookup[call.client] = call
        if self.began.get(call.client, (None,))[0] != call.request:
            self.began[call.client] = call.request, past.now

    def answered(self, past: Past, call: Call) -> None:
        if call.kind == "Place" and call.reply and call.reply["$"] == "Chunk":
            place = (call.request["file"], call.request["piece"])
            chunk = str(call.reply["chunk"])
            self.obsolete[self.placed.get(place, chunk)] = past.now
            self.placed[place] = chunk
            self.obsolete.pop(chunk, None)
        if not succeeded(call):
            return
        self.began.pop(call.client, None)
        if call.kind == "Remove":
            for place in [place for place in self.placed if place[0] == call.request["file"]]:
                self.obsolete[self.placed.pop(place)] = past.now
        elif call.kind == "Store":
            lookup = self.lookup[call.client]
            known = sum(
                past.up[server] <= max(0.0, lookup.time - GRACE) for server in running(past)
            )
            place = (lookup.request["file"], lookup.request["piece"])
            copies = max(1, min(COPIES, known))
            name = f"piece {place[1]} of {place[0]!r}"
            chunk = str(call.request["chunk"])
            self.pieces[place] = Piece(
                name, chunk, call.request["text"], past.now, call.time, copies
            )

    def settled(self, past: Past) -> list[Piece]:
        """The pieces that have survived, and that the master has had time to repair."""
        servers = running(past)
        old = (
            piece
            for piece in self.pieces.values()
            if piece.stored <= past.now - HEALED and MASTER in past.up
        )
        return [piece for piece in old if piece.owed(past, servers) > 0]

    def heal(self, past: Past) -> None:
        for piece in self.settled(past):
            piece.since = past.now
            piece.copies = min(COPIES, len(running(past)))


def _rule(
    title: str, statement: str, kind: Literal["safety", "liveness", "cost"] = "safety"
) -> Rule:
    """A rule whose memory is an up-to-date `Ledger`."""
    rule = Rule(title, statement, kind, Ledger)
    rule.on_request("Place", "Find", "Remove")(lambda past, call: past.memory.asked(past, call))
    rule.on_reply("Place", *SUCCESS)(lambda past, call: past.memory.answered(past, call))
    rule.on_stable(HEALED)(lambda past: past.memory.heal(past))
    return rule


integrity = _rule("Integrity", "A read returns the text that was stored.")
replication = _rule(
    "Replication",
    f"An acknowledged piece is stored on {COPIES} servers, each of which can serve it.",
)
progress = _rule(
    "Progress", f"Once the network is stable, a client is served within {PATIENCE:g} s.", "liveness"
)
repair = _rule("Re-replication", f"Lost replicas are replaced within {HEALED:g} s.", "liveness")
garbage = _rule(
    "Garbage collection",
    f"Replicas that are no longer needed are deleted from disk within {HEALED:g} s.",
    "cost",
)


@integrity.on_reply("Fetch")
def _wrong_text(past: Past, call: Call) -> Finding | None:
    piece = past.memory.piece(call)
    if (
        piece is None
        or not call.reply
        or not succeeded(call)
        or (got := call.reply["text"]) == piece.text
    ):
        return None
    text = (
        f"{call.client} read {str(got)[:50]!r} from {call.node} as {piece.name}, which is "
        f"{piece.text[:50]!r}"
    )
    sent = [
        one.request["chunk"]
        for one in past.calls
        if one.kind == "Store" and one.request["text"] == got
    ]
    if call.request["chunk"] in sent and piece.chunk == str(call.request["chunk"]):
        return Finding(text, [call.node, MASTER], REUSED, "number-reused")
    if not sent and call.node in corrupted(past):
        return Finding(text, [call.node], CHECKSUM, "corrupt")
    return Finding(
        text,
        [call.node],
        "Is this the right chunk, and where did the server get its text?",
        "wrong-text",
    )


@replication.on_reply("Store")
def _acknowledged_early(past: Past, call: Call) -> Finding | None:
    if not succeeded(call):
        return None
    piece = past.memory.piece(call)
    chain = {call.node, *call.request["others"]}
    having = sorted(
        {
            *piece.holders(past),
            *(node for node in chain if past.crashed.get(node, -1.0) >= call.time),
        }
    )
    if len(having) >= piece.copies:
        return None
    text = (
        f"{call.node} acknowledged chunk {piece.chunk} while it was on "
        f"{id_list(having) or 'no server'}"
    )
    if len(chain) < piece.copies:
        hint = (
            f"The master named only {id_list(sorted(chain))}. "
            f"Does it know about all servers, and does it choose {COPIES}?"
        )
        return Finding(text, [call.node, MASTER], hint, "short-chain")
    return Finding(
        text,
        sorted(chain),
        "Does each server wait for the next one, and keep the chunk?",
        "not-stored",
    )


@replication.on_end
def _audit(past: Past) -> Finding | None:
    calls = [
        call for call in past.calls if call.client.startswith(AUDITOR) and call.ended is not None
    ]
    for piece in past.memory.pieces.values():
        asked = [
            call
            for call in calls
            if str(call.request["chunk"]) == piece.chunk and _was_up(past, call)
        ]
        having = [call.node for call in asked if succeeded(call)]
        if asked and len(having) < (owed := piece.owed(past, [call.node for call in asked])):
            text = (
                f"with the master down, {len(having)} of the servers returned {piece.name}, but "
                f"{owed} must have it"
            )
            hint = (
                "Does each server keep the text on its own disk, and serve it without another "
                "node's help?"
            )
            return Finding(text, [call.node for call in asked], hint, "audit")
    return None


def _was_up(past: Past, call: Call) -> bool:
    boot = max((step.time for step in past.boots(call.node) if step.time <= call.time), default=0.0)
    crashes = (
        event.time for event in past.faults if event.kind == "crash" and event.node == call.node
    )
    return not any(boot < time <= (call.ended or past.now) for time in crashes)


def _why_missing(past: Past, piece: Piece) -> tuple[str, str] | None:
    """The hint and the diagnosis for a piece that lacks copies, if the trace shows the cause."""
    stores = (call.request for call in past.calls if call.kind == "Store")
    if any(
        str(request["chunk"]) == piece.chunk and request["text"] != piece.text for request in stores
    ):
        return REUSED, "number-reused"
    for server in running(past):
        if shown(past, server).get(piece.chunk, piece.text) != piece.text and server in corrupted(
            past
        ):
            return f"{server} has the wrong text. {CHECKSUM}", "corrupt"
    if piece.holders(past):
        return None
    for step in reversed(past.steps(since=piece.stored)):
        if piece.chunk in (step.before["chunks"] or ()) and piece.chunk not in (
            step.after["chunks"] or ()
        ):
            if step.cause == "boot" and step.node not in corrupted(past, step.time):
                return (
                    f"{step.node} no longer had it after a restart. Is it read back from the disk?",
                    "not-durable",
                )
            if step.message is not None:
                return (
                    f"{step.node} deleted it on receiving {step.message.kind}. Why was that "
                    "message sent?",
                    "deleted",
                )
    return None


@progress.on_request("Place", "Find", "Remove")
def _still_trying(past: Past, call: Call) -> Finding | None:
    since = past.memory.began[call.client][1]
    servers = running(past)
    if (
        min(past.stable_for, past.now - since) <= PATIENCE
        or MASTER not in past.up
        or len(servers) < 2
    ):
        return None
    text = f"{call.client} has been trying since {since:.2f} s to "
    if call.kind != "Find":
        text += (
            f"{'remove' if call.kind == 'Remove' else 'store a piece of'} {call.request['file']!r}"
        )
        last = next(
            one for one in reversed(past.calls) if one.client == call.client and one is not call
        )
        if last.kind != "Store":
            return Finding(
                text,
                [MASTER],
                f"Does the master's reply to {last.kind} contain what a client needs?",
                "master",
            )
        if down := sorted({last.node, *last.request["others"]} - {*servers}):
            return Finding(
                text,
                [MASTER, *down],
                f"The master named {down[0]}, which is down",
                "names-dead-server",
            )
        return Finding(text, [last.node], "Does every server in the chain reply in time?", "chain")
    if (piece := past.memory.piece(call)) is None or piece.owed(past, servers) < 1:
        return None
    having = piece.holders(past)
    cause = _why_missing(past, piece) or (
        "Does the master name a server that has it, and does that server reply?",
        "read",
    )
    return Finding(
        f"{text}read {piece.name}, which is on {id_list(having) or 'no server'}",
        [MASTER, *having],
        *cause,
    )


@repair.on_stable(HEALED)
@repair.on_stable(HEALED + 1)
def _too_few(past: Past) -> Finding | None:
    for piece in past.memory.settled(past):
        if len(having := piece.holders(past)) < min(COPIES, len(running(past))):
            text = (
                f"after {past.stable_for:.1f} s without a fault, {piece.name} is on "
                f"{id_list(having) or 'no server'}"
            )
            question = "Who notices that a replica is missing, and who retries if copying fails?"
            return Finding(
                text, [MASTER, *having], *(_why_missing(past, piece) or (question, "too-few"))
            )
    return None


@garbage.on_stable(HEALED)
@garbage.on_stable(HEALED + 1)
def _too_many(past: Past) -> Finding | None:
    for piece in past.memory.settled(past):
        if len(having := piece.holders(past)) > COPIES:
            hint = (
                "What happens when a server returns after its chunks have been copied to other "
                "servers?"
            )
            return Finding(
                f"{piece.name} is on {len(having)} servers: {id_list(having)}",
                having,
                hint,
                "too-many",
            )
    for server in running(past) if MASTER in past.up else ():
        for chunk in shown(past, server):
            if (since := past.memory.obsolete.get(chunk, past.now)) <= past.now - HEALED:
                text = (
                    f"{server} still has chunk {chunk}, which has not been needed since "
                    f"{since:.2f} s"
                )
                hint = (
                    "A file may be removed, or a piece reassigned, while a server is down. Who "
                    "tells the server?"
                )
                return Finding(text, [server], hint, "obsolete")
        needed = encoded_size(shown(past, server))
        damaged = sum(
            encoded_size(one.data)
            for one in past.faults
            if one.kind == "damage" and one.node == server
        )
        # checksums, an index, tombstones
        overhead = 500 + 100 * len(shown(past, server)) + 5 * len(past.calls)
        if (size := past.disk_size(server)) > 1.5 * needed + damaged + overhead:
            text = (
                f"{server}'s disk holds {size:,} bytes, although its chunks total only {needed:,}"
            )
            return Finding(
                text, [server], "Is a deleted chunk also removed from the disk?", "left-on-disk"
            )
    return None


master_disk = disk_limit(
    lambda past: MASTER_DISK + PER_REQUEST * len(past.calls),
    MASTER.__eq__,
    hint=METADATA,
    statement=(
        f"The master's disk holds at most {MASTER_DISK:,} bytes, plus {PER_REQUEST} per client "
        "request."
    ),
)
master_traffic = traffic_limit(
    lambda past: round(MASTER_RATE * (past.now + 0.5)),
    MASTER.__eq__,
    hint=METADATA,
    statement=(
        f"On average, the master sends and receives at most {MASTER_RATE:,} bytes per second."
    ),
)

pipelining = Rule(
    "Pipelining", "Without faults, a server sends each piece to one other server.", "cost", Counter
)
balance = Rule(
    "Balanced placement", "No server gets much more than twice as many chunks as another.", "cost"
)


@pipelining.on_request("Store")
def _allow(past: Past, call: Call) -> None:
    for server in (call.node, *call.request["others"]):
        past.memory[server] += 1.4 * len(call.request["text"]) + 200


@pipelining.on_send()
def _sent_twice(past: Past, message: Envelope) -> Finding | None:
    server = message.sender
    if is_server(server) and is_server(message.receiver) and message.receiver in past.nodes:
        past.memory[server, "sent"] += message.size
        if (sent := past.memory[server, "sent"]) > past.memory[server] + 2_000 * past.now:
            text = (
                f"{server} has sent other servers {sent:,} bytes, far more than the pieces that "
                "it stores"
            )
            return Finding(
                text,
                [server],
                "Does it send a piece to several servers, or more than once?",
                "sent-twice",
            )
    return None


@balance.on_end
def _unbalanced(past: Past) -> Finding | None:
    stores = [call for call in past.calls if call.kind == "Store"]
    got = Counter(server for call in stores for server in (call.node, *call.request["others"]))
    empty, *_, full = sorted(filter(is_server, past.nodes), key=got.__getitem__)
    if got[full] <= 2 * got[empty] + 3:
        return None
    text = f"{full} was given {got[full]} chunks, and {empty} {got[empty]}"
    return Finding(
        text, [full, empty], "Prefer the servers that have the fewest chunks", "unbalanced"
    )


def time_to_heal(trace: Trace) -> float:
    """The seconds from the first crash until each chunk of that server is fully replicated again,
    or removed.
    """
    past = Past.of(trace)
    crash = next(event for event in past.faults if event.kind == "crash")
    acknowledged = (
        call
        for call in past.calls
        if call.kind == "Store" and call.reply and call.time < crash.time
    )
    texts = {str(call.request["chunk"]): call.request["text"] for call in acknowledged}
    lacking = texts.keys() & shown(past, str(crash.node)).keys()
    held: dict[str, Any] = {}
    for step in past.steps():
        if "chunks" in step.changed and step.node not in (crash.node, MASTER):
            held[step.node] = step.after["chunks"]
        if step.time > crash.time:
            copies = {
                chunk: sum(chunks.get(chunk) == texts[chunk] for chunks in held.values())
                for chunk in lacking
            }
            lacking = {chunk for chunk in lacking if 0 < copies[chunk] < COPIES}
            if not lacking:
                return step.time - crash.time
    return past.now - crash.time
