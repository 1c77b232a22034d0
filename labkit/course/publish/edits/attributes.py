"""Edits that rename the attributes of a program's nodes, or make them private."""

import ast
from collections.abc import Callable

from labkit.course.publish.edits.program import (
    Program,
    find,
    methods,
    parse,
    renamed,
    strings,
    variables,
)

# With these functions, a program can reach an attribute whose name it has computed.
_REFLECTION = {"getattr", "setattr", "hasattr", "delattr", "attrgetter"}
# Keeps an attribute within the reach of such code, and of other objects. A rule sees no property.
_ALIAS = """
@property
def {old}(self): return self.{new}
@{old}.setter
def {old}(self, value): self.{new} = value
@{old}.deleter
def {old}(self): del self.{new}
"""


def rename_attributes(program: Program) -> None:
    """Rename the attributes that the program's nodes create."""
    _rename(program, renamed)


def make_attributes_private(program: Program) -> None:
    """Put an underscore before the public attributes that the program's nodes create."""
    _rename(program, lambda name: name if name.startswith("_") else f"_{name}")


def _rename(program: Program, new_name: Callable[[str], str]) -> None:
    if _lists_attributes(program):
        program.leave("all attributes", "the program lists them, as with vars(self)")
        return

    uses = {definition: _uses_of_attributes(definition) for definition in program.nodes}
    all_uses = {use for class_uses in uses.values() for use in class_uses}
    created = {use.attr for use in all_uses if isinstance(use.ctx, ast.Store)}
    new_names = {
        name: new_name(name)
        for name in created - program.fixed.attributes
        if new_name(name) != name and _can_rename(program, name, new_name(name))
    }

    trees = (program.tree, program.given)
    other_uses = {use.attr for use in find(ast.Attribute, *trees) if use not in all_uses}
    needs_alias = other_uses | strings(*trees)
    if variables(*trees) & _REFLECTION or find(ast.MatchClass, *trees):
        needs_alias = created

    for definition, class_uses in uses.items():
        old_names = {use.attr for use in class_uses} & new_names.keys()
        for use in class_uses:
            use.attr = new_names.get(use.attr, use.attr)
        for name in sorted(old_names & needs_alias):
            definition.body += parse(_ALIAS.format(old=name, new=new_names[name]))
        if old_names and "drawn" not in other_uses | {use.attr for use in all_uses}:
            definition.body = [member for member in definition.body if not _is_drawn(member)]


def _uses_of_attributes(definition: ast.ClassDef) -> list[ast.Attribute]:
    """Return each `self.x` in the methods of a class."""
    uses = []
    for method in methods(definition):
        instance = method.args.args[0].arg
        # In a nested class or function, that name may stand for another object.
        parameters = [parameter.arg for parameter in find(ast.arg, method)]
        if parameters.count(instance) == 1:
            uses += [use for use in find(ast.Attribute, method) if _is_name(use.value, instance)]
    return uses


def _is_name(node: ast.AST, name: str) -> bool:
    return isinstance(node, ast.Name) and node.id == name


def _is_drawn(member: ast.stmt) -> bool:
    """Return whether a statement sets `drawn`, which names attributes but affects only pictures."""
    return isinstance(member, ast.Assign) and all(_is_name(to, "drawn") for to in member.targets)


def _lists_attributes(program: Program) -> bool:
    """Return whether a node reads its own `__dict__`, in which the new names would show."""
    for method in (method for definition in program.nodes for method in methods(definition)):
        for node in ast.walk(method):
            match node:
                case (
                    ast.Call(func=ast.Name(id="vars" | "dir"), args=[owner])
                    | ast.Attribute(value=owner, attr="__dict__")
                ) if _is_name(owner, method.args.args[0].arg):
                    return True
    return False


def _can_rename(program: Program, name: str, new_name: str) -> bool:
    if name in program.inherited_names:
        program.leave(name, "a given base class uses the name")
    elif any(name in vars(cls) for cls in program.nodes.values()):
        program.leave(name, "a class's body defines the name too")
    elif name.startswith("__"):
        program.leave(name, "Python gives it another name in each class")
    else:
        return program.can_introduce(new_name, name)
    return False
