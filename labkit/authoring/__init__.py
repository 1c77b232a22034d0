"""The API for writing a lab: rules, scenarios, the system model and the parts that are graded.

docs/write-a-lab.md builds a lab with it step by step.
"""

from labkit.authoring.common_rules import (
    Explanation,
    disk_limit,
    requests_answered,
    shows_attributes,
    traffic_limit,
)
from labkit.authoring.exercise import Exercise
from labkit.authoring.load import Load
from labkit.authoring.measure import Measure
from labkit.authoring.model_checked import (
    ModelSetting,
    SearchVerdict,
    WrongAnswer,
    initial_state,
    model_check,
)
from labkit.authoring.nemeses import (
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    MessageLoss,
    NodeLoss,
    Partitions,
    Pauses,
    Twins,
)
from labkit.authoring.parts import Adversary, Build, ModelCheckedPart, Part, Property
from labkit.authoring.requests import request
from labkit.authoring.scenario import Process, Scenario, Until, scenario
from labkit.authoring.step_check import StepCheck
from labkit.authoring.system_model import Attack, Nemesis, SystemModel
from labkit.check import (
    Call,
    Envelope,
    Fields,
    Finding,
    Past,
    Rule,
    Step,
    Undecided,
    encoded_size,
    show,
)
from labkit.check.semantics import refused
from labkit.engine.descriptions import brief, id_list
from labkit.engine.message_faults import in_flight
from labkit.engine.values import plain

__all__ = [
    "Adversary",
    "Attack",
    "Build",
    "Call",
    "ClockSkew",
    "Crashes",
    "Delays",
    "Duplicates",
    "Envelope",
    "Exercise",
    "Explanation",
    "Fields",
    "Finding",
    "Load",
    "Measure",
    "MessageLoss",
    "ModelCheckedPart",
    "ModelSetting",
    "Nemesis",
    "NodeLoss",
    "Part",
    "Partitions",
    "Past",
    "Pauses",
    "Process",
    "Property",
    "Rule",
    "Scenario",
    "SearchVerdict",
    "Step",
    "StepCheck",
    "SystemModel",
    "Twins",
    "Undecided",
    "Until",
    "WrongAnswer",
    "brief",
    "disk_limit",
    "encoded_size",
    "id_list",
    "in_flight",
    "initial_state",
    "model_check",
    "plain",
    "refused",
    "request",
    "requests_answered",
    "scenario",
    "show",
    "shows_attributes",
    "traffic_limit",
]
