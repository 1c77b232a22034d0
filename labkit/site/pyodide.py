"""Assembles Pyodide, which is Python for browsers, with exactly the packages that a course needs."""

from __future__ import annotations

import hashlib
import importlib.metadata
import json
import shutil
import tarfile
import tempfile
import zipfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from packaging.utils import canonicalize_name

from labkit.catalog import CourseError
from labkit.catalog.stock import library_files
from labkit.site import tools

# what `lite.KERNEL` was released for
VERSION = "314.0.8"
PYTHON = "3.14"
LOCK = "pyodide-lock.json"
RUNTIME = ("pyodide.mjs", "pyodide.asm.mjs", "pyodide.asm.wasm", "python_stdlib.zip")
# From PyPI, in the versions that Pyodide's lock file names, and with their dependencies there.
LOCKED = ("ipython", "micropip", "cloudpickle", "typing-extensions")
# From PyPI, without dependencies. A widget's Python must match the extension that is installed
# here, hence None.
PINNED = {
    "anywidget": None,
    "ipywidgets": None,
    "comm": "0.2.3",
    "psygnal": "0.17.0",
    "mistune": "3.4.0",
    "msgspec": "0.23.0",
    "networkx": "3.6.1",
}
NOT_IN_BROWSER = ("cli", "grade", "maelstrom")  # packages of labkit

Packages = dict[str, dict[str, Any]]  # the entries of a lock file, by name


def assemble(target: Path, cache: Path, distribution: Path | None = None) -> None:
    """Write the runtime, the wheels and a lock file that lists only those wheels to the new folder
    `target`.

    distribution: the folder of Pyodide's full distribution; without it, the runtime comes from npm,
    and there is no matplotlib. Raises `CourseError` if a download fails, or the distribution is
    incomplete or has another version.
    """
    source = distribution or _from_npm(cache)
    lock = json.loads(_file(source, LOCK).read_bytes())
    if not lock["info"]["python"].startswith(f"{PYTHON}."):
        raise CourseError(
            f"{source} has Python {lock['info']['python']}, not {PYTHON}. Use Pyodide {VERSION}."
        )
    known: Packages = {canonicalize_name(name): entry for name, entry in lock["packages"].items()}
    target.mkdir()
    for name in RUNTIME:
        shutil.copy(_file(source, name), target)
    platform = (
        "--platform",
        f"pyemscripten_{lock['info']['abi_version']}_wasm32",
        "--python-version",
        PYTHON,
    )
    versions = {name: known[name]["version"] for name in _with_dependencies(LOCKED, known)}
    versions |= {
        name: version or importlib.metadata.version(name) for name, version in PINNED.items()
    }
    packages: Packages = {}
    for name, version in versions.items():
        file = tools.wheel(cache, name, version, *platform)
        with zipfile.ZipFile(file) as archive:
            files = {
                path: archive.read(path) for path in archive.namelist() if "/tests/" not in path
            }
        packages[name] = _add_wheel(target / file.name, files)
    # The kernel insists on installing jedi, which costs 1.7 MB and seconds. IPython completes names
    # without it.
    packages["jedi"] = _new_wheel(target, "jedi", "0", {})
    packages["labkit"] = _new_wheel(target, "labkit", "0", _library()) | {"depends": list(packages)}
    for name in _with_dependencies(["matplotlib"], known) if distribution else ():
        if name not in packages:
            shutil.copy(_file(source, known[name]["file_name"]), target)
            packages[name] = known[name]
    (target / LOCK).write_text(json.dumps(lock | {"packages": packages}), "utf-8")


def _from_npm(cache: Path) -> Path:
    folder = cache / f"pyodide-{VERSION}"
    if not folder.is_dir():
        if not (npm := shutil.which("npm")):
            raise CourseError(
                "Pyodide is downloaded with npm, which is not installed. Install Node.js, or "
                f"unpack the full distribution of Pyodide {VERSION} and name its folder with "
                "--pyodide."
            )
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as draft:
            tools.run(
                "download Pyodide with npm", npm, "pack", f"pyodide@{VERSION}", folder=Path(draft)
            )
            with tarfile.open(Path(draft, f"pyodide-{VERSION}.tgz")) as archive:
                archive.extractall(draft, filter="data")
            Path(draft, "package").rename(folder)
    return folder


def _file(distribution: Path, name: str) -> Path:
    if not (distribution / name).is_file():
        raise CourseError(
            f"{distribution} has no {name}. Unpack pyodide-{VERSION}.tar.bz2, and name that folder."
        )
    return distribution / name


def _with_dependencies(names: Iterable[str], known: Packages) -> list[str]:
    found = list(names)
    for name in found:  # which grows
        found += [
            needed
            for needed in map(canonicalize_name, known[name]["depends"])
            if needed not in found
        ]
    return found


def _library() -> dict[str, bytes]:
    files = library_files().items()
    return {
        name: path.read_bytes() for name, path in files if name.split("/")[1] not in NOT_IN_BROWSER
    }


def _new_wheel(folder: Path, name: str, version: str, files: Mapping[str, bytes]) -> dict[str, Any]:
    metadata = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": "",
    }
    described = {
        f"{name}-{version}.dist-info/{file}": text.encode() for file, text in metadata.items()
    }
    return _add_wheel(folder / f"{name}-{version}-py3-none-any.whl", {**files, **described})


def _add_wheel(file: Path, files: Mapping[str, bytes]) -> dict[str, Any]:
    """Write a wheel, and return its entry in the lock file.

    The same files always give the same bytes.
    """
    with zipfile.ZipFile(file, "w") as archive:
        for path, content in files.items():
            if ".data/" not in path:  # JupyterLab extensions, which the site already has
                archive.writestr(zipfile.ZipInfo(path), content, zipfile.ZIP_DEFLATED)
    name, version, *_ = file.name.split("-")
    return {
        "name": canonicalize_name(name),
        "version": version,
        "file_name": file.name,
        "install_dir": "site",
        "package_type": "package",
        "sha256": hashlib.sha256(file.read_bytes()).hexdigest(),
        "imports": [],
        "depends": [],
    }
