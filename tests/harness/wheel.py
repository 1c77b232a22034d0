"""Installs the built wheel."""

import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path


def install(wheel: zipfile.ZipFile, folder: Path) -> tuple[Path, Path]:
    """Make an environment with the wheel and our dependencies, but no link to the repository.

    Returns its interpreter and its site-packages.
    """
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", folder], check=True)
    site = Path(sysconfig.get_path("purelib", vars={"base": str(folder)}))
    wheel.extractall(site)
    (site / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return folder / "bin" / "python", site
