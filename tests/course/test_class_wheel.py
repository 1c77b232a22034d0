"""The class wheel is the instructor's labkit, and nothing that a class receives has an answer."""

import base64
import csv
import io
import json
import os
import re
import subprocess
import zipfile
import zlib
from email import message_from_bytes
from pathlib import Path

import pytest
from packaging.utils import parse_wheel_filename
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import PythonLexer

from labkit import __version__
from labkit.course.files.versions import labkit_version
from labkit.course.publish import handout
from labkit.course.publish.wheels import class_wheel
from labkit.course.updates import pack
from labkit.site.pyodide import browser_files
from tests.grade import container
from tests.harness.leaks import leaks
from tests.harness.suites import COURSE, REPOSITORY, lab_suite, questions_file
from tests.harness.wheel import Installation, install

# Takes the place of a container engine. It has the imitated container run the class wheel.
ENGINE = """#!/bin/sh
set -e
if [ "$1" = build ]; then
  for context; do :; done
  cmp "$context/$(sed -n 's/^COPY \\(.*\\) .*/\\1/p' "$context/Containerfile")" "{wheel}"
  exit
fi
while [ "$1" != -v ]; do shift; done
cd "${{2%:/course}}"
shift 3
exec {labkit} "$@"
"""


def run(installation: Installation, *command: object, folder: Path) -> str:
    """Run a command with an installation first on the path, and return all that it prints."""
    environment = {
        name: value
        for name, value in os.environ.items()
        if name not in ("LABKIT_COURSE", "PYTHONPATH")
    }
    environment["PATH"] = f"{installation.python.parent}{os.pathsep}{environment['PATH']}"
    process = subprocess.run(
        list(map(str, command)), cwd=folder, env=environment, capture_output=True, text=True
    )
    return process.stdout + process.stderr


@pytest.fixture(scope="module")
def wheel_file(installed: Installation, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The class wheel in the extracted zip of an instructor who has only the full wheel."""
    folder = tmp_path_factory.mktemp("class")
    run(installed, "labkit", "course", "new", "mine", "--stock", "--lab", "rpc", folder=folder)
    run(installed, "labkit", "release", "--handout", "../handout.zip", folder=folder / "mine")
    with zipfile.ZipFile(folder / "handout.zip") as archive:
        archive.extractall(folder / "extracted")
    (file,) = folder.glob("extracted/*.whl")
    return file


@pytest.fixture(scope="module")
def students(wheel_file: Path) -> Installation:
    return install(zipfile.ZipFile(wheel_file), wheel_file.with_name(".venv"))


def test_the_class_wheel_is_the_full_one_without_the_course(
    wheel_file: Path, wheel: zipfile.ZipFile
) -> None:
    name, version, *_ = parse_wheel_filename(wheel_file.name)
    assert (name, str(version)) == ("labkit-course", f"{__version__}+class")
    archive = zipfile.ZipFile(wheel_file)
    names = {name.replace("+class", "") for name in archive.namelist()}
    library = {name for name in wheel.namelist() if not name.startswith("labkit/stock/")}
    assert names == library | {"labkit/stock/docs/when-a-check-fails.md"}

    info = f"labkit_course-{version}.dist-info"
    record = csv.reader(io.StringIO(archive.read(f"{info}/RECORD").decode()))
    assert {row[0] for row in record} == set(archive.namelist())
    own = message_from_bytes(archive.read(f"{info}/METADATA"))
    full = message_from_bytes(wheel.read(f"{info}/METADATA".replace("+class", "")))
    assert own.get_all("Requires-Dist") == full.get_all("Requires-Dist")


def test_a_student_has_the_instructors_labkit_and_is_led_to_the_handout(
    students: Installation, tmp_path: Path
) -> None:
    code = (
        "from labkit.course.files.versions import labkit_version\n"
        "from labkit.explore.counterexamples.help_link import folded_guide_html\n"
        "print(labkit_version(), bool(folded_guide_html()))"
    )
    assert run(students, "python", "-c", code, folder=tmp_path) == f"{labkit_version()} True\n"
    assert "--from ZIP_OR_URL" in run(students, "labkit", "start", folder=tmp_path)
    refusal = run(students, "labkit", "course", "new", "mine", "--stock", folder=tmp_path)
    assert "installed for a class" in refusal
    assert not list(tmp_path.iterdir())


def test_the_commands_in_the_zips_readme_start_and_continue_the_course(
    students: Installation, wheel_file: Path
) -> None:
    folder = wheel_file.parent
    readme = (folder / "README.txt").read_text("utf-8")
    assert f".venv/bin/pip install {wheel_file.name}\n" in readme
    first_time, later = re.findall(r"\.venv/bin/labkit start[\w -]*\b", readme)

    assert "Copied the course" in run(students, *first_time.split(), "--no-lab", folder=folder)
    assert (folder / "my-course" / "exercises" / "rpc" / "rpc.ipynb").is_file()
    assert "my-course is up to date" in run(students, *later.split(), "--no-lab", folder=folder)
    # A browser may extract the next zip by itself.
    command = ["labkit", "start", "my-course", "--no-lab", "--from", folder]
    assert "my-course is up to date" in run(students, *command, folder=folder)


@pytest.mark.usefixtures("sandbox")
def test_the_workflows_script_grades_a_class_in_an_imitated_container(
    installed: Installation, students: Installation, wheel_file: Path, tmp_path: Path
) -> None:
    labkit = " ".join(container.command(students.python.with_name("labkit")))
    engine = tmp_path / "engine"
    engine.write_text(ENGINE.format(wheel=wheel_file, labkit=labkit))
    engine.chmod(0o755)
    output = run(installed, "bash", REPOSITORY / ".ci" / "container", engine, folder=tmp_path)
    assert "The container has graded the class correctly." in output, output


@pytest.mark.usefixtures("slow")
def test_nothing_that_a_class_installs_or_receives_has_an_answer() -> None:
    name, content = class_wheel()
    # The site publishes the guides. tests/site searches a whole site.
    guides = {page.name: page.read_bytes() for page in REPOSITORY.glob("docs/*.md")}
    files = {name: content, "handout.zip": pack(handout.build(COURSE))}
    assert not leaks(files | guides | browser_files())


@pytest.mark.usefixtures("slow")
def test_the_search_for_answers_sees_through_packing() -> None:
    answer = lab_suite("rpc").solution
    packed = base64.b64encode(zlib.compress(answer.encode())).decode()
    files = {
        "notebook.ipynb": COURSE.lab("rpc").solved.read_bytes(),
        "half.py": answer[: len(answer) // 2].encode(),
        "sealed.json": json.dumps({"steps": [{"code": answer}]}).encode(),
        "page.html": highlight(answer, PythonLexer(), HtmlFormatter()).encode(),
        "replay.html": f'<script data-trace="{packed}"></script>'.encode(),
        "answers.md": COURSE.units[0].answers.read_bytes(),
        "questions.md": questions_file("rpc").read_bytes(),
    }
    found = leaks({"outer.zip": pack({"inner.whl": pack(files)})})
    assert {place for _, place in found} == {f"outer.zip/inner.whl/{name}" for name in files}
