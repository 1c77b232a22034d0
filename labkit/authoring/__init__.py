"""The API for writing a lab: rules, scenarios, the system model and the parts that are graded.

docs/write-a-lab.md builds a lab with it step by step. The steps and challenges of a unit are
described in docs/write-a-unit.md.
"""

from labkit.authoring.attempt import Attempt, Move, messages_in_flight
from labkit.authoring.challenge import Action, Challenge, Goal, Highlight, Loss, Parameter
from labkit.authoring.common_rules import (
    cite_traffic,
    disk_limit,
    requests_answered,
    shows_attributes,
    traffic_target,
)
from labkit.authoring.exercise import Exercise
from labkit.authoring.hunts import Hunt
from labkit.authoring.measure import Measure, MessageCount
from labkit.authoring.model_checked import (
    ModelSetting,
    WrongAnswer,
    initial_state,
    model_check,
)
from labkit.authoring.parts import Adversary, Build, ModelCheckedPart, Part, Property
from labkit.authoring.run_kinds import REPEATED_ATTACKS, attack_models, is_long, is_old, is_wide
from labkit.authoring.step_check import Repair, Seeded, StepCheck
from labkit.checkers import (
    Amount,
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Rule,
    Step,
    Undecided,
    Violation,
    cite,
    cite_stall,
    describe_call,
    describe_step,
    describe_value,
    encoded_size,
    show,
)
from labkit.checkers.histories.semantics import refused
from labkit.checkers.runs.plain_data import hash_key, nested_values
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import brief, count_of, id_list
from labkit.engine.trace.measured_memory import MeasuredMemory
from labkit.explore.runs.properties import invariant
from labkit.explore.scenarios.draws import Range
from labkit.explore.scenarios.nemeses import (
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    MessageLoss,
    NodeLoss,
    Partitions,
    Pauses,
    SlowDisks,
    Twins,
)
from labkit.explore.scenarios.requests import request
from labkit.explore.scenarios.scenario import Activity, Scenario, Until
from labkit.explore.scenarios.system_model import Attack, Nemesis, SystemModel
from labkit.explore.scenarios.wording import Assumptions

# The promised names. The stock course also imports the others from here.
__all__ = [
    "Action",
    "Adversary",
    "Amount",
    "Assumptions",
    "Attempt",
    "Call",
    "Challenge",
    "ClockSkew",
    "Crashes",
    "Delays",
    "Duplicates",
    "Envelope",
    "Exercise",
    "Goal",
    "Hunt",
    "Loss",
    "Measure",
    "MeasuredMemory",
    "MessageCount",
    "MessageLoss",
    "Nemesis",
    "NodeLoss",
    "Parameter",
    "Part",
    "Partitions",
    "Past",
    "Pauses",
    "Repair",
    "Rule",
    "Scenario",
    "Seeded",
    "SlowDisks",
    "Step",
    "StepCheck",
    "SystemModel",
    "Twins",
    "Violation",
    "attack_models",
    "cite",
    "cite_stall",
    "cite_traffic",
    "describe_call",
    "describe_step",
    "describe_value",
    "disk_limit",
    "hash_key",
    "invariant",
    "is_long",
    "is_old",
    "is_wide",
    "plain",
    "request",
    "requests_answered",
    "show",
    "shows_attributes",
    "traffic_target",
]
