"""The kernel's side of a challenge's view. A `Browser` stands in for the player."""

import json
from dataclasses import replace
from unittest.mock import Mock

import comm
import pytest

from labkit.authoring import Loss
from labkit.catalog import CourseError
from labkit.course import challenge, overview, reset_progress
from labkit.course.notebook import progress
from labkit.course.notebook.challenge_game import MOVES_BEFORE_EXPLANATION, Game
from labkit.errors import LabkitError
from labkit.view import assets
from tests.harness.challenge_page import ViewWithoutKernel
from tests.harness.challenges import (
    COUNTING,
    ONE_CHANCE,
    counts,
    drop_one,
    find_challenge,
    record_win,
    with_goal,
)


class Browser:
    """Sends the player's requests, and keeps the latest reply of each type."""

    def __init__(self, shown=COUNTING):
        self.game = Game(shown)
        self.view = ViewWithoutKernel(self.game)
        self.latest = {"replaced": {"run": 0}}
        self.send("hello")

    @property
    def cluster(self):
        return self.game.attempt.cluster

    @property
    def offer(self):
        return self.latest["offer"]["offer"]

    @property
    def stop(self):
        return self.latest["events"]["story"]["outcome"]

    def send(self, kind, **fields):
        request = {"type": kind, "run": self.latest["replaced"]["run"], "time": 0.0} | fields
        for reply in json.loads(json.dumps(self.view.ask(request))):
            self.latest[reply["type"]] = reply

    def run_to(self, time):
        """Ask again and again, because one request has a budget of real time."""
        previous = None
        while self.cluster.now != previous:
            previous = self.cluster.now
            self.send("advance", to=time)

    def move(self, verb, *args, at=None, count=None):
        at = self.cluster.now if at is None else at
        count = self.cluster.trace.count(at) if count is None else count
        self.send("move", verb=verb, args=list(args), options={}, time=at, count=count)

    def drop_a_ping(self):
        self.move("drop", self.game.attempt.in_flight()[0].id)


def reached_goals():
    return [record.key for record in progress.load_all(progress.ReachedGoal)]


def test_a_move_acts_at_the_moment_on_screen_and_replaces_the_later_ones():
    browser = Browser()
    browser.run_to(3.0)
    browser.move("crash", "n3")
    old_trace = browser.cluster.trace
    browser.move("press", "Ping n2", at=1.2)

    assert [(move.time, move.verb) for move in browser.game.attempt.moves] == [(1.2, "press")]
    shared = browser.latest["replaced"]["shared"]
    assert shared == old_trace.count(1.2)
    assert browser.cluster.trace.columns(0, shared) == old_trace.columns(0, shared)


@pytest.mark.parametrize(("node", "misses_the_ping"), [("n2", False), ("n3", True)])
def test_a_move_within_an_instant_respects_which_steps_are_shown(node, misses_the_ping):
    browser = Browser()
    browser.run_to(2.0)
    to_n3 = next(browser.cluster.trace.select("deliver", node="n3"))
    browser.move("crash", node, at=1.5, count=to_n3.seq)
    browser.run_to(2.0)
    has_missed_the_ping = not any(browser.cluster.trace.select("deliver", node=node))
    assert has_missed_the_ping == misses_the_ping


@pytest.mark.parametrize(
    ("kept", "runs_ahead"),
    [(None, True), ("controls", False), ("actions", False), ("parameters", False)],
)
def test_only_a_run_that_cannot_be_changed_is_computed_to_its_end_at_once(kept, runs_ahead):
    size, step = COUNTING.parameters
    restarting_parameters = (size, replace(step, apply=None))
    changes = {"controls": (), "actions": (), "parameters": restarting_parameters}
    changes.pop(kept, None)
    browser = Browser(replace(COUNTING, **changes))
    browser.run_to(2.0)
    assert browser.game.attempt.is_decided == runs_ahead


def test_stepping_back_over_a_move_takes_it_back():
    browser = Browser()
    count = len(browser.cluster.trace)
    browser.move("crash", "n2")
    browser.move("crash", "n3", count=count)
    assert browser.cluster.up("n2") and not browser.cluster.up("n3")


def test_a_challenge_counts_as_tried_from_the_first_move():
    browser = Browser()
    browser.run_to(1.0)
    assert not progress.load_all(progress.TriedChallenge)
    browser.move("crash", "n2")
    assert progress.load(progress.TriedChallenge, browser.game.challenge.name)
    assert reached_goals() == []


def test_a_goal_is_recorded_only_when_the_picture_reaches_it():
    browser = Browser()
    browser.drop_a_ping()
    browser.run_to(2.0)
    assert (browser.stop["from"], browser.stop["phrases"]) == (1.5, [["{}", "n3 is ahead."]])
    assert reached_goals() == []
    browser.send("arrived")
    assert reached_goals() == ["Let n3 count more than n2."]
    assert browser.latest["notes"]["notes"]["reached"] == [True, False]


def test_a_goal_stays_reached_if_the_learner_plays_on():
    browser = Browser()
    browser.drop_a_ping()
    browser.run_to(2.0)
    browser.send("arrived")
    browser.run_to(10.0)
    assert (browser.stop["kind"], browser.stop["heading"]) == ("over", "Goal reached earlier")


def test_what_a_program_prints_in_a_rehearsal_is_not_shown(capsys):
    goal = replace(COUNTING.goals[0], solution=lambda attempt: print("solving"))
    Browser(replace(COUNTING, goals=(goal,)))
    assert capsys.readouterr().out == ""


def test_show_me_does_not_count_even_if_the_learner_joins_in():
    browser = Browser()
    browser.send("solution")
    assert browser.latest["replaced"]["remarks"][0]["text"] == "One ping is enough."
    browser.run_to(1.2)
    browser.move("crash", "n1")
    browser.run_to(2.0)
    browser.send("arrived")
    assert (browser.stop["kind"], reached_goals()) == ("reached", [])


def test_a_parameter_is_applied_at_the_cursor_and_follows_it_back():
    browser = Browser()
    browser.run_to(3.0)
    browser.move("set", "step", 2, at=2.0)
    browser.run_to(3.0)
    assert counts(browser.cluster) == [11, 11]
    chapters = [caption.get("chapter") for caption in browser.latest["events"]["story"]["captions"]]
    assert ["{}", "Step: 10."] in chapters

    choices = {reading.time: reading.choices for reading in browser.game.readings}
    assert (choices[1.5], choices[2.0]) == ([0, 0], [0, 2])


def test_a_parameter_that_restarts_the_cluster_says_so_and_survives_starting_again():
    browser = Browser()
    browser.run_to(3.0)
    browser.move("set", "size", 2)
    restarted = browser.latest["replaced"]
    assert (restarted["shared"], len(restarted["header"]["nodes"])) == (0, 5)
    assert restarted["notes"]["notice"] == "Nodes: 5. The cluster starts again."
    browser.send("solution")
    browser.send("again")
    assert len(browser.cluster.ids) == 5


@pytest.mark.usefixtures("slow")
def test_after_a_loss_only_rewinding_allows_another_move():
    browser = Browser(ONE_CHANCE)
    browser.run_to(100.0)
    assert browser.latest["events"]["turns"] == [2.0]
    assert (browser.stop["from"], browser.stop["phrases"]) == (2.5, [["{}", "n2 has kept up."]])
    browser.move("restart", "n2")
    assert "Rewind" in browser.latest["refused"]["error"]

    browser.send("rewind")
    browser.drop_a_ping()
    browser.run_to(3.0)
    assert browser.stop["kind"] == "reached"


def test_forbidden_moves_are_not_offered():
    offer = Browser(with_goal(forbids=("crash", "drop", "Ping n2"))).offer
    assert (offer["controls"], offer["actions"]) == (["restart", "partition"], [])


def test_a_budget_is_spent_from_the_moment_of_the_move_and_going_back_returns_it():
    browser = Browser(with_goal(budget={"restart": 1}))

    def changes_of_spent():
        spent_since = {}
        for reading in browser.game.readings:
            spent_since.setdefault(tuple(reading.spent), reading.time)
        return spent_since

    browser.run_to(3.0)
    browser.move("restart", "n1", at=2.2)
    assert changes_of_spent() == {(): 1.1, ("restart",): 2.2}
    browser.move("restart", "n3")
    assert "no further restart" in browser.latest["refused"]["error"]
    browser.move("restart", "n3", at=1.8)
    assert changes_of_spent() == {(): 1.1, ("restart",): 1.8}


def test_a_spared_node_cannot_be_crashed():
    challenge = with_goal(spares=("n1",))
    assert Browser(challenge).offer["spared"] == ["n1"]
    with pytest.raises(LabkitError, match="this goal spares n1"):
        Game(challenge).attempt.crash("n1")


def test_the_picture_starts_by_itself_only_if_it_pauses_before_the_first_move_is_due():
    pauses_too_late = with_goal(turn=ONE_CHANCE.goals[0].turn, solution=drop_one)
    assert Browser(ONE_CHANCE).offer["starts_by_itself"]
    assert not Browser(pauses_too_late).offer["starts_by_itself"]
    assert not Browser(COUNTING).offer["starts_by_itself"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("is_bad_luck", [True, False])
def test_every_way_of_trying_again_after_bad_luck_gets_other_random_numbers(is_bad_luck):
    browser = Browser(with_goal(why_lost=lambda _: Loss("No.", is_bad_luck=is_bad_luck)))
    lucks = []
    for try_again in (
        lambda: browser.send("rewind"),
        lambda: browser.send("again"),
        lambda: browser.move("crash", "n3", at=2.0),
        lambda: browser.move("set", "size", 1),
    ):
        browser.run_to(100.0)
        browser.send("arrived")
        try_again()
        lucks.append(browser.game.attempt.luck)
    assert lucks == ([1, 2, 3, 4] if is_bad_luck else [0, 0, 0, 0])


def test_the_status_and_the_buttons_are_sent_with_their_times():
    browser = Browser()
    browser.run_to(2.0)
    browser.move("crash", "n1")
    browser.send("pull")
    readings = browser.latest["events"]["readings"]
    assert [{key: row[key] for key in ("time", "status", "enabled")} for row in readings] == [
        {"time": 1.1, "status": "0 in all, in steps of 1", "enabled": [True]},
        {"time": 1.5, "status": "2 in all, in steps of 1", "enabled": [True]},
        {"time": 2.0, "status": "2 in all, in steps of 1", "enabled": [False]},
    ]


@pytest.mark.usefixtures("slow")
def test_an_impossible_goal_is_explained_after_three_attempts_in_which_something_was_tried():
    browser = Browser()
    browser.send("goal", index=1)
    assert [parameter["name"] for parameter in browser.offer["parameters"]] == ["step"]
    for _ in range(3):
        browser.send("again")
    for _ in range(3):
        browser.move("crash", "n2")
        assert "Counts only grow" not in json.dumps(browser.latest)
        browser.send("again")
    assert browser.latest["replaced"]["notes"]["explanation"] == "Counts only grow."


def test_show_me_never_reports_an_instant_without_its_moves():
    game = Game(COUNTING)
    game.choose_goal(1)
    game.show_solution()
    while game.step(100.0):
        assert all(move.time > game.attempt.cluster.now for move in game.script)


@pytest.mark.usefixtures("slow")
def test_losing_with_the_default_settings_counts_as_an_attempt():
    browser = Browser()
    browser.send("goal", index=1)
    browser.run_to(100.0)
    browser.send("arrived")
    browser.send("again")
    for _ in range(2):
        assert not browser.game.explanation
        browser.move("crash", "n2")
        browser.send("again")
    assert browser.game.explanation == "Counts only grow."


def test_an_impossible_goal_is_explained_after_many_moves():
    browser = Browser()
    browser.send("goal", index=1)
    for _ in range(MOVES_BEFORE_EXPLANATION):
        assert not browser.game.explanation
        browser.move("press", "Ping n2")
    assert browser.latest["replaced"]["notes"]["explanation"] == "Counts only grow."


@pytest.mark.usefixtures("slow")
def test_the_closest_attempt_ends_with_the_explanation():
    browser = Browser()
    browser.send("goal", index=1)
    browser.send("solution")
    browser.run_to(100.0)
    browser.send("arrived")
    assert browser.latest["notes"]["notes"]["explanation"] == "Counts only grow."


def test_a_failing_solution_is_reported_and_leaves_the_attempt_as_it_was():
    goal = replace(COUNTING.goals[0], solution=lambda attempt: 1 / 0)
    browser = Browser(replace(COUNTING, goals=(goal,)))
    browser.move("crash", "n2")
    browser.send("solution")
    assert "`solution` raised ZeroDivisionError" in browser.latest["refused"]["error"]
    assert not browser.cluster.up("n2")


def test_a_request_about_a_replaced_run_is_ignored():
    browser = Browser()
    browser.send("advance", to=3.0, run=0)
    assert browser.cluster.now == 1.1


@pytest.mark.usefixtures("slow")
def test_the_start_page_shows_a_goal_that_was_won():
    assert "★ any goal" not in overview().text
    record_win("stop the rumour", "any goal")
    assert "★ any goal" in overview().text
    reset_progress(1)
    assert reached_goals() == []


@pytest.mark.usefixtures("slow")
def test_outside_a_notebook_a_challenge_prints_its_goals(capsys):
    challenge("stop the rumour")
    assert capsys.readouterr().out.startswith("Challenge: ")
    with pytest.raises(CourseError, match=r"no challenge 'stop'\. Its challenges are: "):
        challenge("stop")


def test_a_challenge_that_is_opened_again_offers_a_goal_that_is_not_won():
    record_win(COUNTING.name, COUNTING.goals[0].text)
    game = Game(COUNTING)
    game.skip_reached_goals()
    assert game.attempt.goal_index == 1


def reading_at_the_stop(game):
    """Run at a constant speed in long strides, and return what the player shows when it pauses."""
    while game.step(limit=100.0):
        pass
    stop = game.next_stop()
    return [reading for reading in game.readings if reading.time <= stop.time][-1]


def test_the_status_is_that_of_the_moment_at_which_the_goal_is_reached():
    game = Game(replace(COUNTING, speed=1.0))
    game.attempt.drop(game.attempt.in_flight()[0])
    assert reading_at_the_stop(game).status.startswith("1 in all")


def test_the_status_includes_the_last_event_of_a_run_that_falls_idle():
    game = Game(replace(COUNTING, speed=1.0))
    game.attempt.crash("n1")
    assert reading_at_the_stop(game).status.startswith("2 in all")


@pytest.mark.usefixtures("slow")
def test_each_press_of_a_button_is_captioned_before_its_effect():
    browser = Browser(find_challenge("a stream of bytes"))
    for time in (1.0, 2.0):
        browser.move("press", "Order tea")
        browser.run_to(time)
    captions = browser.latest["events"]["story"]["captions"]
    chapters = [caption["chapter"][-1] for caption in captions if "chapter" in caption]
    assert [text for text in chapters if "tea" in text] == [
        "Order tea",
        "The guest writes “tea”.",
    ] * 2


def test_a_page_needs_only_the_first_message_to_show_a_challenge(monkeypatch) -> None:
    create_comm = Mock(wraps=comm.create_comm)
    monkeypatch.setattr(comm, "create_comm", create_comm)
    view = ViewWithoutKernel(Game(COUNTING))
    states = [call.kwargs["data"]["state"] for call in create_comm.call_args_list]
    (state,) = (state for state in states if "header" in state)
    assert state["_dom_classes"] == ("labkit-widget", f"labkit-{view.widget_id}")
    assert state["header"]["is_challenge"] and assets.challenge_style() in state["_css"]
