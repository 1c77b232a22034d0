"""Edits of a program's message classes: unused fields, subclasses and other names."""

import ast
import copy
from collections.abc import Iterator

import msgspec

from labkit.course.publish.edits.program import (
    Program,
    find,
    parse,
    renamed,
    strings,
    variables,
)
from labkit.message import Message

UNUSED_FIELD = "spare"


def add_unused_fields(program: Program) -> None:
    """Add a field with a default to each message that the program creates.

    A given message is defined anew for that, as a student would do.
    """
    own = {definition.name: definition for definition in program.classes(program.tree, Message)}
    definitions = copy.deepcopy(program.given_messages) | own
    bases = {base for name in definitions for base in program.names[name].__mro__[1:]}
    used_names = _messages_of_given_code(program)
    created = {callee.id for callee in _callees(program)} & definitions.keys()

    changed = []
    for name in created - program.fixed.messages:
        fields = msgspec.structs.fields(program.names[name])
        if name in used_names:
            program.leave(name, "the given code uses the class")
        elif program.names[name] in bases:
            program.leave(name, "a new field would displace those of its subclass")
        elif any(field.name == UNUSED_FIELD for field in fields):
            program.leave(name, f"the name {UNUSED_FIELD} is taken")
        else:
            definitions[name].body += parse(f"{UNUSED_FIELD}: int = 0")
            changed.append(name)

    # A given message that contains a changed one must declare the new class, and so changes too.
    for name in changed:  # The loop also visits the names that it appends.
        containers = {other for other in definitions if name in variables(definitions[other])}
        changed += containers - set(changed)
    copies = [name for name in program.given_messages if name in changed and name not in own]
    program.prepend([definitions[name] for name in copies])


def _callees(program: Program) -> list[ast.Name]:
    return [call.func for call in find(ast.Call, program.tree) if type(call.func) is ast.Name]


def _messages_of_given_code(program: Program) -> set[str]:
    """Return the messages that the other given code mentions, and those that they contain."""
    messages = program.given_messages
    other_code = [node for node in program.given.body if node not in messages.values()]
    names = list(variables(*other_code) & messages.keys())
    for name in names:  # The loop also visits the names that it appends.
        names += (variables(messages[name]) & messages.keys()) - set(names)
    return set(names)


def send_subclasses(program: Program) -> None:
    """Create an empty subclass wherever the program creates a given message."""
    trees = (program.tree, program.given)
    tolerant_uses = {use for tree in trees for use in _uses_that_accept_subclasses(tree)}
    exact_names = {use.id for use in find(ast.Name, *trees) if use not in tolerant_uses}
    callees = _callees(program)
    created = {callee.id for callee in callees} & program.given_messages.keys()

    for name in sorted(created - program.fixed.messages):
        if name in exact_names:
            program.leave(name, "a field's type or other code asks for exactly that class")
        elif program.can_introduce(renamed(name), name):
            _define_subclass(program, name)
            for callee in callees:
                if callee.id == name:
                    callee.id = renamed(name)


def _uses_that_accept_subclasses(tree: ast.Module) -> Iterator[ast.AST]:
    """Yield the expressions that make no difference between a class and its subclasses."""
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Name(id="on" | "isinstance"), args=arguments):
                yield from find(ast.Name, *arguments)
            case ast.Call(func=cls) | ast.MatchClass(cls=cls):
                yield cls
            case ast.ClassDef(bases=bases):
                yield from bases
            case ast.arg(annotation=ast.expr() as annotation):
                yield from ast.walk(annotation)


def _define_subclass(program: Program, name: str) -> None:
    subclass = parse(f"class {renamed(name)}({name}): pass")
    body = program.tree.body
    for definition in reversed(program.classes(program.tree)):
        if definition.name == name:  # The program has defined the given message anew.
            body.insert(body.index(definition) + 1, *subclass)
            return
    program.prepend(subclass)


def rename_messages(program: Program) -> None:
    """Rename the message classes that the program has added to the given ones."""
    for definition in program.classes(program.tree, Message):
        name = definition.name
        if name in program.given_messages or name in program.fixed.messages:
            continue
        if name in variables(program.given):
            program.leave(name, "the given code uses the class")
        elif name in strings(program.tree):
            program.leave(name, "the program has the name in a string")
        elif program.can_introduce(renamed(name), name):
            definition.name = renamed(name)
            for use in find(ast.Name, program.tree):
                if use.id == name:
                    use.id = renamed(name)
