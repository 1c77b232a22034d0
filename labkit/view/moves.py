"""Writes what was done to a cluster as a cell of plain calls, for "Moves as Python".

The calls are made at the exact times of this run, so they say nothing about edited code. The cell
is tried before it is shown, and begins with a warning if it gives another trace.
"""

from __future__ import annotations

import inspect
import json
import math
import sys
from collections import defaultdict
from collections.abc import Iterable, Mapping
from enum import Enum
from typing import Any

from labkit.cluster.forking import Input
from labkit.cluster.simulation import FIRST_INSTANT, Cluster
from labkit.engine.data.definition import FrozenDict
from labkit.engine.data.records import field_names
from labkit.engine.faults.faults import Fault
from labkit.engine.network import latency
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.run_hash import run_hash
from labkit.errors import LabkitError

# The cell's name for its cluster. With "cluster", it would often replace the notebook's own.
VARIABLE = "scene"
WARNING = (
    "# These calls do NOT repeat the run exactly. They cannot include a change that a cell\n"
    "# made to a node directly, or anything that the nodes keep in global variables."
)
# This many significant digits identify any float.
_FLOAT_DIGITS = 17
_DEFAULT_RUN_LIMIT = inspect.signature(Cluster.run).parameters["limit"].default
_METHOD_BY_INPUT = {"inject": "inject", "keep": "keep_messages", "follow": "follow", "send": "send"}


def moves_as_python(cluster: Cluster) -> str:
    """Return a cell that repeats the run of a `cluster` in a new one, and shows that.

    Raises:
        LabkitError: The cluster is not a simulated one.
    """
    if not cluster.loop.is_simulated:
        raise LabkitError("a run on a real network cannot be repeated, because its timing varies")
    source = _Source()
    calls = _Calls(cluster, source).text()
    paragraphs = [source.preamble(), f"{calls}\n{VARIABLE}.view(at=0)"]
    if not _repeats(cluster, calls, source.values):
        paragraphs.insert(0, WARNING)
    return "\n\n".join(paragraphs)


def _repeats(cluster: Cluster, calls: str, values: Mapping[str, Any]) -> bool:
    """Run the calls, and return whether they give the cluster's trace."""
    namespace = dict(values)
    try:
        with quietly():
            exec(calls, namespace)
    except LabkitError:  # In a different run, a move may find its message or its timer missing.
        return False
    return run_hash(namespace[VARIABLE].trace) == run_hash(cluster.trace)


class _Calls:
    """Writes a call for each input of a cluster, and a call of `run` for the time between two."""

    def __init__(self, cluster: Cluster, source: _Source):
        self._cluster = cluster
        self._source = source
        self._lines: list[str] = []
        # What the lines so far have done to the new cluster.
        self._now = 0.0
        self._steps: int | None = None  # None before the boot
        self._known_ids = set(cluster.programs)

    def text(self) -> str:
        self._create_cluster()
        for entry in self._cluster.inputs:
            self._run_to(entry)
            self._repeat(entry)
        self._run_to(Input.at_present(self._cluster, "end", ()))
        return "\n".join(self._lines)

    def _call(self, method: str, /, *args: Any, **options: Any) -> None:
        self._lines.append(f"{VARIABLE}.{method}({self._source.arguments(args, options)})")

    def _create_cluster(self) -> None:
        options = _without_defaults(Cluster, self._cluster.arguments | {"boot_context": None})
        args = [options.pop("node")] if "node" in options else []
        if any(self._cluster.trace.select("error")):
            options["raise_errors"] = False  # The cell would end at the node's exception.
        self._lines.append(f"{VARIABLE} = {self._source.instance(Cluster, args, options)}")

    def _run_to(self, entry: Input) -> None:
        """Run up to the point at which the original cluster got an input."""
        if not entry.started:
            return
        if entry.action == "fault" and entry.time == FIRST_INSTANT:
            self._now = FIRST_INSTANT  # The fault's own call goes there.
        if (entry.time, entry.steps) == (self._now, self._steps):
            return

        if entry.is_instant_over:
            for seconds in _exact_durations(self._now, entry.time):
                self._call("run", seconds)
        else:
            # The input came between two steps of one instant, which no time can express.
            arguments = f"until=lambda cluster: len(cluster.trace) >= {entry.events}"
            if entry.time >= self._now + _DEFAULT_RUN_LIMIT:
                arguments += f", limit={math.ceil(entry.time)}"
            self._lines.append(f"{VARIABLE}.run({arguments})")
        self._now = entry.time
        self._steps = entry.steps

    def _repeat(self, entry: Input) -> None:
        if entry.action == "invoke":
            client, to, message, timeout = entry.args
            self._known_ids.add(client)
            self._call(f"client({self._source.of(client)}).invoke", to, message, timeout=timeout)
        elif entry.action == "fault":
            self._repeat_fault(entry)
        else:
            self._call(_METHOD_BY_INPUT[entry.action], *entry.args)

    def _repeat_fault(self, entry: Input) -> None:
        (fault,) = entry.args
        # A fault's own method takes no trigger, and first finishes the present instant or the boot.
        is_within_instant = entry.started and (entry.time == 0 or not entry.is_instant_over)
        if fault.when is not None or is_within_instant:
            self._call("do", fault)
            return

        args = list(fault.args)
        if fault.action == "link":
            while args and args[-1] is None:
                args.pop()
            for client in sorted(set(args) - {None, *self._known_ids}):
                self._known_ids.add(client)
                self._call("client", client)  # Only then can a link end at it.
        self._call(fault.action, *args, **fault.options)


def _exact_durations(start: float, end: float) -> list[float]:
    """Return the seconds to add to `start` to get exactly `end`, with as few digits as possible."""
    difference = end - start
    for digits in range(1, _FLOAT_DIGITS + 1):
        seconds = float(f"{difference:.{digits}g}")
        if start + seconds == end:
            return [seconds]
    # Rounding makes every single sum miss. From halfway on, a difference of floats is exact.
    half = end / 2
    return [half, *_exact_durations(start + half, end)]


def _without_defaults(cls: type, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of a constructor that differ from its defaults."""
    parameters = inspect.signature(cls).parameters
    # `==` would take False for 0, which is another value in a trace.
    return {
        name: value
        for name, value in arguments.items()
        if name in parameters and repr(value) != repr(parameters[name].default)
    }


class _Source:
    """Writes values as expressions.

    Attributes:
        values: What the names in those expressions stand for.
    """

    def __init__(self) -> None:
        self.values: dict[str, Any] = {}
        self._imports: dict[str, set[str]] = defaultdict(set)

    def preamble(self) -> str:
        """Return the imports, and a comment that lists the other names."""
        lines = [
            f"from {module} import {', '.join(sorted(names))}"
            for module, names in sorted(self._imports.items())
        ]
        if own_names := set(self.values).difference(*self._imports.values()):
            lines += ["", f"# Define these first, as in this run: {', '.join(sorted(own_names))}"]
        return "\n".join(lines)

    def instance(self, cls: type, args: Iterable[Any], options: Mapping[str, Any]) -> str:
        return f"{self._class_name(cls)}({self.arguments(args, options)})"

    def arguments(self, args: Iterable[Any], options: Mapping[str, Any]) -> str:
        keywords = [f"{name}={self.of(value, name)}" for name, value in options.items()]
        return ", ".join([*map(self.of, args), *keywords])

    def of(self, value: Any, placeholder: str = "value") -> str:
        """Return an expression for a value. The placeholder stands for one such as a graph."""
        match value:
            case type():
                return self._class_name(value)
            case Enum():
                return self.instance(type(value), [value.value], {})
            case None | str() | bytes() | int() | float():
                return _literal(value)
            case Fault():
                trigger = {} if value.when is None else {"when": value.when}
                args = [value.time, value.action, *value.args]
                return self.instance(Fault, args, trigger | value.options)
            case latency.Model():
                self._import("labkit", "latency")
                return repr(value)
        if (names := field_names(type(value))) is not None:
            fields = {name: getattr(value, name) for name in names}
            return self.instance(type(value), [], _without_defaults(type(value), fields))
        if isinstance(value, FrozenDict):
            return f"frozendict({self._collection(dict(value))})"
        if isinstance(value, dict | list | tuple | set | frozenset):
            return self._collection(value)
        return self._name(placeholder, value)

    def _collection(self, items: Any) -> str:
        if isinstance(items, dict):
            pairs = [f"{self.of(key)}: {self.of(item)}" for key, item in items.items()]
            return f"{{{', '.join(pairs)}}}"
        text = self.arguments(items, {})
        if isinstance(items, list):
            return f"[{text}]"
        if isinstance(items, tuple):
            return f"({text},)" if len(items) == 1 else f"({text})"
        return f"set([{text}])" if isinstance(items, set) else f"frozenset([{text}])"

    def _class_name(self, cls: type) -> str:
        """Name a class. That of a protocol is `sessions.Put`, as a notebook may have a `Put`."""
        name = cls.__name__
        if vars(sys.modules["labkit"]).get(name) is cls:
            return self._import("labkit", name)
        match cls.__module__.split("."):
            case ["labkit", "protocols", protocol, *_]:
                if getattr(sys.modules[f"labkit.protocols.{protocol}"], name, None) is cls:
                    return f"{self._import('labkit.protocols', protocol)}.{name}"
        return self._name(name if name.isidentifier() else "Class", cls)

    def _import(self, module: str, name: str) -> str:
        self._imports[module].add(name)
        self.values[name] = getattr(sys.modules[module], name)
        return name

    def _name(self, name: str, value: Any) -> str:
        """Return a name for a value that the notebook has to define."""
        while self.values.setdefault(name, value) is not value:
            name += "_"
        return name


def _literal(value: str | bytes | float | None) -> str:
    if isinstance(value, str) and value.isprintable():
        return json.dumps(value, ensure_ascii=False)  # for the double quotes of the course's code
    if isinstance(value, float) and not math.isfinite(value):
        return f'float("{value}")'
    return repr(value)
