"""Installs the built wheel."""

import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path
from typing import NamedTuple


class Installation(NamedTuple):
    python: Path
    site_packages: Path


def install(wheel: zipfile.ZipFile, folder: Path) -> Installation:
    """Make an environment with the wheel and our dependencies, but no link to the repository."""
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", folder], check=True)
    site = Path(sysconfig.get_path("purelib", vars={"base": str(folder)}))
    wheel.extractall(site)
    (site / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    python = folder / "bin" / "python"
    command = python.with_name("labkit")
    command.write_text(f'#!/bin/sh\nexec "{python}" -m labkit.cli "$@"\n')
    command.chmod(0o755)
    return Installation(python=python, site_packages=site)
