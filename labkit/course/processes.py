"""The nodes of a notebook for real: each a process of its own on this computer, with real sockets and a real disk."""

from __future__ import annotations

import sys
from collections.abc import Mapping

from labkit.course.prerequisites import as_module
from labkit.node import Node
from labkit.transport.processes import NodeProcesses

MODULE = "passed.now.py"  # so that `earlier` gives the learner's own labs there, too


class Processes(NodeProcesses):
    """Runs nodes as processes, and kills them::

        with Processes({"n1": Server, "n2": Server, "client": Clerk}) as computers:
            computers.kill("n1")                                # kill -9
            computers.start("n1")                               # it finds its disk
            computers.connect("client").call(Get(key="list"))

    They end with the block. Raises LabkitError if one of them doesn't start.
    """

    def __init__(self, nodes: Mapping[str, type[Node]]):
        names = {id: program.__name__ for id, program in nodes.items()}
        text = as_module(sorted(set(names.values())), sys._getframe(1).f_globals)
        super().__init__({id: f"{MODULE}:{name}" for id, name in names.items()}, files={MODULE: text})
