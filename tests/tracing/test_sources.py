"""Which code a recording shows, and under which labels and line numbers."""

import json
import random
import time
import uuid
from pathlib import Path

import pytest

from labkit import Cluster, Node
from labkit.engine.data.tracebacks import compile_cell
from labkit.tracing import HIDDEN_CODE_NOTICE, Recorder
from tests.tracing.recording import code_of, in_steps, record_run, writers_of

BASE = """
class Base(Node):
    def start(self):
        self.count = 0
        self.after(1.0, self.tick)

    def double(self):
        self.count *= 2
"""
DERIVED = """
class Derived(Base):
    def tick(self):
        self.double()
"""


def derived_class(base_module, base_file):
    """Return a class from a cell, whose base class comes from a module with this name and file."""
    namespace = {"__name__": base_module, "__file__": base_file, "Node": Node}
    exec(compile_cell(base_file, BASE), namespace)
    cell_namespace = {"__name__": "__main__", "Base": namespace["Base"]}
    exec(compile_cell("In [7]", DERIVED), cell_namespace)
    return cell_namespace["Derived"]


@pytest.mark.parametrize(
    ("module", "file", "label", "is_given"),
    [
        ("mine.first", "/course/mine/first.py", "mine/first.py", False),
        ("exercises.first.given", "/course/first/given.py", "first/given.py", True),
    ],
)
def test_a_class_may_span_several_sources(module, file, label, is_given):
    recording = record_run(derived_class(module, file))
    sources = [(source.label, source.is_given) for source in recording.sources]
    assert sources == [(label, is_given), ("In [7]", False)]
    assert code_of(recording, recording.steps[1]) == ["self.double()", "self.count *= 2"]


@pytest.mark.parametrize("module", ["notebooks.support.first.steps", "exercises.first.checks"])
def test_the_checks_of_tasks_and_labs_are_followed_but_never_shown(module):
    recording = record_run(derived_class(module, "/course/hidden.py"))
    assert [source.label for source in recording.sources] == ["In [7]"]
    assert writers_of(recording.steps[1]) == {"self.count": 1}
    assert recording.notices == [HIDDEN_CODE_NOTICE]
    invocations = [invocation for step in recording.steps for invocation in step.invocations]
    assert [(invocation.name, invocation.values()) for invocation in invocations] == [("tick", [])]


def test_the_engine_and_libraries_are_not_the_program():
    def boot(self):
        self.text = json.dumps(pytest.approx(1) == 1)
        self._drawn = random.random(), time.time(), uuid.uuid4()
        self.disk["text"] = self.text

    recording = record_run(in_steps(boot))
    labels = {Path(source.label).name for source in recording.sources}
    assert labels == {"recording.py", "test_sources.py"}


def test_annotations_that_are_evaluated_late_are_no_lines_of_a_step():
    class Fresh:
        n: int

    def inspect_class(node):
        assert Fresh.__annotations__

    cluster = Cluster(in_steps(inspect_class), size=1)
    recorder = Recorder()
    with recorder.watch(cluster):
        cluster.advance(1.0)
    recording = recorder.recording()
    assert code_of(recording, recording.steps[0])[-1] == "assert Fresh.__annotations__"
