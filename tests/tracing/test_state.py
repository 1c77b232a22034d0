"""Reads and changes of memory and disk, and the steps that wrote them."""

import asyncio
import heapq
from dataclasses import dataclass

from labkit import Fault, Node
from labkit.engine.runtime.futures import Later
from tests.tracing.recording import changes_of, in_steps, record_run, writers_of


def test_a_read_depends_on_the_writer_of_its_key_only():
    def boot(self):
        self._table = {"a": [0], "b": [0]}

    def write_a(self):
        self._table["a"][0] = 1

    def write_b(self):
        self._table["b"].append(2)

    def read_a(self):
        key = "a"
        self.copy = self._table[key][0]

    _, first, second, reader = record_run(in_steps(boot, write_a, write_b, read_a)).steps
    assert changes_of(first) == {"self._table['a'][0]": ("0", "1")}
    assert changes_of(second) == {"self._table['b'][1]": (None, "2")}
    assert (second.changes[0].attribute, second.changes[0].key) == ("_table", "'b'")
    assert writers_of(reader) == {"self._table['a'][0]": 2}
    assert reader.needs == {1: 1, 2: 1}


def test_a_read_of_a_whole_collection_depends_most_on_its_last_writer():
    def boot(self):
        self.votes = set()

    steps = in_steps(
        boot,
        lambda self: self.votes.add("n1"),
        lambda self: self.votes.add("n2"),
        lambda self: self.note(sorted(self.votes)),
    )
    _, first, _, reader = record_run(steps).steps
    assert changes_of(first) == {"'n1' in self.votes": ("False", "True")}
    assert reader.needs == {1: 1, 2: 3, 3: 1}


def test_writing_the_same_value_is_no_change_and_reading_it_back_is_no_read():
    def boot(self):
        self.log = [(1, "a")]
        self.term = 1

    def rewrite(self):
        self.log = [(1, "ab"[:1])]
        self.term = 2
        self.note(self.term)

    _, step = record_run(in_steps(boot, rewrite)).steps
    assert changes_of(step) == {"self.term": ("1", "2")}
    assert step.reads == ()


def test_items_keep_their_writers_when_a_list_is_shifted_or_replaced():
    def boot(self):
        self.queue = ["a"]

    def shift(self):
        self.queue.pop(0)

    def replace(self):
        self.queue = [*self.queue, "c"]

    steps = in_steps(
        boot,
        lambda self: self.queue.append("b"),
        shift,
        replace,
        lambda self: self.note(self.queue[0]),
    )
    *_, shifter, replacer, reader = record_run(steps).steps
    assert changes_of(shifter) == {"self.queue[0]": ("'a'", None)}
    assert changes_of(replacer) == {"self.queue[1]": (None, "'c'")}
    assert writers_of(reader) == {"self.queue[0]": 2}
    assert reader.needs[shifter.number] == 1


def test_changes_within_objects_and_by_library_code_are_found():
    @dataclass(slots=True)
    class Store:
        heap: list
        count: int = 0

    def boot(self):
        self.store = Store([])

    def push(self):
        store = self.store
        heapq.heappush(store.heap, 7)
        store.count += 1

    _, step = record_run(in_steps(boot, push)).steps
    assert changes_of(step) == {"self.store.count": ("0", "1"), "self.store.heap[0]": (None, "7")}
    assert {change.attribute for change in step.changes} == {"store.count", "store.heap"}


def test_the_old_value_is_the_one_from_before_the_step():
    def boot(self):
        self.pending = [1]

    def finish(self):
        self.pending.append(2)
        self.pending = None

    _, step = record_run(in_steps(boot, finish)).steps
    assert changes_of(step) == {"self.pending": ("[1]", "None")}


def test_tracing_calls_no_special_method_of_the_program():
    calls = []

    class Key:
        def __hash__(self):
            calls.append("hash")
            return 1

        def __repr__(self):
            calls.append("repr")
            return "key"

    class Table(dict):
        def __missing__(self, key):
            calls.append("missing")

    def boot(self):
        self._key = Key()
        self._table = Table({self._key: 1})

    def read(self):
        self._found = self._table[self._key], self._table["other"]

    record_run(in_steps(boot, read))
    assert calls == ["hash", "hash", "missing"] * 2  # once without tracing, and once with it


def test_a_part_has_its_own_names_and_disk_keys():
    class Counter(Node):
        def start(self):
            self.count = 0

        def add(self):
            self.count += self.disk.get("step", 1)
            self.disk["step"] = 5

    def boot(self):
        self.counter = self.part("counter", Counter, owner=self)

    def add(self):
        self.counter.add()

    _, first, second = record_run(in_steps(boot, add, add)).steps
    assert changes_of(first) == {
        "self.counter.count": ("0", "1"),
        "self.disk['counter.step']": (None, "5"),
    }
    assert first.changes[0].attribute == "counter.count"
    assert writers_of(second) == {"self.counter.count": 2, "self.disk['counter.step']": 2}


class Voter(Node):
    def start(self):
        self.term = self.disk.get("term", 0)
        self.vote = None
        self.after(1.0, self.decide)

    def decide(self):
        if self.vote is None:
            self.vote = "n2"
            self.term += 1
            self.disk["term"] = self.term


def test_a_value_that_a_crash_lost_leads_to_the_crash_and_to_its_writer():
    recording = record_run(Voter, faults=[Fault(1.5, "restart", "n1")])
    _, writer, crash, boot, reader = recording.steps
    assert crash.text == "crashes"
    assert writers_of(boot) == {"self.disk['term']": writer.number}
    assert boot.needs[crash.number] == 1
    assert changes_of(boot) == {"self.vote": ("'n2'", "None")}
    assert boot.changes[0].previous == writer.number
    assert reader.needs == {boot.number: 1, crash.number: 1, writer.number: 1}


def test_a_wiped_disk_is_a_change_by_the_fault():
    recording = record_run(Voter, faults=[Fault(1.5, "restart", "n1", wipe=True)])
    _, writer, _, wipe, boot, _ = recording.steps
    assert changes_of(wipe) == {"self.disk['term']": ("1", None)}
    assert writer.number in wipe.needs
    assert writers_of(boot) == {"self.disk['term']": wipe.number}


def test_a_write_within_which_the_node_crashes_belongs_to_that_step():
    faults = [Fault(0.5, "crash", "n1", when=("disk", "n1", 1)), Fault(1.5, "restart", "n1")]
    _, writer, crash, boot, _ = record_run(Voter, faults=faults).steps
    assert crash.text == "crashes in the middle of step 2"
    assert changes_of(writer)["self.disk['term']"] == (None, "1")
    assert writers_of(boot) == {"self.disk['term']": writer.number}


def test_huge_and_cyclic_state_is_cut_short_with_a_notice():
    def boot(self):
        self._huge = list(range(50_000))
        self._many = [[] for _ in range(1_000)]
        self._cycle = []
        self._cycle.append(self._cycle)
        self.count = 0

    def change(self):
        self._huge[0] = -1
        self.disk["count"] = 1
        self.count += self._huge[0]

    recording = record_run(in_steps(boot, change))
    boot_step, step = recording.steps
    assert all(len(change.after) <= 160 for change in boot_step.changes)
    assert changes_of(step) == {"self.count": ("0", "-1"), "self.disk['count']": (None, "1")}
    assert writers_of(step) == {"self._huge": None, "self.count": 1}
    assert recording.notices == [
        f"self.{name} is too large, so changes within it may be missing."
        for name in ("_huge", "_many")
    ]


def test_a_read_that_its_line_may_skip_is_marked_until_another_line_makes_it():
    def boot(self):
        self.a = self.b = self.c = self.d = self.e = 0
        self.items = []

    def read(self):
        self.note(self.a and self.b and self.c)
        self.note([self.d for _ in self.items] if self.c else None)
        self.note([self.d for _ in range(self.e)])

    _, step = record_run(in_steps(boot, read)).steps
    certain = {read.name for read in step.reads if not read.is_uncertain}
    assert certain == {"self.a", "self.c", "self.e"}
    assert writers_of(step).keys() - certain == {"self.b", "self.d", "self.items"}


def test_the_items_of_an_asyncio_queue_are_followed():
    def boot(self):
        self._jobs = asyncio.Queue()

    steps = in_steps(
        boot, lambda self: self._jobs.put_nowait(7), lambda self: self.note(self._jobs.get_nowait())
    )
    _, put, get = record_run(steps).steps
    assert changes_of(put) == {"self._jobs[0]": (None, "7")}
    assert writers_of(get) == {"self._jobs": put.number}


def test_an_equal_frozen_dataclass_is_the_same_key():
    @dataclass(frozen=True)
    class Ballot:
        number: int

    def boot(self):
        self._seen = {Ballot(1)}

    def rebuild(self):
        self._seen = {Ballot(1), Ballot(2)}

    _, step = record_run(in_steps(boot, rebuild)).steps
    assert changes_of(step) == {"Ballot(number=2) in self._seen": ("False", "True")}


def test_a_new_timer_is_a_change_and_a_step_lists_what_it_does_to_timers():
    def boot(self):
        self._lease = self.after(9, print)

    def replace(self):
        self._lease.cancel()
        self._lease = self.after(9, print)

    _, replacer, resetter = record_run(in_steps(boot, replace, lambda n: n._lease.reset())).steps
    assert changes_of(replacer) == {"self._lease": ("<Timer print #3>", "<Timer print #4>")}
    assert replacer.timers == ("cancels <Timer print #3>", "sets <Timer print #4>")
    assert resetter.timers == ("resets <Timer print #4>",)
    assert writers_of(resetter) == {"self._lease": 2}


def test_a_new_deferred_reply_is_a_change_that_shows_no_internals():
    def defer(self):
        self._reply = Later(to="c1", call=7)

    _, second = record_run(in_steps(defer, defer)).steps
    assert changes_of(second) == {"self._reply": ("Later(to='c1')", "Later(to='c1')")}


def test_a_read_is_listed_once_and_shows_the_value_that_its_writer_left():
    def boot(self):
        self._table = {"a": [0]}

    def append_and_read(self):
        self._table["a"].append(1)
        if "a" in self._table:
            self.note(str(self._table))
            self.note(len(self._table["a"]))

    _, reader = record_run(in_steps(boot, append_and_read)).steps
    assert sorted((read.name, read.value, read.writer) for read in reader.reads) == [
        ("len(self._table['a'])", "1", 1),
        ("self._table", "{'a': [0]}", 1),
        ("self._table['a']", "[0]", 1),
    ]


def test_rot_is_told_apart_from_what_a_restart_writes():
    def boot(self):
        if 36 in self.disk:
            self.disk["restarted"] = True
        else:
            self.disk[36] = "tea"

    faults = [
        Fault(1, "disk", "n1", rot=1.0, checksum=False),
        Fault(2, "crash", "n1"),
        Fault(3, "restart", "n1"),
    ]
    *_, restart, damage = record_run(in_steps(boot), faults=faults).steps
    assert {change.name: change.is_rot for change in restart.changes} == {
        "self.disk[36]": True,
        "self.disk['restarted']": False,
    }
    assert damage.text == "has a disk fault, which corrupts the value of 36"


def test_a_cut_link_is_described_in_words():
    faults = [Fault(1, "link", "n1", "n2", cut=True, one_way=True)]
    cut = record_run(Node, size=2, faults=faults).steps[-1]
    assert f"{cut.node} {cut.text}" == "network blocks all messages from n1 to n2"


def test_the_steps_of_the_network_are_sentences():
    faults = [Fault(1, "partition", ["n1"], ["n2"]), Fault(2, "heal")]
    steps = record_run(Node, size=2, faults=faults).steps[-2:]
    assert [f"{step.node} {step.text}" for step in steps] == [
        "network cuts n1 off from n2",
        "network heals",
    ]
