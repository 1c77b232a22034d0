"""`python -m labkit.testbed.supervisor PROGRAM...`: serves a `Machine` until its owner closes it or
dies.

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
from labkit.testbed.supervisor.network import Network
from labkit.testbed.supervisor.processes import Processes


async def serve(folder: Path, programs: list[Path], ended: Callable[[], bool]) -> None:
    """Answer requests until the input ends or `ended()` is true."""
    loop = asyncio.get_running_loop()
    requests = asyncio.StreamReader(limit=2**24)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(requests), sys.stdin)
    processes = Processes(folder, programs)
    network = Network(processes)
    methods: dict[str, Callable[..., Any]] = {"folder": lambda: str(folder)}
    methods |= {name: getattr(network, name) for name in ("port", "proxy", "partition", "verify")}
    for name in ("write", "run", "start", "check", "log", "crash", "restart", "pause", "resume"):
        methods[name] = getattr(processes, name)
    try:
        while not ended():
            with suppress(TimeoutError):
                async with asyncio.timeout(0.2):
                    line = await requests.readline()
                if not line:
                    break
                number, method, arguments = json.loads(line)
                reply = json.dumps([number, *await _call(methods[method], arguments)])
                os.write(sys.stdout.fileno(), f"{reply}\n".encode())
    finally:
        processes.close()


async def _call(method: Callable[..., Any], arguments: list[Any]) -> tuple[str, Any]:
    try:
        result = method(*arguments)
        return "", await result if inspect.isawaitable(result) else result
    except (EngineError, OSError) as error:
        return str(error), None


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
    parent = os.getppid()
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda number, _: signals.append(number))
    os.umask(0o077)
    programs = [Path(name) for name in sys.argv[1:]]
    if is_root():
        _drop_privileges()
    tempfile.tempdir = None  # find one that this user can write to
    folder = Path(tempfile.mkdtemp(prefix="labkit-testbed-"))
    try:
        # watch the parent too, because a fork of it may keep the input open
        with suppress(BrokenPipeError):
            asyncio.run(serve(folder, programs, lambda: bool(signals) or os.getppid() != parent))
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
