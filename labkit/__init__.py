"""labkit, a distributed-systems laboratory.

Write nodes, run them in virtual time, inject faults, and replay the run.
"""

from typing import TYPE_CHECKING

from labkit.client import Client, Operation
from labkit.cluster import Cluster
from labkit.cluster.system import DistributedSystem
from labkit.engine.faults.faults import Fault, Faults
from labkit.engine.network import latency
from labkit.engine.runtime.timers import Timer
from labkit.engine.trace.trace import Event, Trace
from labkit.errors import (
    BudgetExceeded,
    HandlerError,
    LabkitError,
    MessageError,
    NodeDown,
    NodeError,
    RemoteError,
    UnknownNode,
)
from labkit.message import Error, Message, Signed
from labkit.node import Node, on
from labkit.run_times import start_recording

__version__ = "1.2.0rc1"

# A notebook imports labkit before the learner's first cell, and calls `check` long after it. To
# notice a cell that was edited in between but not run, `check` must know when that cell last ran.
start_recording()

__all__ = [
    "BudgetExceeded",
    "Client",
    "Cluster",
    "DistributedSystem",
    "Error",
    "Event",
    "Fault",
    "Faults",
    "HandlerError",
    "LabkitError",
    "Message",
    "MessageError",
    "Node",
    "NodeDown",
    "NodeError",
    "Operation",
    "RemoteError",
    "Signed",
    "Timer",
    "Trace",
    "UnknownNode",
    "latency",
    "on",
]

if not TYPE_CHECKING:  # A type checker would otherwise accept any misspelt name.

    def __getattr__(name: str) -> object:
        """Say where the commands of a notebook are, which learners look for here."""
        if name in ("challenge", "check", "debug", "predict", "step", "submit", "why"):
            # `from labkit import check` would replace the message of an AttributeError.
            raise ImportError(
                f"`{name}` is in labkit.course. Write: from labkit.course import {name}"
            )
        raise AttributeError(f"module 'labkit' has no attribute {name!r}")
