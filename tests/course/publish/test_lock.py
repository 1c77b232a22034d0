"""The first handout locks a course to the build of labkit that its class gets."""

import shlex
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Callable
from pathlib import Path

import pytest

from labkit import __version__
from labkit.catalog import Course
from labkit.catalog.stock import is_stock_course, library_files
from labkit.course.files.versions import labkit_version, library_digest
from labkit.course.publish import lock
from labkit.course.publish.lock import LOCK, WHEELS
from tests.harness.courses import labkit, snapshot
from tests.harness.suites import REPOSITORY
from tests.harness.wheel import Installation, install

pytestmark = pytest.mark.usefixtures("subprocesses")

OTHER_BUILD = f"{__version__}+00000000"
GUARDED_COMMANDS = [
    ["grade", "../submissions"],
    ["release", "--handout", "../next.zip"],
    ["release", "--handout", "../next"],
    ["site"],
    ["export", "gradescope", "first"],
    ["export", "container", "../image"],
]


@pytest.fixture(autouse=True)
def in_the_course(course: Course, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(course.root)
    monkeypatch.setattr("labkit.site.build.build", lambda *arguments, **options: None)


@pytest.fixture
def refusal(monkeypatch: pytest.MonkeyPatch) -> Callable[..., str]:
    """Hands the course out. Returns a function that another build refuses a command with."""
    assert labkit("release", "--handout", "../handout.zip").exit_code == 0
    monkeypatch.setattr(lock, "labkit_version", lambda: OTHER_BUILD)

    def refused(*command: str) -> str:
        monkeypatch.setattr(sys, "argv", ["labkit", *command])
        result = labkit(*command)
        assert result.exit_code == 2, result.output
        return result.output

    return refused


def kept_wheel(course: Course) -> Path:
    (wheel,) = course.root.glob(f"{WHEELS}/*/*.whl")
    return wheel


@pytest.mark.parametrize(
    "command", [["release", "--handout", "../a.zip"], ["release", "--handout", "../a"], ["site"]]
)
def test_the_first_handout_locks_the_course(course: Course, command: list[str]) -> None:
    assert f"Locked the course to labkit {labkit_version()}" in labkit(*command).output
    assert labkit_version() in Path(LOCK).read_text("utf-8").splitlines()
    assert "+class" in kept_wheel(course).name
    assert "Locked" not in labkit(*command).output


def test_what_is_not_for_a_class_neither_locks_nor_is_refused(
    course: Course, request: pytest.FixtureRequest
) -> None:
    def run_all() -> None:
        for command in (
            ["release"],
            ["release", "--check"],
            ["release", "--handout", "../handout.zip", "--check"],
            ["release", "--handout", "../alone", "--self-study"],
            ["site", "--self-study"],
        ):
            result = labkit(*command)
            assert result.exit_code != 2, result.output
            assert "relock" not in result.output

    run_all()
    assert not Path(LOCK).exists() and not Path(WHEELS).exists()
    request.getfixturevalue("refusal")
    run_all()
    assert "has no lab 'second'" in labkit("audit", "second").output
    assert "Copied the course" in labkit("start", "labkit-work", "--no-lab").output
    assert OTHER_BUILD not in (course.root / LOCK).read_text("utf-8")


def test_an_unfinished_lab_does_not_prevent_changing_over(course: Course) -> None:
    course.labs[0].solved.write_text("{")
    assert labkit("release", "--relock").exit_code == 0
    assert labkit_version() in (course.root / LOCK).read_text("utf-8")
    assert "already locked" in labkit("release", "--relock").output


def test_a_handout_that_fails_does_not_lock(course: Course) -> None:
    (course.lab("first").folder / "checks.py").write_text("1 / 0")
    assert labkit("release", "--handout", "../handout.zip").exit_code == 2
    assert not Path(LOCK).exists()


def test_the_stock_course_is_never_locked(course: Course, monkeypatch: pytest.MonkeyPatch) -> None:
    assert is_stock_course(REPOSITORY)
    monkeypatch.setattr("labkit.catalog.stock.PACKAGED", course.root)
    assert "is never locked" in labkit("release", "--handout", "../handout").output
    assert not Path(LOCK).exists() and not Path(WHEELS).exists()


def test_another_build_refuses_and_writes_nothing(course: Course, refusal) -> None:
    before = snapshot(course.root.parent)
    for command in GUARDED_COMMANDS:
        message = refusal(*command)
        assert f"has labkit {labkit_version()}, but this is {OTHER_BUILD}" in message
        assert "\n  labkit release --relock\n" in message
        assert "one number but different code, so marks may differ" in message
        if command == ["site"]:
            assert "needs the full labkit of that build" in message
        else:
            assert (
                f".whl --python 3.{sys.version_info.minor} labkit {shlex.join(command)}" in message
            )
    assert snapshot(course.root.parent) == before


def test_the_commands_suit_dask_a_container_and_another_folder(
    course: Course, refusal, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "--with distributed labkit grade" in refusal("grade", "in", "--scheduler=tcp://a:1")
    monkeypatch.chdir(course.lab("first").folder)
    message = refusal("grade", "in")
    assert f"--from {kept_wheel(course)} " in message
    assert f"--relock --course {course.root}\n" in message

    assert (
        f"ENV {lock.IMAGE_VARIABLE}=" in library_files()["labkit/grade/Containerfile"].read_text()
    )
    monkeypatch.setenv(lock.IMAGE_VARIABLE, "1")
    assert ".whl labkit export container image\n" in refusal("grade", "in")


def test_a_lost_or_damaged_lock_names_the_kept_build(refusal) -> None:
    for damage in (lambda file: file.write_bytes(b"<<<<<<< \xff"), Path.unlink):
        damage(Path(LOCK))
        message = refusal("grade", "in")
        assert "labkit.lock, which names your class's labkit, is missing or damaged" in message
        assert f"that your class has: {labkit_version()}" in message
    Path(LOCK).write_bytes(f"{labkit_version()}\r\n".encode("utf-8-sig"))
    assert "uvx --from" in refusal("grade", "in")


def test_relocking_keeps_a_lock_that_cannot_be_read() -> None:
    Path(LOCK).write_bytes(b"<<<<<<< \xff")
    output = labkit("release", "--relock").output
    (copy,) = Path().glob(f"{LOCK}.*")
    assert f"is kept as {copy.name}" in output
    assert copy.read_bytes() == b"<<<<<<< \xff"
    assert labkit_version() in Path(LOCK).read_text("utf-8")


def test_a_lost_or_damaged_wheel_is_restored_by_its_build_and_not_from_the_zip(
    course: Course, refusal, monkeypatch: pytest.MonkeyPatch
) -> None:
    wheel = kept_wheel(course)
    content = wheel.read_bytes()
    wheel.write_bytes(content[:1000])
    assert "is missing or damaged. Restore it" in refusal("grade", "in")
    shutil.rmtree(WHEELS)
    assert "is missing or damaged. Restore it" in refusal("grade", "in")

    with zipfile.ZipFile("../handout.zip") as archive:
        (students_wheel,) = [name for name in archive.namelist() if name.endswith(".whl")]
        archive.extract(students_wheel, wheel.parent)
    assert "uvx --from" not in refusal("grade", "in")
    monkeypatch.setattr(lock, "labkit_version", labkit_version)
    labkit("release", "--relock")
    assert wheel.read_bytes() == content


def test_the_lock_and_the_wheel_go_into_git_and_nowhere_else(course: Course) -> None:
    labkit("release", "--handout", "../handout")
    labkit("release", "--handout", "../handout")
    subprocess.run(["git", "init", "--quiet"], check=True)
    listing = subprocess.check_output(["git", "add", "--dry-run", "."], text=True)
    assert LOCK in listing and kept_wheel(course).name in listing

    for command in (["release", "--handout", f"{WHEELS}/a"], ["release", "--relock", "--check"]):
        assert labkit(*command).exit_code == 2
    assert labkit("course", "new", "../copy", "--from", course.root).exit_code == 0
    for folder in ("../handout", "../copy"):
        assert not [path for path in Path(folder).rglob("*") if path.suffix in (".whl", ".lock")]

    for name in (LOCK, WHEELS):
        course.file.write_text(f'title = "A"\ninclude = ["{name}"]\n', "utf-8")
        assert "the course's lock" in labkit("course", "new", "../b", "--from", ".").output


def test_the_digest_covers_all_code_but_no_line_ends() -> None:
    files = {name: file.read_bytes() for name, file in library_files().items()}
    digest = library_digest(files)
    assert library_digest({name: files[name].replace(b"\n", b"\r\n") for name in files}) == digest
    assert library_digest(files | {"labkit/authoring/seeds.py": b""}) != digest
    # A file of another kind, such as a table that the grader reads, would have to be digested too.
    presenting = ("cli/", "course/template/", "grade/gradescope/", "site/", "view/")
    others = {name for name in files if not name.removeprefix("labkit/").startswith(presenting)}
    undigested = {name for name in others if not name.endswith((".py", ".html.j2"))}
    assert undigested == {"labkit/grade/Containerfile", "labkit/py.typed"}


def test_an_instructor_who_upgrades_by_mistake_recovers_from_the_message(
    course: Course, wheel: zipfile.ZipFile, tmp_path: Path
) -> None:
    def run(installation: Installation, *arguments: str) -> str:
        command = [installation.python.with_name("labkit"), *arguments]
        process = subprocess.run(command, capture_output=True, text=True)
        return process.stdout + process.stderr

    labkit("release", "--handout", "../handout.zip")
    shutil.copy(course.lab("first").solved, tmp_path / "ann lee.ipynb")
    grade = ["grade", "../ann lee.ipynb", "--unsafe", "--seeds=1"]
    assert "1 to grade" in labkit(*grade).output

    upgraded = install(wheel, tmp_path / "upgraded")
    with (upgraded.site_packages / "labkit" / "authoring" / "seeds.py").open("a") as file:
        file.write("SEED_LIMIT //= 2\n")
    lines = run(upgraded, *grade).splitlines()
    uvx, relock = (shlex.split(line) for line in lines if line.startswith("  "))
    kept = install(zipfile.ZipFile(uvx[uvx.index("--from") + 1]), tmp_path / "kept")
    assert "0 to grade, 1 unchanged" in run(kept, *uvx[uvx.index("labkit") + 1 :])
    assert "installed for a class" in run(kept, "site")

    assert "keeps its marks until you grade it again" in run(upgraded, *relock[1:])
    assert "1 to grade, 0 unchanged" in run(upgraded, *grade)
    assert "--relock" in run(kept, *grade)
    run(kept, *relock[1:])
    assert "0 to grade, 1 unchanged" in run(kept, *grade)
