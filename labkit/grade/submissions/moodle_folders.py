"""Finds the students of each folder in Moodle's download, in the assignment's worksheet.

| assignment | a folder's name, before `_assignsubmission_` |
|---|---|
| without groups | `Full Name_PARTICIPANT` |
| with groups, up to Moodle 4.0 | `Group-Full Name_PARTICIPANT`, once for each member |
| with groups, since Moodle 4.1 | `Group_GROUPID`, or `Default group` without a number |

The worksheet has a group's name, but not its id, which may equal anybody's participant number.
"""

import html
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labkit.grade.submissions.names import words
from labkit.grade.submissions.roster import Roster, Student

# All students who are in no group, or in several, share this group's one submission.
DEFAULT_GROUP = "Default group"
REMOVED_CHARACTERS = re.compile(r"""[\x00-\x1f&<>"`|':\\/]""")  # by Moodle's `clean_filename`


class Folder(NamedTuple):
    """The name and the number in the name of a folder. The default group's number is ""."""

    name: str
    number: str


@dataclass(frozen=True, kw_only=True)
class Authors:
    """Whose work a folder holds.

    Attributes:
        students: Each student, with the folder through which Moodle gives them feedback.
        group: The name of their group, if they have handed in as one.
        problem: Why there are no students, if the folder fits several.
    """

    students: Mapping[Student, Folder]
    group: str = ""
    problem: str = ""


def authors_of(folders: Collection[Folder], roster: Roster) -> dict[Folder, Authors]:
    """Return the authors of each of the different folders of one download."""
    groups = _groups_of_download(folders, roster)
    name_counts = Counter(folder.name for folder in folders)
    authors = {}
    owners = {}
    for folder in sorted(folders):
        if names := groups.called(folder.name):
            has_namesake = len(names) > 1 or name_counts[folder.name] > 1
            authors[folder] = _whole_group(folder, names, groups, has_namesake=has_namesake)
        elif owner := _participant(folder, roster, groups):
            owners[owner] = folder
            authors[folder] = Authors(students={owner: folder})
        else:
            authors[folder] = Authors(students={})

    # A download of selected students lacks the folders of their partners.
    served = set(owners)
    for owner, folder in owners.items():
        group = groups.before_name(folder, owner)
        if group and group != DEFAULT_GROUP:
            partners = [member for member in groups.members[group] if member not in served]
            served.update(partners)
            students = {
                partner: Folder(_as_folder(f"{group}-{partner.name}"), partner.lms_id)
                for partner in partners
            }
            authors[folder] = Authors(students={owner: folder} | students, group=group)
    return authors


class _Groups:
    """The groups that one column of a worksheet would describe."""

    def __init__(self, column: Mapping[Student, str]):
        # Editing a cell may leave a no-break space in it, which must not split a group.
        self._group_of = {student: cell.replace("\xa0", " ") for student, cell in column.items()}
        self.members: dict[str, list[Student]] = defaultdict(list)
        self._by_spelling: dict[str, set[str]] = defaultdict(set)
        for student, group in self._group_of.items():
            self.members[group].append(student)
            for spelling in _spellings(group):
                self._by_spelling[spelling].add(group)

    def called(self, folder_name: str) -> list[str]:
        """Return the groups whose own folder would have this name."""
        return sorted(self._by_spelling.get(_as_folder(folder_name), ()))

    def before_name(self, folder: Folder, student: Student | None) -> str:
        """Return a student's group if the folder is their copy of its work, or else ""."""
        if student is None or student not in self._group_of:
            return ""
        group = self._group_of[student]
        for spelling in _spellings(group):
            before, _, rest = _as_folder(folder.name).partition(f"{spelling}-")
            if not before and rest and _letters(student.name) in ("", _letters(rest)):
                return group
        return ""


def _groups_of_download(folders: Collection[Folder], roster: Roster) -> _Groups:
    """Return the groups of the column that explains the folders, since its title is translated."""
    if column := roster.moodle_group_column():
        return _Groups(column)

    def count_explained(groups: _Groups) -> int:
        return sum(
            bool(groups.called(each.name))
            or bool(groups.before_name(each, roster.by_lms_id.get(each.number)))
            for each in folders
        )

    no_groups = _Groups({})
    # A field of the students' profiles, which may repeat a group's name, stands further left.
    candidates = map(_Groups, reversed(roster.moodle_detail_columns()))
    best = max(candidates, key=count_explained, default=no_groups)
    # The column of the markers may have a student's namesake.
    personal_count = sum(
        _letters(each.name) == _letters(roster.by_lms_id[each.number].name)
        for each in folders
        if each.number in roster.by_lms_id
    )
    return best if count_explained(best) > personal_count else no_groups


def _whole_group(
    folder: Folder, names: Sequence[str], groups: _Groups, *, has_namesake: bool
) -> Authors:
    members = [member for name in names for member in groups.members[name]]
    if has_namesake:
        problem = "is from one of several groups whose folders have the same name"
        return Authors(students={}, problem=problem)
    if not folder.number and len(members) > 1:
        ids = " or ".join(member.id for member in members)
        problem = f"is from the default group, which all without a group share: it may be by {ids}"
        return Authors(students={}, problem=problem)
    return Authors(students=dict.fromkeys(members, folder), group=names[0])


def _participant(folder: Folder, roster: Roster, groups: _Groups) -> Student | None:
    """Return the student with a folder's number, unless its name is somebody else's.

    Moodle numbers its participants anew in each assignment.
    """
    student = roster.by_lms_id.get(folder.number)
    if student is None or groups.before_name(folder, student):
        return student
    name = _letters(student.name)  # It is empty in an anonymous worksheet.
    if not groups.members:
        return student if _letters(folder.name).endswith(name) else None
    # The student may have changed groups since the download.
    parts = folder.name.split("-")
    endings = {_letters("-".join(parts[start:])) for start in range(len(parts))}
    return student if name and name in endings else None


def _letters(name: str) -> str:
    return "".join(words(name))


def _spellings(group: str) -> set[str]:
    """Return the names that Moodle's versions give a group's folder: "R&D" may be "Ramp;D"."""
    text = html.unescape(group)
    return {_as_folder(text), _as_folder(html.escape(text, quote=False))} - {""}


def _as_folder(name: str) -> str:
    text = unicodedata.normalize("NFC", name).replace("_", " ").replace("\xa0", " ")
    return REMOVED_CHARACTERS.sub("", text).strip()
