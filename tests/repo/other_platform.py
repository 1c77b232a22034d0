"""Uses labkit in a Python that lacks what Windows or macOS lacks.

Usage: `python other_platform.py PLATFORM FOLDER`

The standard library and the dependencies are imported first, because they would look for the real
platform's modules. Then `sys.platform` changes, and the modules and attributes below disappear.
"""

import ctypes
import importlib
import os
import pkgutil
import select
import shutil
import signal
import socket
import sys
import time
from pathlib import Path
from types import SimpleNamespace

DEPENDENCIES = """
anywidget asyncio click concurrent.futures.process cryptography.x509 IPython jinja2
jupyter_client.manager
matplotlib.figure multiprocessing nbformat networkx psutil rich.console sqlite3 ssl sysconfig uuid
"""
LINUX_ONLY = {
    os: (
        "sched_getaffinity sched_setaffinity setresuid setresgid O_PATH fdatasync pidfd_open "
        "memfd_create"
    ),
    select: "epoll",
}
UNIX_ONLY = {
    os: (
        "fork getuid geteuid sysconf killpg setsid wait wait4 WNOHANG WIFEXITED O_CLOEXEC "
        "O_DIRECTORY O_NONBLOCK O_NOFOLLOW O_ACCMODE pread pwrite fchmod uname"
    ),
    signal: (
        "SIGKILL SIGALRM SIGPROF SIGSYS SIGXCPU SIGCHLD SIGHUP setitimer ITIMER_REAL ITIMER_PROF "
        "pthread_sigmask"
    ),
    socket: "AF_UNIX send_fds recv_fds",
    select: "poll",
    time: "clock_gettime",
}
UNIX_MODULES = ("fcntl", "grp", "pty", "pwd", "resource", "termios", "tty")


def imitate(platform: str) -> None:
    for name in DEPENDENCIES.split():
        importlib.import_module(name)
    sys.modules["sysconfig"].get_config_vars()
    # shutil has chosen its code for the real platform at import, so it must go on seeing that one.
    shutil.os = SimpleNamespace(**vars(os))
    shutil.sys = SimpleNamespace(**vars(sys))
    sys.platform = platform
    for missing in (LINUX_ONLY, UNIX_ONLY) if platform == "win32" else (LINUX_ONLY,):
        for module, names in missing.items():
            for name in names.split():
                vars(module).pop(name, None)
    if platform == "win32":
        sys.modules.update(dict.fromkeys(UNIX_MODULES))
        ctypes.CDLL.__init__ = None  # Windows has no CDLL(None)


def labkit(*arguments: object) -> None:
    from labkit.cli import main

    try:
        main(list(map(str, arguments)), prog_name="labkit")
    except SystemExit as exit:
        assert not exit.code, arguments


def main() -> None:
    imitate(sys.argv[1])
    folder = Path(sys.argv[2])
    package = importlib.import_module("labkit")
    for module in pkgutil.walk_packages(package.__path__, "labkit."):
        if not module.name.endswith("__main__") and not {"samples", "browser"} & {
            *module.name.split(".")
        }:
            importlib.import_module(module.name)
    for command in importlib.import_module("labkit.cli").COMMANDS:
        labkit(command, "--help")
    labkit("course", "new", folder / "课程")
    labkit("lab", "new", "largest")
    verification = importlib.import_module("labkit.course.publish.verification")
    verification._load_in_new_process = lambda files: []  # a subprocess needs the real platform
    labkit("release", "--handout", folder / "handout")
    labkit("export", "gradescope", "largest", "--out", folder / "largest.zip")
    doctor = importlib.import_module("labkit.cli.doctor")
    doctor.check_kernel = lambda: iter(())  # a kernel needs the real platform
    labkit("doctor")


if __name__ == "__main__":
    main()
