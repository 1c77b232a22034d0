"""A replay is self-contained HTML, and its still picture agrees with its player."""

import base64
import json
import re
import zlib
from html.parser import HTMLParser

import pytest

from labkit import Cluster, Node
from labkit.view import Replay
from labkit.view.scene import moment
from tests.harness.frontend import run_with_frontend
from tests.view.election import Raft
from tests.view.runs import big_run, eventful_run


class Attributes(HTMLParser):
    """Collects the attributes of every tag."""

    def __init__(self, text: str):
        super().__init__()
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.feed(text)

    def handle_starttag(self, tag, attributes):
        self.tags.append((tag, dict(attributes)))


def unpack(page: str) -> dict:
    packed = re.search(r'id="labkit-run">([^<]+)<', page).group(1)
    return json.loads(zlib.decompress(base64.b64decode(packed)))


@pytest.mark.usefixtures("slow")
def test_the_page_holds_the_whole_run():
    document = eventful_run()
    packed = unpack(Replay(document).html())
    assert packed["events"]["kind"] == document["events"]["kind"]
    assert packed["events"]["data"] == document["events"]["data"]
    (mark,) = document["marks"]
    assert packed["marks"] == [mark | {"time": packed["events"]["time"][mark["seq"]]}]


@pytest.mark.usefixtures("slow")
def test_the_page_loads_no_external_resources():
    page = Replay(eventful_run()).html()
    for tag, attributes in Attributes(page).tags:
        for name in ("src", "href"):
            assert not attributes.get(name) or attributes[name].startswith("data:"), (
                tag,
                attributes,
            )


@pytest.mark.usefixtures("slow")
def test_ten_thousand_events_stay_below_300_kilobytes():
    document = big_run(50, 1.6)
    assert len(document["events"]["time"]) >= 10_000
    assert len(Replay(document).fragment()) < 300_000


@pytest.mark.usefixtures("slow")
def test_a_replay_opens_at_the_violation_and_describes_it():
    replay = Replay(eventful_run())
    assert replay.moment.mark["label"].startswith("two leaders at once")
    assert "Violation found at" in replay.fragment()
    assert "two leaders at once" in repr(replay)


@pytest.mark.usefixtures("slow")
def test_without_scripts_a_replay_shows_its_still():
    replay = Replay(eventful_run(), at=0.5)
    assert replay.still().html() in replay.fragment()
    assert replay.still().html() in replay.html()
    tags = Attributes(replay.fragment()).tags
    frame = next(attributes for tag, attributes in tags if tag == "iframe")
    assert frame["sandbox"] == "allow-scripts"
    assert "labkit-run" in frame["srcdoc"]


@pytest.mark.usefixtures("slow")
def test_names_and_notes_cannot_break_out_of_the_page():
    document = eventful_run() | {"title": '</script><img src=x onerror="alert(1)">'}
    for text in (Replay(document).html(), Replay(document).fragment()):
        assert "<img src=x" not in text


def test_a_cluster_can_be_replayed():
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.run(0.3)
    assert Replay(cluster).document == Replay(cluster.trace).document


def test_an_empty_trace_can_be_shown():
    header = {
        "format": "labkit-trace",
        "version": 1,
        "title": "",
        "seed": 0,
        "nodes": ["a"],
        "edges": None,
        "now": 0.0,
    }
    columns = {name: [] for name in ("time", "kind", "node", "peer", "id", "due", "data")}
    replay = Replay(header | {"events": columns})
    assert "1 node at" in repr(replay)
    assert "not started" in replay.fragment()


SCENE = """
import { readFileSync } from "node:fs";
import { scene } from "./frontend/data/scene.js";
import { Trace } from "./frontend/data/trace.js";
const document = JSON.parse(readFileSync(process.argv[2]));
const trace = new Trace(document);
trace.append(document.events, document.now);
console.log(JSON.stringify(JSON.parse(process.argv[3]).map((time) => {
  const shown = scene(trace, time);
  return {
    count: shown.count, groups: shown.groups, flying: trace.world(shown.count).flying.size,
    nodes: shown.nodes.map(({ id, up, look, attributes, term, changed }) => (
      { id, up, look, attributes, term, changed: [...changed].sort() })),
  };
})));
"""


@pytest.mark.usefixtures("nodejs")
def test_python_and_the_player_compute_the_same_scene(tmp_path):
    document = eventful_run()
    (tmp_path / "run.json").write_text(json.dumps(document))
    times = [0.0, 0.16, 0.5, 0.91, 1.2, 1.35, 1.7, 2.1, document["now"]]
    told = json.loads(run_with_frontend(SCENE, tmp_path, "run.json", json.dumps(times)))
    for time, scene in zip(times, told, strict=True):
        still = moment(document, time=time)
        assert (scene["count"], scene["groups"], scene["flying"]) == (
            still.count,
            still.groups,
            len(still.flights),
        )
        for node, drawn in zip(still.nodes, scene["nodes"], strict=True):
            assert drawn == {
                "id": node.id,
                "up": node.up,
                "look": node.look,
                "attributes": node.attributes,
                "term": node.term,
                "changed": sorted(node.changed),
            }


def test_a_marks_caption_does_not_overtake_an_earlier_event_of_its_instant() -> None:
    cluster = Cluster(Node, size=1)
    cluster.run(2 / 3)  # a time that is rounded up
    cluster.restart("n1")
    cluster.run(1.0)
    cluster.trace.mark(len(cluster.trace) - 1, "It is back.", "bookmark")
    captions = Replay(cluster).player_data()["story"]["captions"]
    kinds = [caption["kind"] for caption in captions]
    words = [caption["words"] for caption in captions]
    assert kinds.index("fault") < words.index(["{}", "It is back."])
