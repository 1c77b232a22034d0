"""Properties of the lab's file system. Each targets a common misconception."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator
from itertools import filterfalse
from typing import Any

from labkit import Event, Trace
from labkit.check import Violation, events, is_scheduled, read_once, show

MASTER = "master"
COPIES = 3
CHECKSUM = "Disks may spoil what is on them. Store a checksum with each chunk, and compare it after a restart"
HEALED = 1.5  # seconds after which lost copies have been replaced
PATIENCE = 1.0  # seconds that customers wait
NOTICED = 0.3  # seconds, at the end of a run, in which there need be no answer yet


def servers_of(answer: Any, ids: Collection[str]) -> list[str]:
    """The servers that an answer of the master names; none, if it isn't what it should be."""
    servers = getattr(answer, "servers", None)
    return [server for server in servers if server in ids] if isinstance(servers, list) else []


class Disks:
    """What is where, followed event by event."""

    def __init__(self, trace: Trace):
        self.servers = [node for node in trace.nodes if node != MASTER]
        self.chunks: dict[str, dict[str, str]] = {server: {} for server in self.servers}
        self.had: dict[tuple[str, str], set[str]] = {}  # a chunk and its text: the servers that have had it
        self.sent: set[tuple[str, str]] = set()  # chunks and texts that customers have sent
        self.up: set[str] = set()
        self.asked: dict[tuple[Any, Any], Event] = {}
        self.stored: dict[str, str] = {}  # chunk: its text, once customers were told that it is stored
        self.place: dict[tuple[str, int], str] = {}  # file and piece: the chunk that the master named last for storing
        self.leaving: set[str] = set()  # files that somebody has asked to be removed
        self.disturbed = 0.0  # when a machine was last lost or came back

    def apply(self, event: Event) -> Event | None:
        """Go on to just after an event. Returns the request, if it is an answer to a customer."""
        node = str(event.node)
        if event.kind in ("start", "crash"):
            (self.up.add if event.kind == "start" else self.up.discard)(node)
            self.disturbed = event.time
        elif event.kind == "state" and node in self.chunks and "chunks" in event.data:
            before, self.chunks[node] = self.chunks[node], event.data["chunks"]
            for item in filterfalse(before.items().__contains__, self.chunks[node].items()):
                self.had.setdefault(item, set()).add(node)
        elif event.kind == "invoke":
            self.asked[event.node, event.id] = event
            if event.data["$"] == "Store":
                self.sent.add((str(event.data["chunk"]), event.data["text"]))
            elif event.data["$"] == "Remove":
                self.leaving.add(event.data["file"])
        elif event.kind in ("ok", "info"):
            request = self.asked[event.node, event.id]
            if event.kind == "ok":
                self.answered(request.data, event.data)
            return request
        return None

    def answered(self, request: dict[str, Any], answer: dict[str, Any]) -> None:
        if request["$"] == "Place":
            self.place[request["file"], request["piece"]] = str(answer.get("chunk"))
        elif request["$"] == "Store":
            self.stored[str(request["chunk"])] = request["text"]
        elif request["$"] == "Remove":
            self.place = {place: chunk for place, chunk in self.place.items() if place[0] != request["file"]}

    def needed(self) -> dict[str, tuple[str, int]]:
        """The chunks that are stored, and that customers still need; and what they are."""
        return {chunk: place for place, chunk in self.place.items() if chunk in self.stored}

    def having(self, chunk: str) -> list[str]:
        """The running servers that have a chunk as it was stored."""
        return [server for server in self.servers if server in self.up
                and self.chunks[server].get(chunk) == self.stored.get(chunk)]  # fmt: skip


def followed(trace: Trace) -> Iterator[tuple[Event, Event | None, Disks]]:
    """Each event, the request that it answers, and the disks just after it."""
    disks = Disks(trace)
    for event in events(trace, "start", "crash", "state", "invoke", "ok", "info"):
        yield event, disks.apply(event), disks


def named(place: tuple[str, int]) -> str:
    return f"piece {place[1]} of “{place[0]}”"


def listed(names: Collection[str]) -> str:
    """Names, as "n1, n2 and n3"."""
    *others, last = sorted(names)
    return f"{', '.join(others)} and {last}" if others else last


@read_once
def shows_its_chunks(trace: Trace) -> Violation | None:
    """A chunk server shows what it has."""
    for event in events(trace, "state"):
        if event.node == MASTER or "chunks" not in event.data:
            continue
        chunks = event.data["chunks"]
        if not isinstance(chunks, dict) or any(not isinstance(text, str) for text in chunks.values()):
            what = f"{event.node}'s attribute chunks is {show(chunks)}"
            hint = "It is a dict: the number of a chunk, and its text"
            return Violation.at(event, "Servers show their chunks", what, event.node, hint=hint)
    return None


def reads_what_was_stored(trace: Trace) -> Violation | None:
    """Nobody reads anything else than what was stored."""
    for event, request, disks in followed(trace):
        if request is None or event.kind != "ok" or request.data["$"] != "Fetch":
            continue
        chunk, text = str(request.data["chunk"]), event.data.get("text")
        if chunk in disks.stored and text != disks.stored[chunk]:
            what = f"{event.node} had stored {show(disks.stored[chunk])}, and now reads {show(text)} from {event.peer}"
            hint = CHECKSUM
            if (chunk, text) in disks.sent:
                hint = f"Two texts have the number {chunk}. Does the master remember which numbers it has given out?"
            return Violation.at(event, "You read what you stored", what, event.peer, hint=hint)
    return None


def stored_three_times(trace: Trace) -> Violation | None:
    """Whoever says Stored speaks for three servers."""
    for event, request, disks in followed(trace):
        if request is None or event.kind != "ok" or request.data["$"] != "Store" or shows_its_chunks(trace):
            continue
        chunk, text = str(request.data["chunk"]), request.data["text"]
        having = sorted(disks.had.get((chunk, text), ()))
        wanted = min(COPIES, len(disks.up & set(disks.servers)))
        if len(having) >= wanted:
            continue
        who = f"only {listed(having)} {'have' if len(having) > 1 else 'has'}" if having else "nobody has"
        asked = len(request.data["others"]) + 1
        hint = "Answer once the next server has answered: then all those behind it have the data, too"
        if asked < wanted:
            hint = f"The master named {asked} server{'s' if asked > 1 else ''} for it. Three is what customers pay for"
        what = f"{event.peer} said that chunk {chunk} is stored, and {who} it"
        return Violation.at(event, "Three copies", what, event.peer, hint=hint)
    return None


def clients_make_progress(trace: Trace) -> Violation | None:
    """No customer tries for longer than a second to store or to read something, or to have it removed."""
    if is_scheduled(trace):
        return None
    since: dict[Any, float] = {}
    master_back = 0.0
    for event, request, disks in followed(trace):
        if event.node == MASTER and event.kind in ("start", "crash"):
            master_back = event.time
        if event.kind == "invoke":
            since.setdefault(event.node, event.time)
        if request is None:
            continue
        name, user = request.data["$"], event.node
        if event.kind == "ok" and name in ("Store", "Fetch", "Remove"):
            since.pop(user, None)
        elif event.time - max(since.get(user, event.time), master_back) > PATIENCE and MASTER in disks.up:
            return _waits(event, request.data, since[user], disks)
    return None


def _waits(event: Event, request: dict[str, Any], since: float, disks: Disks) -> Violation:
    user, long = str(event.node), f"for {event.time - since:.1f} s"
    name, hint = request["$"], ""
    if name in ("Find", "Fetch"):
        chunk = str(request["chunk"]) if name == "Fetch" else disks.place.get((request["file"], request["piece"]), "")
        having = disks.having(chunk)
        where = f"{listed(having)} {'have' if len(having) > 1 else 'has'} it" if having else "nobody has it"
        thing = "something" if name == "Fetch" else named((request["file"], request["piece"]))
        what = f"{user} has tried {long} to read {thing}, and {where}"
        hint = "Name only servers that live and have the chunk"
        if not having and (had := disks.had.get((chunk, disks.stored.get(chunk, "")))):
            hint = f"{listed(had)} had it. Did they forget it in a restart, or did the master tell them to drop it?"
    elif name == "Remove":
        what = f"{user} has asked {long} to remove “{request['file']}”, and nobody answers"
    else:
        alive = disks.up - {MASTER}
        there = "and all servers have crashed"
        if alive:
            there = f"though {listed(alive)} {'are' if len(alive) > 1 else 'is'} there"
        what = f"{user} has tried {long} to store something, {there}"
        hint = "Does the master name servers that are down? And does every server in the chain answer?"
    return Violation.at(event, "Customers get on", what, event.peer, hint=hint)


def _settled(trace: Trace) -> Iterator[tuple[Event, Disks]]:
    """The moments at which all should be well: some time after a machine was lost or came back, before the next one,
    and at the end."""
    disks, stable_from = Disks(trace), False
    last: Event | None = None
    for event in events(trace, "start", "crash", "state", "invoke", "ok", "info"):
        if event.kind in ("start", "crash") and stable_from and last is not None:
            yield last, disks
        disks.apply(event)
        stable_from, last = event.time - disks.disturbed > HEALED, event
    if stable_from and last is not None:
        yield last, disks


def grows_back(trace: Trace) -> Violation | None:
    """A second and a half after a loss, everything that customers need has three copies again."""
    if is_scheduled(trace) or shows_its_chunks(trace):
        return None
    for event, disks in _settled(trace):
        running = disks.up & set(disks.servers)
        for chunk, place in disks.needed().items():
            having = disks.having(chunk)
            if len(having) >= min(COPIES, len(running)) or place[0] in disks.leaving:
                continue
            where = f"is only on {listed(having)}" if having else "is gone"
            what = f"{event.time - disks.disturbed:.1f} s after the last trouble, {named(place)} {where}"
            hint = "Who notices that a copy is lost? The next server may go at any moment"
            texts = {server: disks.chunks[server][chunk] for server in sorted(running) if chunk in disks.chunks[server]}
            if corrupted := [server for server, text in texts.items() if (chunk, text) not in disks.sent]:
                what, hint = f"{what}. {corrupted[0]} keeps a spoilt copy", CHECKSUM
            elif having and len(running) > len(having):
                hint += f". {min(running - set(having))} could take one"
            return Violation.at(event, "Lost copies grow back", what, *having, hint=hint)
    return None


def no_rubbish(trace: Trace) -> Violation | None:
    """After the same time, no server has what nobody needs."""
    if is_scheduled(trace) or shows_its_chunks(trace):
        return None
    for event, disks in _settled(trace):
        needed, young = disks.needed(), _young(trace, event)
        for server in sorted(disks.up & set(disks.servers)):
            for chunk in disks.chunks[server]:
                if chunk in young:
                    continue
                having = [other for other in disks.servers if other in disks.up and chunk in disks.chunks[other]]
                if chunk in needed and len(having) > COPIES:
                    what = f"{named(needed[chunk])} is on {len(having)} servers: {listed(having)}"
                    hint = "When a server comes back, its chunks have been copied to others. One of them is too many"
                    return Violation.at(event, "No disk is full of rubbish", what, *having, hint=hint)
                if chunk not in needed:
                    what = f"{server} still has chunk {chunk}, and nobody needs it any more"
                    hint = "Files are removed, also while a server is away. And a piece that could not be stored is "
                    return Violation.at(event, "No disk is full of rubbish", what, server, hint=hint + "placed anew")
    return None


def _young(trace: Trace, now: Event) -> set[str]:
    """Chunks that were placed, or whose file was removed, less than a second ago."""
    places: dict[tuple[str, int], str] = {}
    found: set[str] = set()
    asked: dict[tuple[Any, Any], dict[str, Any]] = {}
    for event in events(trace, "invoke", "ok"):
        if event.seq > now.seq:
            break
        if event.kind == "invoke":
            asked[event.node, event.id] = event.data
            if event.data["$"] == "Store" and event.time > now.time - PATIENCE:
                found.add(str(event.data["chunk"]))
            continue
        request = asked[event.node, event.id]
        if request["$"] == "Place":
            place = request["file"], request["piece"]
            if event.time > now.time - PATIENCE:
                found |= {str(event.data.get("chunk")), places.get(place, "")}
            places[place] = str(event.data.get("chunk"))
        elif request["$"] == "Remove" and event.time > now.time - PATIENCE:
            found |= {chunk for place, chunk in places.items() if place[0] == request["file"]}
    return found


def sent_along_the_chain(trace: Trace) -> Violation | None:
    """Each machine sends the data of a chunk once, and the master never."""
    sent: dict[tuple[Any, str], Event] = {}
    texts: dict[str, str] = {}
    heard: dict[Any, Any] = {}  # node: whose message it got last
    for event in events(trace, "invoke", "send", "deliver"):
        if event.kind == "deliver":
            heard[event.node] = event.peer
            continue
        if event.kind == "invoke":
            if event.data["$"] == "Store":
                texts[event.data["text"]] = str(event.data["chunk"])
            continue
        chunk = next((texts[value] for value in event.data.values() if isinstance(value, str) and value in texts), None)
        if chunk is None or event.data["$"] == "Text" or event.node not in trace.nodes:
            continue
        if MASTER in (event.node, event.peer):
            what = f"the text of chunk {chunk} goes through the master"
            hint = "It should only know where things are. If all data went through it, it would be the bottleneck"
            return Violation.at(event, "Data goes along the chain", what, event.node, hint=hint)
        if (event.node, chunk) in sent:
            first = sent[event.node, chunk].peer
            what = f"{event.node} sends the text of chunk {chunk} to {first}, and then to {event.peer}"
            hint = f"Let {first} pass it on: then every machine sends it once, and all of them at the same time"
            if heard.get(event.node) == MASTER:
                hint = "The master has it copied while it's still being stored. Let it wait before it counts the copies"
            return Violation.at(event, "Data goes along the chain", what, event.node, hint=hint)
        sent[event.node, chunk] = event
    return None


def shared_out(trace: Trace) -> Violation | None:
    """No server has much more to do than another."""
    disks = Disks(trace)
    got: Counter[str] = Counter()
    for event in events(trace, "state"):
        if event.node in disks.chunks and "chunks" in event.data:
            got[event.node] += len(set(event.data["chunks"]) - set(disks.chunks[event.node]))
            disks.apply(event)
    full, empty = max(disks.servers, key=lambda id: got[id]), min(disks.servers, key=lambda id: got[id])
    if got[full] <= 2 * got[empty] + 3:
        return None
    what = f"{full} got {got[full]} chunks to keep, and {empty} got {got[empty]}"
    return Violation.at_end(trace, "Work is shared out", what, full, empty, hint="Prefer the servers that have least")


def time_to_heal(trace: Trace) -> float:
    """Seconds from the loss of a server until everything that it had has three copies again."""
    lost, healed = math.inf, math.inf
    for event, _, disks in followed(trace):
        if event.kind == "crash":
            lost = event.time
            open_ = {chunk for chunk in disks.needed() if len(disks.having(chunk)) < COPIES}
        elif event.kind == "state" and event.time > lost:
            open_ = {chunk for chunk in open_ & set(disks.needed()) if len(disks.having(chunk)) < COPIES}
            if not open_ and healed == math.inf:
                healed = event.time
    return healed - lost if healed < math.inf else 0.0
