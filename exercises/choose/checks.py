"""Checks for the lab choose: the learner picks a design for each brief, and the judge runs it.

Only the settings come from the learner's program, as plain data. The servers that run are the
course's own. To vary the lab, edit `BRIEFS`, and run `labkit audit choose`: it searches for a
choice that meets each brief, and can take minutes. Copy those choices into the solved notebook.
The audit also reports the sample answers in the subfolders of `solutions/labs/choose/` that no
longer fit the briefs. Update or delete them.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from labkit import LabkitError
from labkit.authoring import (
    Build,
    Exercise,
    ModelCheckedPart,
    Violation,
    WrongAnswer,
    count_of,
    initial_state,
)
from notebooks.support.choosing.choice import Choice
from notebooks.support.choosing.workload import Workload

from .rules import Brief, measure

BRIEFS = (
    Brief(
        name="sessions",
        title="Login sessions",
        story=(
            "A small site keeps track of who is logged in. If a session is lost, somebody has to "
            "log in again."
        ),
        workload=Workload(("virginia",)),
        servers=2,
        write_ms=5,
        read_ms=5,
        faults=("disaster",),
        outage=1.0,
        lost=2,
    ),
    Brief(
        name="cart",
        title="A shopping cart",
        story=(
            "A family on three continents fills one cart. The shop never refuses an item, and "
            "never forgets one."
        ),
        workload=Workload(("virginia", "frankfurt", "tokyo"), shared=True),
        servers=4,
        write_ms=20,
        read_ms=20,
        faults=("partition",),
        outage=0.5,
        everywhere=True,
    ),
    Brief(
        name="catalogue",
        title="A product catalogue",
        story=(
            "Each office adds its own products, and can wait for that. Shoppers cannot wait, but "
            "may see yesterday's list."
        ),
        workload=Workload(("virginia", "oregon", "frankfurt")),
        servers=4,
        write_ms=400,
        read_ms=10,
        faults=("disaster",),
        outage=2.5,
    ),
    Brief(
        name="locks",
        title="A lock service",
        story=(
            "Workers join a queue, and the first in the queue holds the lock. They talk over the "
            "public internet."
        ),
        workload=Workload(("virginia", "oregon", "frankfurt"), shared=True),
        servers=5,
        write_ms=130,
        read_ms=130,
        faults=("disaster", "partition"),
        outage=1.5,
        fresh=True,
        outsider=0,
    ),
    Brief(
        name="records",
        title="Patient records",
        story=(
            "Each monitor appends to its own patient's record. A nurse must see the latest "
            "reading, and see it at once."
        ),
        workload=Workload(("virginia", "ohio")),
        servers=5,
        write_ms=60,
        read_ms=30,
        faults=("crash",),
        outage=0.2,
        fresh=True,
        outsider=0,
    ),
    Brief(
        name="ledger",
        title="A bank ledger",
        story=(
            "Two branches post to the same accounts, all day long. The auditors ask what one "
            "hacked server could do."
        ),
        workload=Workload(("virginia", "ohio"), shared=True),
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
VALID_CHOICE = "Valid choice"  # the title of the rule that a malformed answer breaks


def chosen(choices: Any, name: str) -> Choice | None:
    """Return the learner's choice for the brief `name`, or None if there is none yet.

    Raises:
        LabkitError: The choice is invalid.
    """
    names = [brief.name for brief in BRIEFS]
    listing = ", ".join(names)
    if not isinstance(choices, dict):
        raise LabkitError(f"`choices` must be a dict with an entry for each brief: {listing}")
    unknown_names = [key for key in choices if key not in names]
    if unknown_names and name not in choices:  # probably a misspelling
        raise LabkitError(f"there is no brief {unknown_names[0]!r:.40}; the briefs are {listing}")
    return None if choices.get(name) is None else Choice.of(choices[name])


def judge(brief: Brief, build: Build, seeds: Sequence[int]) -> str | Violation:
    """Judge the choice for one brief.

    The verdict does not depend on the seeds, so the notebook and the grader always agree.
    """
    try:
        choice = chosen(initial_state(build, "choices").get("answer"), brief.name)
    except (LabkitError, WrongAnswer) as error:
        return Violation(str(error), property=VALID_CHOICE, diagnosis="invalid")
    if choice is None:
        text = "You have not chosen a design yet"
        return Violation(text, property=VALID_CHOICE, diagnosis="empty")

    systems = f"Real systems that replicate this way: {SYSTEMS[choice.design]}"
    misses = [measurement for measurement in measure(brief, choice) if not measurement.met]
    if not misses:
        text = f"Every requirement is met, with {count_of(choice.servers, 'server')}. {systems}"
        return text

    first, *others = misses
    text = f"{first.text}. Required: {brief.requirements[first.requirement]}. {first.hint}"
    if others:
        text += f" Also missed: {', '.join(miss.requirement.lower() for miss in others)}."
    return Violation(f"{text} {systems}", property=first.requirement, diagnosis=first.diagnosis)


exercise = Exercise(
    title="Choose a design",
    nodes=("choices",),
    parts=tuple(
        ModelCheckedPart(brief.name, brief.title, 2, partial(judge, brief)) for brief in BRIEFS
    ),
)
