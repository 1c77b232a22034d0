"""A lab's given code, and the rules for extending its messages."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from typing import Any, NamedTuple

from labkit.catalog import CourseError, Lab, import_file
from labkit.course.definitions import Statement


def given_source(lab: Lab) -> str:
    """The code of the lab's given cells, as it was released.

    Raises `CourseError` if it is missing.
    """
    try:
        return (lab.folder / "given.py").read_text("utf-8")
    except FileNotFoundError:
        raise CourseError(
            f"{lab.folder / 'given.py'} is missing. Run `labkit release`, or get the handout again."
        ) from None


def given_names(lab: Lab) -> dict[str, Any]:
    """The names that the lab's given cells define.

    Raises `CourseError`, for instance if they need an earlier lab that the learner has not passed.
    """
    given_source(lab)
    return vars(import_file(lab, "given"))


class GivenMessage(NamedTuple):
    """A message class that a lab gives.

    fixed: whether given code uses it; that code knows only the given fields.
    """

    name: str
    fields: list[str]
    fixed: bool

    def objection(self, fields: Iterable[str]) -> str:
        """Why the learner's version of this class may not have these fields; "" if it may."""
        theirs = list(fields)
        if missing := [field for field in self.fields if field not in theirs]:
            return (
                f"{self.name} is missing the given field `{missing[0]}`: you may add fields, but "
                "not remove or rename them"
            )
        if self.fixed and theirs != self.fields:
            return (
                f"{self.name} cannot have different fields, because the lab's given code uses it: "
                "leave it unchanged, and define a message class of your own"
            )
        return ""


def given_messages(given: Iterable[Statement]) -> dict[str, GivenMessage]:
    """The message classes that these statements define, by name."""
    fields: dict[str, list[str]] = {"Message": []}
    nested: dict[str, set[str]] = {}
    fixed: set[str] = set()
    for one in given:
        code = one.code
        if (
            isinstance(code, ast.ClassDef)
            and code.bases
            and (base := ast.unparse(code.bases[0])) in fields
        ):
            own = [
                ast.unparse(line.target) for line in code.body if isinstance(line, ast.AnnAssign)
            ]
            fields[code.name] = list(dict.fromkeys(fields[base] + own))
            nested[code.name] = one.reads
        else:
            fixed.update(one.reads)
    for name in reversed(nested):
        fixed.update(nested[name] if name in fixed else ())
    return {name: GivenMessage(name, fields[name], name in fixed) for name in nested}
