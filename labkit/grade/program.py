"""Inside the sandbox: compiles and loads a submission's cells, and interrupts endless loops."""

import importlib
import io
import linecache
import signal
import sys
import traceback
import types
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

import msgspec

from labkit.engine.watchdog import EndlessLoop
from labkit.grade import wire
from labkit.message import Message
from labkit.node import Node, as_node, undefined_node

PATIENCE = 0.5  # seconds of processor time: a step that takes twice as long is an endless loop,
HURRY = 0.05  # and with this many, if there was one before

EARLIER = "earlier lab "  # so begins the name of a cell that is the reference answer of one

Code = list[types.CodeType]


def compiled(program: wire.Program) -> Code:
    """Compile the cells.

    This runs no code but may take arbitrarily long, so try it in a confined process first.
    """
    code: Code = []
    for name, source in program.cells:
        linecache.cache[name] = (len(source), None, source.splitlines(keepends=True), name)
        code.append(compile(source, name, "exec", dont_inherit=True))
    return code


def load(program: wire.Program, names: Sequence[str], code: Code) -> list[type[Node]]:
    """Run the cells in one namespace, as a notebook does. Returns the classes of these names.

    A single class that isn't the student's own is made without the student's cells. An earlier lab
    that the program builds on runs first, as a module of its own.
    """
    labs: dict[str, types.ModuleType] = {}

    def earlier(lab: str, *names: str) -> Any:
        if lab not in labs:
            raise ImportError(f"this lab doesn't build on {lab!r}")
        found = tuple(vars(labs[lab])[name] for name in names)
        return found[0] if len(found) == 1 else found

    vars(importlib.import_module("labkit.course")).update(
        earlier=earlier, continue_from=lambda lab, name: None
    )
    module = types.ModuleType("__main__")
    sys.modules["__main__"] = module
    vars(module)["display"] = lambda *_, **__: None
    theirs = any(name in program.nodes for name in names)
    for cell in code:
        if cell.co_filename.startswith(EARLIER):
            lab = types.ModuleType(cell.co_filename)
            sys.modules[lab.__name__] = labs[lab.__name__.removeprefix(EARLIER)] = lab
            exec(cell, vars(lab))
        elif theirs or cell.co_filename in program.given:
            exec(cell, vars(module))
    if not vars(module).keys().isdisjoint(program.nodes):
        vars(module).update(
            {name: undefined_node(name) for name in program.nodes if name not in vars(module)}
        )
    found = [as_node(name, vars(module).get(name)) for name in names]
    for name, node in zip(names, found, strict=True):
        if not (isinstance(node, type) and issubclass(node, Node)):
            raise NameError(f"the cells define no class {name} that derives from Node")
    return found  # type: ignore[return-value]


def declared_messages() -> dict[str, wire.Declaration]:
    """The message classes of the program that was loaded, by name."""
    found = {}
    for name, kind in vars(sys.modules["__main__"]).items():
        if isinstance(kind, type) and issubclass(kind, Message) and kind is not Message:
            found[name] = declaration = wire.Declaration(list(kind.__struct_fields__), {})
            for field, default in zip(
                reversed(kind.__struct_fields__), reversed(kind.__struct_defaults__), strict=False
            ):
                with suppress(TypeError):  # it has no default, or one that cannot be sent
                    made = default.factory() if hasattr(default, "factory") else default
                    declaration.defaults[field] = msgspec.to_builtins(made)
    return found


def load_failure(error: BaseException, program: wire.Program) -> wire.Loaded:
    """Describe an error in loading the cells: one line, and a traceback restricted to the cells."""
    said = traceback.format_exception_only(error)
    names = {name for name, _ in program.cells}
    own = [frame for frame in traceback.extract_tb(error.__traceback__) if frame.filename in names]
    text = "".join([*traceback.format_list(own), *said])
    return wire.Loaded(
        ok=False,
        reason="".join(said).strip().splitlines()[-1][:1000],
        traceback=text[-10_000:],
        messages={},
    )


def stop_endless_loops(step: Callable[[], object], hurry: bool = False) -> None:
    """Raise `EndlessLoop` in code that computes on and on while `step()` stays the same (None:
    nothing to stop).

    A notebook has a thread for this (`labkit.engine.watchdog`), but a confined process can start
    none.
    """
    seen: object = None

    def look(number: int, frame: object) -> None:
        nonlocal seen
        before = seen
        seen = step()
        if seen is not None and seen == before:
            seen = None
            signal.setitimer(signal.ITIMER_PROF, HURRY, HURRY)
            raise EndlessLoop

    signal.signal(signal.SIGPROF, look)
    patience = HURRY if hurry else PATIENCE
    signal.setitimer(signal.ITIMER_PROF, patience, patience)


class Printed(io.TextIOBase):
    """A stream that captures printed text, up to `wire.PRINT_LIMIT` characters."""

    def __init__(self) -> None:
        self.text = ""

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        room = wire.PRINT_LIMIT - len(self.text)
        if room > 0:
            self.text += text[:room]
        return len(text)

    def take(self) -> str:
        """Return the captured text and clear it."""
        text = self.text
        self.text = ""
        return text.encode("utf-8", "replace").decode()
