"""What an earlier labkit has stored opens whole, and what cannot be read is reported and kept.

Commit 8fe972bee wrote the samples, except for `course.fingerprint`, `disk-frozendict`,
`exported-test-rounds.txt`, `record.json`, `trace-2.jsonl` and the `PassedStep` with a version,
which are newer. Never change a sample: add one, and migrate.
"""

import importlib
import json
import os
import re
import shutil
import subprocess
import sys
import zipfile
from builtins import frozendict
from collections import defaultdict
from pathlib import Path

import msgspec
import pytest

import labkit
from labkit import Fault, Faults
from labkit.authoring.seeds import Seeds, read_key, recorded_seeds
from labkit.catalog import read_course
from labkit.checkers import History, linearizable
from labkit.cli.keys import key_for_grading
from labkit.course.files.manifest import MANIFEST, original_files, read_manifest
from labkit.course.notebook import progress
from labkit.course.notebook.hand_in import cells_of_unit, progress_in
from labkit.course.notebook.unit_work import Participation
from labkit.course.program.assembly import read_notebook
from labkit.course.updates import apply_update, pack, remembered_source
from labkit.course.updates.state import STATE
from labkit.course.updates.transaction import JOURNAL, roll_back
from labkit.engine.trace import trace_file
from labkit.errors import LabkitError
from labkit.grade.results.record import read_record
from labkit.grade.results.reports import read_marks
from labkit.site.browser.updating import plan_update
from tests.course.updates import handouts

SAMPLES = Path(__file__).with_name("samples")
RECORDS = sorted((SAMPLES / "progress").glob("*.json"))
KEY = SAMPLES / "sample-key.txt"
DAMAGED = [b"", b'{"name": "q', b"\xff\xfe{", b"<<<<<<< HEAD\n{}\n=======\n", b"3"]
LATER_ANSWER = b'{"name": "q", "given": "a", "confidence": 1}'


@pytest.fixture(scope="module")
def record_classes() -> dict[str, type[progress.Record]]:
    package = Path(labkit.__file__).parent
    for file in package.rglob("*.py"):
        if re.search(r"^class \w+\((progress\.)?Record\b", file.read_text("utf-8"), re.MULTILINE):
            module = file.relative_to(package.parent).with_suffix("")
            importlib.import_module(".".join(module.parts))
    return {kind.__name__: kind for kind in progress.Record.__subclasses__() if not kind.is_cache}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return shutil.copytree(SAMPLES / "folder", tmp_path / "folder")


def contents(folder: Path) -> dict[str, bytes]:
    files = filter(Path.is_file, folder.rglob("*"))
    return {file.relative_to(folder).as_posix(): file.read_bytes() for file in files}


def test_every_class_of_progress_has_a_sample(record_classes) -> None:
    assert set(record_classes) == {file.name.partition("-")[0] for file in RECORDS}


@pytest.mark.parametrize("file", RECORDS, ids=lambda file: file.stem)
def test_a_record_of_progress_opens_whole(file: Path, record_classes) -> None:
    shutil.copytree(file.parent, os.environ[progress.FOLDER_VARIABLE])
    stored = json.loads(file.read_bytes())
    kind = record_classes[file.name.partition("-")[0]]
    record = progress.load(kind, stored["name"], stored["key"])
    assert record is not None
    opened = json.loads(msgspec.json.encode(record))
    assert {name: opened[name] for name in stored} == stored


@pytest.mark.parametrize(
    ("name", "digest"),
    [
        ("trace.jsonl", "126030509c11becb9f93b12d775181d95df1670e409727444422f0a6f45a72a2"),
        ("trace-2.jsonl", "f0426a81cadeeee1c3702bf74304bccdc99be1b16f745365e779a491a70000b3"),
    ],
)
def test_a_trace_opens_whole(name: str, digest: str, tmp_path: Path) -> None:
    trace = trace_file.read(SAMPLES / name)
    assert trace.digest() == digest
    trace.save(tmp_path / "again.jsonl")
    again = trace_file.read(tmp_path / "again.jsonl")
    assert again.document() == trace.document()


def test_faults_open_whole() -> None:
    faults = Faults.from_json((SAMPLES / "faults.json").read_text())
    assert list(faults) == [Fault(1.0, "crash", "n1"), Fault(2.0, "restart", "n1")]


def test_a_history_opens_whole(tmp_path: Path) -> None:
    history = History.open(SAMPLES / "history.jsonl")
    assert linearizable(history, "register")  # Its read returns the initial value.
    history.save(tmp_path / "again.jsonl")
    assert (tmp_path / "again.jsonl").read_text() == (SAMPLES / "history.jsonl").read_text()


def test_a_hand_in_of_units_opens_whole(tmp_path: Path) -> None:
    hand_in = read_notebook((SAMPLES / "hand-in.json").read_bytes())
    (unit,) = read_course(tmp_path, '[[units]]\nname = "welcome"').units
    assert [cell.source for cell in cells_of_unit(hand_in, unit)] == ["x = 2"]
    participation = msgspec.json.decode(progress_in(hand_in), type=Participation)
    vote = progress.Choice(given="n1", options=["n1", "n2"], answer="n2")
    assert participation == Participation(votes={"Who leads?": vote}, challenges=["two leaders"])


def test_work_from_a_browser_survives_an_update() -> None:
    with zipfile.ZipFile(SAMPLES / "browser-work.zip") as export:
        work = {path: export.read(path) for path in export.namelist()}
    update = plan_update(work, pack(handouts.handout()))
    assert "start.ipynb" not in update["removed"]
    assert b"x = 2" in (work | update["written"])["start.ipynb"]
    assert not any("damaged" in line for line in update["news"])


def test_an_interrupted_update_is_undone(tmp_path: Path) -> None:
    folder = shutil.copytree(SAMPLES / "interrupted-update", tmp_path / "folder")
    assert roll_back(folder)
    assert contents(folder) == {"changed.txt": b"old\n", "removed.txt": b"work\n"}


@pytest.mark.skipif(os.name != "posix", reason="a disk in a directory needs POSIX")
def test_a_disk_opens_whole(tmp_path: Path) -> None:
    from labkit.transport.files import FileStore

    store = FileStore(shutil.copytree(SAMPLES / "disk", tmp_path / "disk"), "n1")
    store.close()
    assert store.durable == {"term": 3, "log": [(1, "a")], "peers": {"n2"}, "raw": b"\xff"}


@pytest.mark.skipif(os.name != "posix", reason="a disk in a directory needs POSIX")
def test_a_disk_with_frozendicts_opens_whole(tmp_path: Path) -> None:
    from labkit.transport.files import FileStore

    store = FileStore(shutil.copytree(SAMPLES / "disk-frozendict", tmp_path / "disk"), "n1")
    store.close()
    assert repr(store.durable) == repr(
        {
            "clock": frozendict(n1=1, n2=[2]),
            frozendict(n1=1): {frozendict(n2=2)},
            "clocks": defaultdict(frozendict),
        }
    )


def test_marks_open_with_the_seeds_of_their_key() -> None:
    file = SAMPLES / "grades.json"
    (stored,) = json.loads(file.read_bytes())["grades"]
    (mark,) = read_marks(file)
    opened = msgspec.to_builtins(mark)
    assert opened == {name: stored.get(name, []) for name in opened}
    assert recorded_seeds(file).secret("history-golf") == mark.secret
    assert Seeds(read_key(KEY)).secret("history-golf") == mark.secret


def test_a_gradings_record_opens_whole() -> None:
    record = read_record(SAMPLES)  # It refuses a file with anything that it would not keep.
    ann = record.attempts["101"].attempt
    assert "class Replica" in ann.first.notebook["cells"][0]["source"]
    assert ann.first.texts == {"why": "A crash erases the attributes."}
    assert [each.points for each in record.attempts.values()] == ["10 of 10", "10 of 10", "4 of 10"]
    column = record.columns["canvas"]
    assert column.header == "first (55)" and column.written.date().isoformat() == "2027-01-09"
    marks = [(each.value, each.is_late) for each in column.marks["102"]]
    assert marks == [("8", False), ("20", True)]


@pytest.mark.parametrize(("start", "newline"), [(b"", b"\n"), (b"\xef\xbb\xbf", b"\r\n")])
def test_a_fingerprint_identifies_its_key(start: bytes, newline: bytes, folder: Path) -> None:
    for sample, name in ((KEY, "course.key"), (SAMPLES / "course.fingerprint",) * 2):
        content = start + sample.read_bytes().replace(b"\n", newline)
        (folder / Path(name).name).write_bytes(content)
    assert key_for_grading(read_course(folder), None) == KEY.read_text().strip()


@pytest.mark.parametrize("content", DAMAGED)
def test_a_damaged_fingerprint_is_reported_and_kept(content: bytes, folder: Path) -> None:
    shutil.copy(KEY, folder / "course.key")
    (folder / "course.fingerprint").write_bytes(content)
    with pytest.raises(LabkitError, match="fingerprint is damaged"):
        key_for_grading(read_course(folder), None)
    assert (folder / "course.fingerprint").read_bytes() == content


@pytest.mark.usefixtures("subprocesses", "slow")
def test_a_course_keeps_its_lock_and_its_lab_passes_kept_code(tmp_path: Path) -> None:
    def run(*arguments: object) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "labkit", *arguments, "--course", tmp_path / "course"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    shutil.unpack_archive(SAMPLES / "course.zip", tmp_path / "course")
    kept_file = shutil.copy(SAMPLES / "kept-code.txt", tmp_path / "kept.py")
    check = run("check", "largest", kept_file)
    assert check.returncode == 0, check.stdout + check.stderr
    release = run("release", "--handout", "handout.zip")
    assert "your class has labkit 1.0.0rc1+ff642eca" in release.stderr


@pytest.mark.usefixtures("subprocesses", "slow")
@pytest.mark.parametrize(
    ("sample", "moment"),
    [("exported-test.txt", "0.040 s"), ("exported-test-rounds.txt", "0.098 s")],
)
def test_an_exported_test_still_finds_its_bug(tmp_path: Path, sample: str, moment: str) -> None:
    shutil.copy(SAMPLES / "exported-test-program.txt", tmp_path / "store.py")
    shutil.copy(SAMPLES / sample, tmp_path / "test_found.py")
    command = [sys.executable, "-m", "pytest", "test_found.py"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "1 failed" in result.stdout
    assert f"(at {moment}). This is the run that failed before." in result.stdout


def test_a_students_folder_opens_whole(folder: Path) -> None:
    stored = json.loads((folder / MANIFEST).read_bytes())
    opened = msgspec.to_builtins(read_manifest(folder))
    assert {name: opened[name] for name in stored} == stored
    assert remembered_source(folder) == "https://example.org/handout.zip"
    notebook = folder / "start.ipynb"
    assert original_files(folder)[notebook].read_bytes() == notebook.read_bytes()


@pytest.mark.parametrize("content", [*DAMAGED, LATER_ANSWER])
@pytest.mark.parametrize("is_deleted", [False, True])
def test_an_unreadable_record_is_reported_and_kept(content: bytes, is_deleted, capsys) -> None:
    answer = progress.Answer("b", name="q")
    progress.save(answer)
    records = Path(os.environ[progress.FOLDER_VARIABLE])
    (file,) = records.glob("Answer-*.json")
    file.write_bytes(content)
    assert progress.load_all(progress.Answer) == []
    assert str(file) in capsys.readouterr().err

    if is_deleted:
        progress.delete(progress.Answer, "q")
    else:
        progress.save(answer)
        assert progress.load_all(progress.Answer) == [answer]
    assert list(contents(records / progress.UNREADABLE).values()) == [content]


@pytest.mark.parametrize("content", DAMAGED)
@pytest.mark.parametrize("path", [STATE, MANIFEST])
def test_an_update_reports_and_keeps_what_it_cannot_read(path: str, content: bytes, folder) -> None:
    handout = contents(folder)
    del handout[STATE]
    (folder / path).write_bytes(content)
    report = apply_update(folder, handout)
    assert any(f"{path} was damaged" in line for line in report.lines())
    assert content in contents(folder / "backups").values()


@pytest.mark.parametrize("content", DAMAGED)
def test_an_unreadable_journal_keeps_the_staged_work(content: bytes, folder: Path) -> None:
    (folder / JOURNAL).parent.mkdir()
    (folder / JOURNAL).write_bytes(content)
    (folder / JOURNAL).with_name("0.old").write_text("work")
    before = contents(folder)
    with pytest.raises(LabkitError, match="Move that folder"):
        roll_back(folder)
    assert contents(folder) == before


@pytest.mark.parametrize("content", [*DAMAGED, b'{"version": 5, "grades": []}'])
def test_unreadable_marks_are_refused(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "grades.json").write_bytes(content)
    with pytest.raises(LabkitError, match=r"grades\.json .* Restore it from a backup"):
        read_marks(tmp_path / "grades.json")
