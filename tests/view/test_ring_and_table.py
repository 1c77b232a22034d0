"""Peers on a ring beside a table: when they stand there, and how a partition divides them."""

import json
from itertools import combinations

import pytest

from labkit import Cluster
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Put
from labkit.protocols.two_phase_commit import Coordinator, Participant, Transact
from labkit.view import Replay
from labkit.view.director import Director, Focus, story
from labkit.view.layout import Inventory, make_plan
from labkit.view.layout.circle import offset_from_line
from labkit.view.layout.plan import ISLAND_MARGIN
from labkit.view.pictures.fitted_layout import FittedLayout
from tests.harness.frontend import run_with_frontend
from tests.harness.plans import HEIGHT, plan_problems

ROOM = (900, HEIGHT)  # beside JupyterLab's file browser


def raft(size: int) -> Cluster:
    cluster = Cluster(RaftLog, size=size, seed=1)
    cluster.run(0.4)
    write(cluster, 1)
    return cluster


def write(cluster: Cluster, value: object) -> None:
    leader = next(id for id, node in cluster.nodes.items() if node.role == "leader")
    cluster.client("you-1").call(leader, Put("x", value))


@pytest.mark.parametrize(
    ("size", "focus", "width", "has_ring"),
    [
        (4, {}, 900, True),
        (9, {}, 900, True),
        (3, {}, 900, False),
        (10, {}, 900, False),
        (5, {}, 360, False),
        (5, {"watch": "term"}, 900, True),
        (5, {"watch": lambda node, state: None}, 900, False),
        (5, {"groups": {"Tokyo": ["n1", "n2"]}}, 900, False),
    ],
)
def test_only_a_handful_of_peers_that_nobody_has_composed_get_a_ring(size, focus, width, has_ring):
    plan = story(raft(size).trace, Focus(**focus))["plan"]
    assert bool(FittedLayout(plan, (width, HEIGHT)).discs) == has_ring


@pytest.mark.parametrize("size", [5, 9])
@pytest.mark.usefixtures("slow")
def test_nobody_moves_in_a_live_view_when_the_nodes_talk_and_their_logs_grow(size):
    cluster = Cluster(RaftLog, size=size, seed=1)
    inventory = Inventory(is_live=True)
    inventory.reserve_requests(cluster.ids, ["Put (x, 1)", "Get x"])
    director = Director(cluster.trace, inventory=inventory)

    def places():
        director.since()
        layout = FittedLayout(make_plan(inventory, groups={}), ROOM)
        assert layout.discs
        assert layout.placements["you"].shape["rooms"]
        return [
            placement.centre for placement in [*layout.placements.values(), *layout.discs.values()]
        ]

    cluster.run(0.001)
    at_boot = places()
    cluster.run(0.4)
    for length in range(12):
        write(cluster, "long" * length)
    assert places() == at_boot


def test_three_live_nodes_keep_the_link_that_they_have_not_used():
    update = Director(raft(3).trace, inventory=Inventory(is_live=True)).since()
    assert len(update["plan"]["links"]) == 3


@pytest.mark.parametrize("size", range(4, 10))
def test_a_cut_passes_between_any_two_sides_and_their_rows_stand_together(size):
    cluster = raft(size)
    subsets = [side for count in (1, 2, 3) for side in combinations(cluster.ids[:5], count)]
    partitions = [[side, sorted(set(cluster.ids) - set(side))] for side in subsets]
    for sides in partitions:
        cluster.partition(*sides)
    plan = story(cluster.trace)["plan"]
    assert not plan_problems(plan, partitions[0])

    for sides in partitions:
        layout = FittedLayout(plan, ROOM, sides)
        cut = [layout.place_at(end) for end in layout.split["cut"]]
        offsets = {id: offset_from_line(disc.centre, *cut) for id, disc in layout.discs.items()}
        assert {id for id in offsets if offsets[id] > 0} in map(set, sides)
        assert min(map(abs, offsets.values())) > layout.ring["radius"] + ISLAND_MARGIN

        rows = sorted(cluster.ids, key=lambda id: layout.placements[id].centre[1])
        assert any(set(rows[: len(side)]) == set(side) for side in sides)
        assert [id for id in rows if layout.placements[id].has_heads] == rows[:1]


@pytest.mark.parametrize(
    ("sides", "has_cut"),
    [
        ([["n1", "n3"]], True),
        ([["n1"], ["n2"], ["n3", "n4", "n5"]], False),
        ([["n1", "n2", "n3"], ["n3", "n4", "n5"]], False),
    ],
)
def test_a_still_has_a_cut_for_two_separate_sides_and_otherwise_letters(sides, has_cut):
    cluster = raft(5)
    cluster.partition(*sides)
    cluster.run(0.1)
    picture = Replay(cluster).opening().svg
    assert ("#scissors" in picture) == has_cut
    assert (">B<" in picture) != has_cut


def test_a_participant_is_uncertain_from_its_vote_until_the_decision():
    cluster = Cluster(nodes={"n1": Coordinator, "n2": Participant}, seed=1)
    cluster.client("ann").call("n1", Transact("x", "1"))
    cluster.run(0.1)
    assert [text for _, text, *_ in story(cluster.trace)["watched"]["n2"]] == ["uncertain", ""]


ROUTES = """
import { FittedLayout } from "./frontend/picture/fitted_layout.js";
const [plan, [width, height], sides, pairs] = INPUT;
const layout = new FittedLayout(plan.floors, { width, height }, sides);
const places = pairs.map(([a, b]) => layout.route(a, b).at(0.7));
console.log(JSON.stringify(places.flatMap(({ x, y }) => [x, y])));
"""


@pytest.mark.usefixtures("subprocesses")
def test_the_player_and_the_stills_route_the_links_of_a_parted_ring_alike(tmp_path):
    cluster = raft(5)
    sides = [["n4", "n2"], ["n1", "n3", "n5"]]
    cluster.partition(*sides)
    plan = story(cluster.trace)["plan"]
    pairs = list(combinations(["you", *cluster.ids], 2))
    script = ROUTES.replace("INPUT", json.dumps([plan, ROOM, sides, pairs]))

    layout = FittedLayout(plan, ROOM, sides)
    expected = [number for pair in pairs for number in layout.route(*pair).at(0.7)]
    assert json.loads(run_with_frontend(script, tmp_path)) == pytest.approx(expected, abs=1.5)


def test_the_buttons_leave_the_card_you_if_a_nodes_tables_share_its_column():
    cluster = Cluster(nodes={"boss": Coordinator, "w1": Participant, "w2": Participant})
    cluster.run(0.1)
    inventory = Inventory(is_live=True)
    inventory.reserve_requests(["boss"], ["Transact"])
    Director(cluster.trace, Focus(show=["disk"]), inventory=inventory).since()
    placements = FittedLayout(
        make_plan(inventory, groups={}), (750, HEIGHT)
    ).placements  # too narrow for three columns
    assert placements["you"].centre[0] == placements["boss"].centre[0]
    assert not placements["you"].shape["rooms"]


@pytest.mark.parametrize("size", [5, 6])
def test_on_a_ring_of_cards_with_tables_no_link_runs_through_a_card(size):
    cluster = Cluster(RaftLog, size=size, seed=1)
    cluster.run(0)
    assert plan_problems(story(cluster.trace, Focus(ring=True))["plan"]) == []
