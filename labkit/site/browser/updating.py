"""Updates the work in a browser's storage by the rules of `labkit start`.

JupyterLite stores only the files that a learner has saved, and takes all others from the site. So
the learner's whole folder is rebuilt in memory, from that work and the handout that it was done in.
"""

import tempfile
from pathlib import Path
from typing import TypedDict

from labkit.course.files.generated import Files
from labkit.course.notebook import notices, progress
from labkit.course.updates import apply_update, unpack
from labkit.course.updates.state import STATE

# The stored copy of the handout that the work was done in. storage.js has the same constant.
STORED_HANDOUT = ".labkit/site/handout.zip"
# Under its usual name, the state in an export would replace that of a folder it is unpacked into.
STORED_STATE = ".labkit/site/state.json"


class BrowserUpdate(TypedDict):
    """What the page has to do.

    Attributes:
        written: The files to store.
        removed: The paths to remove from the storage.
        outdated: The paths of the site's files that have changed, which a cache may still hold.
        news: The lines to show to the learner.
    """

    written: Files
    removed: list[str]
    outdated: list[str]
    news: list[str]


def plan_update(work: Files, handout_zip: bytes) -> BrowserUpdate:
    """Return the changes that bring stored work up to date with the site's handout.

    Raises:
        CourseError: A handout is damaged, or a folder of the learner's is in a file's way.
    """
    old_handout = unpack(work[STORED_HANDOUT])
    new_handout = unpack(handout_zip)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        _write_folder(folder, old_handout | work)
        # The learner sees the site's files in any case, so even an older handout must be accepted.
        report = apply_update(folder, new_handout, force=True)
        new_work = _differing_files(_read_folder(folder), new_handout)

    if report.lines():
        new_work |= progress.as_files(notices.news_record(report.lines()))
    new_work[STORED_HANDOUT] = handout_zip
    return BrowserUpdate(
        written=_differing_files(new_work, work),
        removed=[path for path in work if path not in new_work],
        outdated=sorted({path for path, _ in old_handout.items() ^ new_handout.items()}),
        news=report.lines(),
    )


def _differing_files(files: Files, others: Files) -> Files:
    return {path: content for path, content in files.items() if others.get(path) != content}


def _write_folder(folder: Path, files: Files) -> None:
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)
    if STORED_STATE in files:
        (folder / STORED_STATE).replace(folder / STATE)


def _read_folder(folder: Path) -> Files:
    paths = [path for path in folder.rglob("*") if path.is_file()]
    files = {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}
    files[STORED_STATE] = files.pop(STATE)
    return files
