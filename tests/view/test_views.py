"""Views are asked for by name; the same names work for a live view, a replay and a saved trace."""

import asyncio
from pathlib import Path

import pytest

from labkit import Cluster
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.view import Replay, assets, views
from tests.view.election import Raft
from tests.view.runs import eventful_run
from tests.view.test_live import FakeView, in_a_loop
from tests.view.test_replay import unpack


def test_every_module_of_a_view_is_in_the_menu():
    files = {
        path.stem for path in (Path(assets.__file__).parent / "frontend" / "views").glob("*.js")
    }
    assert set(views.names()) == files
    assert set(views.DEFAULT_VIEWS) <= files


def test_an_unknown_view_name_gets_a_suggestion_and_the_list_of_views():
    with pytest.raises(
        LabkitError,
        match=r"there is no view 'clutser'. Did you mean 'cluster'\? "
        r"The views are cluster, history, ",
    ):
        Cluster(Raft, size=3).view("clutser")
    with pytest.raises(LabkitError, match="'table' is requested twice"):
        Replay(eventful_run(), views=["table", "cluster", "table"])


@pytest.mark.usefixtures("slow")
def test_a_replay_carries_its_views_in_order():
    assert unpack(Replay(eventful_run(), views=["spacetime", "table"]).html())["views"] == [
        "spacetime",
        "table",
    ]
    assert unpack(Replay(eventful_run()).html())["views"] == list(views.DEFAULT_VIEWS)


@pytest.mark.usefixtures("slow")
def test_a_trace_saved_as_a_page_plays_the_views_asked_for(tmp_path):
    trace = Trace.from_document(eventful_run())
    trace.save(tmp_path / "run.html", views=["spacetime"])
    assert unpack((tmp_path / "run.html").read_text(encoding="utf-8"))["views"] == ["spacetime"]
    with pytest.raises(LabkitError, match="only a page or a picture has views"):
        trace.save(tmp_path / "run.jsonl", views=["spacetime"])


def test_more_views_make_the_frame_taller():
    usual = Replay(eventful_run())
    assert usual._height() < Replay(eventful_run(), views=[*usual.views, "history"])._height()


@pytest.mark.usefixtures("slow")
def test_the_views_argument_overrides_those_named_in_the_document():
    document = eventful_run() | {"views": ["cluster", "history"]}
    assert unpack(Replay(document).html())["views"] == ["cluster", "history"]
    assert Replay(document, views=["history"]).views == ["history"]


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_the_recording_of_a_live_view_shows_what_the_reader_chose():
    cluster = Cluster(Raft, size=3, seed=1)
    view = FakeView(cluster, asyncio.get_running_loop(), speed=0.25, views=["history"])
    assert view.recording().views == ["history"]
    view.views = ["history", "cluster"]  # as the page sets it
    cluster.run(0.2)
    assert view.recording(0.1).views == ["history", "cluster"]
    view.close()
