"""A file's patch that does not fit is refused, with its line."""

import json

import pytest

from labkit import LabkitError, Trace

HEADER = {"format": "labkit-trace", "version": 2, "title": "", "seed": 0, "nodes": ["n1"]}
VALUES = {"log": [1, [2]], "store": {"a": 1, "b": {}}, "text": "abc", "number": 3}


def opened(tmp_path, data, patches, kind="state", node="n1"):
    lines = [
        HEADER | {"edges": None, "now": 1.0},
        [0.0, "state", "n1", None, None, None, VALUES],
        [1.0, kind, node, None, None, None, data, patches],
    ]
    path = tmp_path / "run.jsonl"
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return Trace.open(path)


@pytest.mark.parametrize(
    ("name", "patch", "expected"),
    [
        ("log", {"splice": [[0, 1, []], [2, 0, [4]]], "edit": [[1, {"value": 5}]]}, [5, 4]),
        (
            "store",
            {"remove": ["a"], "set": [["c", 2]], "before": [["b", ["c"]]]},
            {"c": 2, "b": {}},
        ),
        ("text", {"splice": [[1, 1, "😀"]]}, "a😀c"),
    ],
)
def test_a_patch_changes_the_previous_value(name, patch, expected, tmp_path):
    trace = opened(tmp_path, {name: None}, {name: [1, patch]})
    assert json.dumps(trace[1].data) == json.dumps({name: expected})
    assert trace[0].data == VALUES


@pytest.mark.parametrize(
    ("name", "patch"),
    [
        ("log", {"splice": [[3, 0, [1]]]}),
        ("log", {"splice": [[-1, 1, []]]}),
        ("log", {"splice": [[1, -1, []]]}),
        ("log", {"splice": [[1, 1, []], [0, 1, []]]}),
        ("log", {"splice": [[0, 0, "ab"]]}),
        ("log", {"splice": [[0, 0]]}),
        ("log", {"edit": [[2, {}]]}),
        ("log", {"edit": [["0", {}]]}),
        ("log", {"edit": [[0, {"splice": [[0, 0, []]]}]]}),
        ("log", {"edit": [[1, {"value": 1, "remove": ["a"]}]]}),
        ("log", {"set": [["a", 1]]}),
        ("log", {"append": [1]}),
        ("log", {"value": []}),
        ("log", [1]),
        ("store", {"remove": ["c"]}),
        ("store", {"remove": [[]]}),
        ("store", {"set": [[1, 1]]}),
        ("store", {"edit": [["b", {"set": [[None, 1]]}]]}),
        ("store", {"edit": [["c", {}]]}),
        ("store", {"before": [["c", ["a"]]]}),
        ("store", {"before": [["a", ["a"]]]}),
        ("store", {"last": ["c"]}),
        ("log", {"last": [0]}),
        ("store", {"splice": [[0, 0, []]]}),
        ("text", {"splice": [[0, 4, ""]]}),
        ("text", {"splice": [[0, 0, ["a"]]]}),
        ("text", {"remove": ["a"]}),
        ("number", {}),
        ("unknown", {}),
    ],
)
def test_a_patch_that_does_not_fit_is_refused(name, patch, tmp_path):
    with pytest.raises(LabkitError, match=r"run\.jsonl, line 3: .*patch.* damaged"):
        opened(tmp_path, {name: None}, {name: [1, patch]})


@pytest.mark.parametrize(
    ("data", "patches", "options"),
    [
        ({"log": None}, {"log": [2, {}]}, {}),  # The line of the first patch is missing.
        ({"log": []}, {"log": [1, {}]}, {}),
        ({}, {"log": [1, {}]}, {}),
        (None, {"log": [1, {}]}, {}),
        ({"log": None}, ["log"], {}),
        ({"log": None}, {"log": [1, {}]}, {"kind": "disk"}),
        ({"log": None}, {"log": [1, {}]}, {"kind": "note"}),
        ({"log": None}, {"log": [1, {}]}, {"node": "n2"}),
    ],
)
def test_a_patch_in_the_wrong_place_is_refused(data, patches, options, tmp_path):
    with pytest.raises(LabkitError, match=r"run\.jsonl, line 3: .*patch"):
        opened(tmp_path, data, patches, **options)
