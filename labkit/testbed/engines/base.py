"""`Engine`, the interface between the testbed and a real system, and the search for that system's
programs.
"""

from __future__ import annotations

import os
import re
import shutil
import stat
import subprocess
import sys
from abc import ABC, abstractmethod
from glob import glob
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from labkit.errors import LabkitError

if TYPE_CHECKING:
    from labkit.testbed.machine import Machine

# an installation with a folder `bin`; if it is set, labkit looks nowhere else
VARIABLE = "LABKIT_ENGINES"
PREFIX = "~/.labkit-engines"
ROOT_PREFIX = "/opt/labkit-engines"
USER = "nobody"  # who runs the engines in place of root
LIBRARIES = "pip install etcd3gw psutil psycopg-binary psycopg valkey"  # the extra `testbed`
LOOPBACK = "127.0.0.1"
# seconds after which a client library gives up; a client has usually timed out long before
PATIENCE = 10


class EngineError(LabkitError):
    """A real system is not installed, did not start, ended by itself, or evaded a partition."""


class Engine(ABC):
    """The adapter for one real system.

    An instance holds its settings, and serves one cluster at a time.
    """

    name: ClassVar[str]
    ids: ClassVar[tuple[str, ...]] = ("n1", "n2", "n3")
    programs: ClassVar[tuple[str, ...]]  # all in one folder; the first one answers to --version
    library: ClassVar[str]  # the client library, by the name of its module
    # glob patterns of folders outside PATH that system packages use
    elsewhere: ClassVar[tuple[str, ...]] = ()

    @abstractmethod
    def start(self, machine: Machine) -> None:
        """Start the servers of all nodes on `machine`, and return when they are ready for clients."""

    @abstractmethod
    def connect(self, id: str) -> Any:
        """A new connection to the node `id`.

        It has `close()`, and for each operation a method `(key, value)` that returns what was read.
        It must never retry, because the history would then hide an attempt.
        """

    @abstractmethod
    def outcome(self, error: Exception) -> Literal["fail", "info"] | None:
        """What a connection's `error` means: "fail" if the operation certainly had no effect,
        "info" if it may have had one or still may, and None for a bug, which is raised again.
        """

    @abstractmethod
    def leader(self) -> str | None:
        """The node that the system currently regards as its leader or primary, or None."""

    def folder(self) -> Path | None:
        """The first folder that has all the programs and that the engines' user can reach, or None."""
        return next(filter(_is_reachable, self._folders()), None)

    def _folders(self) -> list[Path]:
        folders = [os.path.join(os.path.expanduser(_prefix()), "bin")]
        if not os.environ.get(VARIABLE):
            folders += os.get_exec_path()
            folders += [
                found for pattern in self.elsewhere for found in sorted(glob(pattern), reverse=True)
            ]
        return [
            Path(one).resolve()
            for one in folders
            if all(shutil.which(name, path=one) for name in self.programs)
        ]

    def missing(self) -> str:
        """Why this engine cannot run here, and how to fix that; "" if it can."""
        if sys.platform in ("win32", "emscripten"):
            where = (
                "on Windows. Run labkit under WSL"
                if sys.platform == "win32"
                else "in a browser. Install labkit"
            )
            return (
                f"labkit cannot start {self.name} {where}, or use the recordings that come with "
                "the course."
            )
        fixes = []
        if self.folder() is None and (private := self._folders()):
            fixes.append(
                f"As root, labkit runs {self.name} as the user {USER}, who cannot enter "
                f"{private[0]}. Install it in a public place: "
                f"`{install_command(ROOT_PREFIX)}`{f', and unset {VARIABLE}' * (VARIABLE in os.environ)}."
            )
        elif self.folder() is None:
            where = f" in the folder that {VARIABLE} names" if os.environ.get(VARIABLE) else ""
            fixes.append(f"{self.name} is not installed{where}. Run `{install_command()}`.")
        if absent := [name for name in (self.library, "psutil") if find_spec(name) is None]:
            fixes.append(f"The Python package {absent[0]} is missing. Run `{LIBRARIES}`.")
        return " ".join(fixes)

    def version(self) -> str:
        """The name and the installed version, such as "etcd 3.4.16". Raises EngineError if it is
        not installed.
        """
        folder = self.folder()
        if folder is None:
            raise EngineError(self.missing())
        said = subprocess.run(
            [folder / self.programs[0], "--version"], capture_output=True, text=True, check=False
        )
        number = re.search(r"\d+(\.\d+)+", said.stdout)
        return f"{self.name} {number[0]}" if number else self.name


def install_command(prefix: str = "") -> str:
    """The shell command that installs all three engines in `prefix`, by default where labkit looks
    first.
    """
    return (
        f"micromamba create -y -p {prefix or _prefix()} -c conda-forge etcd valkey-server "
        "postgresql"
    )


def _prefix() -> str:
    return os.environ.get(VARIABLE) or (ROOT_PREFIX if is_root() else PREFIX)


def is_root() -> bool:
    """Whether this process runs as root, so that the engines run as `USER`."""
    return hasattr(os, "geteuid") and os.geteuid() == 0


def _is_reachable(folder: Path) -> bool:
    """Whether the engines' user may enter a folder that this process can enter."""
    return not is_root() or all(
        one.stat().st_mode & stat.S_IXOTH for one in (folder, *folder.parents)
    )
