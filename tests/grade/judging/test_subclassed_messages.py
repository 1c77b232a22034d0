"""A subclass of a given message is judged by the given name, and shown with its own."""

from typing import Any

import pytest

from labkit import Cluster
from labkit.authoring import Past, Rule, Violation, exercise
from labkit.catalog import current_course
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program
from labkit.engine.data.given_names import judged_name
from labkit.engine.data.part_messages import kind_for
from labkit.engine.data.values import plain
from labkit.engine.faults.message_faults import in_flight
from labkit.engine.trace import trace as traces
from labkit.explore.scenarios.requests import request
from labkit.grade.confined import wire
from labkit.grade.judging import remote_cluster
from labkit.grade.results.anonymous import anonymous_run
from labkit.grade.sandboxing.processes import Child
from labkit.grade.sandboxing.sandbox import probe
from labkit.view.director.stories import transcript
from tests.grade import echo
from tests.grade.echo import GIVEN

# `Left` and `Right` have the same fields, so only their written names tell them apart.
SUBCLASSES = """
class Left(Forward): pass
class Right(Forward): pass
class Tock(Tick): pass
class OwnAsk(Ask): pass
class Loud(Answer):
    volume: int = 11
class Louder(Loud): pass

class Echo(Node):
    def start(self):
        self.seen = []

    @on(Ask)
    def ask(self, msg, sender):
        self.send("n2", Left(items=[]))
        self.send("n2", Right(items=[]))
        self.send("n3", Tock(n=1))
        return Louder(n=msg.n)

    @on(Left)
    def left(self, msg, sender):
        self.seen.append("left")

    @on(Right)
    def right(self, msg, sender):
        self.seen.append("right")

    @on(OwnAsk)
    def own_ask(self, msg, sender):
        pass
"""
NODES = {"n1": "Echo", "n2": "Echo", "n3": "Clock"}


def program_of(source: str) -> Program:
    return Program([("given", GIVEN), ("cell", source)], ["given"], names=["Echo"])


def notebook_cluster(source: str = SUBCLASSES) -> Cluster:
    return exercise.builder(run_program(program_of(source)), "Echo")(nodes=NODES, seed=1)


def ask(cluster: Cluster) -> Past:
    cluster.client("c1").call("n1", request(cluster, "Ask", n=1))
    cluster.run(1.0)
    return Past.of(cluster.trace)


@pytest.mark.parametrize(
    ("definitions", "name"),
    [
        ("class Mine(Answer): pass", "Answer"),
        ("class Between(Answer): pass\nclass Mine(Between): pass", "Answer"),
        ("class Answer(Message):\n    n: int\nclass Mine(Answer): pass", "Answer"),
        ("class Base(Message): pass\nclass Mine(Base): pass", "Mine"),
        ("class Mine(Answer): pass\nclass A(Node):\n    a = on(Mine)(lambda *_: 0)", "Answer"),
        (
            "class Mine(Answer): pass\nclass A(Node):\n    a = on(Mine, Answer)(lambda *_: 0)",
            "Answer",
        ),
        (
            "class Mine(Answer): pass\nclass A(Node):\n"
            "    a = on(Mine)(lambda *_: 0)\n    b = on(Answer)(lambda *_: 0)",
            "Mine",
        ),
    ],
)
def test_a_subclass_has_the_given_name_unless_a_node_tells_them_apart(
    definitions: str, name: str
) -> None:
    mine = run_program(program_of(definitions)).live_globals["Mine"]
    assert (mine.__name__, judged_name(mine)) == ("Mine", name)


def test_a_subclass_in_the_body_of_a_class_has_the_given_name() -> None:
    program = program_of("class Replies:\n    class Mine(Answer): pass")
    assert judged_name(run_program(program).live_globals["Replies"].Mine) == "Answer"


def test_a_subclass_has_both_names_between_parts() -> None:
    kind = kind_for(run_program(program_of(SUBCLASSES)).live_globals["Left"], "log")
    assert (kind.__name__, judged_name(kind)) == ("log.Left", "log.Forward")


def test_triggers_queries_and_comparisons_accept_a_subclass() -> None:
    cluster = notebook_cluster()
    past = ask(cluster)
    assert len(past.sent(kind="Forward")) == len(past.received("n2", "Forward")) == 2
    assert [message.kind for message in past.sent(to="n3")] == ["Tick"]
    assert past.calls[0].reply == {"$": "Answer", "n": 1, "volume": 11}
    for trigger in (Rule.on_send, Rule.on_receive):
        rule = Rule("Silence", "Nothing is forwarded.")
        trigger(rule, "Forward")(lambda past, event: Violation("forwarded"))
        assert rule(cluster.trace)


def test_a_fault_that_names_a_message_hits_its_subclasses() -> None:
    cluster = notebook_cluster()
    cluster.link("n1", "n2", withhold=[{"$": "Forward"}])
    assert ask(cluster).state["n2"]["seen"] == []


def test_faults_count_the_subclasses_of_a_message_together() -> None:
    cluster = notebook_cluster()
    cluster.client("c1").invoke("n1", request(cluster, "Ask", n=1))
    cluster.run(until=lambda *_: len(in_flight(cluster.network)) > 1, limit=1.0)
    cluster.drop("n1", "n2", "Forward", 2)
    cluster.run(1.0)
    assert cluster.nodes["n2"].seen == ["left"]


def sent_names(document: dict[str, Any]) -> list[str]:
    events = zip(document["events"]["kind"], document["events"]["data"], strict=True)
    return [data["$"] for kind, data in events if kind == "send"]


def test_a_picture_has_the_written_names_and_its_trace_is_judged_as_before() -> None:
    cluster = notebook_cluster()
    ask(cluster)
    document = cluster.trace.document()
    assert sent_names(document) == ["Ask", "Left", "Right", "Tock", "Louder"]

    reread = traces.Trace.from_document(document)
    assert reread.document() == document
    assert reread.digest() == cluster.trace.digest()
    assert len(Past.of(reread).sent(kind="Forward")) == 2
    for run in (cluster.trace, document):
        assert "n2 receives Left [] from n1" in transcript(run)


def test_a_node_that_is_drawn_as_its_part_is_captioned_with_the_written_names() -> None:
    header = "class Echo(Node):"
    cluster = notebook_cluster(SUBCLASSES.replace(header, header + "\n    drawn = {'part': 'log'}"))
    ask(cluster)
    for run in (cluster.trace, cluster.trace.document()):
        assert "c1 receives the reply Louder" in transcript(run)


@pytest.mark.usefixtures("echo_course", "slow")
def test_a_failure_shows_the_written_names_except_on_the_projector() -> None:
    solution = echo.wrong("True").replace("Answer(", "Zebra(")
    example = echo.checked(f"class Zebra(Answer): pass\n{solution}").counterexample
    assert "Zebra" in [arrow["label"] for arrow in example.picture["debugger"]["diagram"]["arrows"]]
    assert "Zebra" in sent_names(example.picture)

    course = current_course()
    anonymous = anonymous_run(example, course, course.lab("echo"), identities=[]).document
    assert "Answer" in sent_names(anonymous)
    assert "Zebra" not in str(anonymous)


def test_old_events_keep_the_given_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(traces, "CHUNK_EVENTS", 1)
    monkeypatch.setattr(traces, "_CHUNK_VALUES", traces.WIDTH)
    cluster = notebook_cluster()
    ask(cluster)
    monkeypatch.setattr(traces, "TAIL_CHUNKS", len(cluster.trace) // 2)
    traces.compact(cluster.trace)
    assert len(Past.of(cluster.trace).sent(kind="Forward")) == 2


@pytest.mark.usefixtures("sandbox")
def test_the_sandbox_and_the_notebook_make_the_same_trace() -> None:
    local = notebook_cluster()
    ask(local)
    with Child(program_of(SUBCLASSES).cells, ["Echo"], probe(), given=["given"]) as child:
        child.load()
        remote = remote_cluster.builder(child)(nodes=NODES, seed=1)
        past = ask(remote)
    assert sorted(past.state["n2"]["seen"]) == ["left", "right"]
    assert remote.trace.digest() == local.trace.digest()
    assert sent_names(remote.trace.document()) == sent_names(local.trace.document())


def test_a_false_claim_to_a_name_equals_sending_a_message_of_that_name() -> None:
    claimed = wire.unpack({"$": "Mine", "n": 1}, wire.Mirrors({"Mine": "Answer"}))
    honest = wire.unpack({"$": "Answer", "n": 1}, wire.Mirrors())
    assert plain(claimed) == plain(honest)
    with pytest.raises(wire.WireError):
        wire.unpack({"$": "Mine"}, wire.Mirrors({"Mine": "<b>"}))
