"""A fork server: a process that imports the nodes' modules once, and forks for each node so that it
starts quickly.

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
    """Import these modules, then fork when asked."""
    for module in modules:
        with suppress(Exception):  # the node says it better
            importlib.import_module(module)
    gc.collect()
    gc.freeze()  # else the nodes stop now and then, to look through all that was imported
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody waits for those that end
    ours = os.pipe()  # nobody writes to it. It ends when this process does, and then the nodes end
    for line in sys.stdin:
        arguments, log = json.loads(line)
        process = os.fork()
        if process == 0:
            _become(arguments, log, ours)
        print(process, flush=True)


def _become(arguments: dict[str, Any], log: str, pipe: tuple[int, int]) -> NoReturn:
    """Be a node from now on."""
    status = 1
    try:
        os.setsid()  # Ctrl-C is for whoever started us
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        output = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
        for old, new in ((pipe[0], 0), (output, 1), (output, 2)):
            os.dup2(old, new)
        os.close(pipe[1])
        threading.Thread(target=_end_with_input, daemon=True).start()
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


def _end_with_input() -> None:
    """A thread of its own, since the node may be busy.

    What its disk has promised is written already.
    """
    while os.read(0, 1 << 16):
        pass
    os._exit(0)


if __name__ == "__main__":
    serve(sys.argv[1:])
