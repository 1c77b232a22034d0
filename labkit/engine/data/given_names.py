"""In a lab, a learner's subclass of a given message goes by the given name.

Rules, scenarios, faults and traces all know a message by the `__name__` of its class. So that name
is changed once, when the program is loaded to be judged, and none of them deals with subclasses.
The classes in the learner's notebook are other objects, and keep their names.
"""

from collections.abc import Collection, Mapping
from typing import Any

from labkit.engine.data.handlers import handled
from labkit.message import Message


def apply_given_names(namespace: Mapping[str, Any], given: Mapping[str, Any]) -> None:
    """Rename a program's subclasses of given messages. `declared_name` returns their old names.

    Args:
        namespace: The program's globals.
        given: The globals of the lab's given code alone.
    """
    given_names = {
        cls.__name__
        for cls in _classes_in(given)
        if issubclass(cls, Message) and cls.__module__ != Message.__module__
    }
    module = namespace.get("__name__")
    own_classes = [cls for cls in _classes_in(namespace) if cls.__module__ == module]
    new_names = {
        cls: _name_in_lab(cls, given_names, own_classes)
        for cls in own_classes
        if issubclass(cls, Message)
    }
    for cls, name in new_names.items():
        cls.__name__ = name


def _classes_in(namespace: Mapping[str, Any]) -> list[type]:
    return [value for value in namespace.values() if isinstance(value, type)]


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
