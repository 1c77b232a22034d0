"""`python -m labkit.testbed.supervisor PROGRAM...`: serves a `Machine` until its owner is gone.

A request is a JSON line `[number, method, arguments]` on standard input, and the reply is `[number,
error, result]`. The proxies need this process of their own: in a kernel, any cell that blocks would
partition the cluster.
"""

from __future__ import annotations

import asyncio
import inspect
import json
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from labkit.testbed.engines.base import USER, EngineError, is_root
from labkit.testbed.supervisor.network import ProxyNetwork
from labkit.testbed.supervisor.processes import SupervisedProcesses

MAX_REQUEST_BYTES = 2**24  # a request can hold a whole file
POLL_INTERVAL = 0.2  # seconds between two checks of whether the supervisor should exit
NETWORK_METHODS = ("port", "proxy", "partition", "verify")
PROCESS_METHODS = ("write", "run", "start", "check", "log", "crash", "restart", "pause", "resume")


async def serve(folder: Path, programs: list[Path], should_end: Callable[[], bool]) -> None:
    """Answer requests until the input ends or `should_end()` is true."""
    loop = asyncio.get_running_loop()
    requests = asyncio.StreamReader(limit=MAX_REQUEST_BYTES)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(requests), sys.stdin)

    processes = SupervisedProcesses(folder, programs)
    network = ProxyNetwork(processes)
    methods: dict[str, Callable[..., Any]] = {"folder": lambda: str(folder)}
    methods |= {name: getattr(network, name) for name in NETWORK_METHODS}
    methods |= {name: getattr(processes, name) for name in PROCESS_METHODS}
    try:
        while not should_end():
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_INTERVAL):
                    line = await requests.readline()
                if not line:
                    break
                request_number, method, arguments = json.loads(line)
                error, result = await _call(methods[method], arguments)
                reply = json.dumps([request_number, error, result])
                os.write(sys.stdout.fileno(), f"{reply}\n".encode())
    finally:
        processes.close()


async def _call(method: Callable[..., Any], arguments: list[Any]) -> tuple[str, Any]:
    """Call a method. Return an error message, which is "" on success, and the result."""
    try:
        result = method(*arguments)
        if inspect.isawaitable(result):
            result = await result
    except (EngineError, OSError) as error:
        return str(error), None
    return "", result


def _drop_privileges() -> None:
    """Become the unprivileged user.

    Python's own files may be unreadable afterwards, so nothing is imported later.
    """
    import pwd

    user = pwd.getpwnam(USER)
    os.setgroups([])
    os.setgid(user.pw_gid)
    os.setuid(user.pw_uid)


def main() -> None:
    """Serve in a temporary folder, and remove it afterwards."""
    parent_pid = os.getppid()
    received_signals: list[int] = []
    for signal_number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(
            signal_number, lambda signal_number, _: received_signals.append(signal_number)
        )

    def should_end() -> bool:
        # The end of the input is not enough, because a fork of the parent may keep it open.
        return bool(received_signals) or os.getppid() != parent_pid

    os.umask(0o077)
    programs = [Path(name) for name in sys.argv[1:]]
    if is_root():
        _drop_privileges()
    tempfile.tempdir = None  # forget the cached folder, which the new user may not write to
    folder = Path(tempfile.mkdtemp(prefix="labkit-testbed-"))
    try:
        with suppress(BrokenPipeError):
            asyncio.run(serve(folder, programs, should_end))
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
