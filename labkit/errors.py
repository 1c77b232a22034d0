"""The errors that labkit raises.

Each message says what happened, where, and what to do about it.
"""

import os
import traceback


class LabkitError(Exception):
    """The base class of labkit's errors.

    A notebook shows only the caller's own lines of the traceback.
    """

    def _render_traceback_(self) -> list[str]:
        library = (os.path.dirname(__file__) + os.sep, os.path.dirname(os.__file__) + os.sep)
        frames = traceback.extract_tb(self.__traceback__)[1:]  # the first is IPython's
        own = [frame for frame in frames if not frame.filename.startswith(library)]
        lines = [
            f"Line {frame.lineno}, in {frame.name.replace('<module>', 'the cell')}: {frame.line}"
            for frame in own
        ]
        return [*lines, f"{type(self).__name__}: {self}", *getattr(self, "__notes__", ())]


class MessageError(LabkitError):
    """A message cannot be sent: a field cannot be encoded, or does not have its declared type."""


class UnknownNode(LabkitError):
    """A node id that is not in this cluster."""


class HandlerError(LabkitError):
    """A handler whose signature or message type labkit cannot use."""


class BudgetExceeded(LabkitError):
    """A run exceeded its budget of steps, usually because of an endless loop or a flood of
    messages.
    """


class Undecided(LabkitError):
    """A check could not decide a run: a checker used up its budget, or the run is outside the
    system model.
    """


class NodeDown(LabkitError):
    """An operation needs a node that is not running."""


class RemoteError(LabkitError):
    """Raised by a call whose reply is an `Error`. It has that reply's `code` and `text`."""

    def __init__(self, code: int, text: str = ""):
        super().__init__(f"the reply was error {code}" + (f": {text}" if text else ""))
        self.code = code
        self.text = text
