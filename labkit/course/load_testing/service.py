"""The service that a lab's `load.py` describes, built from the reference or the learner's code."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.authoring.labs import reference_source
from labkit.authoring.load import Load
from labkit.catalog import CourseError, current_course, import_file
from labkit.catalog.importer import COURSE_IMPORT
from labkit.course.kernel import INPUT_HISTORY
from labkit.course.prerequisites import as_module
from labkit.course.processes import PROGRAM_FILE
from labkit.errors import LabkitError
from labkit.transport.processes import NodeProcesses

GENERATOR_ID = "load"  # the node id of the load generator
REFERENCE_FILE = "reference_answer.py"
GENERATOR_FILE = "load_generator.py"


@dataclass(frozen=True)
class Service:
    """A lab's service and its load generator.

    Attributes:
        name: The lab's name.
        load: The class of the load generator, which also lists the service's nodes.
        files: The source of the learner's classes, by file name. If it is empty, the reference
            answer runs.
    """

    name: str
    load: type[Load]
    files: Mapping[str, str] = field(default_factory=dict)

    @property
    def class_names(self) -> list[str]:
        """The names of the classes that the service's nodes run."""
        return sorted(set(self.load.nodes.values()))

    def processes(self, fsync: bool) -> NodeProcesses:
        """Prepare a process for each node and one for the load generator, without starting them."""
        lab = current_course().lab(self.name)
        if not (self.files or lab.solved.is_file()):
            raise CourseError(
                f"the solution to {lab.name} has not been released: pass your own classes or your "
                "notebook"
            )
        files = dict(self.files) or {REFERENCE_FILE: reference_source(lab)}
        program_file = PROGRAM_FILE if self.files else REFERENCE_FILE
        programs = {node: f"{program_file}:{name}" for node, name in self.load.nodes.items()}

        generator = self.load.__name__
        files[GENERATOR_FILE] = f"{COURSE_IMPORT}\nfrom {self.load.__module__} import {generator}\n"
        programs[GENERATOR_ID] = f"{GENERATOR_FILE}:{generator}"
        return NodeProcesses(
            programs, files=files, clients=[GENERATOR_ID], watch=self.load.role, fsync=fsync
        )


def names() -> list[str]:
    """Return the names of the labs that have a load test."""
    return [lab.name for lab in current_course().labs if (lab.folder / "load.py").is_file()]


def find(name: str) -> Service:
    """Return a lab's service with the reference answer, or raise `LabkitError` if it has none."""
    if name not in names():
        raise LabkitError(f"unknown service {name!r}; the services are {', '.join(names())}")
    return Service(name, import_file(current_course().lab(name), "load").Workload)


def from_notebook(name: str, notebook: Mapping[str, Any], own: Collection[str]) -> Service:
    """Return a lab's service with the classes named in `own`, from a running notebook.

    Raises:
        LabkitError: A class that the service needs is missing.
    """
    return _with_source(find(name), as_module(own, notebook), origin="this notebook")


def from_file(name: str, path: str | Path) -> Service:
    """Return a lab's service with the classes in a saved notebook or a Python file.

    Raises:
        LabkitError: The file is unreadable, or lacks a class that the service needs.
    """
    service = find(name)
    path = Path(path)
    try:
        source = path.read_text("utf-8")
        if path.suffix == ".ipynb":
            cells = json.loads(source)["cells"]
            code = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]
            # Treat the cells as if a notebook had executed them in order.
            source = as_module(service.class_names, {INPUT_HISTORY: code})
    except OSError as error:
        raise LabkitError(f"{path} cannot be read: {error.strerror}") from None
    except Exception as error:
        raise LabkitError(
            f"{path} does not run on its own: {type(error).__name__}: {error}"
        ) from None
    return _with_source(service, source, origin=str(path))


def _with_source(service: Service, source: str, origin: str) -> Service:
    for class_name in service.class_names:
        if f"class {class_name}(" not in source and f"class {class_name}:" not in source:
            raise LabkitError(f"{origin} has no class {class_name}, which {service.name} needs")
    return Service(service.name, service.load, files={PROGRAM_FILE: source})
