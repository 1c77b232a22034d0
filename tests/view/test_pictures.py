"""Stills, frames, openings and thumbnails."""

import re
from itertools import combinations
from operator import methodcaller
from xml.etree import ElementTree

import pytest

from labkit import Cluster, Message, Node, on
from labkit.view import Replay
from labkit.view.director import Item, Queue, Records, Tag, transcript
from labkit.view.layout.text import text_width
from labkit.view.pictures import Picture
from labkit.view.pictures.spacetime import MAX_EQUAL_LABELS
from labkit.view.pictures.svg import FONT_SIZE, Box
from tests.view.runs import big_run, eventful_run

KINDS = ("still", "first_frame", "opening", "thumbnail")


class Ball(Message):
    n: int


class Player(Node):
    def start(self):
        self.hits = []
        self.tokens = [0.25 if self.id == "n1" else 0.75]
        self.keys = {"a": 0.1} if self.id == "n1" else {}
        if self.id == "n1":
            self.send("n2", Ball(n=1))

    @on(Ball)
    def hit(self, msg, sender):
        self.hits.append(msg.n)
        self.send(sender, Ball(n=msg.n + 1))


def rally(seconds: float = 0.35, **options) -> Replay:
    cluster = Cluster(Player, size=2, latency=0.1)
    cluster.run(seconds)
    focus = {
        "title": "Who hits more?",
        "watch": lambda node, state: f"hits: {len(state['hits'])}",
        "draw": lambda node, state: [Records([f"hit {n}" for n in state["hits"]])],
        "messages": lambda flight: Tag(f"ball {flight.message['n']}"),
        "says": {"Ball": "{node} returns ball {n}."},
        "outcome": "n2 wins.",
    }
    return Replay(cluster, **(focus | options))


def text_boxes(element: ElementTree.Element, x: float = 0, y: float = 0):
    """Yield each text that a renderer without animations shows, with its box, ignoring any zoom."""
    if element.get("opacity") == "0":
        return
    if shift := re.match(r"translate\((\S+) (\S+?)\)", element.get("transform", "")):
        x += float(shift[1])
        y += float(shift[2])
    if element.tag.endswith("}text"):
        size = int(element.get("font-size", FONT_SIZE))
        width = text_width(element.text, size, bold="font-weight" in element.attrib)
        share = {"start": 0, None: 0.5, "end": 1}[element.get("text-anchor")]
        left = x + float(element.get("x", 0)) - share * width
        baseline = y + float(element.get("y"))
        yield element.text, Box(left, baseline - size, left + width, baseline)
    for child in element:
        yield from text_boxes(child, x, y)


def texts(picture: Picture) -> list[str]:
    return [text for text, _ in text_boxes(ElementTree.fromstring(picture.svg))]


def test_a_still_has_the_question_the_events_and_the_outcome():
    still = rally().still()
    story = ["Who hits more?", "n2 returns ball 1.", "n1 returns ball 2.", "n2 wins."]
    assert {*story, "ball 1", "ball 2", "hits: 1", "hit 3"} <= set(texts(still))
    assert all(sentence in still.alt for sentence in story)


@pytest.mark.usefixtures("slow")
def test_a_still_says_whether_it_leaves_messages_out():
    assert "left out" not in rally().still().svg
    assert "left out" in rally(5.0).still().svg


def test_a_message_without_a_time_of_arrival_is_in_flight_until_it_arrives():
    document = rally().document
    events = document["events"]
    document["events"] = events | {"due": [None] * len(events["due"])}
    replay = Replay(document)
    assert replay.still().svg.count('stroke-dasharray="3 3"') == 1  # the last of four balls
    assert "nan" not in replay.opening().svg


def test_the_still_of_a_marked_step_ends_there():
    trace = rally().subject
    trace.mark(next(trace.select("deliver")).seq, "The first hit.", "bookmark")
    still = Replay(trace).still()
    assert "The first hit. n2 now has hits = [1]. n2 sends Ball(n=2) to n1." in still.alt
    assert "Ball 3" not in still.svg


def test_the_still_of_a_marked_step_does_not_claim_to_show_the_end():
    trace = rally().subject
    trace.mark(next(trace.select("deliver")).seq, "The first hit.", "bookmark")
    still = Replay(trace, draw=lambda node, state: [Records([], title="log")]).still()
    assert {"at 0.100 s", "log"} <= set(texts(still))
    assert "in the end" not in texts(still)


def test_a_caption_about_several_lost_messages_is_numbered_at_their_sender():
    class Crier(Node):
        def start(self):
            if self.id == "n3":
                self.after(0.1, self.broadcast, Ball(n=1))

    cluster = Cluster(Crier, size=3, latency=0.1)
    cluster.link(loss=1.0)
    cluster.run(0.5)
    still = Replay(cluster, says={"drop": "The message to n2 is lost."}).still()
    places = centres(still)
    assert abs(places["1"][1] - places["n3"][1]) < 3


def test_an_authors_outcome_replaces_the_effects_of_a_marked_step():
    trace = rally().subject
    trace.mark(next(trace.select("deliver")).seq, "The first hit.", "bookmark")
    alt = Replay(trace, outcome="n2 wins.").still().alt
    assert "The first hit. n2 wins." in alt
    assert "now has" not in alt


def test_a_still_leaves_no_gap_in_a_conversation():
    trace = rally(1.0).subject
    trace.mark(list(trace.select("deliver"))[7].seq, "A late hit.", "bookmark")
    says = {"Ball": lambda step: "The first hit." if step.message["n"] == 1 else None}
    labels = texts(Replay(trace, says=says).still())
    assert {f"Ball {n}" for n in range(1, 10)} <= set(labels)


def test_a_state_that_is_reached_long_after_the_last_arrow_is_written_far_from_it():
    def watch(node, state):
        return "tired" if len(state["hits"]) > 15 else "fresh"

    still = rally(10.0, watch=watch, end=0.25).still()
    boxes = list(text_boxes(ElementTree.fromstring(still.svg)))
    end_of_axis = dict(boxes)["10.000 s"].right
    assert all(box.right > end_of_axis - 10 for text, box in boxes if text == "tired")


def test_the_still_of_an_ignored_message_says_so():
    class Spectator(Node):
        @on(Ball)
        def watch(self, msg, sender):
            pass

    cluster = Cluster(nodes={"n1": Player, "n2": Spectator})
    cluster.run(1.0)
    cluster.trace.mark(next(cluster.trace.select("deliver")).seq, "A serve.", "bookmark")
    assert "A serve. n2 sends nothing, and changes no" in Replay(cluster).still().alt


def test_a_marked_step_that_has_a_caption_is_listed_once():
    trace = rally().subject
    trace.mark(next(trace.select("deliver")).seq, "The first hit.", "bookmark")
    alt = Replay(trace).still().alt
    assert "n2 receives Ball 1 from n1." in alt
    assert alt.count("The first hit.") == 1


def test_a_lane_without_a_label_shows_when_its_records_change():
    def draw(node, state):
        return [Records([f"last = {n}" for n in state["hits"][-1:]], stacked=True)]

    assert "last = 1" in texts(rally(watch=lambda *_: "", draw=draw).still())


def test_the_still_of_a_marked_step_only_names_a_long_value():
    trace = rally(5.0).subject
    trace.mark(list(trace.select("deliver"))[-1].seq, "The last hit.", "bookmark")
    assert "changes “hits”." in Replay(trace).still().alt


def test_an_ordinary_step_does_not_stand_for_a_missing_outcome():
    alt = rally(outcome=None).still().alt
    assert "n2 returns ball 3. The network has lost none of 4 messages. 2 nodes" in alt


class Till(Node):
    def start(self):
        self.serial = 0
        self.suspects = []

    @on(Ball)
    def answer(self, msg, sender):
        self.serial += 1
        return Ball(n=msg.n + 1)


@pytest.mark.parametrize(
    ("servers", "ending"),
    [
        ([], "No message has been sent."),
        (
            ["n1"],
            "Every request has been answered (1 in all). ann sent Ball(n=1), and got Ball(n=2).",
        ),
        (["n1", "n2"], "replies to 1 of 2 requests. ann last sent Ball(n=1), and has no reply."),
    ],
)
def test_a_still_without_an_outcome_says_what_the_clients_were_told(servers, ending):
    cluster = Cluster(Till, size=2, latency=0.1)
    cluster.run(0.1)
    cluster.crash("n2")
    for server in servers:
        cluster.client("ann").invoke(server, Ball(n=1))
        cluster.run(0.5)
    assert f"{ending} 2 nodes at" in Replay(cluster).still().alt


def centres(still: Picture) -> dict[str, tuple[float, float]]:
    """Return where each text first appears. The diagram precedes the legend."""
    boxes = list(text_boxes(ElementTree.fromstring(still.svg)))
    return {text: box.centre for text, box in reversed(boxes)}


def dashed_lines(still: Picture, dashes: str) -> list[Box]:
    path = "".join(re.findall(rf' d="([^"]+)"[^>]*stroke-dasharray="{dashes}"', still.svg))
    return [Box(*map(int, ends)) for ends in re.findall(r"M(\d+) (\d+)L(\d+) (\d+)", path)]


@pytest.mark.parametrize("start", [0.0, 0.1])
def test_a_partition_and_its_heal_are_numbered_at_the_ends_of_its_line(start):
    cluster = Cluster(Node, size=3)
    cluster.run(start)
    cluster.crash("n2")
    cluster.partition(["n1", "n2"])
    cluster.run(0.1)
    cluster.heal()
    cluster.run(0.1)
    places = centres(Replay(cluster).still())
    assert places["2"] < places["partition"] < places["3"]
    for badge in ("2", "3"):
        assert places[badge][1] == pytest.approx(places["partition"][1], abs=2)


def test_a_fault_of_a_link_is_numbered_on_a_line_between_its_ends():
    cluster = Cluster(Node, size=3)
    cluster.run(0.1)
    cluster.link("n3", "n2", loss=1.0)
    cluster.run(0.1)
    still = Replay(cluster).still()
    places = centres(still)
    [line] = dashed_lines(still, "5 3")
    assert places["n2"][1] < places["1"][1] < places["n3"][1]
    assert 0 < line.height < places["n3"][1] - places["n2"][1]


def test_a_fault_of_all_links_has_a_line_through_all_lanes():
    cluster = Cluster(Node, size=3)
    cluster.run(0.1)
    cluster.link(loss=1.0)
    cluster.run(0.1)
    still = Replay(cluster).still()
    places = centres(still)
    [line] = dashed_lines(still, "5 3")
    assert line.height > places["n3"][1] - places["1"][1]


def partition_with_client(*servers: str) -> Picture:
    class Echo(Node):
        @on(Ball)
        def hit(self, msg, sender):
            return msg

    cluster = Cluster(Echo, size=2, latency=0.1)
    cluster.run(0.1)
    cluster.partition("n1")
    cluster.run(0.1)
    for server in servers:
        cluster.client("bob").call(server, Ball(n=1))
    return Replay(cluster).still()


def test_the_line_of_a_partition_is_open_for_a_client_that_crosses_it():
    still = partition_with_client("n1", "n2")
    assert "partition (bob can cross)" in texts(still)
    assert len(dashed_lines(still, "2 5")) == 3  # around a request and its reply


def test_the_legend_names_a_client_that_only_seems_to_be_on_one_side():
    still = partition_with_client("n1")
    assert "The network cuts n1 off from n2. The partition does not cut off bob." in texts(still)
    assert len(dashed_lines(still, "2 5")) == 1


def test_lanes_are_ordered_so_that_each_partition_is_one_line():
    cluster = Cluster(Node, size=5)
    for side in (["n1", "n5"], ["n1", "n4", "n5"]):
        cluster.run(0.1)
        cluster.partition(side)
    cluster.run(0.1)
    assert texts(Replay(cluster).still()).count("partition") == 2


def test_a_red_state_without_room_between_two_badges_is_written_below_them():
    words = "a state whose name is far too long for the room between two hits"

    def watch(node, state):
        return (words, "red") if (node, len(state["hits"])) == ("n2", 1) else ""

    still = rally(0.75, watch=watch).still()
    boxes = dict(text_boxes(ElementTree.fromstring(still.svg)))
    assert boxes[words].top > boxes["n2"].bottom


@pytest.mark.usefixtures("slow")
def test_a_state_drops_a_known_term_to_stand_at_the_event_that_caused_it():
    class Veteran(Player):
        def start(self):
            super().start()
            self.role = "follower"
            self.term = 1234567

    cluster = Cluster(Veteran, size=2, latency=0.1)
    cluster.run(1.55)
    still = Replay(
        cluster,
        watch=lambda node, state: "warm" if 5 in state["hits"] else "cold",
        says={"Ball": lambda step: f"Ball {n}." if (n := step.message["n"]) in (5, 7) else None},
    ).still()
    assert "warm" in texts(still)


def test_the_lane_of_a_node_that_has_not_started_says_so():
    cluster = Cluster(Player, size=2, latency=0.1)
    cluster.crash("n2")
    cluster.run(0.2)
    assert "not started" in texts(Replay(cluster).still())


def test_the_same_label_is_not_written_on_every_arrow():
    still = rally(1.55, messages=lambda _: Tag("ball")).still()
    assert texts(still).count("ball") == MAX_EQUAL_LABELS


def test_a_still_leaves_out_the_messages_that_its_author_does_not_tag():
    def tag(flight):
        return Tag("serve") if flight.message["n"] == 1 else None

    def caption(step):
        return "n2 returns the serve." if step.message["n"] == 1 else None

    words = texts(rally(messages=tag, says={"Ball": caption}).still())
    assert "serve" in words
    assert not any(text.startswith("Ball") for text in words)
    assert any("other messages are left out" in text for text in words)


def test_a_small_still_keeps_the_messages_that_lead_to_a_tagged_one():
    def tag(flight):
        return Tag("smash") if flight.message["n"] == 3 else None

    words = texts(rally(messages=tag, says={"Ball": ""}).still())
    assert [text for text in words if text.startswith(("Ball", "smash"))] == [
        "Ball 1",
        "Ball 2",
        "smash",
    ]


class Server(Node):
    def start(self):
        self.broadcast(Ball(n=int(self.id[1:])))


def test_the_labels_of_crossing_arrows_keep_clear_of_the_crossing():
    cluster = Cluster(Server, size=2, latency=0.1)
    cluster.run(0.1)
    still = Replay(cluster).still()
    boxes = dict(text_boxes(ElementTree.fromstring(still.svg)))
    crossing_y = (boxes["n1"].centre[1] + boxes["n2"].centre[1]) / 2
    for label in (boxes["Ball 1"], boxes["Ball 2"]):
        assert not label.top <= crossing_y <= label.bottom


@pytest.mark.parametrize(("latency", "label_count"), [(0.1, 1), (5.0, 2)])
def test_the_late_copy_of_a_broadcast_has_its_own_label(latency, label_count):
    cluster = Cluster(nodes={"n1": Server, "n2": Till, "n3": Till}, latency=0.1)
    cluster.link("n1", "n3", latency=latency)
    cluster.run(0.15)
    assert texts(Replay(cluster).still()).count("Ball 1") == label_count


def violated(label: str) -> Replay:
    trace = rally().subject
    trace.mark(len(trace) - 1, label, "violation")
    return Replay(trace)


def test_a_long_violation_is_shortened():
    assert len(violated("too long " * 10_000).still().svg) < 15_000


@pytest.mark.parametrize("token", [-1e6, 1e6, 10**400], ids=["negative", "large", "huge"])
def test_a_token_outside_the_ring_does_not_break_its_picture(token):
    class Owner(Node):
        def start(self):
            self.ring_size = 8
            self.tokens = [1, token]

    cluster = Cluster(Owner, size=1)
    cluster.run(0.1)
    assert len(Replay(cluster, views=["ring"]).still().svg) < 5000


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "make", [rally, lambda: rally(5.0), lambda: Replay(eventful_run()), lambda: violated("W" * 200)]
)
def test_no_text_of_a_still_is_covered_or_cut(make):
    root = ElementTree.fromstring(make().still().svg)
    page = Box(0, 0, int(root.get("width")), int(root.get("height")))
    boxes = list(text_boxes(root))
    assert Box.around([page, *(box for _, box in boxes)]) == page
    assert not [pair for pair in combinations(boxes, 2) if pair[0][1].overlaps(pair[1][1])]


def test_neighbouring_tokens_of_a_ring_are_both_named():
    class Owner(Node):
        def start(self):
            self.tokens = [0.5 if self.id == "n1" else 0.501]

    cluster = Cluster(Owner, size=2)
    cluster.run(0.1)
    names = texts(Replay(cluster, views=["ring"]).still())
    assert names.count("n1") == names.count("n2") == 2  # on the ring, and beside a bar


def test_a_few_faults_are_all_listed_however_many_steps_follow():
    cluster = Cluster(nodes={"n1": Player, "n2": Player, "n3": Node, "n4": Node}, latency=0.1)
    for node in ("n3", "n4"):
        cluster.run(0.15)
        cluster.crash(node)
    cluster.run(1.0)
    still = Replay(cluster, says={"Ball": "{node} returns ball {n}."}).still()
    assert {"n3 crashes.", "n4 crashes."} <= set(texts(still))


def test_a_crash_and_its_restart_are_listed_together_or_not_at_all():
    cluster = Cluster(Node, size=5)
    for fault, ids in ((cluster.crash, cluster.ids), (cluster.restart, cluster.ids[::-1])):
        for id in ids:
            cluster.run(0.1)
            fault(id)
    cluster.run(0.1)
    legend = texts(Replay(cluster).still())
    crashed = [id for id in cluster.ids if f"{id} crashes." in legend]
    restarted = [id for id in cluster.ids if f"{id} restarts." in legend]
    assert crashed == restarted != []


def test_nodes_that_crash_in_one_caption_are_listed_with_all_their_restarts():
    cluster = Cluster(Node, size=5)
    cluster.run(0.1)
    cluster.crash("n1")
    cluster.crash("n2")
    changes = [(cluster.restart, "n1"), (cluster.restart, "n2")]
    for id in ("n3", "n4", "n5"):
        changes += [(cluster.pause, id), (cluster.resume, id)]
    for change, id in changes:
        cluster.run(0.1)
        change(id)
    cluster.run(0.1)
    alt = Replay(cluster).still().alt
    assert len({words in alt for words in ("n1 and n2 crash", "n1 restarts", "n2 restarts")}) == 1


@pytest.mark.parametrize(
    ("fault", "recover", "words"),
    [
        ("partition", Cluster.heal, "n2 and n3. The network heals."),
        ("pause", lambda cluster: cluster.resume("n1"), "n1 is paused. n1 resumes."),
    ],
)
def test_a_recovery_before_a_marked_step_is_listed_with_its_fault(fault, recover, words):
    cluster = Cluster(Node, size=3)
    cluster.run(0.1)
    getattr(cluster, fault)("n1")
    cluster.run(0.1)
    recover(cluster)
    cluster.run(0.1)
    cluster.crash("n2")
    cluster.trace.mark(next(cluster.trace.select("crash")).seq, "Here.", "bookmark")
    assert words in Replay(cluster.trace).still().alt


def interrupted(fault, recover, start: float = 0.1) -> Cluster:
    cluster = Cluster(Node, size=3)
    cluster.run(start)
    fault(cluster)
    cluster.run(0.3 - start)
    recover(cluster)
    cluster.run(0.1)
    return cluster


@pytest.mark.parametrize("why_untold", ["is told", "is silenced", "precedes the story"])
@pytest.mark.parametrize(
    ("kind", "fault", "recover", "sentence"),
    [
        ("crash", methodcaller("crash", "n1"), methodcaller("restart", "n1"), "n1 crashes."),
        ("pause", methodcaller("pause", "n1"), methodcaller("resume", "n1"), "n1 is paused."),
        (
            "partition",
            methodcaller("partition", "n1"),
            Cluster.heal,
            "The network cuts n1 off from n2 and n3.",
        ),
        (
            "link",
            methodcaller("link", "n1", "n2", cut=True),
            Cluster.heal,
            "The network blocks all messages between n1 and n2.",
        ),
    ],
)
def test_a_recovery_follows_its_fault_once(kind, fault, recover, sentence, why_untold):
    options = {"is silenced": {"says": {kind: ""}}, "precedes the story": {"start": 0.2}}
    still = Replay(interrupted(fault, recover), **options.get(why_untold, {})).still()
    legend = texts(still)
    assert legend.count(sentence) == still.alt.count(sentence) == 1
    assert legend[legend.index(sentence) - 1] == "0.100 s"
    # A number of the legend is also in the diagram, and a fault without a caption has none.
    assert (legend.count("1"), legend.count("2")) == (2, 2 if why_untold == "is told" else 0)


def test_a_fault_that_sets_up_the_run_is_listed_with_its_recovery():
    cluster = interrupted(methodcaller("link", "n1", "n2", cut=True), Cluster.heal, start=0)
    assert "between n1 and n2. The network heals." in Replay(cluster).still().alt


def test_a_silenced_fault_is_not_listed_without_its_recovery():
    cluster = interrupted(methodcaller("crash", "n1"), methodcaller("restart", "n1"))
    assert "n1 crashes" not in Replay(cluster, says={"crash": "", "start": ""}).still().alt


def test_a_fault_that_is_repaired_in_two_steps_is_listed_once():
    fault = methodcaller("link", "n1", "n2", cut=True, loss=0.3)
    cluster = interrupted(fault, methodcaller("link", "n1", "n2", loss=0.0))
    cluster.link("n1", "n2", cut=False)
    cluster.run(0.1)
    assert texts(Replay(cluster, start=0.2).still()).count("0.100 s") == 1


def test_a_crash_with_an_immediate_restart_can_be_told_in_one_caption():
    cluster = interrupted(methodcaller("crash", "n1"), methodcaller("restart", "n1"), start=0.3)
    says = {"crash": "", "start": "{node} crashes, and restarts."}
    assert Replay(cluster, says=says, start=0.2).still().alt.count("n1 crashes") == 1


def test_the_untold_faults_of_one_heal_share_a_line():
    def cut_all(cluster):
        for ends in combinations(cluster.ids, 2):
            cluster.link(*ends, cut=True)

    alt = Replay(interrupted(cut_all, Cluster.heal), start=0.2).still().alt
    assert "between n1 and n2 (2 later faults not listed). The network heals." in alt


def test_a_restart_follows_a_crash_that_the_story_skips_as_a_repetition():
    cluster = Cluster(Node, size=12)
    for id in cluster.ids:
        cluster.run(0.1)
        cluster.crash(id)
    cluster.run(0.1)
    cluster.restart("n9")
    cluster.run(0.1)
    assert "n9 crashes" not in transcript(cluster.trace)
    assert re.search("n9 crashes.*n9 restarts", Replay(cluster).still().alt)


def test_a_ring_and_a_growing_queue_are_drawn_as_such():
    assert {"1 key", "0 keys"} <= set(texts(rally(views=["ring"]).still()))
    busy = rally(5.05, draw=lambda node, state: [Queue([Item()] * len(state["hits"]))])
    assert {"waiting", "n1: 25"} <= set(texts(busy.still()))


def test_the_first_frame_shows_nothing_of_what_follows():
    frame = rally(at=0.05).first_frame()
    without_future = rally(0.05, at=0.05, outcome=None).first_frame()
    assert (frame.alt, texts(frame)) == (without_future.alt, texts(without_future))
    assert frame.svg.count("<rect") == without_future.svg.count("<rect")
    assert 'data-node="n1"' in frame.svg


def test_an_opening_plays_once_and_rests_on_its_last_frame():
    opening = rally().opening()
    assert {"Who hits more?", "hits: 2", "hit 3", "ball 4"} <= set(texts(opening))
    for earlier_text in ("hits: 0", "ball 1"):
        assert f">{earlier_text}<" in opening.svg
        assert earlier_text not in texts(opening)
    timings = re.findall(r"animation:\w+ ([\d.]+)s ([\d.]+)s", opening.svg)
    assert 7 < max(float(length) + float(delay) for length, delay in timings) < 12
    assert "infinite" not in opening.svg and "wins" not in opening.svg


def test_an_opening_rests_on_its_ending():
    assert "Game over." in texts(rally().opening(ending="Game over."))


def test_an_opening_that_ends_in_silence_rests_only_on_messages_that_its_author_has_tagged():
    cluster = Cluster(Player, size=2, latency=0.1)
    cluster.run(0.15)
    cluster.crash("n1")
    cluster.run(0.2)
    tagged = Replay(cluster, messages=lambda flight: Tag(f"Ball {flight.message['n']}"))
    assert {"Ball 1", "Ball 2", "crashed"} <= set(texts(tagged.opening()))
    assert "Ball 1" not in texts(Replay(cluster).opening())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("make", [lambda: rally(8.0), lambda: Replay(big_run(9, 0.6))])
def test_the_pictures_of_a_long_run_stay_small(make):
    replay = make()
    assert len(replay.opening().svg) <= 35_000
    assert len(replay.thumbnail().svg) <= 3000


@pytest.mark.parametrize("kind", KINDS)
def test_a_programs_text_cannot_break_a_picture(kind):
    text = '<b a="\0">&'
    replay = rally(title=text, watch=lambda *_: text, messages=lambda _: Tag(text), outcome=text)
    picture = getattr(replay, kind)()
    assert '<b a=" ">&' in texts(picture)
    assert "<b " not in picture.html()


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("size", [1, 20, 200])
def test_a_cluster_that_has_not_run_can_be_drawn(kind, size):
    ElementTree.fromstring(getattr(Replay(Cluster(Node, size=size)), kind)().svg)


def partitioned(size: int, *sides: list[str], newcomer: str = "") -> str:
    cluster = Cluster(Node, size=size)
    cluster.partition(*sides)
    if newcomer:
        cluster.add(newcomer)
    cluster.run(0.1)
    return Replay(cluster, at=0.1).first_frame().svg


def dotted_links(svg: str) -> int:
    return re.search(r' d="([^"]+)"[^>]*stroke-dasharray="2 6"', svg)[1].count("M")


@pytest.mark.parametrize(
    ("size", "sides", "letters"),
    [
        (5, [["n1", "n2"]], ""),
        (5, [["n1"], ["n3"]], "A B C C C"),
        (5, [["n1", "n2", "n3"], ["n3", "n4", "n5"]], "A A AB B B"),
        (200, [["n50"], ["n60"]], ""),
    ],
)
def test_sides_have_letters_if_outlines_cannot_tell_them_apart(size, sides, letters):
    svg = partitioned(size, *sides)
    assert " ".join(sorted(re.findall(r">([A-Z]+)</text>", svg))) == letters


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("time", [0.2, 0.5, 0.8])
def test_no_label_covers_the_words_beside_an_outline(time):
    class Caller(Node):
        def start(self):
            self.broadcast(Ball(n=1))

    cluster = Cluster(Caller, size=4, latency=1.0)
    cluster.run(0.05)
    cluster.partition(["n2"])
    cluster.run(time - 0.05)
    replay = Replay(cluster, at=time, columns=("*",), messages=lambda _: Tag("a long label"))
    boxes = list(text_boxes(ElementTree.fromstring(replay.first_frame().svg)))
    [words] = [box for text, box in boxes if text == "cut off"]
    assert [text for text, box in boxes if box.overlaps(words)] == ["cut off"]


@pytest.mark.usefixtures("slow")
def test_the_links_of_a_node_that_bridges_a_partition_are_not_dotted():
    assert dotted_links(partitioned(3, ["n1", "n2"], ["n2", "n3"])) == 1


def test_the_links_of_a_node_that_joins_during_a_partition_are_not_dotted():
    assert dotted_links(partitioned(2, ["n1"], newcomer="n3")) == 1


@pytest.mark.parametrize(
    ("size", "sides", "outlines"),
    [
        (5, [["n2", "n4", "n5"], ["n1", "n3"]], 2),
        (5, [["n1", "n3"], ["n2", "n3", "n4", "n5"]], 1),
        (5, [["n2", "n3"]], 1),  # they are neighbours
        (200, [["n50"]], 1),
    ],
)
def test_only_the_nodes_outside_the_largest_side_are_outlined(size, sides, outlines):
    assert partitioned(size, *sides).count('stroke-dasharray="7 5"') == outlines
