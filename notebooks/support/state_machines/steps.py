"""Checks for the tasks of the unit "State machine replication".

The tasks: a deterministic state machine, and duplicate detection.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise
from typing import Any

from labkit import Cluster, Node, Trace
from labkit.authoring import Past, Seeded, StepCheck, count_of

SERVERS = ("n1", "n2", "n3", "n4", "n5")
ORDERS = 10
# The number of tosses in each run. The first and the last are the 120 by which the coin is judged,
# and the last outlasts a stock of a hundred.
EXPLORATIONS = (6, 24, 114)
# A fair coin shows one side in fewer than a quarter of those tosses once in 100 million checks.
MIN_SHARE = 0.25
OPENING_TOSSES = 20  # A fair coin repeats these later in a run once in 15,000 checks.
JOURNEYS = (3, 14)  # the number of Ann's commands in each run with drawn commands
# These commands outlast a replica that remembers only fifty. The cost grows with their square.
LONG_JOURNEY = 54
# Commands that arrive within a millisecond. A fair coin gives one move for all of them once in
# 500 million checks.
BURST = 30
# Seconds; outlasts a replica that remembers a command only for a while.
LONG_PAUSE = 7 * 24 * 3600.0
Find = Callable[[str], Any]


def _new_cluster(computer: type, ann: type, rng: random.Random) -> Cluster:
    nodes = dict.fromkeys(SERVERS, computer) | {"ann": ann}
    return Cluster(nodes=nodes, seed=rng.randrange(1_000_000))


def _leader(cluster: Cluster) -> str | None:
    """Return the leader, if all running replicas are in its term."""
    nodes: Mapping[str, Any] = cluster.nodes
    rafts = {id: nodes[id].raft for id in SERVERS if cluster.up(id)}
    if len({raft.term for raft in rafts.values()}) > 1:
        return None
    return next((id for id, raft in rafts.items() if raft.role == "leader"), None)


def _wait_for_leader(cluster: Cluster) -> str:
    cluster.run(0.1)
    cluster.run(until=_leader, limit=5.0)
    return _leader(cluster) or SERVERS[0]


def _send_to_all(cluster: Cluster, message: Any) -> None:
    for server in SERVERS:
        cluster.send("ann", server, message)


def _moves(cluster: Cluster) -> dict[str, list[str]]:
    nodes: Mapping[str, Any] = cluster.nodes
    return {id: nodes[id].moves for id in SERVERS if cluster.up(id)}


def _distinct_places(cluster: Cluster) -> list[int]:
    nodes: Mapping[str, Any] = cluster.nodes
    return sorted({nodes[id].place for id in SERVERS if cluster.up(id)})


def _require_no_exception(cluster: Cluster) -> None:
    """Report the exception of a replica, before the check blames its consequences."""
    for event in cluster.trace.select("error"):
        raise AssertionError(f"{event.node} raised {event.data['error']} ({event.data['where']})")


def _check_places(cluster: Cluster) -> None:
    """Check that each replica's position follows from its moves."""
    nodes: Mapping[str, Any] = cluster.nodes
    for server, moves in _moves(cluster).items():
        place = 0
        way = 1
        for move in moves:
            if move == "go":
                place += way
            else:
                way = -way
        assert nodes[server].place == place, (
            f"The moves of {server} lead to the position {place}, but its `place` is "
            f"{nodes[server].place}. Does each move reach the `apply` of `Computer`?"
        )


def _explore(
    find: Find, rng: random.Random, commands: Sequence[str], *, is_burst: bool = False
) -> tuple[list[str], Trace]:
    """Send the commands in a burst, or else with a restart of the leader halfway.

    Return the tosses and the trace.
    """
    cluster = _new_cluster(find("Lucky"), Node, rng)
    leader = _wait_for_leader(cluster)
    if is_burst:
        cluster.link("ann", latency=0.01)
    for index, command in enumerate(commands):
        if index == len(commands) // 2 and len(commands) > min(EXPLORATIONS) and not is_burst:
            cluster.run(0.2)
            cluster.restart(leader)
            _wait_for_leader(cluster)
        _send_to_all(cluster, find("Drive")(order=command))
        # With these pauses, no command overtakes another.
        cluster.run(rng.uniform(1e-6, 2e-5) if is_burst else 0.021)
    cluster.run(0.5)
    _require_no_exception(cluster)

    node: Any = cluster.nodes[_wait_for_leader(cluster)]
    log = [entry.command for entry in node.raft.log]
    assert any(log) or node.moves, (
        "The log holds no command. Does `drive` pass one to `self.raft.propose`?"
    )
    if any(moves != node.moves for moves in _moves(cluster).values()):
        if "explore" in log:
            cause = "The log contains “explore”. Does each replica toss its own coin?"
        else:
            cause = "Does each of them apply the same commands, with the same effect?"
        raise AssertionError(f"The replicas compute different moves. {cause}")
    assert len(node.moves) == len(commands), (
        f"Ann sends {count_of(len(commands), 'command')}, but the rover makes "
        f"{count_of(len(node.moves), 'move')}"
    )
    tosses = []
    for command, move in zip(commands, node.moves, strict=True):
        if command == "explore":
            assert move in ("go", "turn"), f"For “explore”, the rover's move is {move!r}"
            tosses.append(move)
        else:
            assert move == command, (
                f"When Ann sends “{command}”, the rover's move is {move!r}. Commands other than "
                "“explore” must enter the log unchanged."
            )
    _check_places(cluster)
    return tosses, cluster.trace


def _check_coin(runs: Sequence[list[str]]) -> None:
    """Check that the tosses of some runs look like those of a fair coin."""
    tosses = [toss for run in runs for toss in run]
    repeats = sum(first == second for run in runs for first, second in pairwise(run))
    assert repeats <= (1 - MIN_SHARE) * len(tosses), (
        f"The rover mostly repeats a single move, as in {runs[0]}. Does each “explore” get a toss "
        "of its own, with a fair coin?"
    )
    assert repeats >= MIN_SHARE * len(tosses), (
        f"The rover mostly alternates its moves, as in {runs[0]}. Is each of them a toss?"
    )
    rarer = min(("go", "turn"), key=tosses.count)
    assert tosses.count(rarer) >= MIN_SHARE * len(tosses), (
        f"Only {tosses.count(rarer)} of {len(tosses)} tosses give “{rarer}”. A fair coin gives at "
        "least a quarter."
    )
    longest = max(runs, key=len)
    opening = longest[:OPENING_TOSSES]
    for start in range(1, len(longest)):
        assert longest[start : start + OPENING_TOSSES] != opening, (
            f"From toss {start + 1} on, the rover repeats its first {OPENING_TOSSES} tosses. Does "
            "each “explore” get a toss of its own?"
        )


def check_determinism(find: Find, rng: random.Random) -> tuple[str, Trace]:
    """Check that the rover explores at random, and that all replicas agree on its moves."""
    tosses, trace = _explore(find, rng, ["explore"] * EXPLORATIONS[0])
    second_run, _ = _explore(find, rng, ["explore"] * EXPLORATIONS[1])
    assert len({*tosses, *second_run}) > 1, (
        f"The rover repeats a single move, as in {tosses}. It should explore at random."
    )
    commands = ["explore"] * EXPLORATIONS[2] + ["go", "turn"] * 8
    long_run, _ = _explore(find, rng, rng.sample(commands, len(commands)))
    _check_coin([tosses, long_run])

    assert _explore(find, rng, ["explore"] * EXPLORATIONS[1])[0] != second_run, (
        f"In two runs, the rover makes the same {EXPLORATIONS[1]} moves. It should explore at "
        "random."
    )
    commands = rng.sample(["go", "turn"] * 3, 6) + ["explore"] * BURST
    burst, _ = _explore(find, rng, commands, is_burst=True)
    assert len(set(burst)) > 1, (
        f"When {BURST} commands to explore arrive within a millisecond, the move is “{burst[0]}” "
        "every time. Does each “explore” get a toss of its own?"
    )
    return "All five replicas agree on the position, and it varies from run to run.", trace


def _wait_for_reply(cluster: Cluster, number: int) -> None:
    ann: Any = cluster.nodes["ann"]
    cluster.run(until=lambda _: ann.done >= number, limit=4.0)


def _run_rover(cluster: Cluster, orders: int = ORDERS) -> None:
    """Run until Ann has her last reply or has waited too long, and all replicas have caught up."""
    _wait_for_reply(cluster, orders)
    cluster.run(0.3)
    _require_no_exception(cluster)


def check_exactly_once(find: Find, rng: random.Random) -> tuple[str, Trace]:
    """Check that each command is applied exactly once, despite crashes and lost replies."""
    computer = find("Deduplicating")
    ann = find("Impatient")

    calm_run = _new_cluster(computer, ann, rng)
    calm_run.run(0.7)
    _run_rover(calm_run)
    if problem := _find_problem(calm_run):
        raise AssertionError(problem[0].upper() + problem[1:])

    for _ in range(3):
        cluster = _new_cluster(computer, ann, rng)
        cluster.run(rng.uniform(0.6, 0.8))
        leader = _wait_for_leader(cluster)
        cluster.crash(leader)
        _run_rover(cluster)
        if problem := _find_problem(cluster, crashed_leader=leader):
            raise AssertionError(f"In a run in which {leader} crashes, {problem}")

    for length in JOURNEYS:
        _check_journey(find, rng, rng.choices(["go", "turn"], k=length))
    _check_second_term(find, rng)
    _check_long_journey(find, rng)
    return (
        (
            "The rover goes ten metres, even when the leader crashes or replies are lost. The "
            "record of applied commands is part of the replicated state, so the next leader has "
            "it too."
        ),
        cluster.trace,
    )


def _driver(find: Find, orders: Sequence[str], patience: float = 0.04) -> type:
    """Return an Ann who has these commands, and sends one every `patience` seconds."""

    class Driver(find("Patient")):  # type: ignore[misc]
        async def start(self):
            self.done = 0
            await self.sleep(0.5)
            while self.done < len(orders):
                self.broadcast(find("Order")(number=self.done + 1, order=orders[self.done]))
                await self.sleep(patience)

    return Driver


def _check_journey(find: Find, rng: random.Random, orders: Sequence[str]) -> None:
    """Lose some replies. When Ann has finished, repeat her requests, and restart a replica."""
    cluster = _new_cluster(find("Deduplicating"), _driver(find, orders), rng)
    cluster.run(0.4)
    ann: Any = cluster.nodes["ann"]
    for number in sorted({1, rng.randint(1, len(orders)), len(orders)}):
        _wait_for_reply(cluster, number - 1)
        cluster.link(None, "ann", one_way=True, cut=True)
        cluster.run(0.3)
        cluster.link(None, "ann", one_way=True, cut=False)
    _run_rover(cluster, len(orders))
    assert ann.done >= len(orders), (
        f"When some replies are lost, Ann is still retrying command {ann.done + 1} four seconds "
        "later. A duplicate must not be applied again, but does it get a reply?"
    )
    _check_replies(Past.of(cluster.trace))
    _check_moves(cluster, orders, "Some replies are lost", "Is each command applied exactly once?")

    for server in SERVERS:
        cluster.pause(server)
    cluster.run(LONG_PAUSE)
    for server in SERVERS:
        cluster.resume(server)
    cluster.run(0.3)
    _wait_for_leader(cluster)
    for number in rng.sample(range(1, len(orders) + 1), len(orders)):
        _send_to_all(cluster, find("Order")(number=number, order=orders[number - 1]))
    cluster.run(0.3)
    hint = "A duplicate need not have the latest number."
    _check_moves(cluster, orders, "A delayed copy of each command arrives a week later", hint)

    server = rng.choice(SERVERS)
    cluster.restart(server)
    _wait_for_leader(cluster)
    cluster.run(0.5)
    hint = (
        "It restarts at 0 metres, and Raft applies the log again. Where must the last number start?"
    )
    _check_moves(cluster, orders, f"After a restart of {server}, its state is rebuilt", hint)


def _check_long_journey(find: Find, rng: random.Random) -> None:
    """Ann sends very many commands over fast links. Then copies of her first ones arrive."""
    orders = rng.choices(["go", "turn"], k=LONG_JOURNEY)
    cluster = _new_cluster(find("Deduplicating"), _driver(find, orders, patience=0.005), rng)
    cluster.link(latency=0.001)
    cluster.run(0.4)
    ann: Any = cluster.nodes["ann"]
    for number in range(1, len(orders) + 1):
        _wait_for_reply(cluster, number)
        if ann.done < number:
            _require_no_exception(cluster)
            raise AssertionError(f"On a long journey, Ann gets no reply to command {number}")
    for number in (1, 2, len(orders) - 1):
        _send_to_all(cluster, find("Order")(number=number, order=orders[number - 1]))
    _run_rover(cluster, len(orders))
    event = "After a long journey, delayed copies of three commands arrive"
    _check_moves(cluster, orders, event, "Is each command applied exactly once?")


def _check_second_term(find: Find, rng: random.Random) -> None:
    """Only a leader that is cut off gets Ann's command. It is deposed, and then elected again."""
    orders = rng.choices(["go", "turn"], k=2)
    cluster = _new_cluster(find("Deduplicating"), _driver(find, orders), rng)
    cluster.partition({"ann"})
    leader = _wait_for_leader(cluster)
    cluster.partition({"ann", leader})
    cluster.run(1.0)
    cluster.partition({"ann"})
    _wait_for_leader(cluster)
    cluster.expire_timer(leader)
    _wait_for_leader(cluster)
    cluster.heal()
    _run_rover(cluster, len(orders))

    event = f"{leader} is cut off while it leads, and returns"
    ann: Any = cluster.nodes["ann"]
    assert ann.done >= len(orders), (
        f"{event}. Ann is still retrying command {ann.done + 1} four seconds later. A command that "
        "was proposed may never be committed. Is its retry proposed again?"
    )
    _check_moves(cluster, orders, event, "Is each command applied exactly once?")


def _check_replies(past: Past) -> None:
    applied = 0
    for step in past.steps():
        if step.node in SERVERS:
            applied = max(applied, len(step.after["moves"] or ()))
        for reply in step.sent:
            assert reply.kind != "Done" or reply["number"] <= applied, (
                f"{step.node} tells Ann that command {reply['number']} is done, although no "
                "replica has applied it yet"
            )


def _check_moves(cluster: Cluster, orders: Sequence[str], event: str, hint: str) -> None:
    for server, moves in _moves(cluster).items():
        if moves == orders:
            continue
        if len(orders) <= max(JOURNEYS):
            difference = f"Ann's commands were {orders}, but the moves of {server} are {moves}"
        else:
            difference = f"The {len(moves)} moves of {server} are not Ann's {len(orders)} commands"
        raise AssertionError(f"{event}. {difference}. {hint}")
    _check_places(cluster)


def _find_problem(cluster: Cluster, crashed_leader: str | None = None) -> str | None:
    """Say what went wrong, or return None if each of Ann's commands was applied exactly once."""
    ann: Any = cluster.nodes["ann"]
    if ann.done < ORDERS:
        if crashed_leader:
            hint = "Do the replicas treat it as a duplicate, although it was never applied?"
        else:
            hint = "Is it ever applied? `super().apply(command)` applies it and replies to her."
        return f"Ann is still waiting for a reply to command {ann.done + 1}. {hint}"

    places = _distinct_places(cluster)
    if len(places) > 1:
        return (
            f"the replicas compute {len(places)} different positions. Does `apply` use state that "
            "is not replicated?"
        )

    metres = places[0]
    if metres > ORDERS:
        if crashed_leader:
            hint = (
                "Was a command applied twice? How can the next leader recognise what "
                f"{crashed_leader} had already seen?"
            )
        else:
            hint = "A retry can put a command into the log twice. Does `apply` execute it twice?"
        return f"the rover goes {metres} metres. {hint}"
    if metres < ORDERS:
        return f"the rover goes only {metres} metres, although Ann has her last reply."
    return None


STEPS = (
    StepCheck("one coin", ("Lucky",), Seeded(check_determinism)),
    StepCheck("ten metres", ("Deduplicating",), Seeded(check_exactly_once)),
)
