"""`Processes`: runs a notebook's nodes as operating-system processes, with real sockets and files."""

from __future__ import annotations

import sys
from collections.abc import Mapping

from labkit.course.prerequisites import as_module
from labkit.node import Node
from labkit.transport.processes import NodeProcesses

MODULE = "passed.now.py"  # so that `earlier` gives the learner's own labs there, too


class Processes(NodeProcesses):
    """A context manager that runs each node as a local process.

    nodes: node id to a class defined in the notebook::

        with Processes({"n1": Server, "n2": Server, "client": Clerk}) as computers:
            computers.kill("n1")                                # kill -9
            computers.start("n1")                               # restarts with its disk
            computers.connect("client").call(Get(key="list"))

    The processes end with the block. Raises `LabkitError` if one of them does not start.
    """

    def __init__(self, nodes: Mapping[str, type[Node]]):
        names = {id: program.__name__ for id, program in nodes.items()}
        text = as_module(sorted(set(names.values())), sys._getframe(1).f_globals)
        super().__init__(
            {id: f"{MODULE}:{name}" for id, name in names.items()}, files={MODULE: text}
        )
