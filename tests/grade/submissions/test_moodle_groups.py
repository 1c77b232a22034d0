"""A Moodle group's folder is the work of all its members, and of nobody else."""

import csv
import io
from pathlib import Path

import pytest

from labkit.catalog import current_course
from labkit.errors import LabkitError
from labkit.grade.submissions.collect import Collection, collect
from labkit.grade.submissions.roster import Roster
from tests.grade.submissions.test_collect import nb, zipped

NAMES = {11: "Ann Lee", 12: "Bo Kim", 13: "Cy Wu", 14: "Di Roy"}
# Moodle's word for a participant, and its titles. The groups are in the column "*".
ENGLISH = ("Participant ", "Identifier,Full name,Status,*Group,Grade,Maximum grade")
WORKSHEETS = {
    "English": ENGLISH,
    "German": ("Teilnehmer/in", "ID,Name,Status,*Gruppe,Bewertung,Bestwertung"),
    "Finnish, with markers": (
        "Osallistuja ",
        "Tunniste,Nimi,Tila,*Ryhmä,Arvioija,Arvosana,Enintään",
    ),
    "anonymous": ("Participant ", "Identifier,Status,*Group,Grade,Maximum grade"),
}


def worksheet(groups: list[str], language: tuple[str, str] = ENGLISH) -> Roster:
    word, header = language
    titles = header.split(",")
    rows = [[title.lstrip("*") for title in titles]]
    for (number, name), group in zip(NAMES.items(), groups, strict=True):
        details = [group if title.startswith("*") else "Some text" for title in titles[1:-2]]
        if titles[1] != "Status":
            details[0] = name
        rows.append([f"{word}{number}", *details, "", "10.00"])
    text = io.StringIO()
    csv.writer(text).writerows(rows)
    return Roster(text.getvalue().encode())


def collected(tmp_path: Path, folders: list[str], roster: Roster, author: str = "") -> Collection:
    files = {f"{folder}_assignsubmission_file/rpc.ipynb": nb(repr(folder)) for folder in folders}
    (tmp_path / "in.zip").write_bytes(zipped(files))
    authors = [author] if author else []
    return collect([tmp_path / "in.zip"], current_course(), roster=roster, authors=authors)


def folders_of(collection: Collection, roster: Roster) -> dict[int, str]:
    """Return the folder that counts for each participant."""
    return {
        int(roster.by_id[student].lms_id): submission.file.partition("_assignsubmission")[0]
        for student, submission in collection.submissions.items()
    }


@pytest.mark.parametrize("language", WORKSHEETS)
def test_a_groups_id_is_not_taken_for_a_participant_number(language: str, tmp_path: Path) -> None:
    roster = worksheet(["Not Cy Wu", "Not Cy Wu", "Blues", "Greens"], WORKSHEETS[language])
    collection = collected(tmp_path, ["Not Cy Wu_13", "Blues_11", "Fans of Di Roy_14"], roster)
    assert folders_of(collection, roster) == {
        11: "Not Cy Wu_13",
        12: "Not Cy Wu_13",
        13: "Blues_11",
    }
    assert {each.group for each in collection.submissions.values()} == {"Not Cy Wu", "Blues"}
    assert len(collection.unassigned) == 1


@pytest.mark.parametrize("language", WORKSHEETS)
def test_a_members_folder_counts_for_partners_without_one(language: str, tmp_path: Path) -> None:
    roster = worksheet(["A-1", "A-1", "A-1", "A"], WORKSHEETS[language])
    folders = ["A-1-Ann Lee_11", "A-1-Bo Kim_12"]
    if language == "anonymous":
        folders = ["A-1-Participant_11", "A-1-Participant_12"]
    collection = collected(tmp_path, folders, roster)
    assert folders_of(collection, roster) == {11: folders[0], 12: folders[1], 13: folders[0]}
    assert len({each.feedback for each in collection.submissions.values()}) == 3


@pytest.mark.parametrize(
    ("group", "folder", "other_group"),
    [
        ("Team_1", "Team 1_5", "Team 11"),
        ("R&D: A/B", "Ramp;D AB_5", "RD"),
        ("R&amp;D", "RD_5", "R D"),
        ("Team\xa01", "Team 1_5", "Team"),
        ("C++", "C++_5", "C#"),
        ("'=1", "=1_5", "1"),
        ("🚀", "🚀_5", "🐢"),
        ("Bo Kim", "Bo Kim_12", "Solo"),
    ],
)
def test_a_groups_name_is_spelt_as_moodle_does(
    group: str, folder: str, other_group: str, tmp_path: Path
) -> None:
    roster = worksheet([group, other_group, group, other_group])
    assert folders_of(collected(tmp_path, [folder], roster), roster) == {11: folder, 13: folder}


@pytest.mark.parametrize(
    ("groups", "folders", "problem"),
    [
        (["A/B", "AB", "C"], ["AB_1"], "several groups"),
        (["A", "A", "C"], ["A_1", "A_2"], "several groups"),
        (["Standardgruppe", "Standardgruppe", "C"], ["Standardgruppe"], "Ann Lee or Bo Kim"),
    ],
)
def test_a_folder_that_fits_several_is_listed(
    groups: list[str], folders: list[str], problem: str, tmp_path: Path
) -> None:
    roster = worksheet([*groups, "Z"])
    collection = collected(tmp_path, [*folders, "Z_9"], roster)
    assert folders_of(collection, roster) == {14: "Z_9"}
    assert [problem in each for each in collection.unassigned] == [True] * len(folders)


def test_the_default_groups_work_goes_only_to_a_certain_author(tmp_path: Path) -> None:
    roster = worksheet(["Default group", "A", "A", "A"])
    collection = collected(tmp_path, ["Default group"], roster)
    assert folders_of(collection, roster) == {11: "Default group"}
    assert collection.submissions["Ann Lee"].feedback == ""

    roster = worksheet(["Default group"] * 4)
    collection = collected(tmp_path, ["Default group-Bo Kim_12"], roster)
    assert folders_of(collection, roster) == {12: "Default group-Bo Kim_12"}


@pytest.mark.parametrize(
    "language",
    [
        ENGLISH,
        ("Participant ", "Identifier,Full name,*Group,Status,Grade,Maximum grade"),
        ("Osallistuja ", "Tunniste,Nimi,Tila,*Arvioija,Arvosana,Enintään"),
    ],
)
def test_a_students_own_folder_is_never_shared(language: tuple[str, str], tmp_path: Path) -> None:
    value = "Tutorial 1" if language == ENGLISH else "Ann Lee"
    roster = worksheet([value] * 4, language)
    collection = collected(tmp_path, ["Ann Lee_11", "Bo Kim_12"], roster)
    assert folders_of(collection, roster) == {11: "Ann Lee_11", 12: "Bo Kim_12"}
    assert not any(each.group for each in collection.submissions.values())


@pytest.mark.parametrize("folders", [["A_5"], ["A-Ann Lee_11", "A-Bo Kim_12"]])
def test_a_named_author_alone_gets_a_groups_file(folders: list[str], tmp_path: Path) -> None:
    roster = worksheet(["A", "A", "B", "B"])
    assert [*collected(tmp_path, folders, roster, author="Bo Kim").submissions] == ["Bo Kim"]
    with pytest.raises(LabkitError, match="several students"):
        collected(tmp_path, [*folders, "B_6"], roster, author="Bo Kim")
