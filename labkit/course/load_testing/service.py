"""The service that a lab's `load.py` describes, built from the reference answer or from the
learner's classes.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.authoring.load import Load
from labkit.catalog import CourseError, current_course, import_file
from labkit.course.prerequisites import as_module
from labkit.course.processes import MODULE
from labkit.errors import LabkitError
from labkit.transport.processes import NodeProcesses

LOAD = "load"  # the id of the node that asks


@dataclass(frozen=True)
class Service:
    """A lab's service and its load generator.

    files: the source of the learner's classes, by file name.
    """

    name: str
    load: type[Load]
    files: Mapping[str, str] = field(default_factory=dict)

    def processes(self, fsync: bool) -> NodeProcesses:
        """The processes, not yet started: one for each node and one for the load generator."""
        lab = current_course().lab(self.name)
        if not (self.files or lab.solved.is_file()):
            raise CourseError(
                f"the solution to {lab.name} has not been released: pass your own classes or your "
                "notebook"
            )
        module = MODULE if self.files else f"{lab.package}.reference"
        programs = {id: f"{module}:{program}" for id, program in self.load.nodes.items()}
        programs[LOAD] = f"{self.load.__module__}:{self.load.__name__}"
        return NodeProcesses(
            programs, files=self.files, clients=[LOAD], watch=self.load.role, fsync=fsync
        )


def names() -> list[str]:
    """The names of the labs that have a load test."""
    return [lab.name for lab in current_course().labs if (lab.folder / "load.py").is_file()]


def find(name: str) -> Service:
    """The service of this name. Raises LabkitError if there is none."""
    if name not in names():
        raise LabkitError(f"unknown service {name!r}; the services are {', '.join(names())}")
    return Service(name, import_file(current_course().lab(name), "load").Workload)


def of_cells(name: str, notebook: Mapping[str, Any], own: Collection[str] | None = None) -> Service:
    """The service built from a notebook's classes, named in `own` if known.

    Raises `LabkitError` if one is missing.
    """
    service = find(name)
    needed = sorted(set(service.load.nodes.values()))
    text = as_module(needed if own is None else own, notebook)
    return _with(service, text, "this notebook")


def of_file(name: str, path: str | Path) -> Service:
    """The service built from a notebook or Python file.

    Raises `LabkitError` if it is unreadable or lacks a class.
    """
    service = find(name)
    path = Path(path)
    try:
        if path.suffix == ".ipynb":
            cells = json.loads(path.read_text("utf-8"))["cells"]
            cells = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]
            text = as_module(sorted(set(service.load.nodes.values())), {"_ih": cells})
        else:
            text = path.read_text("utf-8")
    except OSError as error:
        raise LabkitError(f"{path} cannot be read: {error.strerror}") from None
    except Exception as error:
        raise LabkitError(
            f"{path} does not run on its own: {type(error).__name__}: {error}"
        ) from None
    return _with(service, text, str(path))


def _with(service: Service, text: str, where: str) -> Service:
    for program in sorted(set(service.load.nodes.values())):
        if f"class {program}(" not in text and f"class {program}:" not in text:
            raise LabkitError(f"{where} has no class {program}, which {service.name} needs")
    return Service(service.name, service.load, {MODULE: text})
