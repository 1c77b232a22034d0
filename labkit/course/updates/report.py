"""What an update tells the student."""

from dataclasses import dataclass, field
from pathlib import Path

from labkit.catalog import Course
from labkit.catalog.course import SOLUTIONS
from labkit.course.files.manifest import Manifest


@dataclass
class UpdateReport:
    """What an update has done. Units and labs appear by their ids, such as "lab:rpc".

    Attributes:
        is_first: Whether the folder had no course before. Nothing is listed as new then.
        added: The new units and labs.
        changed: The units and labs whose notebook or code the course has changed.
        rescored: The labs whose checks, given code or points have changed.
        removed: The units and labs that are no longer in the handout.
        answers: The units and labs whose answers have been released.
        other_files: The paths of the other files that the course has added, changed or removed.
        notices: Sentences about what has happened to the student's own work.
        backup: The relative path of the folder with this update's backups, or "" if it made none.
        rewrote_notebooks: Whether a notebook that may be open was replaced or moved.
    """

    is_first: bool = False
    added: list[str] = field(default_factory=list)
    changed: list[str] = field(default_factory=list)
    rescored: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    answers: list[str] = field(default_factory=list)
    other_files: list[str] = field(default_factory=list)
    notices: list[str] = field(default_factory=list)
    backup: str = ""
    rewrote_notebooks: bool = False

    def lines(self) -> list[str]:
        """Return the report as lines of text, of which there are none if nothing has happened."""
        sections = {
            "New": self.added,
            "Changed": self.changed,
            "Your score may change, so run `check` again in": self.rescored,
            "No longer in the handout": self.removed,
            "Answers released in solutions/": self.answers,
            "Other files updated": self.other_files,
        }
        lines = [
            f"{heading}: {', '.join(map(label, names))}."
            for heading, names in sections.items()
            if names
        ]
        lines += self.notices
        if self.backup:
            lines.append(f"Your files as they were before the update are in {self.backup}.")
        return lines

    def note_news(self, old: Manifest, new: Manifest, course: Course) -> None:
        """Fill in how two handouts differ. `course` is that of the new one, with relative paths."""
        self.added = [name for name in new.notebooks if name not in old.notebooks]
        self.removed = [name for name in old.notebooks if name not in new.notebooks]
        for name, version in new.labs.items():
            if old.labs.get(name, version) != version:
                self.rescored.append(f"lab:{name}")
        changed_paths = {path for path, _ in old.files.items() ^ new.files.items()}
        folder_of = {entry.notebook.as_posix(): entry.folder.as_posix() for entry in course.entries}

        for name, path in new.notebooks.items():
            if name in self.added:
                continue
            folder = f"{folder_of.get(path, path)}/"
            has_new_text = old.files.get(old.notebooks[name]) != new.files[path]
            if has_new_text or any(other.startswith(folder) for other in changed_paths):
                self.changed.append(name)

        owner_of = {unit.answers: f"unit:{unit.name}" for unit in course.units}
        owner_of |= {lab.solved_in(SOLUTIONS): f"lab:{lab.name}" for lab in course.labs}
        for path in sorted(changed_paths):
            if Path(path) in owner_of and path in new.files:
                self.answers.append(owner_of[Path(path)])
            elif not path.startswith(("exercises/", "notebooks/", ".")):
                self.other_files.append(path)


def label(notebook_id: str) -> str:
    """Return how a sentence refers to a notebook, as in "lab rpc"."""
    return notebook_id.replace(":", " ")
