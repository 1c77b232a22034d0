"""`challenge`: shows a `Challenge` from the `challenges.py` of a unit."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.authoring.challenge import Challenge
from labkit.catalog import CourseError, Unit, current_course, import_file


def challenge(name: str) -> None:
    """Show a challenge: a goal, and a live cluster on which to reach it.

    Args:
        name: The challenge's name.

    Raises:
        CourseError: There is no such challenge.
    """
    print(find_challenge(name).goals[0].text)


def challenges_of(unit: Unit) -> Sequence[Challenge]:
    """Return the challenges of a `unit`, or raise CourseError if its file does not list them."""
    file = unit.folder / "challenges.py"
    if not file.is_file():
        return ()
    challenges = getattr(import_file(unit, "challenges"), "CHALLENGES", None)
    is_sequence = isinstance(challenges, tuple | list)
    if not is_sequence or not all(isinstance(item, Challenge) for item in challenges):
        raise CourseError(f"{file} must define CHALLENGES = (Challenge(...), ...)")
    return challenges


def find_challenge(name: str) -> Challenge:
    """Return the current course's challenge with this `name`, or raise CourseError."""
    course = current_course()
    files = {unit: unit.folder / "challenges.py" for unit in course.units}
    units = [unit for unit, file in files.items() if file.is_file()]
    # Try the units that mention the name first, so that the others need not be imported.
    units.sort(key=lambda unit: f'"{name}"' not in files[unit].read_text("utf-8"))

    all_names = []
    for unit in units:
        for candidate in challenges_of(unit):
            if candidate.name == name:
                return candidate
            all_names.append(candidate.name)
    raise CourseError(
        f"the course in {course.root} has no challenge {name!r}. Its challenges are: "
        f"{', '.join(sorted(all_names)) or 'none'}"
    )
