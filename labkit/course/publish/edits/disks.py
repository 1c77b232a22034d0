"""Edits that change the keys under which a program stores its data."""

import ast
import inspect

from labkit.course.publish.edits import disk_views
from labkit.course.publish.edits.program import Program, find, parse, strings


def rename_disk_keys(program: Program) -> None:
    """Store each value under another key."""
    _use_view(program, disk_views.RenamedDiskKeys)


def use_one_disk_key(program: Program) -> None:
    """Store all values in a dict under a single key."""
    _use_view(program, disk_views.OneDiskKey)


def _use_view(program: Program, view: type[disk_views.DiskView]) -> None:
    """Replace each `self.disk` in the program by a view of it."""
    if not any(map(_is_disk, ast.walk(program.tree))):
        return
    # The given code goes on using the disk itself, and may share its keys with the program.
    given_users = [node for node in program.given.body if any(map(_is_disk, ast.walk(node)))]
    kept = tuple(sorted(program.fixed.disk_keys | strings(*given_users) - _docstrings(program)))

    class Wrapper(ast.NodeTransformer):
        def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
            if _is_disk(node):
                return ast.parse(f"{view.__name__}({ast.unparse(node)}, {kept})", mode="eval").body
            return self.generic_visit(node)

    Wrapper().visit(program.tree)
    if view.__name__ not in program.names:  # Otherwise the other edit has added both views.
        program.prepend(parse(inspect.getsource(disk_views)))


def _is_disk(node: ast.AST) -> bool:
    return isinstance(node, ast.Attribute) and node.attr == "disk" and type(node.ctx) is ast.Load


def _docstrings(program: Program) -> set[str]:
    statements = [node.value for node in find(ast.Expr, program.given)]
    return strings(*(value for value in statements if isinstance(value, ast.Constant)))
