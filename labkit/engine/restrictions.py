"""Operations that a simulated node must not use. Each raises an error that names the alternative.

`UNSUPPORTED_LOOP_METHODS` lists the methods of asyncio's loop that need the operating system. Calls
that bypass the loop (`time.sleep`, threads, sockets, subprocesses) are patched while a cluster
runs, and refused if they come from a node's code. An audit hook (PEP 578) would catch a little
more, but would slow down the creation of every future.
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
from typing import Any, NamedTuple, NoReturn

from labkit.errors import LabkitError

_SOCKETS_ADVICE = (
    "nodes communicate with self.send and self.call; to run them on real sockets, use "
    "labkit.transport"
)
_PROGRAMS_ADVICE = "a simulated node cannot start programs"
_ADDRESSES_ADVICE = "nodes are identified by their ids, not by addresses"
_SIGNALS_ADVICE = "a simulated node receives no signals; crash it with cluster.crash"
_FILES_ADVICE = "a simulated node has no access to real pipes or files; store data in self.disk"
_THREADS_ADVICE = "use asyncio.create_task; asyncio.to_thread runs immediately"
_SLEEP_ADVICE = (
    "it would block the whole simulation without advancing virtual time; use await "
    "self.sleep(seconds)"
)

_SOCKET_METHODS = (
    "create_connection", "create_server", "start_tls",
    "create_unix_connection", "create_unix_server", "connect_accepted_socket",
    "add_reader", "add_writer", "remove_reader", "remove_writer",
    "sock_accept", "sock_connect", "sock_sendall", "sock_sendfile", "sock_sendto",
    "sock_recv", "sock_recv_into", "sock_recvfrom", "sock_recvfrom_into",
)  # fmt: skip

# Maps the name of a method to the advice in its error message.
UNSUPPORTED_LOOP_METHODS = {
    **dict.fromkeys(_SOCKET_METHODS, _SOCKETS_ADVICE),
    **dict.fromkeys(("connect_read_pipe", "connect_write_pipe", "sendfile"), _FILES_ADVICE),
    **dict.fromkeys(("subprocess_exec", "subprocess_shell"), _PROGRAMS_ADVICE),
    **dict.fromkeys(("getaddrinfo", "getnameinfo"), _ADDRESSES_ADVICE),
    **dict.fromkeys(("add_signal_handler", "remove_signal_handler"), _SIGNALS_ADVICE),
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


class _Bypass(NamedTuple):
    """A function `owner.name` that reaches the operating system without going through the loop."""

    owner: Any
    name: str
    description: str
    advice: str


_BYPASSES = [
    _Bypass(time, "sleep", "time.sleep", _SLEEP_ADVICE),
    _Bypass(threading, "_start_new_thread", "starting a thread", _THREADS_ADVICE),
    _Bypass(threading, "_start_joinable_thread", "starting a thread", _THREADS_ADVICE),  # 3.13+
    _Bypass(socket.socket, "__init__", "a real socket", _SOCKETS_ADVICE),
    _Bypass(subprocess.Popen, "__init__", "starting a program", _PROGRAMS_ADVICE),
    _Bypass(os, "system", "starting a program", _PROGRAMS_ADVICE),
    _Bypass(os, "fork", "os.fork", _PROGRAMS_ADVICE),
]

_PROCESS_FILE = os.path.join(os.path.dirname(__file__), "process.py")


def refuse_unsupported(loop_class: type) -> type:
    """Decorate the loop's class with the `UNSUPPORTED_LOOP_METHODS`, which raise LabkitError."""
    for name, advice in UNSUPPORTED_LOOP_METHODS.items():
        setattr(loop_class, name, _make_refusing_method(name, advice))
    return loop_class


def _make_refusing_method(name: str, advice: str) -> Callable[..., Any]:
    def refuse(self: Any, *args: Any, **options: Any) -> NoReturn:
        raise LabkitError(f"{name} is not possible in a simulated node: {advice}")

    refuse.__name__ = name
    return refuse


def _wrap_to_refuse_nodes(bypass: _Bypass) -> Callable[..., Any]:
    """Return a wrapper of the function that raises if a node calls it, and works for others."""
    function = getattr(bypass.owner, bypass.name)

    def wrapper(*args: Any, **options: Any) -> Any:
        if events._get_running_loop() is not None and _is_called_by_a_node(sys._getframe(1)):
            raise LabkitError(
                f"{bypass.description} is not possible in a simulated node: {bypass.advice}"
            )
        return function(*args, **options)

    return wrapper


def _is_called_by_a_node(frame: FrameType | None) -> bool:
    """Return whether a method of `Process` is on the call stack."""
    while frame is not None and frame.f_code.co_filename != _PROCESS_FILE:
        frame = frame.f_back
    return frame is not None


def _deterministic_set(items: Iterable[Any] = ()) -> Any:
    """Stand in for `set` inside `asyncio.tasks`.

    `asyncio.as_completed` starts its coroutines in the order of a set, which depends on their
    addresses. A dict keeps them in the order in which they were given.
    """
    items = list(items)
    if any(iscoroutine(item) for item in items):
        return dict.fromkeys(items)
    return set(items)


# Give `asyncio.tasks` a global `set`, so that it can be patched and restored like the others.
tasks.set = set  # type: ignore[attr-defined]

# (owner, name, replacement)
_PATCHES = [
    (bypass.owner, bypass.name, _wrap_to_refuse_nodes(bypass))
    for bypass in _BYPASSES
    if hasattr(bypass.owner, bypass.name)
]
_PATCHES.append((tasks, "set", _deterministic_set))


@contextmanager
def guarded() -> Iterator[None]:
    """Apply the patches that keep nodes deterministic and away from the operating system."""
    # Save the current values instead of the originals, since one cluster may run within another.
    saved_functions = [(owner, name, getattr(owner, name)) for owner, name, _ in _PATCHES]
    for owner, name, replacement in _PATCHES:
        setattr(owner, name, replacement)
    try:
        yield
    finally:
        for owner, name, function in saved_functions:
            setattr(owner, name, function)
