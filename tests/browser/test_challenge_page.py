"""A challenge's player, with this process as its kernel."""

from dataclasses import replace

import pytest
from playwright.sync_api import Page, expect

from labkit.authoring import Action
from labkit.course.notebook.challenge_game import Game
from labkit.view.director import Focus, Records
from tests.harness.challenge_page import ChallengePage, show_without_jupyter
from tests.harness.challenges import COUNTING, Ping


def test_a_move_after_rewinding_acts_at_the_moment_on_screen(page: Page):
    game = Game(replace(COUNTING, speed=10))
    view = show_without_jupyter(page, game)
    view.play()
    view.expect_stop("Your move")
    expect(view.box.locator(".lk-status")).to_contain_text("10 in all")

    view.box.locator(".lk-timeline").press("Home")
    expect(view.box.locator(".lk-status")).to_contain_text("0 in all")
    view.on_message("Ping: n1 → n2", "Drop")
    assert [move.time for move in game.attempt.moves] == [1.1]
    view.play()
    view.expect_stop("Goal reached")
    expect(view.box.locator(".lk-clock")).to_have_text("1.500 s")


def test_show_me_waits_at_a_remark_before_it_makes_the_move(page: Page):
    game = Game(COUNTING)
    view = show_without_jupyter(page, game)
    view.box.locator(".lk-pace").select_option("film 4")
    view.box.get_by_label("Click to advance").check()
    view.press("Show me")
    expect(view.box.locator(".lk-remark")).to_have_text("One ping is enough.")
    expect(view.box.locator(".lk-flying button")).to_have_count(2)

    view.box.get_by_label("Click to advance").uncheck()
    view.play()
    view.expect_stop("Shown to you")
    expect(view.box.locator(".lk-remark")).to_have_count(0)
    assert not game.was_reached


def test_the_nodes_stay_where_they_are_while_records_fill_their_capacity(page: Page):
    def draw(node, state):
        pings = ["a long record"] * (1 + state.get("count", 0))
        return [Records(pings, title="pings", stacked=True, capacity=6)]

    view = show_without_jupyter(page, Game(replace(COUNTING, focus=Focus(draw=draw), speed=10)))
    ring = view.node("n2").locator(".lk-ring")
    place = ring.bounding_box()
    view.play()
    view.expect_stop("Your move")
    view.on_node("n1", "Crash")
    assert ring.bounding_box() == pytest.approx(place, abs=3)


def places_of_nodes(view: ChallengePage) -> list[str | None]:
    return [node.get_attribute("transform") for node in view.box.locator(".lk-node").all()]


def test_the_nodes_stay_where_they_are_when_a_client_first_acts(page: Page):
    ping = Action("Ann pings", lambda cluster: cluster.client("Ann").invoke("n2", Ping()))
    view = show_without_jupyter(page, Game(replace(COUNTING, actions=(ping,))))
    places = places_of_nodes(view)
    view.press("Ann pings")
    expect(view.box.locator(".lk-client")).to_have_count(1)
    assert places_of_nodes(view) == places


def test_the_nodes_stay_where_they_are_when_an_element_first_appears(page: Page):
    def draw(node, state):
        if not state.get("count"):
            return []
        return [Records(["a ping"] * 3, title="received", stacked=True)]

    view = show_without_jupyter(page, Game(replace(COUNTING, focus=Focus(draw=draw), speed=10)))
    places = places_of_nodes(view)
    view.play()
    view.expect_stop("Your move")
    view.on_node("n1", "Crash")
    assert places_of_nodes(view) == places


def test_a_solution_that_fails_does_not_keep_the_challenge_from_opening(page: Page):
    goal = replace(COUNTING.goals[0], solution=lambda attempt: 1 / 0)
    view = show_without_jupyter(page, Game(replace(COUNTING, goals=(goal,))))
    expect(view.node("n1")).to_be_visible()


def test_a_line_drawn_between_the_nodes_splits_them(page: Page):
    game = Game(COUNTING)
    view = show_without_jupyter(page, game)
    picture = view.box.locator(".lk-picture").bounding_box()
    top_node = view.node("n1").locator(".lk-ring").bounding_box()
    below_top_node = top_node["y"] + top_node["height"] + 20
    page.mouse.move(picture["x"] + 5, below_top_node)
    page.mouse.down()
    page.mouse.move(picture["x"] + picture["width"] - 5, below_top_node, steps=2)
    page.mouse.up()
    view.press("Heal")
    split, heal = game.attempt.moves
    assert (sorted(split.args), heal.verb) == ([["n1"], ["n2", "n3"]], "heal")


def test_with_reduced_motion_the_cluster_runs_on_between_captions(page: Page):
    page.emulate_media(reduced_motion="reduce")
    view = show_without_jupyter(page, Game(replace(COUNTING, focus=Focus(says={"drop": ""}))))
    view.box.locator(".lk-pace").select_option("film 4")
    view.on_message("Ping: n1 → n2", "Drop")
    view.play()
    view.expect_stop("Goal reached")


@pytest.mark.parametrize("speed", [None, 2])
def test_with_reduced_motion_the_moments_between_captions_are_shown(page: Page, speed):
    page.emulate_media(reduced_motion="reduce")
    silent = replace(COUNTING, focus=Focus(says={"drop": ""}), speed=speed, horizon=1000)
    view = show_without_jupyter(page, Game(silent))
    view.play()
    expect(view.box.locator(".lk-status")).not_to_have_text("0 in all, in steps of 1")
