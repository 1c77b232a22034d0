"""Applies harmless edits to a lab's programs, and remembers where it could not."""

import ast
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator

from labkit.authoring.mutation import MutationSuite, ProgramFailsToLoad
from labkit.course.publish.edits import attributes, disks, handlers, messages
from labkit.course.publish.edits.declaration import Edit, Fixed
from labkit.course.publish.edits.program import Program
from labkit.engine.trace.descriptions import join_names

_FUNCTIONS: dict[Edit, Callable[[Program], None]] = {
    Edit.RENAMED_MESSAGES: messages.rename_messages,
    Edit.UNUSED_FIELDS: messages.add_unused_fields,
    Edit.SUBCLASSES: messages.send_subclasses,
    Edit.COROUTINES: handlers.make_coroutines,
    Edit.UNUSED_MESSAGE: handlers.send_unused_message,
    Edit.RENAMED_ATTRIBUTES: attributes.rename_attributes,
    Edit.PRIVATE_ATTRIBUTES: attributes.make_attributes_private,
    Edit.RENAMED_DISK_KEYS: disks.rename_disk_keys,
    Edit.ONE_DISK_KEY: disks.use_one_disk_key,
}


class Editor:
    """Edits the programs of one lab.

    Args:
        suite: The lab.
        fixed: The names that the lab's page prescribes.
    """

    def __init__(self, suite: MutationSuite, fixed: Fixed):
        self._suite = suite
        self._fixed = fixed
        self._omissions: dict[tuple[Edit, str], set[str]] = defaultdict(set)

    def apply(self, source: str, edits: Iterable[Edit]) -> tuple[str, list[Edit]]:
        """Return an edited program, and the edits that have found something to change in it.

        Raises:
            ProgramFailsToLoad: The program raises an exception without any edit.
        """
        program = Program(self._suite, source, self._fixed)
        source = ast.unparse(program.tree)
        applied = []
        for edit in edits:
            _FUNCTIONS[edit](program)
            for name, reason in program.omissions:
                self._omissions[edit, reason].add(name)
            edited = ast.unparse(program.tree)
            try:
                program = Program(self._suite, edited, self._fixed)
            except ProgramFailsToLoad as error:
                reason = f"it would raise {type(error.__cause__).__name__}: {error.__cause__}"
                self._omissions[edit, reason].add("a whole program")
                program = Program(self._suite, source, self._fixed)
                continue
            if edited != source:
                source = edited
                applied.append(edit)
        return source + "\n", applied

    def omissions(self) -> Iterator[str]:
        """Say what the edits have left alone so far, and why."""
        for (edit, reason), names in sorted(self._omissions.items()):
            yield f"{edit} leaves {join_names(sorted(names))} alone where {reason}"
