"""An animation of a shared-memory program shows the objects, and each access to them."""

from labkit.protocols.mutual_exclusion import Peterson
from labkit.shared_memory import play
from labkit.shared_memory.picture import draw_memory, tag_access
from labkit.view.director import SendRecord


def test_the_memory_is_drawn_with_a_record_for_each_register():
    trace = play(Peterson, 2, [0, 0]).cluster().trace
    (registers,) = draw_memory("memory", trace.at(trace.now).state["memory"])
    assert list(registers.items)[:2] == ["flag[0] = True", "flag[1] = False"]


def test_a_write_is_tagged_with_its_value():
    trace = play(Peterson, 2, [0, 0]).cluster().trace
    tags = [
        tag_access(SendRecord(sent.id, sent.time, sent.node, sent.peer, None, sent.data)).text
        for sent in trace.select("send", node="p0")
    ]
    assert tags[:2] == ["remainder", "write True"]
