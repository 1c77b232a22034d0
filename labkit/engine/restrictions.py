"""Operations that a simulated node must not use.

Each raises an error that names the alternative.

`LOOP` lists the methods of asyncio's loop that need the operating system. Calls that bypass the
loop (`time.sleep`, threads, sockets, subprocesses) are refused only while a node's code runs. An
audit hook (PEP 578) would catch a little more, but would slow down the creation of every future.
"""

from __future__ import annotations

import os
import socket
import subprocess
import sys
import threading
import time
from asyncio import events, iscoroutine, tasks
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any, NoReturn

from labkit.errors import LabkitError

_SOCKETS = (
    "nodes communicate with self.send and self.call; to run them on real sockets, use "
    "labkit.transport"
)
_PROGRAMS = "a simulated node cannot start programs"
_HOST = "nodes are identified by their ids, not by addresses"
_SIGNALS = "a simulated node receives no signals; crash it with cluster.crash"
_FILES = "a simulated node has no access to real pipes or files; store data in self.disk"

LOOP = {
    **dict.fromkeys(("add_reader", "add_writer", "remove_reader", "remove_writer"), _SOCKETS),
    **dict.fromkeys(("create_connection", "create_server", "start_tls"), _SOCKETS),
    **dict.fromkeys(
        ("sock_accept", "sock_connect", "sock_recv", "sock_recv_into", "sock_recvfrom"), _SOCKETS
    ),
    **dict.fromkeys(
        ("sock_recvfrom_into", "sock_sendall", "sock_sendfile", "sock_sendto"), _SOCKETS
    ),
    **dict.fromkeys(
        ("create_unix_connection", "create_unix_server", "connect_accepted_socket"), _SOCKETS
    ),
    **dict.fromkeys(("connect_read_pipe", "connect_write_pipe", "sendfile"), _FILES),
    **dict.fromkeys(("subprocess_exec", "subprocess_shell"), _PROGRAMS),
    **dict.fromkeys(("getaddrinfo", "getnameinfo"), _HOST),
    **dict.fromkeys(("add_signal_handler", "remove_signal_handler"), _SIGNALS),
    "create_datagram_endpoint": (
        "use self.send: like a datagram, a message may be lost, duplicated or reordered"
    ),
    "call_soon_threadsafe": "a node is simulated in one thread; use call_soon",
    "set_default_executor": (
        "there are no threads; run_in_executor and to_thread run the function immediately"
    ),
    "set_task_factory": "labkit numbers the tasks, so that runs are deterministic",
    "set_exception_handler": "an uncaught exception crashes the node; catch it where it is raised",
    "stop": (
        "the loop belongs to the whole cluster; return from start, or crash the node with "
        "cluster.crash"
    ),
    "run_forever": "use cluster.run(seconds)",
    "run_until_complete": (
        "it is already running: await the coroutine, or start it with asyncio.create_task"
    ),
}

_THREADS = "use asyncio.create_task; asyncio.to_thread runs immediately"
# where it is, its name, what it does, and what to do instead
_AROUND: list[tuple[Any, str, str, str]] = [
    (
        time,
        "sleep",
        "time.sleep",
        "it would block the whole simulation without advancing virtual time; use await "
        "self.sleep(seconds)",
    ),
    (threading, "_start_new_thread", "starting a thread", _THREADS),
    (threading, "_start_joinable_thread", "starting a thread", _THREADS),  # from Python 3.13 on
    (socket.socket, "__init__", "a real socket", _SOCKETS),
    (subprocess.Popen, "__init__", "starting a program", _PROGRAMS),
    (os, "system", "starting a program", _PROGRAMS),
    (os, "fork", "os.fork", _PROGRAMS),
]


def refuse(kind: type) -> type:
    """A class decorator for the loop: gives it the methods of `LOOP`, which raise."""
    for name, instead in LOOP.items():
        setattr(kind, name, _refusing(name, instead))
    return kind


def _refusing(name: str, instead: str) -> Callable[..., Any]:
    def refuse(self: Any, *args: Any, **options: Any) -> NoReturn:
        raise LabkitError(f"{name} is not possible in a simulated node: {instead}")

    refuse.__name__ = name
    return refuse


def _in_a_node(frame: FrameType | None) -> bool:
    """Whether the code that runs was called by a node's process."""
    while frame is not None and frame.f_code.co_filename != _PROCESS:
        frame = frame.f_back
    return frame is not None


def _watched(what: str, instead: str, function: Callable[..., Any]) -> Callable[..., Any]:
    def watched(*args: Any, **options: Any) -> Any:
        if events._get_running_loop() is not None and _in_a_node(sys._getframe(1)):
            raise LabkitError(f"{what} is not possible in a simulated node: {instead}")
        return function(*args, **options)

    return watched


def _in_order(items: Iterable[Any] = ()) -> Any:
    """A set for asyncio.as_completed; of coroutines, a dict, since their order in a set differs
    from run to run.
    """
    items = list(items)
    return dict.fromkeys(items) if any(map(iscoroutine, items)) else set(items)


tasks.set = set  # type: ignore[attr-defined]  # the built-in one, so that it can be swapped
_PROCESS = os.path.join(os.path.dirname(__file__), "process.py")
_SWAPS = [
    (owner, name, _watched(what, instead, getattr(owner, name)))
    for owner, name, what, instead in _AROUND
    if hasattr(owner, name)
] + [(tasks, "set", _in_order)]


@contextmanager
def guarded() -> Iterator[None]:
    """Refuse what a node's code does around the loop, while a cluster runs, and keep coroutines in
    order.
    """
    # one cluster may run within another
    before = [(owner, name, getattr(owner, name)) for owner, name, _ in _SWAPS]
    for owner, name, watched in _SWAPS:
        setattr(owner, name, watched)
    try:
        yield
    finally:
        for owner, name, function in before:
            setattr(owner, name, function)
