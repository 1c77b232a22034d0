"""Selects the statements of a notebook that some names depend on (program slicing), without running
any of them.

A name stands for its last definition and the later statements that update it. Trial runs, which
build a cluster or call `check`, are never selected, and neither is anything that depends on them.
"""

from __future__ import annotations

import ast
import builtins
import re
import symtable
import warnings
from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from labkit.authoring.python_mistakes import mutated_objects
from labkit.catalog.cells import python_only

TRIALS = frozenset(
    (
        "Cluster",
        "DistributedSystem",
        "Processes",
        "check",
        "continue_from",
        "defend",
        "get_ipython",
        "input",
        "load_test",
        "submit",
    )
)
CELL_LIMIT = 500_000  # characters
Function = ast.FunctionDef | ast.AsyncFunctionDef
Defining = Function | ast.ClassDef
Import = ast.Import | ast.ImportFrom


@dataclass(eq=False)
class Statement:
    """A top-level statement.

    text: its source, with the comments directly above it. lines: where that is in its cell, from 0.
    binds: the global names that it assigns. reads: those that it reads at any depth. eager: those
    that it reads as soon as it runs.
    """

    code: ast.stmt
    text: str
    lines: range
    binds: set[str]
    reads: set[str]
    eager: set[str]

    @cached_property
    def changes(self) -> set[str]:
        """The global names whose objects it changes in place, at any depth."""
        return _updated(ast.walk(self.code)) & self.reads

    @property
    def replaces(self) -> bool:
        """Whether its names lose their earlier values; a loop or a condition may leave them as they
        are.
        """
        if isinstance(self.code, ast.Import):
            return all(alias.asname or "." not in alias.name for alias in self.code.names)
        return isinstance(
            self.code, Function | ast.ClassDef | ast.ImportFrom | ast.Assign | ast.AnnAssign
        )


@dataclass(eq=False)
class Cell:
    """A code cell. label: its name in messages and tracebacks.

    error: why it does not compile; then it is empty.
    """

    label: str
    source: str
    statements: list[Statement] = field(default_factory=list)
    error: str = ""

    @classmethod
    def parse(cls, label: str, source: str) -> Cell:
        """Analyse the text of a cell, which may use IPython's syntax."""
        cell = cls(label, source)
        try:
            if len(source) > CELL_LIMIT:
                raise ValueError(f"it is longer than {CELL_LIMIT:,} characters")
            cell.source = python_only(source)
            cell.statements = statements(cell.source)
        except SyntaxError as error:
            line = "".join(cell.source.split("\n")[(error.lineno or 1) - 1 :][:1]).strip()
            cell.error = f"{error.msg} in line {error.lineno}" + (
                f" (`{line:.80}`)" if line else ""
            )
        except (ValueError, RecursionError, MemoryError) as error:
            cell.error = str(error) or "it is nested too deeply"
        return cell

    def defines(self, name: str) -> bool:
        """Whether it defines the name, or appears to if it does not compile."""
        if self.error:
            return appears_to_define(self.source, name)
        return any(name in statement.binds for statement in self.statements)

    def only(self, kept: Collection[Statement]) -> str:
        """Its source without the other statements. Line numbers stay the same."""
        lines = self.source.split("\n")
        dropped = {number for one in self.statements if one not in kept for number in one.lines}
        split = [one for one in self.statements if one in kept and dropped.intersection(one.lines)]
        for number in dropped.union(*(one.lines for one in split)):
            lines[number] = ""
        for one in split:
            lines[one.lines[0]] += f"{one.text}; "
        return "\n".join(lines).rstrip()


def appears_to_define(source: str, name: str) -> bool:
    """Whether a text, which need not be valid Python, has a line that starts a definition of the
    name.
    """
    return bool(
        re.search(
            rf"^[ \t]*class +{name}\b|^(async +)?def +{name}\b|^{name} *(:.*)?=",
            source,
            re.MULTILINE,
        )
    )


def statements(text: str) -> list[Statement]:
    """The statements of a text in plain Python, in order.

    Raises SyntaxError if a notebook could not compile it.
    """
    with warnings.catch_warnings(action="ignore"):
        code = [one for each in ast.parse(text).body for one in _separate(each)]
        lines = text.split("\n")
        for each in code:
            compile(
                ast.Module([each], []),
                "cell",
                "exec",
                ast.PyCF_ALLOW_TOP_LEVEL_AWAIT,
                dont_inherit=True,
            )
    first = [
        min(one.lineno for one in (each, *getattr(each, "decorator_list", ()))) - 1 for each in code
    ]
    found: list[Statement] = []
    end = 0
    for each, start, following in zip(code, first, [*first[1:], len(lines)], strict=False):
        before = end
        end = each.end_lineno or start + 1
        shares_a_line = start < before or following < end
        while not shares_a_line and start > before and lines[start - 1].startswith("#"):
            start -= 1
        source = ast.unparse(each) if shares_a_line else "\n".join(lines[start:end])
        reads = _reads(each)
        eager = reads & {node.id for node in _executed(each) if isinstance(node, ast.Name)}
        found.append(Statement(each, source, range(start, end), _binds(each), reads, eager))
    return found


def _separate(code: ast.stmt) -> list[ast.stmt]:
    """`import a, b` as two statements, so that one can be selected without the other."""
    if isinstance(code, ast.Import):
        return [ast.copy_location(ast.Import([alias]), code) for alias in code.names]
    return [code]


def _executed(node: ast.AST, classes: bool = True) -> Iterator[ast.AST]:
    """The nodes that are evaluated when this one is: all but the bodies of functions and,
    optionally, of classes.
    """
    yield node
    skipped: Sequence[ast.AST] = ()
    if isinstance(node, Function) or (isinstance(node, ast.ClassDef) and not classes):
        skipped = node.body
    elif isinstance(node, ast.Lambda):
        skipped = [node.body]
    elif isinstance(node, ast.comprehension):
        skipped = [node.target]
    for child in ast.iter_child_nodes(node):
        if child not in skipped:
            yield from _executed(child, classes)


def _binds(code: ast.stmt) -> set[str]:
    if isinstance(code, ast.AnnAssign) and code.value is None:
        return set()
    found = set()
    for node in _executed(code, classes=False):
        if isinstance(node, Function | ast.ClassDef):
            found.add(node.name)
        elif isinstance(node, ast.alias):
            found.add((node.asname or node.name).partition(".")[0])
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            found.add(node.id)
    return found


def _awaits(code: ast.stmt) -> bool:
    return any(
        isinstance(node, ast.Await | ast.AsyncFor | ast.AsyncWith)
        or getattr(node, "is_async", False)
        for node in _executed(code)
    )


def _reads(code: ast.stmt) -> set[str]:
    if _awaits(code):
        return set()
    tables = [symtable.symtable(ast.unparse(code), "cell", "exec")]
    found: set[str] = set()
    while tables:
        table = tables.pop()
        outer = table.get_type() in ("module", "class")
        found |= {
            one.get_name()
            for one in table.get_symbols()
            if one.is_global() or (outer and one.is_referenced())
        }
        if table.get_type() == "module":
            found = {name for name in found if table.lookup(name).is_referenced()}
        tables += table.get_children()
    for annotation in (
        node.annotation for node in _executed(code) if isinstance(node, ast.AnnAssign)
    ):
        quoted = (node.value for node in ast.walk(annotation) if isinstance(node, ast.Constant))
        found.update(re.findall(r"\w+", " ".join(map(str, quoted))))
    return found


class Definitions:
    """The definitions in a sequence of cells, in which later ones replace earlier ones.

    ignored: statements to leave out. known: names that are defined before the first cell.
    """

    def __init__(
        self,
        cells: Sequence[Cell],
        ignored: Collection[Statement] = (),
        known: Collection[str] = (),
    ):
        self.cell_of = {one: cell for cell in cells for one in cell.statements}
        self._known = known
        self._order: list[Statement] = []
        # name -> places in `_order` of the statements that bind or update it
        self._writers: dict[str, list[int]] = {}
        self._functions: dict[str, Statement] = {}
        # the cells that must run before each, as `select` found
        self._before: dict[Cell, list[Cell]] = {}
        tainted = set(TRIALS)
        for one in self.cell_of:
            if self._is_trial(one, tainted):
                tainted |= one.binds | self._changed_by_runs()
            elif one not in ignored:
                tainted -= (
                    set() if isinstance(one.code, Import) and one.binds & TRIALS else one.binds
                )
                self._add(one)

    def _called(self, one: Statement) -> set[Statement]:
        """The functions defined so far that a statement may call."""
        found: set[Statement] = set()
        names = set(one.eager)
        while new := {self._functions[name] for name in names & self._functions.keys()} - found:
            found |= new
            names.update(*(function.reads for function in new))
        return found

    def _changed_by_runs(self) -> set[str]:
        """The global variables that the classes so far change when they run, such as a log for
        debugging.
        """
        classes = [one for one in self._order if isinstance(one.code, ast.ClassDef)]
        users = [
            *classes,
            *(
                self._functions[name]
                for one in classes
                for name in one.reads & self._functions.keys()
            ),
        ]
        return (
            set().union(*(one.changes for one in users)).difference(*(one.binds for one in classes))
        )

    def _is_trial(self, one: Statement, tainted: set[str]) -> bool:
        if isinstance(one.code, Function | ast.ClassDef | Import):
            return False
        attributes = {node.attr for node in _executed(one.code) if isinstance(node, ast.Attribute)}
        names = one.eager.union(*(function.reads for function in self._called(one)))
        return _awaits(one.code) or "Cluster" in attributes or bool(names & tainted)

    def _add(self, one: Statement) -> None:
        updated = _updated(_executed(one.code)) & one.eager
        assigned = set(one.binds)
        for function in self._called(one):
            updated |= function.changes
            # a helper that adds methods to a class
            updated |= one.eager if "setattr" in function.reads else set()
            assigned.update(
                *(node.names for node in ast.walk(function.code) if isinstance(node, ast.Global))
            )
        for name in assigned | (updated & self._writers.keys()):
            self._writers.setdefault(name, []).append(len(self._order))
        for name in one.binds:
            self._functions.pop(name, None)
        if isinstance(one.code, Function):
            self._functions[one.code.name] = one
        self._order.append(one)

    def of(self, name: str, before: int | None = None) -> list[int]:
        """The places of the statements that give a name its value before this place; by default at
        the end.
        """
        places = self._writers.get(name, [])
        places = places if before is None else places[: bisect_left(places, before)]
        last = [
            place
            for place in places
            if name in self._order[place].binds and self._order[place].replaces
        ]
        return places[places.index(last[-1]) :] if last else places

    def last(self, name: str) -> Statement | None:
        """The statement that last defines a name, if any."""
        return next((self._order[place] for place in self.of(name)), None)

    def select(self, names: Iterable[str]) -> list[Statement]:
        """The statements that these names depend on, cell by cell, in an order in which they can
        run.
        """
        wanted = [place for name in names for place in self.of(name)]
        taken: set[int] = set()
        self._before = {}
        while wanted:
            if (place := wanted.pop()) not in taken:
                taken.add(place)
                wanted += self._dependencies(place)
        by_cell: dict[Cell, list[Statement]] = {}
        for place in sorted(taken):
            by_cell.setdefault(self.cell_of[self._order[place]], []).append(self._order[place])
        ordered: list[Statement] = []

        def visit(cell: Cell) -> None:
            if own := by_cell.pop(cell, None):
                for earlier in self._before.get(cell, ()):
                    visit(earlier)
                ordered.extend(own)

        for cell in list(by_cell):
            visit(cell)
        return ordered

    def _dependencies(self, place: int) -> Iterator[int]:
        one = self._order[place]
        if one.reads & {"globals", "eval"}:
            definitions = (
                name
                for name in self._writers
                if isinstance(getattr(self.last(name), "code", 0), Defining)
            )
            yield from (other for name in definitions for other in self.of(name))
        for name in sorted(one.reads | (set() if one.replaces else one.binds)):
            is_there = name in self._known or hasattr(builtins, name)
            earlier = self.of(name, place)
            final = self.of(name)
            if name not in one.reads or (name in one.eager and (earlier or is_there)):
                final = []
            elif (
                hasattr(builtins, name)
                and final
                and not isinstance(self._order[final[0]].code, Defining | Import)
            ):
                # a later scratch cell has reused a name such as `id` or `max`
                final = earlier
                earlier = []
            found = [*(earlier if name in one.eager or name not in one.reads else ()), *final]
            if not found and not is_there and name in one.reads:
                found = self._writers.get("*", [])
            if name in one.eager:
                found += self._needed_by_calls(found, place)
                self._before.setdefault(self.cell_of[one], []).extend(
                    self.cell_of[self._order[n]] for n in found
                )
            yield from found

    def _needed_by_calls(self, places: Iterable[int], at: int) -> list[int]:
        """What the functions at these places read when the statement at `at` calls them."""
        found: list[int] = []
        waiting = list(places)
        while waiting:
            if isinstance((one := self._order[waiting.pop()]).code, Function):
                new = {
                    place for name in one.reads for place in self.of(name, at) or self.of(name)
                } - {*found, at}
                found = found + sorted(new)
                waiting = waiting + sorted(new)
        return found


def _updated(nodes: Iterable[ast.AST]) -> set[str]:
    """The names whose objects these nodes change in place."""
    found = set()
    for target in mutated_objects(nodes):
        while isinstance(target, ast.Attribute | ast.Subscript):
            target = target.value
        if isinstance(target, ast.Name):
            found.add(target.id)
    return found
