"""The captions of each protocol are true, with and without faults. Those of mutants are checked where these run."""

import pytest

from labkit.view.director import say
from tests.view.claims import CAPTIONS, REPORTS, false_claims, tell
from tests.view.story_runs import EVERY, SHARED, run

WITH_FAULTS = [name for name in EVERY if name not in SHARED]


@pytest.mark.parametrize("name", EVERY)
def test_a_story_agrees_with_its_trace(name):
    trace = run(name, 1).trace
    beats = tell(trace)
    assert not false_claims(trace, beats)
    assert len([beat for beat in beats if beat["kind"] == "step"]) >= 2, "a protocol at work gives something to tell"


@pytest.mark.parametrize("seed", [2, 7])
@pytest.mark.parametrize("name", WITH_FAULTS)
def test_it_agrees_with_its_trace_under_a_nemesis(name, seed):
    trace = run(name, seed, faulty=True).trace
    assert not false_claims(trace, tell(trace))


@pytest.mark.parametrize("name", EVERY)
def test_every_sentence_is_checked_or_only_repeats_what_was_sent(name):
    said = {beat["words"][0] for beat in tell(run(name, 1).trace)}
    assert said <= {*CAPTIONS, *REPORTS}, "add what it claims to tests/view/claims.py"


@pytest.mark.parametrize("name", ["raft log", "heartbeats", "gossip"])
def test_silence_is_silence_and_nothing_new_is_nothing_new(name):
    trace = run(name, 3).trace
    beats = tell(trace)
    for beat in beats:
        inside = [event.kind for event in trace if beat["from"] < event.time < beat["to"]]
        if beat["words"][0].startswith("Nothing new"):
            assert "state" not in inside, say(beat["words"])
        if beat["words"][0] == "{} of silence.":
            assert "deliver" not in inside, say(beat["words"])
    assert any(beat["kind"] in ("quiet", "same") for beat in beats)
