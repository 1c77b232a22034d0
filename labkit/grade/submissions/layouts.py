"""Recognizes the layout of a download, and so whose each file is.

| layout | path of a file |
|---|---|
| Canvas | `NAME[_LATE]_USERID_FILEID_ORIGINAL`, or `[LATE_]anon_ID_FILEID_ORIGINAL` |
| Moodle | `Full Name_ID_assignsubmission_file[_]/ORIGINAL`, or the same with `_` for the `/` |
| nbgrader | `STUDENT/ASSIGNMENT/ORIGINAL`, beside `timestamp.txt` |
| plain | `STUDENT.ipynb` or `STUDENT/.../ORIGINAL` |

`moodle_folders` knows the names of Moodle's groups.
Every other layout needs a roster, whose students `directory` looks for in the paths.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath

from labkit.errors import LabkitError
from labkit.grade.submissions.archives import File, UnreadableFile, files_in, on_disk
from labkit.grade.submissions.contents import Content, claimed_content, content_of
from labkit.grade.submissions.directory import Directory, Labels
from labkit.grade.submissions.moodle_folders import Folder, authors_of
from labkit.grade.submissions.names import spellings, words
from labkit.grade.submissions.returned import FEEDBACK_SUFFIXES
from labkit.grade.submissions.roster import Roster, Student, numbered

CANVAS_PATTERN = (
    r"(?P<prefix>(?:(?P<anonymous_late>LATE_)?anon_(?P<anonymous>\w+?)|(?P<name>{name})_(?P<late>LATE_)?(?P<id>\d+))_"
    r"(?:(?P<file>\d+)_|(?=(?:text|link)\.html$)))(?P<original>.+)"
)
CANVAS_FILE_NAME = re.compile(CANVAS_PATTERN.format(name=".*?"))
# Without Canvas's roster, a number this short ends a group's name, if two longer ones follow.
MAX_GROUP_DIGITS = 2
MOODLE_FILE_NAME = re.compile(
    r"(?P<name>.*?)(?:_(?P<id>\d+))?_assignsubmission_[a-z]+(?P<end>_?)(?P<original>.*)"
)
# A name with a date was made by some LMS, and is more than a student's id.
DATE = re.compile(r"(?<!\d)20\d\d[-_.][01]\d[-_.][0-3]\d(?!\d)|[a-z] (\d\d?, )?20\d\d,? \d")
# The suffix that browsers, Jupyter and file managers add to the name of a copy.
COPY_SUFFIX = re.compile(r"(?: ?\(\d+\)|-Copy\d+| - Copy| copy(?: \d+)?)$")
TIMESTAMP_FILE = "timestamp.txt"  # nbgrader puts it beside each submission
MAX_TIMESTAMP_BYTES = 100
# An LMS adds these files to a student's folder, and files with these suffixes to the class's.
LMS_FILES = (TIMESTAMP_FILE, "comments.txt")
LISTING_SUFFIXES = (".csv", ".xls", ".xlsx", ".txt")
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d[\w:.+ -]{0,30}")


@dataclass(kw_only=True)
class Upload:
    """A file in a download, with what its path says.

    Attributes:
        student: The id of its author, or "" if that is unknown.
        name: The author's name, if it is known.
        problem: Why the author is unknown.
        layout: "canvas", "moodle", "nbgrader" or "plain".
        lms_id: Canvas's user id, or Moodle's number of a participant or a group.
        is_anonymous: Whether `lms_id` is a code of Canvas's anonymous grading instead.
        assignment: nbgrader's folder for the assignment.
        order: A sort key, which is higher for a later upload.

    `feedback`, `late`, `group` and `time` are as in `Submission`.
    """

    file: File
    student: str = ""
    name: str = ""
    problem: str = ""
    layout: str = "plain"
    lms_id: str = ""
    is_anonymous: bool = False
    assignment: str = ""
    order: int = 0
    feedback: str = ""
    late: bool = False
    group: str = ""
    time: str = ""


def is_download(source: Path) -> bool:
    """Return whether a path is a folder or the zip of a class, and not one student's file."""
    is_upload = _match_canvas(source.name) or MOODLE_FILE_NAME.fullmatch(source.name)
    return source.is_dir() or (source.suffix.lower() == ".zip" and not is_upload)


def file_stem(name: str) -> str:
    """Return a file's name without its extensions and without the suffix of a copy."""
    stem = re.sub(r"(\.ipynb)+(\.\w+)?$|\.py\.txt$|\.\w{1,5}$", "", name, flags=re.IGNORECASE)
    return COPY_SUFFIX.sub("", stem).strip() or name


def uploads_in(source: Path, labs: Sequence[str], roster: Roster | None) -> list[Upload]:
    """List the files of a download with their students, and leave out what the LMS has added.

    The file of a Moodle group is listed once for each member.

    Args:
        source: A zip, a folder or one student's file.
        labs: The names of the course's assignments.
        roster: The class list, if there is one.

    Raises:
        LabkitError: The archive is refused, or its layout needs a roster or is anonymous.
    """
    if is_download(source):
        files = files_in(source)
    else:
        path = source.resolve()
        has_labs_name = file_stem(path.name) in labs  # Then only its folder can name a student.
        files = [on_disk(path, f"{path.parent.name}/{path.name}" if has_labs_name else path.name)]

    if roster is not None:  # It gives a row to a student whose folder is empty.
        files = [file for file in files if not file.is_placeholder]
    uploads = _read_paths(files, labs, roster)
    _share_canvas_feedback_names(uploads)
    if roster is None:
        _check_students_are_ids(source, uploads)
        _number_namesakes(uploads)
    else:
        uploads = _find_on_roster(source, uploads, roster, labs)
    return [upload for upload in uploads if upload.student or not _is_listing(upload.file)]


# --- What the paths say


def _read_paths(files: list[File], labs: Sequence[str], roster: Roster | None) -> list[Upload]:
    timestamps = _nbgrader_timestamps(files)
    files = [file for file in files if file.path.name not in LMS_FILES or _is_upload(file)]
    depth = 0
    while True:
        files = [file for file in files if not _is_listing(file, depth)]
        if not _is_wrapper_folder(files, depth, labs):
            break
        depth += 1
    # Another name can match Canvas's pattern by chance, so most of the names must match.
    top_names = {file.path.parts[depth] for file in files}
    is_canvas = sum(bool(_match_canvas(name)) for name in top_names) > len(top_names) / 2

    uploads = []
    for file in files:
        top_name, *inner_parts = file.path.parts[depth:]
        moodle_matches = filter(None, map(MOODLE_FILE_NAME.fullmatch, file.path.parts))
        stamped_folders = (folder for folder in file.path.parents if folder in timestamps)
        if moodle := next(moodle_matches, None):
            upload = _from_moodle(file, moodle)
        elif is_canvas and (canvas := _match_canvas(top_name)):
            upload = _from_canvas_name(file, canvas, roster)
        elif folder := next(stamped_folders, None):
            upload = _from_nbgrader(file, folder, timestamps[folder])
        else:
            upload = Upload(file=file, student=top_name if inner_parts else file_stem(top_name))
        uploads.append(upload)
    return uploads


def _is_upload(file: File) -> bool:
    """Return whether a file's path says that a student has uploaded it to Canvas or Moodle."""
    return bool(_match_canvas(file.path.name)) or "_assignsubmission_" in str(file.path)


def _is_listing(file: File, depth: int | None = None) -> bool:
    """Return whether a file is an index, a sheet of marks or a receipt, at this depth or any."""
    if depth not in (None, len(file.path.parts) - 1) or _is_upload(file):
        return False
    if file.path.suffix in LISTING_SUFFIXES and claimed_content(file) == Content.OTHER:
        with suppress(UnreadableFile):
            return file.path.suffix == ".xlsx" or content_of(file) == Content.OTHER
        return True
    return file.is_placeholder or file.path.name == "index.html"


def _is_wrapper_folder(files: Sequence[File], depth: int, labs: Sequence[str]) -> bool:
    """Whether all files share one folder at this depth, and it is not a single student's."""
    paths = [file.path for file in files]
    if not paths or any(len(path.parts) <= depth + 1 for path in paths):
        return False
    folders = {path.parts[depth] for path in paths}
    if len(folders) > 1:
        return False

    entries = [file.path.parts[depth + 1] for file in files if not _is_listing(file, depth + 1)]
    if not entries:
        return False
    stems = {file_stem(entry) for entry in entries}
    if not stems.isdisjoint([*labs, "exercises"]):  # These are the names inside a student's folder.
        return False
    looks_like_class = len(stems) > 1 or all(map(_match_canvas, entries))
    return looks_like_class or "submi" in folders.pop().lower()  # "submissions" or "submitted"


def _match_canvas(name: str) -> re.Match[str] | None:
    """Match Canvas's pattern, unless the numbers belong to a date or a title."""
    match = CANVAS_FILE_NAME.fullmatch(name)
    # Blackboard's names fit by chance if the title of the course or the assignment has numbers.
    is_from_blackboard = "_attempt_20" in name or name.startswith("gradebook_")
    if match is None or is_from_blackboard:
        return None
    date = DATE.search(name)
    return None if date and date.start() < match.end("prefix") else match


def _from_canvas_name(file: File, match: re.Match[str], roster: Roster | None) -> Upload:
    """Decide which number is the user's, in a name such as `team_2_1043_9002_rpc.ipynb`.

    A group's name may end with a number, and the name of the student's own file may begin with one.
    """
    readings = [match]
    while readings[-1]["id"]:
        longer_name = re.escape(f"{readings[-1]['name']}_{readings[-1]['id']}")
        reading = re.fullmatch(CANVAS_PATTERN.format(name=longer_name), match.string)
        if reading is None:
            break
        readings.append(reading)
    if len(readings) == 1:
        return _from_canvas(file, match)

    if roster is None or roster.kind != "canvas":
        user_id = readings[1]["id"]
        shortest_length = min(len(user_id), len(readings[1]["file"] or user_id))
        is_groups = len(match["id"]) <= MAX_GROUP_DIGITS < shortest_length
        return _from_canvas(file, readings[1] if is_groups else match)

    enrolled = [each for each in readings if each["id"] in roster.by_lms_id] or [match]
    for reading in enrolled:
        student = roster.by_lms_id.get(reading["id"])
        names = {each.replace(" ", "") for each in spellings(student.name)} if student else set()
        if len(enrolled) == 1 or "".join(words(reading["name"])) in names:
            return _from_canvas(file, reading)
    upload = _from_canvas(file, match)
    upload.problem = f"may be by {' or '.join(each['id'] for each in enrolled)}"
    return upload


def _from_canvas(file: File, match: re.Match[str]) -> Upload:
    id = match["id"] or match["anonymous"]
    return Upload(
        file=file,
        student=id,
        name=match["name"] or "",
        layout="canvas",
        lms_id=id,
        is_anonymous=bool(match["anonymous"]),
        feedback=_canvas_feedback_name(match) if match["file"] else "",
        late=bool(match["late"] or match["anonymous_late"]),
        order=int(match["file"] or 0),  # A later upload has a higher file id.
    )


def _canvas_feedback_name(match: re.Match[str]) -> str:
    """Return the name for the feedback on an upload. It has the upload's suffix.

    It is "" if the feedback would not open under that suffix, as with a PDF.
    Canvas takes the first two numbers between underscores for the ids of the user and the file, so
    a number in the name of a group, as in "team_2", has to go.
    """
    suffix = PurePosixPath(match["original"]).suffix
    if suffix.lower() not in FEEDBACK_SUFFIXES:
        return ""
    name = match["name"] or ""
    ids = match["prefix"].removeprefix(name)
    name = "_".join(field for field in name.split("_") if not field.isdecimal())
    return f"{name}{ids}feedback{suffix}"


def _share_canvas_feedback_names(uploads: Sequence[Upload]) -> None:
    """Let an upload that can carry no feedback use its student's latest one that can."""
    canvas_uploads = [each for each in uploads if each.layout == "canvas" and not each.problem]
    canvas_uploads.sort(key=lambda upload: upload.order)
    names = {upload.lms_id: upload.feedback for upload in canvas_uploads if upload.feedback}
    for upload in canvas_uploads:
        upload.feedback = upload.feedback or names.get(upload.lms_id, "")


def _from_moodle(file: File, match: re.Match[str]) -> Upload:
    folder = Folder(match["name"], match["id"] or "")
    feedback = f"{folder.name}_{folder.number}_assignsubmission_file{match['end']}/feedback.html"
    return Upload(
        file=file,
        student=folder.name,
        name=folder.name,
        layout="moodle",
        lms_id=folder.number,
        feedback=feedback if folder.number else "",  # Moodle takes none for its default group.
    )


def _from_nbgrader(file: File, folder: PurePosixPath, time: str) -> Upload:
    student = folder.parent.name
    return Upload(
        file=file,
        student=student,
        layout="nbgrader",
        assignment=folder.name,
        feedback=f"{student}/{folder.name}/{file.path.stem}.html",
        time=time,
    )


def _nbgrader_timestamps(files: list[File]) -> dict[PurePosixPath, str]:
    """Return the time of each folder STUDENT/ASSIGNMENT, if the download is nbgrader's.

    A student may add a file of the same name, but neither further out nor to most classmates' work.
    """
    timestamps = {}
    for file in files:
        if file.path.name == TIMESTAMP_FILE and len(file.path.parts) > 2:
            with suppress(UnreadableFile):
                if match := TIMESTAMP.match(
                    file.read(MAX_TIMESTAMP_BYTES).decode(errors="replace")
                ):
                    timestamps[file.path.parent] = match[0]
    depth = min((len(folder.parts) for folder in timestamps), default=0)
    timestamps = {folder: time for folder, time in timestamps.items() if len(folder.parts) == depth}

    students = {file.path.parts[: depth - 1] for file in files if len(file.path.parts) >= depth}
    stamped_students = {folder.parts[:-1] for folder in timestamps}
    return timestamps if len(stamped_students) > len(students) / 2 else {}


# --- Without a roster


def _check_students_are_ids(source: Path, uploads: list[Upload]) -> None:
    """Set aside the files whose names have a date, and refuse a download in which most do."""
    dated = [each for each in uploads if each.layout == "plain" and DATE.search(each.student)]
    if len({each.student for each in dated}) > len({each.student for each in uploads}) / 2:
        raise LabkitError(
            f"the layout of {source} is not understood, so nothing was graded: whose is "
            f"{str(dated[0].file.path)!r}? Give the class list with --roster, or name each file "
            "STUDENT.ipynb."
        )
    for upload in dated:
        upload.student = ""
        upload.problem = "has a date in its name, so only a roster can tell whose it is"


def _number_namesakes(uploads: list[Upload]) -> None:
    """Tell Moodle's participants apart if they have the same name."""
    participants = {(upload.name, upload.lms_id) for upload in uploads}
    names = [name for name, _ in participants]
    for upload in uploads:
        if upload.layout == "moodle" and names.count(upload.name) > 1:
            upload.student = numbered(upload.name, upload.lms_id)


# --- With a roster


def _find_on_roster(
    source: Path, uploads: list[Upload], roster: Roster, labs: Sequence[str]
) -> list[Upload]:
    """Return each upload with its student's id and name on the roster, or else with a problem."""
    if sum(upload.is_anonymous for upload in uploads) > len(uploads) / 2:
        raise LabkitError(
            f"{source} was downloaded with anonymous grading, and no export has the codes in its "
            "names. Reveal the students in Canvas, and download it again."
        )

    matches = Directory(roster, labs).match([_labels(upload) for upload in uploads])
    moodle_uploads = []
    other_uploads = []
    for upload, named_ids in zip(uploads, matches, strict=True):
        if upload.layout == roster.kind == "moodle":
            moodle_uploads.append(upload)
            continue
        students = [roster.by_id[id] for id in sorted(named_ids)]
        if upload.layout == roster.kind == "canvas":
            students = list(filter(None, [roster.by_lms_id.get(upload.lms_id)]))
        if len(students) == 1 and not upload.problem:
            other_uploads.append(_by_student(upload, students[0]))
        else:
            ids = " or ".join(student.id for student in students)
            other_uploads.append(_by_nobody(upload, f"may be by {ids}" if ids else ""))
    return [*_find_in_worksheet(moodle_uploads, roster), *other_uploads]


def _find_in_worksheet(uploads: Sequence[Upload], roster: Roster) -> Iterator[Upload]:
    if not uploads:
        return
    authors_by_folder = authors_of({Folder(each.name, each.lms_id) for each in uploads}, roster)
    for upload in uploads:
        authors = authors_by_folder[Folder(upload.name, upload.lms_id)]
        if not authors.students:
            yield _by_nobody(upload, authors.problem)
        for student, folder in authors.students.items():
            feedback = upload.feedback.replace(
                f"{upload.name}_{upload.lms_id}", f"{folder.name}_{folder.number}", 1
            )
            yield replace(_by_student(upload, student), group=authors.group, feedback=feedback)


def _by_student(upload: Upload, student: Student) -> Upload:
    return replace(upload, student=student.id, name=student.name, late=upload.late or student.late)


def _by_nobody(upload: Upload, problem: str) -> Upload:
    problem = upload.problem or problem or "names nobody on the roster"
    return replace(upload, student="", problem=problem)


def _labels(upload: Upload) -> Labels:
    """Return the parts of a path that may name its student."""
    if upload.layout == "plain":
        return (*upload.file.path.parent.parts, file_stem(upload.file.path.name))
    if upload.layout == "canvas":
        return (f"{upload.name} ({upload.lms_id})",)
    return (upload.student,)
