"""The API for writing a lab: exercises, parts, scenarios, workloads and measures. Properties are written with
`labkit.check`. docs/write-a-course.md builds a lab step by step."""

from labkit.authoring.exercise import Build, Exercise, ModelCheckedPart, Nemesis, Part, Property
from labkit.authoring.load import Load
from labkit.authoring.measure import Measure
from labkit.authoring.model_checked import ModelSetting, SearchVerdict, WrongAnswer, initial_state, model_check
from labkit.authoring.step_check import StepCheck
from labkit.authoring.workload import STEP, Program, answered, client_random, drive, plan, request, until_sent
from labkit.engine.descriptions import id_list
from labkit.engine.message_faults import in_flight
from labkit.engine.state import CHANGING
from labkit.engine.trace import WIDTH
from labkit.engine.values import plain

__all__ = [
    "CHANGING", "STEP", "WIDTH", "Build", "Exercise", "Load", "Measure", "ModelCheckedPart", "ModelSetting", "Nemesis",
    "Part", "Program", "Property", "SearchVerdict", "StepCheck", "WrongAnswer", "answered", "client_random", "drive",
    "id_list", "in_flight", "initial_state", "model_check", "plain", "plan", "request", "until_sent",
]  # fmt: skip
