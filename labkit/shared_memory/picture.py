"""How an animation draws a shared-memory program: the objects, and the steps that access them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.shared_memory.process import MEMORY
from labkit.view.director import Element, Item, Records, SendRecord, Tag


def draw_memory(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the value of each shared object at the memory, and its next access at a process.

    Args:
        node: The id of a process, or "memory".
        state: The public attributes of the process or the memory.

    Returns:
        The elements, for `Focus.draw`.
    """
    if node != MEMORY:
        if not state["next"] or state["next"] == state["phase"]:
            return []  # it has finished, or is in a section that its label names
        return [Records([Item(state["next"], tentative=True)], title="next step")]

    objects = []
    for name, value in state.items():
        if isinstance(value, list):
            objects += [f"{name}[{index}] = {element}" for index, element in enumerate(value)]
        else:
            objects.append(f"{name} = {value}")
    return [Records(objects, stacked=True)]


def tag_access(flight: SendRecord) -> Tag:
    """Write the operation on a request to the memory, and the result on its reply.

    Args:
        flight: A message between a process and the memory.

    Returns:
        The tag, for `Focus.messages`.
    """
    message = flight.message
    if flight.name == "Value":
        return Tag(str(message["value"]))
    if flight.name == "Done":
        return Tag("done")
    return Tag(" ".join([message["op"], *map(str, message["args"])]))
