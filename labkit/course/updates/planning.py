"""Decides what becomes of each file in a student's folder. It only fills in a `Transaction`."""

import time
from contextlib import suppress
from functools import cached_property
from itertools import count
from pathlib import PurePosixPath

from labkit.catalog.course import FILE
from labkit.course.files.generated import Files
from labkit.course.files.manifest import (
    ORIGINALS,
    Manifest,
    digest,
    encode_notebook,
    is_as_released,
    originals_prefix,
)
from labkit.course.files.work import BACKUPS, notebooks_in
from labkit.course.updates.merging import NOTE_TITLE, merge_notebook
from labkit.course.updates.notebooks import (
    Notebook,
    closest_original,
    named_original,
    parse_notebook,
    texts_of,
)
from labkit.course.updates.report import UpdateReport, label
from labkit.course.updates.state import FormerPath, State
from labkit.course.updates.transaction import Transaction

# These files decide a score. With an edited one, `check` would disagree with the grader.
_ALWAYS_THE_COURSES = (FILE, "exercises/", "notebooks/support/")


class Planner:
    """Plans one update.

    Args:
        transaction: Receives the changes.
        old: The manifest of the handout that the folder has now.
        state: The folder's state, which is updated.
        report: Receives what the student should know.
    """

    def __init__(self, transaction: Transaction, old: Manifest, state: State, report: UpdateReport):
        self._transaction = transaction
        self._old = old
        self._old_notebooks = old.editable_notebooks()
        self._former_paths = state.former_paths
        self._report = report

    def update(self, new: Manifest, files: Files) -> None:
        """Plan the changes that lead to a new handout."""
        new_notebooks = new.editable_notebooks()
        notebook_paths = {*new_notebooks.values(), *self._old_notebooks.values()}
        for path in new.files:
            if path.startswith(ORIGINALS):
                self._transaction.write(path, files[path])
            elif path not in new_notebooks.values():
                self._update_file(path, files[path])

        for notebook_id, path in new_notebooks.items():
            self.update_notebook(notebook_id, path, files[path])
        for notebook_id, path in self._old_notebooks.items():
            if notebook_id not in new_notebooks and not self._is_among(path, files):
                self._drop_notebook(notebook_id, path)

        # Earlier originals stay, because an editor may yet save a notebook that was made from one.
        for path in sorted(self._old.files.keys() - notebook_paths):
            if not path.startswith(ORIGINALS) and not self._is_among(path, files):
                self._drop_file(path)

    # --- Notebooks

    def update_notebook(self, notebook_id: str, path: str, new_content: bytes) -> None:
        """Plan to put the course's version of a notebook at `path`, with the student's work."""
        students_path = self._locate(notebook_id, path)
        content = self._transaction.read(students_path) if students_path else None
        if students_path != path:
            self._set_aside(path, new_content)
        if content is None or digest(new_content) != self._old.files.get(students_path):
            self._tell_about_copies(notebook_id, path, students_path)
        if content is None:
            self._add(path, new_content)
            return

        updated_content = self._with_students_work(notebook_id, students_path, content, new_content)
        self._transaction.write(path, updated_content)
        self._former_paths.pop(path, None)
        if students_path != path:
            self._transaction.write(students_path, None)
            self._former_paths[students_path] = FormerPath(notebook_id, digest(updated_content))
            if not is_as_released(notebook_id, content):
                self._tell(f"Your {students_path} has moved to {path}.")
        if students_path != path or updated_content != content:
            self._report.rewrote_notebooks = True

    def _locate(self, notebook_id: str, new_path: str) -> str:
        """Return the path of the student's version of a notebook, or "" if there is none."""
        path = self._old_notebooks.get(notebook_id, "")
        content = self._transaction.read(path) if path else None
        for former_path, former in list(self._former_paths.items()):
            if former.notebook_id != notebook_id or self._transaction.read(former_path) is None:
                continue
            if content is None:
                return former_path  # A dropped unit has returned.
            # An editor in which the notebook was open has saved it under its old name again.
            if digest(content) == former.moved_digest:
                self._back_up(path, content)
                self._transaction.write(path, None)
                return former_path
            del self._former_paths[former_path]
            self._tell(
                f"You have saved {label(notebook_id)} under its old name too: {former_path}. "
                f"Only {new_path} is updated, so copy any work into that one."
            )
        if content is not None:
            return path

        # The student may have got this very notebook by other means, or renamed it already.
        notebook = parse_notebook(self._transaction.read(new_path))
        if notebook and named_original(notebook).startswith(originals_prefix(notebook_id)):
            return new_path
        return ""

    def _with_students_work(
        self, notebook_id: str, path: str, content: bytes, new_content: bytes
    ) -> bytes:
        """Return what the notebook that is now at `path` should contain after the update."""
        if digest(content) == digest(new_content):
            return content
        if is_as_released(notebook_id, content):
            return new_content

        students = parse_notebook(content)
        courses = parse_notebook(new_content)
        if students is None or courses is None:
            if content and digest(new_content) == self._old.files.get(path):
                self._tell(
                    f"Your {path} cannot be read as a notebook. Repair it, or rename it and run "
                    "`labkit start` for a fresh one."
                )
                return content
            self._back_up(path, content)
            self._tell(f"Your {path} could not be read as a notebook, so it was replaced.")
            return new_content
        if named_original(students) == named_original(courses):
            return content
        original = self._original_of(notebook_id, students)
        if original == courses:
            return content

        merged = merge_notebook(original, students, courses)
        if _has_work(students, original):
            self._back_up(path, content)
            self._tell_about_merge(notebook_id, merged.note_count)
        return encode_notebook(merged.notebook)

    def _original_of(self, notebook_id: str, notebook: Notebook) -> Notebook | None:
        folder = self._transaction.folder
        files = folder.glob(f"{originals_prefix(notebook_id)}*.json")
        paths = sorted(file.relative_to(folder).as_posix() for file in files)
        paths.sort(key=lambda path: path not in self._old.files)  # The current one is likeliest.
        originals = [parse_notebook(self._transaction.read(path)) for path in paths]
        return closest_original(notebook, [original for original in originals if original])

    def _tell_about_merge(self, notebook_id: str, note_count: int) -> None:
        notice = (
            f"Your notebook for {label(notebook_id)} has the new text, with your work in place."
        )
        if note_count:
            notice += (
                f" {note_count} of its cells could not be combined with yours: search it for "
                f'"{NOTE_TITLE}".'
            )
        self._tell(notice)

    def _drop_notebook(self, notebook_id: str, path: str) -> None:
        self._former_paths[path] = FormerPath(notebook_id)
        content = self._transaction.read(path)
        if content is None:
            return
        if not is_as_released(notebook_id, content):
            notebook = parse_notebook(content)
            if notebook is None or _has_work(notebook, self._original_of(notebook_id, notebook)):
                self._keep_dropped(notebook_id, path, content)
                return
            self._back_up(path, content)  # It has only been run.
        self._transaction.write(path, None)

    def _keep_dropped(self, notebook_id: str, path: str, content: bytes) -> None:
        """Keep the work in a dropped notebook. A unit loses its number, which another one gets."""
        kind, _, name = notebook_id.partition(":")
        if kind != "unit":
            self._tell(f"{path} contains your work, so it was kept, but without its checks.")
            return
        new_path = self._free_path(f"{PurePosixPath(path).parent}/dropped-{name}", ".ipynb")
        self._transaction.write(new_path, content)
        self._transaction.write(path, None)
        self._former_paths[new_path] = FormerPath(notebook_id)
        self._report.rewrote_notebooks = True
        self._tell(f"{path} contains your work, so it was kept as {new_path}, without its checks.")

    def _tell_about_copies(self, notebook_id: str, path: str, students_path: str) -> None:
        """Name the renamed copies of a notebook, which an update leaves as they are."""
        for copy_path, original in self._originals_of_own_notebooks.items():
            is_copy = original.startswith(originals_prefix(notebook_id))
            if is_copy and copy_path not in (path, students_path):
                self._tell(
                    f"Your {copy_path} is a copy of {label(notebook_id)}, and gets no updates. If "
                    f"you work in it, move it to {path}, and run `labkit start`."
                )

    @cached_property
    def _originals_of_own_notebooks(self) -> dict[str, str]:
        """The original that each notebook names, of those that the course did not put there."""
        root = self._transaction.folder
        originals = {}
        for file in notebooks_in(root):
            path = file.relative_to(root).as_posix()
            if path not in self._old.files:
                with suppress(OSError):  # A file that may not be read must not stop an update.
                    if notebook := parse_notebook(self._transaction.read(path)):
                        originals[path] = named_original(notebook)
        return originals

    # --- Other files

    def _update_file(self, path: str, new_content: bytes) -> None:
        content = self._transaction.read(path)
        old_digest = self._old.files.get(path)
        if content is None or old_digest is None:
            self._set_aside(path, new_content)
            self._add(path, new_content)
            return
        if digest(content) == digest(new_content):
            return

        if digest(content) != old_digest:
            if digest(new_content) == old_digest and not path.startswith(_ALWAYS_THE_COURSES):
                return
            self._back_up(path, content)
            self._tell(f"Your {path} differed from the course's version, which has replaced it.")
        self._transaction.write(path, new_content)

    def _drop_file(self, path: str) -> None:
        content = self._transaction.read(path)
        if content is None:
            return
        if digest(content) == self._old.files[path]:
            self._transaction.write(path, None)
        else:
            self._tell(f"{path} is no longer in the handout. You have changed it, so it was kept.")

    def _is_among(self, path: str, files: Files) -> bool:
        """Return whether a path names one of these files, perhaps because case is ignored."""
        if path in files:
            return True
        file = self._transaction.folder / path
        twins = [self._transaction.folder / name for name in files if name.lower() == path.lower()]
        return file.exists() and any(twin.exists() and twin.samefile(file) for twin in twins)

    # --- Keeping the student's files

    def _add(self, path: str, content: bytes) -> None:
        if self._old.files.get(path) and self._transaction.read(path) is None:
            self._tell(f"{path} was missing, and has been restored.")
        self._transaction.write(path, content)
        self._former_paths.pop(path, None)

    def _set_aside(self, path: str, new_content: bytes) -> None:
        """Give another name to a file of the student's that is in the way of the course's."""
        content = self._transaction.read(path)
        if content is None or digest(content) == digest(new_content):
            return
        file = PurePosixPath(path)
        free_path = self._free_path(f"{file.with_suffix('')}_mine", file.suffix)
        self._transaction.write(free_path, content)
        self._tell(f"The course now has a file {path}, so yours was renamed to {free_path}.")

    def _back_up(self, path: str, content: bytes) -> None:
        if not self._report.backup:
            self._report.backup = self._free_path(f"{BACKUPS}/{time.strftime('%Y-%m-%d-%H%M%S')}")
        self._transaction.write(f"{self._report.backup}/{path}", content)

    def _free_path(self, stem: str, suffix: str = "") -> str:
        path = stem + suffix
        numbers = count(2)
        while (self._transaction.folder / path).exists() or self._transaction.read(
            path
        ) is not None:
            path = f"{stem}_{next(numbers)}{suffix}"
        return path

    def _tell(self, notice: str) -> None:
        self._report.notices.append(notice)


def _has_work(notebook: Notebook, original: Notebook | None) -> bool:
    """Return whether a notebook may have been edited, rather than only run."""
    return original is None or texts_of(notebook) != texts_of(original)
