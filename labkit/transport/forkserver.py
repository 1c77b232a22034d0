"""A fork server: it imports labkit once, and forks for each node to start it quickly.

It prints an empty line when it is ready. Then it reads one JSON line per node, and answers with the
new process id. When its input closes, it kills its process group: itself and all nodes.
"""

from __future__ import annotations

import gc
import importlib
import json
import linecache
import os
import pickle
import signal
import sys
import time
import traceback
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

from labkit.engine.data.kinds import RawEvent
from labkit.engine.data.large.transfer import PatchWriter
from labkit.engine.trace.trace_file import line_of
from labkit.errors import LabkitError
from labkit.transport.runner import run

MAX_RECORDED_BYTES = 10_000  # Of a longer message, the trace gets only the name of its class.


def serve(package: str) -> None:
    """Import a package, and then fork a node for each line of the input."""
    importlib.import_module(package)
    # Without this, the nodes would pause now and then while the collector scans all these modules.
    gc.collect()
    gc.freeze()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # so that ended nodes do not become zombies

    try:
        print(flush=True)
        for line in sys.stdin:
            folder, arguments, is_traced = json.loads(line)
            pid = os.fork()
            if pid == 0:
                _run_node(Path(folder), arguments, is_traced)
            print(pid, flush=True)
    finally:
        os.killpg(os.getpid(), signal.SIGKILL)  # A node may be too busy to end by itself.


def _run_node(folder: Path, arguments: dict[str, Any], is_traced: bool) -> NoReturn:
    """Run a node in the forked process, with no input and a log as output."""
    id = arguments["id"]
    status = 1
    try:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        output = os.open(folder / f"{id}.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(output, 1)
        os.dup2(output, 2)
        event_file = os.open(folder / "events", os.O_WRONLY | os.O_APPEND)
        status = run(
            _load_programs(folder / "programs")[id],
            **arguments,
            data=folder / f"{id}.disk",
            record=partial(_append_event, event_file, PatchWriter()) if is_traced else None,
            status_file=folder / f"{id}.status",
        )
    except LabkitError as error:
        print(error)
    except Exception:
        traceback.print_exc()
    finally:
        with suppress(Exception):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(status)


def _load_programs(file: Path) -> Any:
    """Return the nodes' classes by id, and restore what they need of their notebook or script."""
    sys.modules["__main__"] = main = ModuleType("__main__")
    programs, data_classes, cell_sources = pickle.loads(file.read_bytes())
    vars(main).update(data_classes)  # A disk and a message name their values' classes.
    linecache.cache.update(cell_sources)  # for tracebacks
    return programs


def _append_event(file: int, patch_writer: PatchWriter, event: RawEvent) -> None:
    """Write an event with the time of a clock that all processes share, and a relative `due`."""
    own_time, kind, node, peer, id, due, data = event
    if kind in ("start", "crash"):  # The cluster records those itself.
        return
    values = (time.monotonic(), kind, node, peer, id, None if due is None else due - own_time)
    line = line_of((*values, data), patch_writer)
    if kind == "send" and len(line) > MAX_RECORDED_BYTES:
        line = line_of((*values, {"$": type(data).__name__}), patch_writer)
    os.write(file, line)  # One write, so that the lines of two nodes do not mix.


if __name__ == "__main__":
    serve(sys.argv[1])
