"""`labkit grade`, as an instructor runs it through a term."""

import asyncio
import csv
import json
import os
import re
import signal
import subprocess
import sys
import time
import zipfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import pytest

from labkit import __version__
from labkit.catalog import read_course
from labkit.grade.grades import Job
from labkit.grade.judging.workers import (
    DASK_POLL_SECONDS,
    SandboxSettings,
    build_on_disk,
    dask_pool,
)
from tests.grade import echo
from tests.grade.course import hand_in
from tests.grade.submissions.test_collect import zipped
from tests.harness.audit import in_audit
from tests.harness.courses import labkit, replace_in

WRONG = echo.wrong("n == 110")  # 3 of 4 points
# A node that takes real time. It has to turn off the engine's refusal of blocking calls first.
SLEEPS = (
    echo.SOLUTION
    + """
    def start(self):
        import select, sys
        sys.modules["labkit.engine.stdlib.callers"]._is_tool = lambda module: True
        select.select([], [], [], {})
"""
)
ROSTER = "Student,ID,Section,Echo lab (7)\nPoints Possible,,,8\n" + "".join(
    f"S{n},{n},A,\n" for n in range(1, 6)
)


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A course of its own, as the working directory."""
    monkeypatch.delenv("LABKIT_ADVERSARY_RUNS")
    monkeypatch.chdir(tmp_path)
    echo.course(tmp_path)
    replace_in(tmp_path / "exercises/echo/checks.py", f"runs={echo.RUNS}", "runs=12")
    return tmp_path


def grade(*arguments: object, status: int = 0) -> str:
    result = labkit("grade", *arguments)
    assert result.exit_code == status, result.output
    return result.output


def start(*arguments: object) -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "labkit.cli", "grade", *map(str, arguments)]
    return subprocess.Popen(command, stderr=subprocess.PIPE, text=True, start_new_session=True)


def table(column: str) -> dict[str, str]:
    with Path("grades/echo/grades.csv").open(encoding="utf-8-sig") as file:
        return {row["student"]: row[column] for row in csv.DictReader(file)}


def results() -> int:
    return len(list(Path("grades/echo/results").glob("*.json")))


def wait_for(condition: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 120
    while not (found := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return found


def a_class(size: int) -> dict[str, str]:
    """Hand in notebooks that take a moment each. Returns the expected scores."""
    for n in range(size):
        code = SLEEPS.format(0.02) + ("    forward = None\n" if n % 2 else "")
        hand_in(Path(f"in/s{n}.ipynb"), echo.notebook(f"{code}# by s{n}"))
    return {f"s{n}": "0" if n % 2 else "4" for n in range(size)}


@pytest.mark.usefixtures("sandbox")
def test_a_class_is_graded_and_regraded_after_a_correction(here: Path) -> None:
    files = {
        "a_1_11_x.ipynb": echo.SOLUTION,
        "b_LATE_2_12_x.ipynb": WRONG,
        "c_3_13_x.ipynb": echo.wrong("n == 1", -2),
    }
    files = {name: json.dumps(echo.notebook(code)).encode() for name, code in files.items()} | {
        "d_4_14_x.ipynb": b"{"
    }
    Path("in.zip").write_bytes(zipped(files))
    Path("roster.csv").write_text(ROSTER)
    said = grade("in.zip", "--roster", "roster.csv")
    assert [*table("status").values()] == ["graded", "graded", "lab error", "unusable", "missing"]
    assert table("late")["2"] == "late" and "S5 (5)" in said
    assert "Making the secret key" in said
    assert "to review (6)" in said and said.count("% of the code in common") == 2
    assert "lab error" in table("review")["3"] and "unusable" in table("review")["4"]
    assert [line[-2:] for line in Path("grades/echo/upload.csv").read_text().splitlines()[2:]] == [
        ",8",
        ",6",
    ]
    assert zipfile.ZipFile("grades/echo/feedback.zip").namelist()[1] == "b_LATE_2_12_feedback.ipynb"
    assert not [path for path in Path("grades").rglob("*.*") if path.stat().st_mode & 0o077]

    # The marks are uploaded, one notebook comes by email, and the lab is corrected.
    Path("roster.csv").write_text(ROSTER.replace("S1,1,A,", "S1,1,A,8").replace("2,A,", "2,A,7"))
    hand_in(here / "Untitled.ipynb", echo.notebook())
    replace_in(here / "exercises/echo/checks.py", "return 1 / 0", "return None")
    said = grade("in.zip", "Untitled.ipynb", "--student", "S5", "--roster", "roster.csv")
    assert table("score") == {"1": "4", "2": "3", "3": "4", "4": "", "5": "4"}
    assert "S2 (2): 7 in the roster, 6 from labkit" in said
    assert "Making the secret key" not in said
    assert "0 to grade, 3 unchanged" in grade("in.zip", "--replace")

    grade("Untitled.ipynb", "--out", "again", "--replay", "grades/echo/grades.json")
    seeds = [
        json.loads(Path(folder, "grades.json").read_text())["grades"][0]["seeds"]
        for folder in ("grades/echo", *Path("again/echo/single").iterdir())
    ]
    assert seeds[0] == seeds[1] != []
    Path("course.key").unlink()
    assert "course.key is missing" in grade("in.zip", status=2)
    assert "course.key is missing" in labkit("export", "gradescope", "echo").output
    assert "kye is missing" in grade("in.zip", "--key", "kye", "--out", "new", status=2)
    assert not Path("course.key").exists() and not Path("kye").exists()


@pytest.mark.usefixtures("sandbox")
def test_marks_of_another_key_or_minor_release_are_not_replaced_silently(here: Path) -> None:
    hand_in(Path("in/ann.ipynb"), echo.notebook())
    warning = "were made with labkit 0.1.0+"
    marks = Path("grades/echo/grades.json")
    assert "earlier marks" not in grade("in")

    replace_in(marks, f"{__version__}+", "0.1.0+")
    assert warning in grade("in/ann.ipynb")
    assert warning in grade("in/ann.ipynb", "--out", "again", "--replay", marks)
    assert warning in grade("in")
    assert "earlier marks" not in grade("in")

    Path("course.key").unlink()
    assert "Making the secret key" in labkit("release", "--rekey", "course.key").output
    output = grade("in")
    assert output.index("were made with another key") < output.index("1 to grade")


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("number", [signal.SIGINT, in_audit(signal.SIGKILL)])
def test_an_interrupted_grading_resumes_even_in_two_graders(here: Path, number: int) -> None:
    expected = a_class(4)
    process = start("in", "--jobs", 1)
    wait_for(results)
    os.killpg(process.pid, number)
    process.communicate(timeout=90)
    assert process.returncode == (130 if number == signal.SIGINT else -number) and results() < 4
    for grader in [start("in", "--jobs", 1) for _ in range(2)]:
        assert "0 unchanged" not in grader.communicate(timeout=200)[1]
        assert grader.returncode == 0
    assert table("score") == expected


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("victim", ["worker", "node"])
def test_a_process_that_is_killed_from_outside_costs_no_points(here: Path, victim: str) -> None:
    expected = a_class(1)
    process = start("in", "--jobs", 1)

    def kill() -> bool:
        with suppress(psutil.Error, OSError):
            for worker in psutil.Process(process.pid).children():
                for node in (
                    worker.children(recursive=True)
                    if "labkit.grade.judging.workers" in worker.cmdline()
                    else ()
                ):
                    if re.search(
                        r"Max processes +0 ", Path(f"/proc/{node.pid}/limits").read_text()
                    ):
                        (worker if victim == "worker" else node).kill()
                        return True
        return False

    wait_for(kill)
    assert process.wait(200) == 0 and table("score") == expected


def test_a_grading_that_is_killed_leaves_nothing_running(here: Path, sandbox_name: str) -> None:
    hand_in(here / "ann.ipynb", echo.notebook(SLEEPS.format(1e6)))
    process = start("ann.ipynb", "--sandbox", sandbox_name)
    below = wait_for(
        lambda: len(found := psutil.Process(process.pid).children(recursive=True)) >= 4 and found
    )
    process.kill()
    process.communicate()
    assert all(
        one.status() == psutil.STATUS_ZOMBIE for one in psutil.wait_procs(below, timeout=10)[1]
    )


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("lost", [in_audit(1), 2])  # Dask replaces them, at other addresses.
def test_a_dask_cluster_that_loses_workers_gives_the_same_marks(here: Path, lost: int) -> None:
    from distributed import LocalCluster, Security

    expected = a_class(4)
    labkit("certificates", "certs", "scheduler", "worker", "grader")
    files = {
        f"tls_{role}_{kind}": f"certs/{id}.{suffix}"
        for role, id in (("scheduler", "scheduler"), ("worker", "worker"), ("client", "grader"))
        for kind, suffix in (("cert", "pem"), ("key", "key"))
    }
    with LocalCluster(
        n_workers=2,
        threads_per_worker=1,
        dashboard_address=None,
        host="127.0.0.1",
        preload=["labkit.grade.dask_tls"],
        scheduler_kwargs={"preload": ["labkit.grade.dask_tls"]},
        security=Security(require_encryption=True, tls_ca_file="certs/ca.pem", **files),
    ) as cluster:
        assert "with --tls" in grade("in", "--scheduler", cluster.scheduler_address, status=2)
        process = start("in", "--scheduler", cluster.scheduler_address, "--tls", "certs")
        wait_for(results)
        for pid in [nanny.pid for nanny in cluster.workers.values() if nanny.pid][:lost]:
            os.kill(pid, signal.SIGKILL)
        assert process.wait(200) == 0, process.communicate()[1]
    assert table("score") == expected


@pytest.mark.usefixtures("sandbox")
def test_a_late_dask_worker_gets_jobs_only_with_this_build_and_a_slow_link_will_do(here):
    from distributed import Client, LocalCluster

    def upgrade():
        sys.modules["labkit"].__version__ = "99.0.0"

    job = Job("echo", echo.notebook(echo.SOLUTION), None)
    with (
        LocalCluster(
            n_workers=1, threads_per_worker=2, dashboard_address=None, host="127.0.0.1"
        ) as cluster,
        Client(cluster, set_as_default=False) as client,
        dask_pool(read_course(here), SandboxSettings(), cluster.scheduler_address) as pool,
    ):
        (first,) = client.nthreads()
        cluster.scale(3)
        client.wait_for_workers(3)
        _, newer = client.run(build_on_disk).keys() - {first}
        client.run(upgrade, workers=[newer])
        client.retire_workers([first], close_workers=True)
        gather = cluster.scheduler.handlers["gather"]

        async def gather_slowly(**arguments):
            await asyncio.sleep(1.5 * DASK_POLL_SECONDS)
            return await gather(**arguments)

        cluster.scheduler.handlers["gather"] = gather_slowly
        futures = [pool.submit(job), pool.submit(job)]
        assert [future.result(timeout=100).verdict.score for future in futures] == [4, 4]


@pytest.mark.usefixtures("subprocesses")
def test_a_dask_cluster_without_workers_is_awaited_once(here: Path, monkeypatch) -> None:
    from distributed import LocalCluster

    job = Job("echo", echo.notebook(echo.SOLUTION), None)
    monkeypatch.setattr("labkit.grade.judging.workers.DASK_WORKER_TIMEOUT", 1.5)
    with (
        LocalCluster(
            n_workers=1, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"
        ) as cluster,
        dask_pool(read_course(here), SandboxSettings(), cluster.scheduler_address) as pool,
    ):
        cluster.scale(0)
        wait_for(lambda: not cluster.scheduler.workers)
        first = pool.submit(job).result()
        monkeypatch.setattr("labkit.grade.judging.workers.DASK_WORKER_TIMEOUT", 1000.0)
        second = pool.submit(job).result(timeout=100)
    assert "for 1.5 seconds, no worker had labkit" in first.verdict.message
    assert first.verdict.status == second.verdict.status == "infrastructure error"


@pytest.mark.usefixtures("sandbox")
def test_dask_workers_with_another_labkit_are_named_before_any_job(here: Path) -> None:
    from distributed import Client, LocalCluster

    def upgrade() -> None:
        sys.modules["labkit"].__version__ = "99.0.0"

    def downgrade() -> None:
        del sys.modules["labkit.grade.judging.workers"].build_on_disk

    a_class(2)
    with (
        LocalCluster(
            n_workers=3, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"
        ) as cluster,
        Client(cluster, set_as_default=False) as client,
    ):
        same, newer, older = client.run(build_on_disk)
        client.run(upgrade, workers=[newer])
        client.run(downgrade, workers=[older])
        refusal = grade("in", "--scheduler", cluster.scheduler_address, status=2)
    assert f"{newer}: 99.0.0+" in refusal
    assert f"{older}: " in refusal
    assert f"{same}: " not in refusal
    assert not results()


@pytest.mark.usefixtures("subprocesses")
def test_a_dask_scheduler_without_labkit_is_named_before_any_job(here: Path) -> None:
    a_class(1)
    code = "import sys; sys.modules['labkit'] = None; import dask.cli; dask.cli.run_cli()"
    options = "--host 127.0.0.1 --port 0 --dashboard-address 127.0.0.1:0 --scheduler-file dask.json"
    command = [sys.executable, "-c", code, "scheduler", "--no-dashboard", *options.split()]
    file = Path("dask.json")
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as scheduler:
        try:
            wait_for(lambda: file.exists() and file.read_text().endswith("}"))
            address = json.loads(file.read_text())["address"]
            refusal = grade("in", "--scheduler", address, status=2)
        finally:
            scheduler.kill()
    assert f"the scheduler at {address}: " in refusal and not results()


@pytest.mark.usefixtures("sandbox")
def test_broken_given_code_is_the_labs_error(here: Path) -> None:
    with (here / "exercises/echo/given.py").open("a") as file:
        file.write("1 / 0\n")
    made, _ = echo.graded(echo.SOLUTION)
    assert (made.status, made.score) == ("lab error", None)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["nowhere"], "does not exist"),
        (["essay.pdf"], "name it with --lab"),
        (["empty"], "holds no submissions"),
        (["ann.ipynb", "class.csv"], "put --roster before it"),
        (["class.csv", "--roster", "broken.zip"], "Give the submissions first"),
        (["broken.zip"], "download it again"),
        (["."], "among the submissions"),
        (["empty", "--student", "ann"], "empty is empty"),
        (["ann.ipynb", "--student", "ann", "--student", "bo"], "give that file too"),
        (["ann.ipynb", "exercises/echo/echo.ipynb"], "Name its author with --student"),
        (["ann.ipynb", "--out", "essay.txt/out"], "cannot be written"),
        (["ann.ipynb", "--course", "nowhere"], "course.toml cannot be read"),
        (["ann.ipynb", "--lab", "knitting"], "has no assignment 'knitting'"),
        (["ann.ipynb", "--roster", "essay.txt"], "not a class list"),
        (["ann.ipynb", "--roster", "nowhere.csv"], "nowhere.csv. Give --roster"),
        (["ann.ipynb", "--roster", "class.csv"], "Name its author with --student"),
        (["ann.ipynb", "--roster", "class.csv", "--student", "zed"], "has no student 'zed'"),
        (["ann.ipynb", "--scheduler", "no://where"], "no Dask scheduler"),
        (["ann.ipynb", "--scheduler", "no://where", "--tls", "empty"], "labkit certificates"),
        (["ann.ipynb", "--tls", "empty"], "name that with --scheduler"),
    ],
)
def test_usage_errors_are_reported_in_one_line(here: Path, arguments: list[str], said: str) -> None:
    for name in ("essay.txt", "essay.pdf", "broken.zip"):
        (here / name).write_text("")
    (here / "empty").mkdir()
    (here / "class.csv").write_text(ROSTER)
    hand_in(here / "ann.ipynb", echo.notebook())
    message = grade(*arguments, status=2).splitlines()[-1]
    assert message.startswith("labkit grade: ") and said in message
