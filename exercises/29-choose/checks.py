"""Checks for the lab choose: the learner picks a design for each brief, and the judge runs it.

Only the settings come from the learner's program, as plain data. The servers that run are the
course's own. To vary the lab, edit `BRIEFS`, and run `labkit audit choose`: it searches for a
choice that meets each brief.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from labkit.units.choosing.choice import Choice
from labkit.units.choosing.workload import Workload

from labkit import LabkitError
from labkit.authoring import (
    Build,
    Exercise,
    ModelCheckedPart,
    SearchVerdict,
    WrongAnswer,
    initial_state,
)

from .rules import Brief, measure

BRIEFS = (
    Brief(
        "sessions",
        "Login sessions",
        "A small site keeps track of who is logged in. If a session is lost, somebody has to log "
        "in again.",
        Workload(("virginia",)),
        servers=2,
        write_ms=5,
        read_ms=5,
        faults=("disaster",),
        outage=1.0,
        lost=2,
    ),
    Brief(
        "cart",
        "A shopping cart",
        "A family on three continents fills one cart. The shop never refuses an item, and never "
        "forgets one.",
        Workload(("virginia", "frankfurt", "tokyo"), shared=True),
        servers=4,
        write_ms=20,
        read_ms=20,
        faults=("partition",),
        outage=0.5,
        everywhere=True,
    ),
    Brief(
        "catalogue",
        "A product catalogue",
        "Each office adds its own products, and can wait for that. Shoppers cannot wait, but may "
        "see yesterday's list.",
        Workload(("virginia", "oregon", "frankfurt")),
        servers=4,
        write_ms=400,
        read_ms=10,
        faults=("disaster",),
        outage=2.5,
    ),
    Brief(
        "locks",
        "A lock service",
        "Workers join a queue, and the first in the queue holds the lock. They talk over the "
        "public internet.",
        Workload(("virginia", "oregon", "frankfurt"), shared=True),
        servers=5,
        write_ms=130,
        read_ms=130,
        faults=("disaster", "partition"),
        outage=1.5,
        fresh=True,
        outsider=0,
    ),
    Brief(
        "records",
        "Patient records",
        "Each monitor appends to its own patient's record. A nurse must see the latest reading, "
        "and see it at once.",
        Workload(("virginia", "ohio")),
        servers=5,
        write_ms=60,
        read_ms=30,
        faults=("crash",),
        outage=0.2,
        fresh=True,
        outsider=0,
    ),
    Brief(
        "ledger",
        "A bank ledger",
        "Two branches post to the same accounts, all day long. The auditors ask what one hacked "
        "server could do.",
        Workload(("virginia", "ohio"), shared=True),
        servers=12,
        write_ms=50,
        read_ms=50,
        faults=("disaster", "partition"),
        outage=2.0,
        fresh=True,
        throughput=1500,
        outsider=0,
        insider=0.5,
    ),
)

SYSTEMS = {
    "primary-backup": "PostgreSQL with standbys and Valkey with replicas",
    "raft": "etcd and Consul",
    "quorums": "Cassandra and Amazon's Dynamo",
    "sharded-raft": "CockroachDB and TiKV",
    "crdt": "Riak with its data types, and Automerge",
}
VALID = "Valid choice"


def chosen(choices: Any, name: str) -> Choice | None:
    """The learner's choice for the brief `name`; None if there is none yet.

    Raises LabkitError if it is invalid.
    """
    names = [brief.name for brief in BRIEFS]
    if not isinstance(choices, dict):
        raise LabkitError(
            f"`choices` must be a dict with an entry for each brief: {', '.join(names)}"
        )
    if name not in choices and (unknown := [key for key in choices if key not in names]):
        raise LabkitError(
            f"there is no brief {unknown[0]!r:.40}; the briefs are {', '.join(names)}"
        )
    return None if choices.get(name) is None else Choice.of(choices[name])


def judge(brief: Brief, build: Build, seeds: Sequence[int]) -> SearchVerdict:
    """The verdict on one brief.

    It does not depend on the seeds, so the notebook and the grader always agree.
    """
    try:
        choice = chosen(initial_state(build, "choices").get("answer"), brief.name)
    except (LabkitError, WrongAnswer) as error:
        return SearchVerdict(False, str(error), VALID, diagnosis="invalid")
    if choice is None:
        return SearchVerdict(False, "You have not chosen a design yet", VALID, diagnosis="empty")
    systems = f"Real systems that replicate this way: {SYSTEMS[choice.design]}"
    missed = [one for one in measure(brief, choice) if not one.met]
    if not missed:
        return SearchVerdict(
            True, f"Every requirement is met, with {choice.servers} servers. {systems}"
        )
    first = missed[0]
    others = ", ".join(one.requirement.lower() for one in missed[1:])
    text = f"{first.text}. Required: {brief.requirements[first.requirement]}. {first.hint}"
    also = f" Also missed: {others}." if others else ""
    return SearchVerdict(
        False, f"{text}{also} {systems}", first.requirement, diagnosis=first.diagnosis
    )


exercise = Exercise(
    title="Choose a design",
    nodes=("choices",),
    parts=tuple(
        ModelCheckedPart(brief.name, brief.title, 2, partial(judge, brief)) for brief in BRIEFS
    ),
)
