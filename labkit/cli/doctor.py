"""`labkit doctor`: checks that everything labkit needs is installed, and prints the commands that
fix what is not.

Packages are imported only where they are checked, because the doctor is needed most when one is
missing.
"""

import ast
import importlib.metadata
import importlib.util
import json
import platform
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Literal

OLDEST_PYTHON = (3, 11)
HOME = Path(__file__).resolve().parents[1]

Status = Literal["ok", "note", "problem"]

CHROMIUM_NAMES = ["chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome"]
CHROMIUM_ELSEWHERE = [
    "/Applications/Chromium.app/Contents/MacOS/Chromium",
    "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
]
CHROMIUM_ADVICE = {
    "darwin": "brew install --cask chromium",
    "linux": "sudo apt-get install chromium",
}.get(sys.platform, "")


@dataclass(frozen=True)
class Diagnosis:
    """One line of the doctor's report.

    Only a "problem" keeps labkit from working; `command` is what fixes it.
    """

    name: str
    status: Status
    found: str
    remark: str = ""
    command: str = ""


def examine() -> Iterator[Diagnosis]:
    """Yield every finding, in the order of the report.

    Takes about two seconds: it starts a kernel.
    """
    yield check_python()
    yield from check_dependencies()
    for check in (
        check_old_nest_asyncio,
        check_kernel,
        check_widgets,
        check_sandbox,
        check_engines,
        check_chromium,
    ):
        yield from _guarded(check)


def _guarded(check: Callable[[], Iterator[Diagnosis]]) -> Iterator[Diagnosis]:
    """Run a check, and report an exception in it as a problem."""
    try:
        yield from check()
    except Exception as error:
        name = check.__name__.removeprefix("check_").replace("_", " ")
        yield Diagnosis(name, "problem", "could not be checked", f"{type(error).__name__}: {error}")


def check_python() -> Diagnosis:
    """Check the version of Python."""
    if sys.version_info >= OLDEST_PYTHON:
        return Diagnosis("Python", "ok", platform.python_version(), sys.executable)
    return Diagnosis("Python", "problem", platform.python_version(), "labkit needs 3.11 or later")


def check_dependencies() -> Iterator[Diagnosis]:
    """Check that labkit and its dependencies are installed in suitable versions."""
    try:
        asked = importlib.metadata.requires("labkit-course") or []
    except importlib.metadata.PackageNotFoundError:
        yield Diagnosis(
            "labkit",
            "problem",
            "not installed",
            "run this in labkit's folder",
            pip_install("-e", "."),
        )
        return
    yield Diagnosis("labkit", "ok", importlib.metadata.version("labkit-course"), str(HOME))
    try:
        from packaging.requirements import Requirement
    except ImportError:
        yield Diagnosis(
            "packaging",
            "problem",
            "not installed",
            "needed to check the other packages",
            pip_install("packaging"),
        )
        return
    for text in asked:
        requirement = Requirement(text)
        if requirement.marker is not None and not requirement.marker.evaluate({"extra": ""}):
            continue
        bare = f"{requirement.name}{requirement.specifier}"
        try:
            version = importlib.metadata.version(requirement.name)
        except importlib.metadata.PackageNotFoundError:
            yield Diagnosis(requirement.name, "problem", "not installed", "", pip_install(bare))
            continue
        if requirement.specifier.contains(version, prereleases=True):
            yield Diagnosis(requirement.name, "ok", version)
        else:
            yield Diagnosis(
                requirement.name,
                "problem",
                version,
                f"needs {requirement.specifier}",
                pip_install(bare),
            )


def check_old_nest_asyncio() -> Iterator[Diagnosis]:
    """Warn about the original nest_asyncio, with which ipykernel 7 skips cells under Run All."""
    if importlib.util.find_spec("nest_asyncio") is None or _release(
        importlib.metadata.version("ipykernel")
    ) < (7,):
        return
    yield Diagnosis(
        "nest_asyncio",
        "note",
        importlib.metadata.version("nest_asyncio"),
        "Run All skips cells in a notebook that uses it; use nest_asyncio2 instead",
        _python_command("-m", "pip", "uninstall", "nest-asyncio"),
    )


def check_kernel() -> Iterator[Diagnosis]:
    """Check that the notebooks' kernel starts and imports this installation of labkit."""
    from jupyter_client.manager import KernelManager

    fix = _python_command("-m", "ipykernel", "install", "--sys-prefix", "--name", "python3")
    manager = KernelManager(kernel_name="python3")
    try:  # in another folder, where labkit is found only if it is installed
        manager.start_kernel(
            cwd=tempfile.gettempdir(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
    except Exception as error:
        yield Diagnosis("kernel python3", "problem", "does not start", str(error), fix)
        return
    try:
        client = manager.blocking_client()
        client.start_channels()
        client.wait_for_ready(timeout=30)
        code = "import importlib.util as u, sys; s = u.find_spec('labkit')"
        asked = {"python": "sys.executable", "labkit": "s and s.submodule_search_locations[0]"}
        reply = client.execute(code, user_expressions=asked, reply=True, timeout=30)["content"][
            "user_expressions"
        ]
        client.stop_channels()
    finally:
        manager.shutdown_kernel(now=True)
    answer = {name: ast.literal_eval(value["data"]["text/plain"]) for name, value in reply.items()}
    if answer["labkit"] is None:
        remark = f"it runs {answer['python']}, where labkit is not installed"
        yield Diagnosis("kernel python3", "problem", "runs without labkit", remark, fix)
    elif Path(answer["labkit"]).resolve() != HOME:
        yield Diagnosis(
            "kernel python3",
            "note",
            "runs",
            f"it imports another copy of labkit, from {answer['labkit']}",
        )
    else:
        yield Diagnosis("kernel python3", "ok", "starts and finds labkit")


def check_widgets() -> Iterator[Diagnosis]:
    """Check for the two JupyterLab extensions that live animations need."""
    from jupyter_core.paths import jupyter_path

    for extension, package in {
        "@jupyter-widgets/jupyterlab-manager": "jupyterlab_widgets",
        "anywidget": "anywidget",
    }.items():
        name = f"Lab extension {extension.rpartition('/')[2]}"
        files = (
            Path(folder, extension, "package.json") for folder in jupyter_path("labextensions")
        )
        description = next((file for file in files if file.is_file()), None)
        if description is None:
            fix = pip_install("--force-reinstall", "--no-deps", package)
            yield Diagnosis(name, "problem", "not found", "live animations need it", fix)
        else:
            yield Diagnosis(
                name, "ok", json.loads(description.read_text(encoding="utf-8"))["version"]
            )


def check_sandbox() -> Iterator[Diagnosis]:
    """Report the sandbox for grading.

    Learners do not need one, so its absence is never a problem.
    """
    name = "sandbox (grading only)"
    try:
        from labkit.grade.sandbox import CONTAINER, probe

        sandbox = probe()
    except Exception as error:
        yield Diagnosis(name, "note", "not available", f"Learners do not need it. {error}")
        return
    if sandbox.confined:
        yield Diagnosis(name, "ok", sandbox.name, sandbox.detail)
    else:
        yield Diagnosis(name, "note", "not available", f"Learners do not need it. {CONTAINER}")


def check_engines() -> Iterator[Diagnosis]:
    """Look for the real systems that `labkit.testbed` can start. They are optional."""
    from labkit.testbed import Etcd, Postgres, Valkey

    for engine in (Etcd(), Valkey(), Postgres()):
        name = f"{engine.name} (optional)"
        if missing := engine.missing():
            yield Diagnosis(name, "note", "not available", "see docs/real-systems.md", missing)
        else:
            yield Diagnosis(name, "ok", engine.version(), str(engine.folder()))


def check_chromium() -> Iterator[Diagnosis]:
    """Look for the browser that labkit's own tests use."""
    path = find_chromium()
    if path is None:
        yield Diagnosis(
            "Chromium (tests only)",
            "note",
            "not found",
            "browser tests are skipped",
            CHROMIUM_ADVICE,
        )
    else:
        yield Diagnosis("Chromium (tests only)", "ok", path)


def find_chromium() -> str | None:
    """The path of an installed Chromium or Chrome, or None."""
    found = (shutil.which(name) for name in [*CHROMIUM_NAMES, *CHROMIUM_ELSEWHERE])
    return next((path for path in found if path), None)


def pip_install(*what: str) -> str:
    """The command that installs `what` for the Python that runs the doctor."""
    return _python_command("-m", "pip", "install", *what)


def _python_command(*arguments: str) -> str:
    words = [sys.executable, *arguments]
    if sys.platform != "win32":
        return shlex.join(words)
    return " ".join(f'"{word}"' if set(word) & set(" <>") else word for word in words)


def _release(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".")[:2] if part.isdigit())


def healthy(findings: list[Diagnosis]) -> bool:
    """Whether labkit can be used: notes do not count."""
    return all(finding.status != "problem" for finding in findings)


def as_json(findings: list[Diagnosis]) -> str:
    """The report as JSON."""
    return json.dumps(
        {"ok": healthy(findings), "findings": [asdict(finding) for finding in findings]}, indent=2
    )


def as_text(findings: list[Diagnosis]) -> str:
    """The report in plain text, for when rich is missing."""
    rows = [
        f"{finding.status:8} {finding.name:32} {finding.found}  {finding.remark}".rstrip()
        for finding in findings
    ]
    return "\n".join([*rows, *advice(findings)])


def advice(findings: list[Diagnosis]) -> list[str]:
    """The closing lines: the verdict, and the commands to run."""
    lines = [
        "labkit has what it needs."
        if healthy(findings)
        else "labkit will not work until these problems are fixed."
    ]
    for status, heading in (("problem", "To fix them, run:"), ("note", "Optional:")):
        commands = [
            f"{one.name}: {one.command}" for one in findings if one.command and one.status == status
        ]
        lines += [heading, *commands] if commands else []
    return lines


def main(*, json_wanted: bool = False) -> int:
    """Print the report; returns the exit status, 1 if something must be fixed."""
    findings = list(examine())
    if json_wanted:
        print(as_json(findings))
    elif importlib.util.find_spec("rich") is None:
        print(as_text(findings))
    else:
        _print_table(findings)
    return 0 if healthy(findings) else 1


def _print_table(findings: list[Diagnosis]) -> None:
    from rich.console import Console
    from rich.markup import escape
    from rich.table import Table

    marks = {"ok": "[green]ok", "note": "[yellow]note", "problem": "[bold red]problem"}
    table = Table(box=None, header_style="bold", pad_edge=False)
    for column in ("status", "component", "found", "remark"):
        table.add_column(column, overflow="fold")
    for finding in findings:
        table.add_row(
            marks[finding.status], *map(escape, (finding.name, finding.found, finding.remark))
        )
    console = Console(highlight=False)
    console.print(table)
    console.print()
    for line in advice(findings):
        console.print(line, markup=False, soft_wrap=True)


if __name__ == "__main__":
    sys.exit(main(json_wanted="--json" in sys.argv[1:]))
