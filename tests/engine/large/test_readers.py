"""Every reader of a run with patches gets what it would get from whole copies."""

import copy
import json
import pickle
import random
from pathlib import Path

import pytest

from labkit import Cluster, Fault, Trace
from labkit.checkers import Past
from labkit.engine.data.large.lazy import held_items
from labkit.engine.data.large.versions import Version
from labkit.engine.trace import trace as trace_module
from labkit.engine.trace.patch_column import with_patch_column
from labkit.engine.trace.run_hash import run_hash
from labkit.engine.trace.trace import have_same_events
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from tests.engine.large import editor
from tests.engine.large.editor import Editor, count_boxes, describe
from tests.harness.audit import in_audit
from tests.harness.patches import force_patches, record_whole

pytestmark = pytest.mark.usefixtures("slow")

SLOW_DISK_TIME = 2.05  # From then on, a change of attributes is recorded after its step.
FAULTS = [
    Fault(SLOW_DISK_TIME, "disk", "n1", lost=0.2, latency=0.01),
    Fault(3.05, "crash", "n1"),
    Fault(3.25, "restart", "n1"),
]


class LongEditor(Editor):
    LENGTH = 50


def run(build, seed):
    cluster = build(size=1, seed=seed, faults=FAULTS)
    cluster.run(4.5)
    return cluster.trace


def whole_and_patched(program, seed):
    def build(**options):
        return Cluster(program, **options)

    with pytest.MonkeyPatch.context() as monkeypatch:
        record_whole(monkeypatch)
        whole = run(build, seed)
    with pytest.MonkeyPatch.context() as monkeypatch:
        force_patches(monkeypatch, small_size=0 if program is Editor else 32)
        return whole, run(build, seed)


def version_count(trace):
    events = trace.select("state", "disk")
    return sum(type(value) is Version for event in events for _, value in held_items(event.data))


def texts_of_events(trace):
    """JSON tells 1 from True, and has the order of the keys."""
    return [json.dumps([*event[:-1], event.data]) for event in trace]


def texts_of_steps(trace):
    steps = Past.of(trace).steps("n1")
    return [
        [describe(dict(part)) for part in (step.before, step.after, step.written)]
        + [count_boxes([dict(step.after), dict(step.before), dict(steps[number // 2].after)])]
        for number, step in reversed(list(enumerate(steps)))
    ]


def assert_same_readings(whole, patched, folder, seed):
    expected = texts_of_events(whole)
    assert texts_of_events(patched) == expected
    assert patched.digest() == whole.digest()
    assert run_hash(patched) == run_hash(whole)
    assert have_same_events(patched, whole)
    assert patched.header() == whole.header()

    for seq in random.Random(seed).sample(range(len(whole)), 20):
        moment, expected_moment = patched.after(seq), whole.after(seq)
        assert json.dumps(moment.shown) == json.dumps(expected_moment.shown)
        for node, attributes in moment.state.items():
            assert describe(dict(attributes)) == describe(dict(expected_moment.state[node]))

    assert texts_of_steps(patched) == texts_of_steps(whole)
    patched.save(folder / "run.jsonl")
    opened = Trace.open(folder / "run.jsonl")
    assert texts_of_events(opened) == expected
    assert have_same_events(opened, patched)
    document = opened.document()
    document = json.loads(json.dumps(document | {"events": with_patch_column(document["events"])}))
    assert texts_of_events(Trace.from_document(document)) == expected
    assert texts_of_events(patched.part("inner")) == texts_of_events(whole.part("inner"))


@pytest.mark.parametrize(
    ("program", "seeds"),
    [
        (Editor, range(25)),
        (LongEditor, range(3)),
        in_audit(Editor, range(25, 1500)),
        in_audit(LongEditor, range(3, 100)),
    ],
)
def test_events_moments_steps_and_files_are_those_of_whole_copies(program, seeds, tmp_path):
    versions = 0
    for seed in seeds:
        whole, patched = whole_and_patched(program, seed)
        assert version_count(whole) == 0
        versions += version_count(patched)
        assert_same_readings(whole, patched, tmp_path, seed)

        # The node has described its own values, so this does not rely on any snapshot. One
        # that contains itself, which reads "...", may be copied with a further level.
        for step in Past.of(patched).steps("n1"):
            if step.notes and step.time < SLOW_DISK_TIME and "..." not in step.notes[-1]:
                held = [dict(step.after)[name] for name in ("a", "b", "inner.log")]
                assert describe(held) == step.notes[-1]

        whole.form = patched.form = "plain"
        assert texts_of_steps(patched) == texts_of_steps(whole)
    assert versions > 20 * len(seeds)


@pytest.mark.parametrize("seeds", [range(6), in_audit(range(6, 100))])
def test_the_referee_gets_the_values_of_whole_copies(seeds, sandbox, monkeypatch):
    harness = Path(__file__).parents[2] / "harness" / "patches.py"
    forcing = harness.read_text().replace("import pytest", "").replace("pytest.MonkeyPatch", "Any")
    forcing += "import builtins\nforce_patches(builtins)\n"
    cells = [("editor", Path(editor.__file__).read_text("utf-8")), ("forcing", forcing)]
    wholes = [whole_and_patched(Editor, seed)[0] for seed in seeds]
    force_patches(monkeypatch)
    for seed, whole in zip(seeds, wholes, strict=True):
        with Child(cells, ["Editor"], sandbox) as child:
            remote = run(builder(child), seed)
        assert any(
            type(value) is Version
            for event in remote.select("state")
            for _, value in held_items(event.data)
        )
        assert texts_of_events(remote) == texts_of_events(whole)
        assert run_hash(remote) == run_hash(whole)


def test_archived_events_keep_their_patches(monkeypatch, tmp_path):
    monkeypatch.setattr(trace_module, "CHUNK_EVENTS", 10)
    monkeypatch.setattr(trace_module, "_CHUNK_VALUES", 10 * trace_module.WIDTH)
    monkeypatch.setattr(trace_module, "TAIL_CHUNKS", 8)
    whole, patched = whole_and_patched(Editor, seed=1)
    assert any(chunk.values is None for chunk in patched._chunks)
    assert patched.digest() == whole.digest()
    assert [event.data for event in patched] == [event.data for event in whole]


def test_a_dict_with_versions_acts_like_any_other():
    whole, patched = whole_and_patched(Editor, seed=2)
    for event, expected in zip(patched.select("state"), whole.select("state"), strict=True):
        data = event.data
        copies = [dict(data), {**data}, data | {}, {} | data, data.copy(), dict(data.items())]
        copies += [copy.copy(data), copy.deepcopy(data), pickle.loads(pickle.dumps(dict(data)))]
        copies += [
            dict(zip(data, data.values(), strict=True)),
            {key: data.get(key) for key in data},
        ]
        assert all(json.dumps(each) == json.dumps(expected.data) for each in copies)
        assert repr(data) == repr(expected.data)
