"""In a lab, a learner's subclass of a given message is judged by the given name.

So a message has two names. After `class Commit(Decision)`, its *judged name* is "Decision". Rules,
scenarios and faults know it by that, and plain data has that under "$", so that a subclass changes
no verdict. Its *written name*, "Commit", is the `__name__` of its class, and pictures show that.
For every other message, the two are equal.
"""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from labkit.engine.data.handlers import handled
from labkit.message import Message

# An attribute of the class itself, so that it reaches a worker process with a pickled class.
_ATTRIBUTE = "__judged_name__"


def judged_name(kind: type) -> str:
    """Return the name by which rules, scenarios and faults know a class of message."""
    # It is not inherited, because a subclass may have a handler of its own.
    return kind.__dict__.get(_ATTRIBUTE) or kind.__name__


def set_judged_name(kind: type, name: str) -> None:
    """Make `judged_name` return this name for a class of message."""
    if name != kind.__name__:
        setattr(kind, _ATTRIBUTE, name)


class WithWrittenName(dict[str, Any]):
    """The plain data of a message whose written name is not the one under "$"."""

    __slots__ = ("written_name",)

    def __init__(self, data: Mapping[str, Any], written_name: str):
        dict.__init__(self, data)
        self.written_name = written_name


def written_name(message: Any) -> str:
    """Return the name to show for a message of a trace, which may hold it as a dict."""
    if isinstance(message, WithWrittenName):
        return message.written_name
    if isinstance(message, dict):
        return str(message.get("$", "message"))
    return type(message).__name__


def apply_given_names(namespace: Mapping[str, Any], given: Mapping[str, Any]) -> None:
    """Set the judged names of a program's subclasses of given messages.

    Args:
        namespace: The program's globals.
        given: The globals of the lab's given code alone.
    """
    given_names = {
        cls.__name__
        for cls in classes_in(given)
        if issubclass(cls, Message) and cls.__module__ != Message.__module__
    }
    module = namespace.get("__name__")
    own_classes = [cls for cls in classes_in(namespace) if cls.__module__ == module]
    for cls in own_classes:
        if issubclass(cls, Message):
            set_judged_name(cls, _name_in_lab(cls, given_names, own_classes))


def classes_in(namespace: Mapping[str, Any]) -> Iterator[type]:
    """Yield the classes in a namespace, and those that are defined in their bodies."""
    for value in namespace.values():
        if isinstance(value, type):
            yield value
            yield from classes_in(_nested_classes(value))


def _nested_classes(outer: type) -> dict[str, type]:
    return {
        name: value
        for name, value in vars(outer).items()
        if isinstance(value, type) and value.__qualname__ == f"{outer.__qualname__}.{name}"
    }


def _name_in_lab(kind: type, given_names: Collection[str], own_classes: list[type]) -> str:
    """Return the name of the nearest given base of a message class, or else its own name."""
    if kind.__name__ in given_names:
        return kind.__name__
    lineage = []
    for base in kind.__mro__:
        lineage.append(base)
        if base.__name__ in given_names:
            break
    else:
        return kind.__name__

    # `@on(RequestVote)` does not get a `RequestPreVote(RequestVote)` that has its own handler. Such
    # a subclass only borrows the fields, and the rules about its base do not apply to it.
    for table in map(handled, own_classes):
        if len({table[cls] for cls in lineage if cls in table}) > 1:
            return kind.__name__
    return lineage[-1].__name__
