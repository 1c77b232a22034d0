"""Edits of a program's handlers: coroutines for plain methods, and a further handler."""

import ast

from labkit.course.publish.edits.program import Program, find, methods, parse, strings
from labkit.engine.data import handlers

UNUSED_MESSAGE = "UnusedMessage"


def make_coroutines(program: Program) -> None:
    """Write `async def` for each handler that only labkit calls."""
    trees = (program.tree, program.given)
    mentioned = {use.attr for use in find(ast.Attribute, *trees)}
    mentioned |= strings(*trees) | program.inherited_names
    computes_names = any(map(_is_computed_lookup, ast.walk(program.tree)))
    coroutines = {function.name for function in find(ast.AsyncFunctionDef, *trees)}

    for definition, cls in program.nodes.items():
        for method in methods(definition):
            name = method.name
            if isinstance(method, ast.AsyncFunctionDef) or name not in handlers.own(cls).values():
                continue
            results = [node.value for node in find(ast.Return, method) if node.value]
            if name in mentioned or computes_names:
                program.leave(name, "other code may call the handler")
            elif len(method.decorator_list) > 1:
                program.leave(name, "the handler has several decorators")
            elif any(use.attr in coroutines for use in find(ast.Attribute, *results)):
                program.leave(name, "the handler may return a coroutine")
            else:
                coroutine = ast.AsyncFunctionDef(**dict(ast.iter_fields(method)))
                definition.body[definition.body.index(method)] = ast.copy_location(
                    coroutine, method
                )


def _is_computed_lookup(node: ast.AST) -> bool:
    """Return whether an expression is a `getattr` with a name that is no literal."""
    match node:
        case ast.Call(func=ast.Name(id="getattr"), args=[_, name, *_]):
            return not isinstance(name, ast.Constant)
    return False


def send_unused_message(program: Program) -> None:
    """Let each node send itself a message when it starts, and ignore it.

    That changes which of a node's steps and messages the faults hit, as another design would.
    """
    if not program.can_introduce(UNUSED_MESSAGE, "all nodes"):
        return
    has_senders = False
    for definition, cls in program.nodes.items():
        for start in (method for method in methods(definition) if method.name == "start"):
            if not handlers.handled(cls):
                # With a first handler, every other message would be an error.
                program.leave(definition.name, "the class has no handlers")
                continue
            node = start.args.args[0].arg
            start.body[:0] = parse(f"{node}.send({node}.id, {UNUSED_MESSAGE}())")
            definition.body += parse(
                f"@labkit.on({UNUSED_MESSAGE})\ndef ignore_unused_message(self, msg, sender): pass"
            )
            has_senders = True
    if has_senders:
        program.prepend(parse(f"import labkit\nclass {UNUSED_MESSAGE}(labkit.Message): pass"))
