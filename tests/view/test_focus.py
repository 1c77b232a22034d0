"""An animation shows the state that matters, the losses and the outcome: by default, and as its
focus says.
"""

import pytest

from labkit import Cluster, LabkitError
from labkit.view import Replay
from labkit.view.director import CaptionWarning, Focus, say, story
from labkit.view.live import LiveView
from tests.harness.units import solved
from tests.view.test_live import in_a_loop, view_of
from notebooks.support.welcome.animations import rumour

Villager = solved("welcome")["Villager"]


def village(program=Villager, seconds=1.0, loss=0.6) -> Cluster:
    """With this seed and the default loss, every message to n2 is lost."""
    cluster = Cluster(program, size=5, seed=1)
    cluster.link(loss=loss)
    cluster.run(seconds)
    return cluster


def headlines(told) -> list[str]:
    return [
        say(caption["words"])
        for caption in told["captions"]
        if caption["kind"] not in ("quiet", "same")
    ]


def test_default_captions_name_changes_and_losses():
    assert headlines(story(village().trace))[:3] == [
        "n1's “heard” is now True.",
        "The network loses the messages from n1 to n2, n4 and n5.",
        "n3's “heard” is now True.",
    ]


def test_the_default_outcome_gives_the_final_values_and_the_losses():
    assert list(map(say, story(village().trace)["outcome"]["phrases"])) == [
        "In the end, “heard” is True at n1, n3, n4 and n5.",
        "It is False at n2.",
        "The network dropped 9 messages.",
    ]


def test_a_focus_captions_only_its_period_and_each_sentence_once():
    trace = village().trace
    heard = [event.time for event in trace.select("state") if event.data["heard"]]
    says = {"heard": "{node} hears it from {sender}.", "drop": "A message is lost."}
    told = story(trace, Focus(says=says, start=0.1001, end=heard[2]))
    assert told["captions"][0]["from"] == 0.1001 and told["captions"][-1]["to"] == trace.now
    assert headlines(told) == ["A message is lost.", "n3 hears it from n1.", "n4 hears it from n3."]


def test_nodes_have_the_same_colour_exactly_if_their_watched_texts_are_equal():
    told = story(village().trace, Focus(watch=lambda node, state: str(state["heard"])))
    colours = {node: rows[-1][2] for node, rows in told["watched"].items()}
    assert colours["n1"] == colours["n3"] == colours["n4"] == colours["n5"] != colours["n2"]


def test_a_node_does_not_keep_an_authors_colour_for_a_text_without_one():
    def watch(node, state):
        if node != "n3":
            return None
        return "knows" if state["heard"] else ("waits", "amber")

    told = story(village().trace, Focus(watch=watch))
    assert [colour for _, _, colour, _ in told["watched"]["n3"]] == ["amber", "tint1"]


def test_an_error_in_a_focus_is_reported_once_and_the_animation_goes_on():
    with pytest.warns(CaptionWarning, match="no colour 'teal'"):
        told = story(village().trace, Focus(watch=lambda node, state: ("text", "teal")))
    assert len(told["problems"]) == 1 and headlines(told)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"watch": ["heard"]}, "it must be the name of one public attribute"),
        ({"start": 2.0}, "start=2 is outside the run"),
        ({"start": 0.5, "end": 0.2}, "end=0.2 is before start=0.5"),
        ({"layout": "tiny"}, "there is no layout 'tiny'"),
    ],
)
def test_an_invalid_focus_option_is_refused(options, error):
    with pytest.raises(LabkitError, match=error):
        Replay(village(), **options)


def test_the_outcome_of_the_first_animation_follows_the_run():
    assert "n2 never hears the rumour." in rumour(village()).fragment()
    assert (
        "Everyone has heard the rumour. Messages lost: 0 of 20."
        in rumour(village(loss=0.0)).fragment()
    )
    assert "n2, n3, n4 and n5 do not know the rumour." in rumour(village(loss=1.0)).fragment()


def outcome_sent_to_player(view: LiveView):
    view.answer({"type": "pull"})
    return view.sent[-1]["story"]["outcome"]


@in_a_loop
async def test_a_live_run_has_an_outcome_only_while_nothing_more_can_happen():
    cluster = village(seconds=0.105)
    view = view_of(cluster)
    assert outcome_sent_to_player(view) is None
    cluster.run(1.0)
    assert outcome_sent_to_player(view)["from"] < 0.2
    cluster.crash("n1")
    cluster.restart("n1")
    assert outcome_sent_to_player(view) is None


@in_a_loop
async def test_the_recording_of_a_run_that_can_go_on_has_the_outcome_of_a_replay():
    cluster = village()
    cluster.crash("n1")
    cluster.restart("n1")
    view = view_of(cluster)
    assert "In the end, “heard” is" in view.recording().still().alt
    assert view.recording().still().alt == Replay(cluster).still().alt
    assert outcome_sent_to_player(view) is None
