"""Writes a failing run as the source of a pytest test."""

from __future__ import annotations

import dataclasses
import re
import sys
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Any

from labkit.catalog.importer import COURSE_IMPORT
from labkit.checkers.runs.invariants import Violation
from labkit.engine.data.course_modules import is_course_module
from labkit.engine.data.definition import MAPPINGS, SEQUENCES, SETS
from labkit.engine.data.topology import Topology
from labkit.engine.faults.faults import Faults
from labkit.engine.network import latency
from labkit.engine.network.timetable import Timetable
from labkit.explore.runs.experiment import Experiment, Plan
from labkit.explore.runs.schedule import Schedule
from labkit.explore.scenarios.script import Script
from labkit.explore.scenarios.system_model import Nemesis, SystemModel
from labkit.explore.scenarios.wording import Assumptions
from labkit.message import Message

_EXPLORE = "labkit.explore"
_MAX_DOCSTRING_LENGTH = 500  # characters, of a text that the program may have chosen
# The test of a search's counterexample makes this many times the runs that were needed to find it.
# A bug that is as rare as before then escapes in about one case of twenty.
_RUNS_FACTOR = 3
_MIN_RUNS = 40
_MAX_RUNS = 3_000
_RETRY_COMMENT = (
    "# After an edit this run may miss the bug, so similar and ordinary runs follow it.\n"
    "# With fewer runs the test is quicker, but more likely to miss the bug."
)
_INDENT = " " * 4


def experiment_test(
    experiment: Experiment, plan: Plan, violation: Violation, *, search_runs: int = 1
) -> str:
    """Return the source of a test that fails if a plan's run, or one like it, violates a rule.

    The more `search_runs` it took to find the violation, the more runs the test makes.
    """
    writer = _Writer()
    arguments = [
        writer.value(experiment.program, "program"),
        writer.value(experiment.workload, "workload"),
        writer.value(list(experiment.rules), "rule"),
    ]
    arguments += writer.keywords(experiment, omitted=("program", "workload", "rules", "title"))
    writer.imports[_EXPLORE].add("Experiment")
    runs = min(max(_RUNS_FACTOR * search_runs, _MIN_RUNS), _MAX_RUNS)
    if isinstance(plan.schedule, Schedule):
        runs = 0  # Random faults would not keep to the bounds of the exhaustive search.
    setup = f"experiment = {_call('Experiment', arguments)}"
    return _test(writer, setup, plan, violation, runs=str(runs))


def lab_test(lab: str, part: str, program: Any, plan: Plan, violation: Violation) -> str:
    """Like `experiment_test`, but the named part of a lab supplies all except the program."""
    writer = _Writer()
    writer.imports["labkit.course"].add("load")
    setup = (
        f"part = load({lab!r}).part({part!r})\n"
        f"experiment = part.experiment({writer.value(program, 'program')})"
    )
    return _test(writer, setup, plan, violation, runs="part.runs")


def _test(writer: _Writer, setup: str, plan: Plan, violation: Violation, runs: str) -> str:
    arguments = [
        f"{name}={writer.value(value, name)}"
        for name, value in plan._asdict().items()
        if name not in Plan._field_defaults or value != Plan._field_defaults[name]
    ]
    writer.imports[_EXPLORE] |= {"Plan", "retry"}
    description = textwrap.shorten(str(violation), _MAX_DOCSTRING_LENGTH)
    docstring = description.replace("\\", "\\\\").replace('"', "'").replace("\0", "")
    body = [
        f'"""{docstring}"""',
        f"plan = {_call('Plan', arguments)}",
        setup,
        _RETRY_COMMENT,
        f"retrial = retry(experiment, plan, runs={runs})",
        "assert retrial.violation is None, retrial",
        "print(retrial)",
    ]

    words = re.findall(r"[a-z0-9]+", violation.property.lower()) or ["the", "property"]
    name = f"test_{'_'.join(words)}_holds"
    sections = [writer.preamble(), f"def {name}():\n" + textwrap.indent("\n".join(body), _INDENT)]
    if writer.undefined_names:
        # The test is probably pasted into a cell of the notebook that defines them.
        sections.append(f'if __name__ == "__main__":\n{_INDENT}{name}()')
    return "\n\n\n".join(sections) + "\n"


def _call(function: str, arguments: list[str]) -> str:
    lines = "".join(f"{argument},\n" for argument in arguments)
    return f"{function}(\n{textwrap.indent(lines, _INDENT)})"


class _Writer:
    """Writes values as Python, and remembers the names that the source needs.

    Attributes:
        imports: The names to import, by module.
        undefined_names: The names that cannot be imported, such as a notebook's classes.
    """

    def __init__(self) -> None:
        self.imports: dict[str, set[str]] = defaultdict(set)
        self.undefined_names: list[str] = []

    def preamble(self) -> str:
        """Return the imports, and a comment that lists the undefined names."""
        lines = [
            f"from {module} import {', '.join(sorted(names))}"
            for module, names in sorted(self.imports.items())
        ]
        if any(map(is_course_module, self.imports)):
            lines.insert(0, COURSE_IMPORT)
        if self.undefined_names:
            names = ", ".join(dict.fromkeys(self.undefined_names))
            lines += ["", f"# Define here, or import: {names}"]
        return "\n".join(lines)

    def value(self, value: Any, placeholder: str) -> str:
        """Return an expression for a value. The placeholder stands for one that has no name."""
        match value:
            case Faults() | Timetable() | Schedule() | Script():
                self._import_names_in_repr(value)
                return repr(value)
            case list() | tuple():
                return self._sequence(value, placeholder)
            case dict():
                items = (f"{key!r}: {self.value(item, placeholder)}" for key, item in value.items())
                return f"{{{', '.join(items)}}}"
            case partial():
                return self._partial(value, placeholder)
            case SystemModel() | Nemesis() | Assumptions() | Topology():
                return f"{self._name(type(value), placeholder)}({', '.join(self.keywords(value))})"
            case None | str() | int() | float() | range():
                return repr(value)
        if isinstance(value, latency.Model):
            self.imports["labkit"].add("latency")
            return repr(value)
        return self._name(value, placeholder)

    def keywords(self, record: Any, omitted: tuple[str, ...] = ()) -> list[str]:
        """Return the keyword arguments for the fields of a dataclass that are not the defaults."""
        return [
            f"{field.name}={self.value(getattr(record, field.name), field.name)}"
            for field in dataclasses.fields(record)
            if field.name not in omitted and getattr(record, field.name) != field.default
        ]

    def _sequence(self, items: list[Any] | tuple[Any, ...], placeholder: str) -> str:
        text = ", ".join(
            self.value(item, f"{placeholder}_{number}") for number, item in enumerate(items, 1)
        )
        if isinstance(items, list):
            return f"[{text}]"
        return f"({text},)" if len(items) == 1 else f"({text})"

    def _partial(self, function: partial[Any], placeholder: str) -> str:
        self.imports["functools"].add("partial")
        arguments = [self.value(function.func, placeholder)]
        for number, argument in enumerate(function.args, 1):
            arguments.append(self.value(argument, f"{placeholder}_argument_{number}"))
        for name, argument in function.keywords.items():
            arguments.append(f"{name}={self.value(argument, name)}")
        return f"partial({', '.join(arguments)})"

    def _name(self, value: Any, placeholder: str) -> str:
        """Return the name of a class, function or rule, and import it if that is possible."""
        module_name = getattr(value, "__module__", "")
        public_modules = (_EXPLORE, "labkit", module_name)
        is_notebook = module_name.endswith("__main__")
        is_importable = not is_notebook and all(map(str.isidentifier, module_name.split(".")))
        for module in filter(None, map(sys.modules.get, public_modules)):
            name = next((name for name, other in vars(module).items() if other is value), None)
            if name is None:
                continue
            if is_importable:
                self.imports[module.__name__].add(name)
            else:
                self.undefined_names.append(name)
            return name

        name = getattr(value, "__name__", "")
        name = name if name.isidentifier() else placeholder
        self.undefined_names.append(name)
        return name

    def _import_names_in_repr(self, value: Faults | Timetable | Schedule | Script) -> None:
        if isinstance(value, Faults):
            self.imports["labkit"] |= {"Fault", "Faults"}
            options = [option for fault in value for option in fault.options.values()]
            if any(isinstance(option, latency.Model) for option in options):
                self.imports["labkit"].add("latency")
            return

        self.imports[_EXPLORE].add(type(value).__qualname__)
        if isinstance(value, Schedule):
            self.imports[_EXPLORE].add("Choice")
        if isinstance(value, Script):
            for request in value.requests:
                for cls in _classes_in(request.message):
                    self._name(cls, cls.__name__)


def _classes_in(value: Any) -> Iterator[type]:
    """Yield the classes of a message and of the messages within it."""
    items: Any = ()
    if isinstance(value, Message):
        yield type(value)
        items = [getattr(value, name) for name in value.__struct_fields__]
    elif isinstance(value, MAPPINGS):
        items = value.items()
    elif isinstance(value, SEQUENCES + SETS):
        items = value
    for item in items:
        yield from _classes_in(item)
