"""Recognizes a student in several rosters and downloads, whose ids may differ.

That happens when a class moves to another LMS, or when an email address changes. A wrong link
would give one student's work to another, whereas a missing one is listed for review. So in doubt,
two rows are two students.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Sequence, Set

from labkit.grade.grades import Submission
from labkit.grade.submissions.names import lower_case
from labkit.grade.submissions.roster import Roster, Student, numbered

# Two lists of one class differ by the few who join or leave. Unrelated lists agree only by chance.
MIN_OVERLAP = 0.5


def author_of(submission: Submission, class_list: Roster | None, *, is_own: bool) -> str:
    """Return the id of a submission's student: the one on the class list, if they are on it.

    Args:
        submission: The submission.
        class_list: The class list, if there is one.
        is_own: Whether that is the roster of the submission's own assignment. Only then do its
            numbers count, since Moodle's differ between assignments.
    """
    if class_list is None:
        return submission.student
    has_numbers = is_own and submission.layout == class_list.kind and bool(submission.lms_id)
    if has_numbers and submission.lms_id in class_list.by_lms_id:
        return class_list.by_lms_id[submission.lms_id].id

    student = class_list.find(submission.student)
    if student is None:
        return submission.student
    if has_numbers and submission.student == submission.name:
        return numbered(submission.name, submission.lms_id)  # The list has a namesake.
    return student.id


def link(roster: Roster, others: Sequence[Roster]) -> Roster:
    """Return a roster that also finds its students by their ids in other rosters.

    The id of somebody whom only the others list then finds nobody, however much it resembles a
    classmate's name or login.

    Args:
        roster: The roster.
        others: The others. Where they disagree, a later one is believed.
    """
    own_ids = _changed_addresses(roster, others)
    for other in others:
        own_ids |= _renamed_students(other, roster)
    more_aliases = defaultdict(set)
    for other_id, id in own_ids.items():
        more_aliases[id].add(lower_case(other_id))

    other_ids = set[str]().union(*(other.ids for other in others))
    outsiders = set(map(lower_case, other_ids - own_ids.keys() - roster.ids))
    return Roster(roster.data, roster.name, more_aliases=more_aliases, outsiders=outsiders)


def are_for_different_assignments(first: Roster, second: Roster) -> bool:
    """Whether two rosters are Moodle's worksheets, and most participants' numbers differ."""
    if not first.kind == second.kind == "moodle":
        return False
    first_ids = {(student.lms_id, student.id) for student in first.students}
    second_ids = {(student.lms_id, student.id) for student in second.students}
    # A name may change, or else an email address.
    return not (
        _overlap(first_ids, second_ids) or _overlap(_participants(first), _participants(second))
    )


def moved_aliases(old: Roster, new: Roster) -> list[str]:
    """Return the logins and names that have passed from a student who stays to a classmate."""
    aliases = []
    for student in old.students:
        if student.id not in new.ids:
            continue
        for alias in sorted(student.aliases):
            new_owner = new.find(alias)
            if old.find(alias) is student and new_owner and new_owner.id != student.id:
                aliases.append(alias)
    return aliases


def _changed_addresses(roster: Roster, others: Sequence[Roster]) -> dict[str, str]:
    """Return the ids on a roster by other addresses that any Moodle assignment has had for them."""
    addresses = defaultdict(set)
    for other in others:
        for student in other.students:
            if other.kind == "moodle" and "@" in student.id:
                addresses[student.lms_id, student.name].add(student.id)

    own_ids: dict[str, str] = {}
    for ids in addresses.values():
        if len(ids) > 1 and len(listed_ids := ids & roster.ids) == 1:
            own_ids |= dict.fromkeys(ids - listed_ids, min(listed_ids))
    return own_ids


def _renamed_students(old: Roster, new: Roster) -> dict[str, str]:
    """Return the new id of each student who has different ids in two rosters, by the old id."""
    gone_ids = old.ids - new.ids
    added_ids = new.ids - old.ids
    if not gone_ids or not added_ids:
        return {}
    gone = [student for student in old.students if student.id in gone_ids]
    added = [student for student in new.students if student.id in added_ids]

    if old.kind == new.kind == "moodle" and _overlap(_participants(old), _participants(new)):
        # Within one assignment, a participant keeps their number.
        twins = {each.id: new.by_lms_id.get(each.lms_id) for each in gone}
        pairs = {(id, twin.id) for id, twin in twins.items() if twin}
    elif _overlap(old.ids, new.ids):
        # Most ids stay, so one that is gone probably belongs to a student who has left.
        pairs = {(was.id, now.id) for was in gone for now in added if _are_alike(was, now)}
    else:
        pairs = {(id, twin.id) for id in gone_ids if (twin := new.find(id))}
        pairs |= {(twin.id, id) for id in added_ids if (twin := old.find(id))}

    id_counts = Counter(id for pair in pairs for id in pair)
    return {
        old_id: new_id
        for old_id, new_id in pairs
        if old_id in gone_ids and new_id in added_ids
        if id_counts[old_id] == id_counts[new_id] == 1
    }


def _are_alike(first: Student, second: Student) -> bool:
    """Whether two rows have the same name, and also a login or a number in common."""
    other_shared_aliases = (first.aliases & second.aliases) - {lower_case(first.name)}
    return first.name == second.name and bool(other_shared_aliases)


def _overlap(first: Set[Hashable], second: Set[Hashable]) -> bool:
    """Whether much of the smaller set is in the other."""
    return len(first & second) >= MIN_OVERLAP * min(len(first), len(second))


def _participants(roster: Roster) -> set[tuple[str, str]]:
    return {(student.lms_id, student.name) for student in roster.students}
