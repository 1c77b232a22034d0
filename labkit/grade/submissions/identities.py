"""Recognizes a student in several rosters, whose ids may differ.

That happens when a class moves to another LMS, or when an email address changes. A wrong link
would give one student's work to another, whereas a missing one is listed for review. So in doubt,
two rows are two students.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Sequence, Set

from labkit.grade.submissions.names import lower_case
from labkit.grade.submissions.roster import Roster, Student


def link(roster: Roster, others: Sequence[Roster]) -> Roster:
    """Return a roster that also finds its students by what other rosters call them.

    It never takes a student whom only the others list for a classmate with a similar name or login.

    Args:
        roster: The roster.
        others: The others. Where they disagree, a later one is believed.
    """
    own_ids = {id: id for id in _ids(roster)}
    for other in others:
        own_ids |= _renamed_students(other, roster)

    own_aliases = {alias for student in roster.students for alias in _aliases(student)}
    more_aliases: dict[str, set[str]] = defaultdict(set)
    outsiders: set[str] = set()
    for other in others:
        has_same_ids = _overlap(_ids(roster), _ids(other))
        for student in other.students:
            if student.id in own_ids:
                more_aliases[own_ids[student.id]] |= _aliases(student) - own_aliases
            elif has_same_ids:
                outsiders |= _aliases(student)
            else:
                # The student may well be here under another id, and then the name is theirs.
                outsiders.add(lower_case(student.id))
    return Roster(roster.data, roster.name, more_aliases=more_aliases, outsiders=outsiders)


def _renamed_students(old: Roster, new: Roster) -> dict[str, str]:
    """Return the new id of each student who has different ids in two rosters, by the old id."""
    pairs = set()
    if old.kind == new.kind == "moodle" and _overlap(_participants(old), _participants(new)):
        # Within one assignment, a participant keeps their number.
        new_ids = {student.lms_id: student.id for student in new.students}
        pairs |= {
            (each.id, new_ids[each.lms_id]) for each in old.students if each.lms_id in new_ids
        }
    elif not _overlap(_ids(old), _ids(new)):
        # If most ids stay, one that is gone belongs to a student who has left.
        pairs |= {(id, twin.id) for id in _ids(old) if (twin := new.find(id))}
        pairs |= {(twin.id, id) for id in _ids(new) if (twin := old.find(id))}

    shared_ids = _ids(old) & _ids(new)
    id_counts = Counter(id for pair in pairs for id in pair)
    return {
        old_id: new_id
        for old_id, new_id in pairs
        if id_counts[old_id] == id_counts[new_id] == 1 and shared_ids.isdisjoint((old_id, new_id))
    }


def _overlap(first: Set[Hashable], second: Set[Hashable]) -> bool:
    """Whether at least half of the smaller set is in the other."""
    return 2 * len(first & second) >= min(len(first), len(second))


def _ids(roster: Roster) -> set[str]:
    return {student.id for student in roster.students}


def _participants(roster: Roster) -> set[tuple[str, str]]:
    return {(student.lms_id, student.name) for student in roster.students}


def _aliases(student: Student) -> frozenset[str]:
    return student.aliases | {lower_case(student.id)}
