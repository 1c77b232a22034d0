"""Large values are shown by their changes, and what a notebook or a page gets is limited."""

import asyncio
import base64
import html
import json
import random
import re
import sys
import zlib
from collections import defaultdict, deque
from dataclasses import dataclass, field

import pytest

from labkit import Cluster, Message, Node, Trace, on
from labkit.engine.trace.descriptions import brief
from labkit.view import Replay, assets, live
from labkit.view.director import differences, short, story
from labkit.view.director.differences import Numbered, changed_keys, is_same, told_apart
from labkit.view.packing import NOT_RECORDED
from tests.harness.patches import force_patches, record_whole
from tests.view import story_runs
from tests.view.test_live import FakeView

pytestmark = pytest.mark.usefixtures("slow")


class Write(Message):
    n: int
    text: str = ""


@dataclass
class Box:
    items: list = field(default_factory=list)


def enqueue(node, n):
    node.value.extend([n, -n])
    node.value.popleft()


SHAPES = {
    "log": (list, lambda node, n: node.value.append((n, "x"))),
    "own log": (list, lambda node, n: node.value.append(f"{node.id} {n}")),
    "records": (dict, lambda node, n: node.value.update({f"k{n}": {"value": n}})),
    "set": (set, lambda node, n: node.value.add((n * 7919 % 1000, "x"))),
    "queue": (deque, enqueue),
    "groups": (lambda: defaultdict(list), lambda node, n: node.value["all"].append(n)),
    "object": (Box, lambda node, n: node.value.items.append(n)),
    "disk": (list, lambda node, n: node.disk.__setitem__(f"k{n}", n)),
}


def run_of(initial, write, count, text=lambda: ""):
    """Return a run in which two replicas apply `count` writes."""

    class Replica(Node):
        def start(self):
            self.value = initial()

        @on(Write)
        def apply(self, msg, sender):
            write(self, msg.n)
            if self.id == "n1":
                self.send("n2", msg)
                return Write(msg.n)

    cluster = Cluster(Replica, size=2, seed=1)
    for n in range(count):
        cluster.client("c1").invoke("n1", Write(n, text()))
        cluster.run(0.1)
    return cluster


def noise(seed, length):
    generator = random.Random(seed)
    return lambda: generator.randbytes(length // 2).hex()


def packed_run(page):
    return re.search(r'id="labkit-run">([^<]*)<', html.unescape(page))[1]


def unpacked(page):
    return json.loads(zlib.decompress(base64.b64decode(packed_run(page))))


def restarted(shape):
    cluster = run_of(*SHAPES[shape], 50)
    cluster.crash("n2")
    cluster.run(0.1)
    cluster.restart("n2")
    cluster.run(0.1)
    return cluster


@pytest.mark.parametrize("name", [*SHAPES, "raft log", "two-phase commit", "CRDT", "multi-paxos"])
def test_patches_do_not_change_a_story_or_its_still(name, monkeypatch):
    def shown():
        replay = Replay(restarted(name) if name in SHAPES else story_runs.run(name, seed=3))
        return replay.player_data()["story"], replay.still().svg

    record_whole(monkeypatch)
    whole = shown()
    force_patches(monkeypatch)
    assert shown() == whole


@pytest.mark.parametrize("shape", SHAPES)
def test_the_python_code_and_the_story_of_a_step_do_not_grow_with_its_value(shape, monkeypatch):
    force_patches(monkeypatch)

    def costs(count):
        trace = run_of(*SHAPES[shape], count).trace
        line_count = 0

        def count_lines(frame, event, argument):
            nonlocal line_count
            line_count += 1
            return count_lines

        previous = sys.gettrace()
        sys.settrace(count_lines)
        try:
            size = len(json.dumps(story(trace)))
        finally:
            sys.settrace(previous)
        return line_count / count, size / count

    for small, large in zip(costs(100), costs(300), strict=True):
        assert large < 1.3 * small


def random_value(generator, depth=2):
    size = generator.choice([0, 1, 3, 70 if depth == 2 else 4])
    match generator.randrange(4) if depth else 0:
        case 0:
            return generator.choice([0, 1, True, None, 1.5, "a", "two  words " * size])
        case 1:
            return [random_value(generator, depth - 1) for _ in range(size)]
        case kind:
            items = {f"k{n}": random_value(generator, depth - 1) for n in range(size)}
            return items if kind == 2 else {"$": "Record"} | items


def test_changed_keys_agrees_with_comparing_every_item():
    generator = random.Random(1)

    def mapping():
        items = [generator.choice([1, True, [1], [True]]) for _ in range(generator.randrange(5))]
        numbered = Numbered(items, generator.randrange(6))
        pairs = list(numbered.items())
        return generator.choice([numbered, dict(pairs), dict(reversed(pairs))])

    for _ in range(3000):
        old, new = mapping(), mapping()
        written = [key for key in new if key not in old or not is_same(old[key], new[key])]
        assert changed_keys(old, new) == (written, set(old) - set(new))


def test_a_short_text_is_that_of_the_whole_value():
    generator = random.Random(2)
    for _ in range(500):
        value = random_value(generator)
        length = generator.choice([12, 24, 60, 200])
        if isinstance(value, list | dict | str):
            assert short(value, length) == brief(value, length)


def test_long_lists_are_told_apart_as_if_they_were_written_out(monkeypatch):
    generator = random.Random(3)
    for _ in range(100):
        values = [[1] * generator.randrange(195, 200) for _ in range(3)]
        for value in values:
            value[generator.randrange(195)] = generator.choice([1, True, "x"])
        texts = told_apart(values, ["same"] * 3, 32)
        with monkeypatch.context() as patch:
            patch.setattr(differences, "_MAX_VISITED_ITEMS", 1000)
            assert texts == told_apart(values, ["same"] * 3, 32)


LIMIT = 20_000


def limited(cluster, **options):
    replay = Replay(cluster, **options)
    replay.max_bytes = LIMIT
    page = replay.fragment()
    assert len(packed_run(page)) <= LIMIT
    return unpacked(page)


def replacing(length):
    text = noise(1, length)
    return lambda node, n: setattr(node, "value", text())


TOO_LONG = {
    "a growing log": lambda: run_of(*SHAPES["log"], 400),
    "a value that changes wholly": lambda: run_of(str, replacing(1000), 100),
    "large messages": lambda: run_of(*SHAPES["log"], 100, noise(1, 1000)),
}


@pytest.mark.parametrize("name", TOO_LONG)
def test_a_replay_in_a_cell_keeps_the_end_that_fits_and_a_page_keeps_all(name, monkeypatch):
    force_patches(monkeypatch)
    cluster = TOO_LONG[name]()
    cluster.trace.mark(3, "early")
    assets.packed_player()
    texts = []
    pack = assets.pack
    monkeypatch.setattr(assets, "pack", lambda text: texts.append(text) or pack(text))
    data = limited(cluster)
    assert len(texts) <= 3

    count = len(data["events"]["time"])
    assert count > 40 and count + data["left_out"]["events"] == len(cluster.trace)
    assert data["at"] == {"seq": None, "time": data["left_out"]["until"]}
    assert "early" in data["story"]["problems"][0]
    kept = Trace.from_document(data)
    assert kept.at(cluster.now).shown == cluster.trace.at(cluster.now).shown

    page = unpacked(Replay(cluster).html())
    assert len(page["events"]["time"]) == len(cluster.trace) and "left_out" not in page
    assert Replay(page).moment == Replay(cluster).moment


TOO_LARGE = {
    "an attribute": lambda: run_of(lambda: [noise(1, 10**5)()], SHAPES["log"][1], 20),
    "a patch": lambda: run_of(list, lambda node, n: node.value.append(noise(n, 10**5)()), 5),
    "a message": lambda: run_of(*SHAPES["log"], 5, noise(1, 10**5)),
    "a note": lambda: run_of(list, lambda node, n: node.note(noise(n, 10**5)()), 3),
}


@pytest.mark.parametrize("name", TOO_LARGE)
def test_a_value_beyond_the_limit_is_left_out_with_a_notice(name, monkeypatch):
    force_patches(monkeypatch)
    data = limited(TOO_LARGE[name]())
    assert NOT_RECORDED in json.dumps(data["events"])
    assert NOT_RECORDED in data["story"]["problems"][0]
    assert len(Trace.from_document(data)) > 10


def test_a_run_of_which_nothing_fits_keeps_its_still():
    replay = Replay(run_of(*SHAPES["log"], 3))
    replay.max_bytes = 100
    page = html.unescape(replay.fragment())
    assert "too large to play here" in page and "labkit-run" not in page


@pytest.fixture
def loop():
    loop = asyncio.new_event_loop()
    yield loop
    loop.close()


def test_the_recording_of_a_live_view_takes_at_most_a_megabyte(loop):
    view = FakeView(run_of(str, replacing(20_000), 100), loop, speed=None)
    page = view.recording().fragment()
    assert 300_000 < len(page.encode()) <= 1_000_000
    data = unpacked(page)
    assert data["left_out"]["events"]
    assert data["story"]["captions"][0]["from"] >= data["left_out"]["until"]


def test_limited_messages_add_up_to_the_whole_run_and_story(loop, monkeypatch):
    force_patches(monkeypatch)
    monkeypatch.setattr(live, "EVENT_BYTES_PER_MESSAGE", 10_000)
    cluster = run_of(*SHAPES["log"], 150, noise(1, 200))
    view = FakeView(cluster, loop, speed=None)
    have = read = 0
    captions, drawings = [], []
    while have < len(cluster.trace):
        view.answer({"type": "pull", "have": have, "read": read, "captions": len(captions)})
        message = view.sent[-1]
        assert len(json.dumps(message)) < 50_000
        have += len(message["columns"]["time"])
        update = message["story"]
        read = update["read"]
        captions[update["start"] :] = update["captions"]
        drawings += update["drawings"]

    monkeypatch.setattr(live, "EVENT_BYTES_PER_MESSAGE", 10**9)
    view.answer({"type": "pull"})
    whole = view.sent[-1]["story"]
    assert (captions, drawings) == (whole["captions"], whole["drawings"])
