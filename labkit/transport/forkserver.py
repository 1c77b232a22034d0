"""A fork server: it imports the nodes' modules once, and forks for each node to start it quickly.

It reads one JSON line per node, with the arguments of `run` and a file for the node's output, and
answers with the new process id. When its input closes, it exits together with all nodes.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import signal
import sys
import threading
import traceback
from contextlib import suppress
from typing import Any, NoReturn

from labkit.errors import LabkitError
from labkit.node import Node
from labkit.transport.loading import load
from labkit.transport.runner import run


def serve(modules: list[str]) -> None:
    """Import these modules, and then fork a node for each line of the input."""
    for module in modules:
        with suppress(Exception):  # the node will fail too, and report the error in its own log
            importlib.import_module(module)
    # Without this, the nodes would pause now and then while the collector scans all these modules.
    gc.collect()
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # so that ended nodes do not become zombies

    # Nobody writes to this pipe. It closes when this process ends, which tells the nodes to end.
    lifeline = os.pipe()
    for line in sys.stdin:
        arguments, log = json.loads(line)
        pid = os.fork()
        if pid == 0:
            _run_node(arguments, log, lifeline)
        print(pid, flush=True)


def _run_node(arguments: dict[str, Any], log: str, lifeline: tuple[int, int]) -> NoReturn:
    """Run a node in the forked process, with the lifeline as its input and `log` as its output."""
    status = 1
    try:
        os.setsid()  # Ctrl-C is meant for the program that started the nodes
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        read_end, write_end = lifeline
        output = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        os.dup2(read_end, 0)
        os.dup2(output, 1)
        os.dup2(output, 2)
        os.close(write_end)
        threading.Thread(target=_exit_when_input_ends, daemon=True).start()
        status = run(load(arguments.pop("program"), Node), **arguments)
    except LabkitError as error:
        print(error)
    except Exception:
        traceback.print_exc()
    finally:
        with suppress(Exception):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(status)


def _exit_when_input_ends() -> None:
    """Exit when the fork server does. This runs in a thread, since the node may be busy.

    Exiting abruptly is safe, because everything that the node has synced is already written.
    """
    while os.read(0, 1):
        pass
    os._exit(0)


if __name__ == "__main__":
    serve(sys.argv[1:])
