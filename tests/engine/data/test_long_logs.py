"""Only the new entries of a long log are examined, and yet every change of it is noticed."""

import pytest

from labkit import Cluster, Message, Node
from labkit.engine.data import values
from labkit.tracing.values import ValueTexts

LENGTH = 20


class Entry(Message):
    term: int
    command: object = None


def new_log():
    """Return a log whose entries are all known, so that none of them is examined again."""
    log = [Entry(term=1, command=index) for index in range(LENGTH)]
    values.plain(log)
    assert len(values.known_prefix(log)) == LENGTH
    return log


def replace_entry(index, command):
    return lambda log: log.__setitem__(index, Entry(term=1, command=command))


def overwrite_suffix(log):
    log[15:] = [Entry(term=2)] * 7


EDITS = {
    "append": lambda log: log.append(Entry(term=2)),
    "append something else": lambda log: log.extend(["x", Entry(term=2)]),
    "replace the first entry": replace_entry(0, "new"),
    "replace an old entry": replace_entry(5, "new"),
    "replace the last entry": replace_entry(-1, "new"),
    "replace 1 by True": replace_entry(1, True),
    "truncate": lambda log: log.pop(),
    "remove an old entry": lambda log: log.pop(5),
    "overwrite a suffix": overwrite_suffix,
}
each_edit = pytest.mark.parametrize("edit", EDITS.values(), ids=EDITS)


def forms_of(log):
    """Return the plain form as a text, which tells 1 from True. It is made entry by entry."""
    return repr([values.plain(entry) for entry in log])


@each_edit
def test_the_trace_and_the_disk_follow_an_edit(edit):
    log = new_log()

    class Keeper(Node):
        def start(self):
            self.log = self.disk["log"] = log
            self.after(1, self.change)

        def change(self):
            edit(self.log)
            self.disk["log"] = self.log

    before = forms_of(log)
    cluster = Cluster(Keeper, size=1)
    cluster.run(2)
    for kind in ("state", "disk"):
        recorded = [repr(event.data["log"]) for event in cluster.trace if event.kind == kind]
        assert recorded == [before, forms_of(log)]


@each_edit
def test_the_debugger_shows_an_edit(edit):
    log = new_log()
    texts = ValueTexts()
    before = texts.value_of("log", log)
    edit(log)
    for _ in range(2):  # The second time, the new entries are known too.
        assert before != texts.value_of("log", log) == ValueTexts().value_of("log", log)
        values.plain(log)


def test_two_logs_with_the_same_beginning_stay_apart():
    log = new_log()
    logs = [log[:15], [*log, Entry(term=2)], [*log, Entry(term=3)], log]
    for other in logs * 2:
        assert repr(values.plain(other)) == forms_of(values.copy(other)) == forms_of(other)


def test_a_change_inside_an_entry_is_noticed_and_does_not_reach_a_copy():
    command = ["old"]
    log = [*new_log(), Entry(term=1, command=command), Entry(term=1)]

    class Keeper(Node):
        def start(self):
            self.log = self.disk["log"] = log
            self.after(1, command.append, "new")

    cluster = Cluster(Keeper, size=1)
    cluster.run(2)
    states = [event.data["log"] for event in cluster.trace if event.kind == "state"]
    assert [state[LENGTH]["command"] for state in states] == [["old"], ["old", "new"]]
    assert cluster.nodes["n1"].disk["log"][LENGTH].command == ["old"]


def test_the_cache_of_logs_is_bounded():
    for _ in range(values._MAX_LOGS + 1):
        new_log()
    assert len(values._logs) <= values._MAX_LOGS
