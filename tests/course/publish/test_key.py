"""A course has one key, and Git takes neither that nor anything about its students."""

import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from labkit.catalog import Course, use_course
from labkit.cli.keys import FINGERPRINT
from labkit.course.publish.gitignore import ignore_private_files
from labkit.course.publish.handout import KEY
from labkit.course.publish.lock import LOCK
from tests.harness.courses import labkit, replace_in, snapshot

pytestmark = pytest.mark.usefixtures("subprocesses")

OTHER_KEY = "another key " * 4


@pytest.fixture(autouse=True)
def in_the_course(course: Course, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(course.root)
    Path("../in").mkdir()
    Path("../in/ann.ipynb").write_text("{")  # The key is needed, but nothing has to be judged.


def run(command: str, status: int = 0) -> str:
    result = labkit(*shlex.split(command))
    assert result.exit_code == status, result.output
    return result.output


def grade(options: str = "", status: int = 0) -> str:
    return run(f"grade ../in --lab first {options}", status)


def follow(refusal: str) -> None:
    """Run the command with which a refusal ends."""
    run(refusal.splitlines()[-1].removeprefix("  labkit "))


def taken_by_git() -> set[str]:
    subprocess.run(["git", "init", "--quiet"], check=True)
    command = ["git", "ls-files", "-z", "--others", "--exclude-standard"]
    return set(subprocess.check_output(command, text=True).split("\0")[:-1])


def test_a_clone_grades_only_with_the_key_of_the_first_handout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert "Making the secret key" in run("release --handout ../handout")
    key = Path(KEY).resolve()
    assert key.read_text().strip() not in Path(FINGERPRINT).read_text()
    for name in taken_by_git():
        Path("../clone", name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(name, Path("../clone", name))
    monkeypatch.chdir("../clone")
    use_course(Path.cwd())
    Path(FINGERPRINT).write_bytes(Path(FINGERPRINT).read_bytes().replace(b"\n", b"\r\n"))

    run("release --relock")
    assert "course.key is missing" in grade(status=2)
    assert not Path(KEY).exists()
    grade(f"--key {key}")

    Path(KEY).write_text(OTHER_KEY)
    before = snapshot(Path.cwd())
    refusal = grade(status=2)
    assert f"{FINGERPRINT} identifies" in refusal and snapshot(Path.cwd()) == before
    follow(refusal)
    grade()
    follow(grade(f"--key {key}", status=2))
    grade(f"--key {key}")


def test_a_mistyped_key_is_never_created() -> None:
    for command in ("grade ../in --lab first --key", "export gradescope first --key"):
        assert "kye is missing" in run(f"{command} kye", status=2)
    assert "kye is missing" in run("release --rekey kye", status=2)
    assert not Path("kye").exists() and not Path(KEY).exists()


def test_relock_makes_no_key_and_grading_then_asks_first() -> None:
    run("release --relock")
    assert not Path(KEY).exists() and not Path(FINGERPRINT).exists()
    follow(grade(status=2))
    grade()


def test_relock_records_only_the_key_of_the_marks(course: Course) -> None:
    shutil.copy(course.lab("first").solved, "../in/ann.ipynb")
    grade("--unsafe --seeds 1 --jobs 1")
    shutil.copy("grades/first/trial/grades.json", "grades/first")
    fingerprint = Path(FINGERPRINT).read_text()
    Path(FINGERPRINT).unlink()
    key = Path(KEY).read_text()

    Path(KEY).write_text(OTHER_KEY)
    assert "the marks in" in run("release --relock", status=2)
    assert "the marks in" in grade(status=2)
    grade("--unsafe --seeds 1 --replay grades/first/grades.json")
    assert not Path(FINGERPRINT).exists() and not Path(LOCK).exists()

    Path(KEY).write_text(key)
    run("release --relock")
    assert Path(FINGERPRINT).read_text() == fingerprint


@pytest.mark.parametrize("command", ["gradescope first --out first.zip", "container image"])
def test_an_export_locks_the_course_and_stays_out_of_git(command: str) -> None:
    before = taken_by_git()
    run(f"export {command}")
    added = {name.partition("/")[0] for name in taken_by_git() - before}
    assert added - {".gitignore"} == {LOCK, FINGERPRINT, "wheel"}
    Path("new.key").write_text(OTHER_KEY)
    assert "makes other runs" in run("export gradescope first --key new.key")
    assert "new.key" not in taken_by_git()


def test_git_takes_nothing_private_despite_an_earlier_gitignore(course: Course) -> None:
    Path(".gitignore").write_text("secret.*\n*.log", "utf-8-sig")
    public_files = {"exercises/first/loads.csv", "data/latencies.csv"}
    private_files = {"export.csv", "lms/canvas.zip", "week [1]/ann.ipynb", "list.txt", "a.log"}
    private_files.add("exercises/first/secret.csv")
    private_files |= {f"{KEY}.bak", "course (1).key", "course copy.key", "course - Copy.key"}
    before = taken_by_git()
    for name in public_files | private_files:
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text("id\nann\n")
    replace_in(course.file, "include = [", 'include = ["data", ')
    course = use_course(course.root)

    run("grade 'week [1]' --lab first --roster list.txt --out marks")
    rules = Path(".gitignore").read_text()
    assert taken_by_git() - before == {FINGERPRINT, *public_files}
    assert "week" not in rules and "__pycache__/" in rules
    ignore_private_files(course, [course.lab("first").solved, course.root, Path("../in")])
    assert Path(".gitignore").read_text() == rules


@pytest.mark.parametrize("is_own_repository", [False, True])
@pytest.mark.parametrize("rules", ["", "!*.csv\n"])
def test_an_enclosing_repository_takes_nothing_private(rules: str, is_own_repository: bool) -> None:
    def git(*arguments: str) -> str:
        return subprocess.check_output(["git", "-C", "..", *arguments], text=True)

    git("init", "--quiet")
    if is_own_repository:
        taken_by_git()
    Path("../.gitignore").write_text(rules)
    Path("../notes.csv").write_text("week,topic\n")
    Path("../Zoë's list [1].csv").write_text("id\nann\n")
    Path("../secret").write_text(OTHER_KEY)
    options = """--roster "../Zoë's list [1].csv" --key ../secret --out ../marks"""
    assert "already tracks" not in grade(options)
    run("export gradescope first --key ../secret --out ../exports.zip")

    names = git("ls-files", "--others", "--exclude-standard", "-z").split("\0")[:-1]
    beside = {name for name in names if not name.startswith(f"{Path.cwd().name}/")}
    assert {name for name in beside if not name.endswith(".gitignore")} == {"notes.csv"}
    git("add", "--force", "secret")
    assert "already tracks" in grade(options)


def test_a_new_course_extends_a_gitignore_and_relock_names_what_git_has_taken() -> None:
    Path("../new").mkdir()
    Path("../new/.gitignore").write_text("*.log\n")
    Path(".gitignore").write_text("")
    Path(KEY).write_text(OTHER_KEY)
    taken_by_git()
    subprocess.run(["git", "add", KEY], check=True)
    assert f"already tracks files that it should ignore, in {KEY}." in run("release --relock")

    run("course new ../new")
    assert {"*.log", KEY, "grades/"} <= set(Path("../new/.gitignore").read_text().splitlines())
