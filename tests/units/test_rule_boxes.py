"""Searches for those guarantees of the boxes "Rules: ..." that no unit's own code can show.

Each search follows its box and returns the violations that it finds. `without` names a rule to
leave out, which shows that the search can fail.
"""

from itertools import combinations, combinations_with_replacement, permutations, product
from random import Random

import pytest

from labkit.protocols.mutual_exclusion import Bakery
from labkit.protocols.vector_clocks import before
from labkit.shared_memory import Array, Register, always, search

SEEDS = range(200)
STEPS = 80
NODES = range(3)


def quorums(messages, size):
    """The distinct selections of this many messages."""
    return sorted(set(combinations(messages, size)))


def ben_or(without):
    """Try every round of three to seven nodes. To the others, a crashed node is a slow one."""
    none = 0
    for n in range(3, 8):
        for f, preferences in product(
            range(1, (n + 1) // 2), combinations_with_replacement((1, 2), n)
        ):
            majority = n // 2 if without == "a majority" else n // 2 + 1
            votes_to_decide = f if without == "more than f" else f + 1
            choices = [
                {
                    next(
                        (value for value in (1, 2) if (own, *heard).count(value) >= majority), none
                    )
                    for heard in quorums(preferences[:me] + preferences[me + 1 :], n - f - 1)
                }
                for me, own in enumerate(preferences)
            ]
            for candidates in {tuple(sorted(chosen)) for chosen in product(*choices)}:
                views = quorums(candidates, n - f)
                named = set(candidates) - {none}
                decides = [len(view) - view.count(none) >= votes_to_decide for view in views]
                tosses = [not any(view) for view in views]
                # With a single candidate, the coins have a chance to make the next round unanimous.
                if len(named) > 1:
                    yield "two candidates"
                # A decision makes the next round unanimous, so one more round is enough.
                if any(decides) and any(tosses):
                    yield "a coin after a decision"
                if len(set(preferences)) == 1 and not (all(decides) and named == {preferences[0]}):
                    yield "a unanimous round does not decide its value"


def run_transactions(programs, schedule, without):
    """Return each transaction's reads and the rows, or None if a step has to wait."""
    rows = {"x": None, "y": None}  # row -> its last writer
    locks = set()  # of (holder, row, is exclusive)
    undo = [{} for _ in programs]
    reads = [[] for _ in programs]
    remaining = [iter(program) for program in programs]
    for me in schedule:
        action, row = next(remaining[me])
        if action == "abort":
            rows |= undo[me]
        if action in ("commit", "abort"):
            locks = {lock for lock in locks if lock[0] != me}
            continue
        exclusive = action == "write" and without != "exclusive mode"
        if (1 - me, row, True) in locks or (exclusive and (1 - me, row, False) in locks):
            return None
        if without != f"holding {action} locks":
            locks.add((me, row, exclusive))
        if action == "read":
            reads[me].append(rows[row])
        else:
            undo[me].setdefault(row, rows[row])
            rows[row] = me
    return reads, rows


def two_phase_locking(without):
    """Try every schedule of two transactions of two accesses each, of which one may abort."""
    bodies = list(product(product(("read", "write"), "xy"), repeat=2))
    schedules = sorted(set(permutations((0, 0, 0, 1, 1, 1))))
    for first, second, end in product(bodies, bodies, ("commit", "abort")):
        programs = [(*first, ("commit", None)), (*second, (end, None))]
        serial = [run_transactions(programs, schedules[i], None) for i in (0, -1)]
        for schedule in schedules:
            result = run_transactions(programs, schedule, without)
            if result is None:
                continue
            if end == "abort" and 1 in result[0][0]:
                yield "a read of an undone write"
            if result not in serial:
                yield "not serializable"


def version_vector(updates, without):
    vector = dict.fromkeys(NODES, 0)
    for author, number, _ in sorted(updates):
        if number == vector[author] + 1 or without == "stopping at a gap":
            vector[author] = number
    return vector


def anti_entropy(without):
    """Update, lose, repeat and reorder messages, and restart. Then lose one replica, and heal."""

    def reply(updates, vector, me):
        missing = [update for update in updates if update[1] > vector[update[0]]]
        return sorted(u for u in missing if without != "whoever made it" or u[0] == me)

    for seed in SEEDS:
        rng = Random(seed)
        stores = [set() for _ in NODES]  # of (author, number, content)
        disks = [set() for _ in NODES]
        sent = []  # Each can arrive at any time, any number of times, or never.
        for step in range(STEPS):
            me, peer = rng.sample(NODES, 2)
            action = rng.choice(["update", "restart", "round", "round", *["deliver"] * 4])
            if action == "update":
                update = (me, len(disks[me]) + 1, step)
                stores[me].add(update)
                disks[me].add(update)
            elif action == "restart":
                if without == "the disk":
                    disks[me].clear()
                stores[me] = set(disks[me])
            elif action == "round":
                updates = reply(stores[peer], version_vector(stores[me], without), peer)
                sent += [(me, update) for update in updates]
            elif sent:
                receiver, update = rng.choice(sent)
                stores[receiver].add(update)
        for me, peer in permutations(NODES[:2]):
            stores[me].update(reply(stores[peer], version_vector(stores[me], without), peer))
        if stores[0] != stores[1]:
            yield "an update does not arrive"


def dynamo(without):
    """Two phones add to a cart through any servers that they reach. Then the servers compare."""

    def newest(versions):
        kept = [old for old in versions if not any(before(old[0], new[0]) for new in versions)]
        distinct = [version for i, version in enumerate(kept) if version not in kept[:i]]
        return distinct[:1] if without == "concurrent versions" else distinct

    for seed in SEEDS:
        rng = Random(seed)
        servers = [[] for _ in NODES]  # of (vector clock, cart)
        last_writes = [({}, set()), ({}, set())]
        items = range(6)
        for item in items:
            phone = rng.randrange(2)
            replied = rng.sample(NODES, rng.randint(1, 2))
            versions = newest([version for server in replied for version in servers[server]])
            for server in replied:
                servers[server] = newest(servers[server] + versions)
            # A sloppy read can miss the phone's own last write, whose count must not be used again.
            if without != "its own writes":
                versions.append(last_writes[phone])
            clock = {p: max((seen.get(p, 0) for seen, _ in versions), default=0) for p in range(2)}
            clock[phone] += 1
            last_writes[phone] = (clock, {item}.union(*(cart for _, cart in versions)))
            for server in rng.sample(NODES, rng.randint(1, 2)):
                servers[server] = newest([*servers[server], last_writes[phone]])
        if without != "the background exchange":
            for me, peer in permutations(NODES, 2):
                servers[me] = newest(servers[me] + servers[peer])
        if any(version not in other for own, other in permutations(servers, 2) for version in own):
            yield "the replicas differ"
        if set().union(*(cart for _, cart in servers[0])) != set(items):
            yield "an addition is lost"


def shard_moves(without):
    """Move a shard to and fro while a client retries writes. Then let every copy get through."""
    for seed in SEEDS:
        rng = Random(seed)
        served = {0: ()}  # owner -> its writes, which are also its table of duplicates
        last_move = [0 for _ in NODES]
        copies = {}  # (sender, receiver, number) -> writes
        sent = []  # Each can arrive at any time, any number of times, or never.
        acknowledged = 0

        def receive(move, writes, served=served, last_move=last_move):
            _, receiver, number = move
            if number > last_move[receiver] or without == "a higher number":
                last_move[receiver] = number
                served[receiver] = writes

        for _ in range(STEPS):
            me, peer = rng.sample(NODES, 2)
            action = rng.choice(["write", "hand over", "repeat", "deliver", "deliver"])
            if action == "write" and me in served:
                if acknowledged not in served[me]:
                    served[me] += (acknowledged,)
                acknowledged += rng.randrange(2)  # The reply may be lost.
            elif action == "hand over" and me in served:
                last_move[me] += 1
                copies[me, peer, last_move[me]] = served[me]
                if without != "stopping first":
                    del served[me]
            elif action == "repeat":
                sent += copies.items()
            elif action == "deliver" and sent:
                move, writes = rng.choice(sent)
                if writes is not None:
                    receive(move, writes)
                    sent.append((move, None))  # the acknowledgement
                elif without == "numbered acknowledgements":
                    copies = {
                        other: copy for other, copy in copies.items() if other[:2] != move[:2]
                    }
                else:
                    copies.pop(move, None)
            if len(served) > 1:
                yield "two owners"
        for move, writes in copies.items():
            receive(move, writes)
        if [writes[:acknowledged] for writes in served.values()] != [tuple(range(acknowledged))]:
            yield "a write is lost"


class WatchedBakery(Bakery):
    """The library's lock for two, which notes if it enters ahead of an earlier number."""

    exits = Array(Register(0))
    overtaken = Register(False)

    async def acquire(self):
        other = 1 - self.me
        exits = await self.exits[other].read()
        has_number = await self.number[other].read() != 0
        await super().acquire()
        if (
            has_number
            and await self.number[other].read()
            and await self.exits[other].read() == exits
        ):
            await self.overtaken.write(True)

    async def release(self):
        await super().release()
        await self.exits[self.me].write(await self.exits[self.me].read() + 1)


class SameNumber(WatchedBakery):
    async def draw(self):
        await self.number[self.me].write(1)


def bakery(without):
    """Try every schedule of two processes that enter twice each."""
    in_order = always("Order", lambda state: "overtaken" if state.memory["overtaken"] else None)
    lock = SameNumber if without == "a higher number" else WatchedBakery
    if not search(lock, 2, rounds=2, properties=[in_order]):
        yield "a later process enters first"


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "box", [ben_or, two_phase_locking, anti_entropy, dynamo, shard_moves, bakery]
)
def test_the_rules_of_a_box_give_its_guarantees(box):
    assert set(box(without=None)) == set()


@pytest.mark.parametrize(
    ("box", "rule", "violation"),
    [
        (ben_or, "a majority", "two candidates"),
        (ben_or, "more than f", "a coin after a decision"),
        (two_phase_locking, "exclusive mode", "not serializable"),
        (two_phase_locking, "holding read locks", "not serializable"),
        (two_phase_locking, "holding write locks", "a read of an undone write"),
        (anti_entropy, "stopping at a gap", "an update does not arrive"),
        (anti_entropy, "whoever made it", "an update does not arrive"),
        (anti_entropy, "the disk", "an update does not arrive"),
        (dynamo, "concurrent versions", "an addition is lost"),
        (dynamo, "its own writes", "an addition is lost"),
        (dynamo, "the background exchange", "the replicas differ"),
        (shard_moves, "stopping first", "two owners"),
        (shard_moves, "a higher number", "two owners"),
        (shard_moves, "numbered acknowledgements", "a write is lost"),
        (bakery, "a higher number", "a later process enters first"),
    ],
)
def test_a_guarantee_fails_without_its_rule(box, rule, violation):
    assert violation in box(without=rule)
