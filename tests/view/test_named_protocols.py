"""A stock narrator speaks for the runs that name its protocol, and for no others."""

import importlib
import json
import pkgutil
from pathlib import Path

import msgspec
import pytest

from labkit import Cluster, LabkitError, Message, Node, on, protocols
from labkit.authoring import Exercise, Part, StepCheck
from labkit.authoring.exercise import builder
from labkit.catalog.plugins import PROTOCOL_NAMES
from labkit.cluster.drawn import declared_drawn, name_protocol
from labkit.course.notebook import steps
from labkit.course.notebook.unit_work import UnitProgram
from labkit.debugger import debug
from labkit.engine.trace.trace import Trace
from labkit.explore import explore
from labkit.grade.results.anonymous import anonymous_run
from labkit.protocols.raft import RaftElection, RaftLog, RaftPart
from labkit.view import Replay
from labkit.view.director import narrators, say, story, transcript
from labkit.view.director.protocols import protocols_of
from tests.harness.suites import COURSE
from tests.view import story_runs

ELECTION = {"state": "follower", "current_term": 0}, {"state": "candidate", "current_term": 1}
ACCEPTOR = (
    {"promised": 0, "accepted_n": 0, "accepted_value": None},
    {"promised": 1, "accepted_n": 1, "accepted_value": "a"},
)
LOG = {"role": "leader", "log": [], "commitIndex": 0}, {"log": [[1, "a"]]}
DETECTOR = {"suspected": []}, {"suspected": ["n3"]}
BULLY = {"role": "follower", "leader": None}, {"role": "leader", "leader": "n1"}
# A protocol, its message, its attributes at boot and later, and one of its sentences.
LOOKALIKES = [
    ("raft", "RequestVote term", ELECTION, "There is no leader yet."),
    ("raft", "AppendEntries term entries", LOG, "to its log."),
    ("paxos", "Prepare n", ACCEPTOR, "n1 starts phase 1"),
    ("failure_detector", "Heartbeat", DETECTOR, "n1 suspects that n3 has crashed."),
    ("bully", "Election", BULLY, "n1 leads."),
]
RAFT_SENTENCE = "stands for election."


def run(message: str, at_boot: dict, later: dict, protocol=()) -> Cluster:
    """Each node changes its attributes and broadcasts. Whoever hears that changes them back."""
    name, *fields = message.split()
    kind = msgspec.defstruct(name, [(field, int, 1) for field in fields], bases=(Message,))

    class Program(Node):
        drawn = {"protocol": protocol}

        def start(self):
            vars(self).update(at_boot)
            self.after(int(self.id[1:]) / 10, self.act)

        def act(self):
            vars(self).update(later)
            self.broadcast(kind())

        @on(kind)
        def hear(self, msg, sender):
            vars(self).update(at_boot)

    cluster = Cluster(Program, size=3, seed=1)
    cluster.run(0.25)
    cluster.crash("n1")
    cluster.run(0.25)
    return cluster


def sentences(told: dict) -> list[str]:
    return [say(caption["words"]) for caption in told["captions"]]


def elect(program=RaftElection) -> Cluster:
    cluster = Cluster(program, size=3, seed=1)
    cluster.run(0.5)
    return cluster


@pytest.mark.parametrize(("protocol", "message", "attributes", "sentence"), LOOKALIKES)
def test_only_naming_a_protocol_gives_its_captions(protocol, message, attributes, sentence):
    unnamed = run(message, *attributes).trace
    assert sentence not in transcript(unnamed)
    assert "n1's timer “act” expires." in transcript(unnamed)

    named = run(message, *attributes, protocol).trace
    assert sentence in transcript(named)
    assert transcript(unnamed, protocol=protocol) == transcript(named)
    assert transcript(named, protocol=[]) == transcript(unnamed)
    assert named.digest() == unnamed.digest()

    shown = Replay(unnamed, protocol=protocol).player_data()["story"]
    assert shown == Replay(named).player_data()["story"]


def test_a_named_protocol_does_not_depend_on_the_names_of_messages():
    assert "There is no leader yet." in transcript(run("Postcard", *ELECTION, "raft").trace)


def test_a_log_of_an_unnamed_protocol_has_no_terms():
    def drawings(protocol):
        at_boot = {"log": [], "commit_index": 0}
        trace = run("Prepare", at_boot, {"log": [[7, "a"]]}, protocol).trace
        return json.dumps(story(trace)["drawings"])

    assert '"term": 7' in drawings("raft")
    assert '"term"' not in drawings(())


def test_a_subclass_inherits_its_protocol_until_it_names_another():
    class Watched(RaftElection):
        drawn = {"watch": "term"}

    class Plain(Watched):
        drawn = {"protocol": []}

    class Child(Plain):
        drawn = {"show": []}

    assert RAFT_SENTENCE in transcript(elect(Watched).trace)
    assert RAFT_SENTENCE not in transcript(elect(Plain).trace)
    assert RAFT_SENTENCE not in transcript(elect(Child).trace)


def test_every_node_class_of_a_protocol_with_captions_names_it():
    modules = pkgutil.walk_packages(protocols.__path__, "labkit.protocols.")
    named = {}
    for module in (importlib.import_module(found.name) for found in modules):
        package = module.__name__.split(".")[2]
        for value in vars(module).values():
            is_node = isinstance(value, type) and issubclass(value, Node)
            if is_node and value.__module__ == module.__name__ and package in PROTOCOL_NAMES:
                named[f"{package}.{value.__name__}"] = package in str(declared_drawn(value))
    unnamed = {name for name, is_named in named.items() if not is_named}
    # `Fifo` is only a channel. Shared-memory programs run beside a node that names the protocol.
    assert {name for name in unnamed if not name.startswith(("mutual_", "shared_"))} == {
        "chandy_lamport.Fifo"
    }


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", story_runs.EVERY)
def test_a_stock_run_has_its_protocols_captions(name):
    trace = story_runs.run(name, 1).trace
    assert transcript(trace) != transcript(trace, protocol=[])


def test_the_names_are_those_of_the_packages_with_captions():
    files = Path(protocols.__file__).parent.glob("*/captions.py")
    assert sorted(file.parent.name for file in files) == list(PROTOCOL_NAMES)


def test_no_stock_narrator_matches_messages():
    assert [kind.__name__ for kind in narrators() if kind.fields] == []


@pytest.mark.parametrize(
    "use",
    [
        lambda protocol: elect().view(protocol=protocol),
        lambda protocol: Replay(elect(), protocol=protocol),
        lambda protocol: transcript(elect().trace, protocol=protocol),
        lambda protocol: Exercise("Lab", ("Server",), (PART,), protocol=protocol),
        lambda protocol: StepCheck("task", ("Server",), PART, protocol=protocol),
    ],
)
def test_an_unknown_protocol_is_refused_with_the_known_ones(use):
    for protocol in ("Raft", ["raft", "zab"], ""):
        with pytest.raises(LabkitError, match=r"no captions for a protocol .* bully, .* raft, "):
            use(protocol)
    with pytest.raises(LabkitError, match="it must be the name of a protocol"):
        use(RaftElection)


def test_a_class_with_an_unknown_protocol_runs_and_is_told_the_known_ones():
    trace = run("RequestVote", *ELECTION, "rafft").trace
    [notice] = story(trace)["problems"]
    assert "'rafft'" in notice and "raft, " in notice
    with pytest.raises(LabkitError, match="'rafft'"):
        transcript(trace)


@pytest.mark.parametrize("protocol", ["of_a_later_release", {"name": "raft"}, 7])
def test_a_saved_trace_with_an_unknown_protocol_has_the_default_captions(protocol, tmp_path):
    trace = run("RequestVote", *ELECTION).trace
    default_captions = transcript(trace)
    trace.drawn = {id: {"protocol": protocol} for id in trace.nodes}
    trace.save(tmp_path / "run.jsonl")
    saved = Trace.open(tmp_path / "run.jsonl")
    assert transcript(saved) == default_captions
    assert Replay(saved).html()


def test_a_saved_trace_keeps_its_protocol_and_one_without_can_be_given_it(tmp_path):
    trace = elect().trace
    captions = transcript(trace)
    trace.save(tmp_path / "named.jsonl")
    assert transcript(Trace.open(tmp_path / "named.jsonl")) == captions

    trace.drawn = {id: {"show": []} for id in trace.nodes}
    trace.save(tmp_path / "unnamed.jsonl")
    unnamed = Trace.open(tmp_path / "unnamed.jsonl")
    assert RAFT_SENTENCE not in transcript(unnamed)
    assert transcript(unnamed, protocol="raft") == captions


def test_the_trace_of_a_part_keeps_the_protocol_that_is_named_for_it():
    class Server(Node):
        drawn = {"part": "raft", "protocol": "raft"}

        def start(self):
            self.raft = self.part("raft", RaftPart)

    trace = elect(Server).trace
    assert RAFT_SENTENCE in transcript(trace)
    assert RAFT_SENTENCE in transcript(trace.part("raft"))


class Unnamed(RaftElection):
    drawn = {"protocol": "gossip"}


PART = Part("calm", "A calm run", 1, lambda s: s.cluster.run(0.5), (), size=3)


@pytest.mark.parametrize(
    "part",
    [
        Exercise("Lab", ("Server",), (PART,), protocol="raft").parts[0],
        StepCheck("task", ("Server",), PART, protocol="raft").judged,
    ],
    ids=["lab", "task"],
)
def test_a_lab_or_a_task_adds_its_protocol_to_those_of_the_classes(part):
    build = builder(lambda name: Unnamed, "Server")
    trace = part.run(build, 1).trace
    assert protocols_of(trace) == ["gossip", "raft"]
    assert RAFT_SENTENCE in transcript(trace)
    assert RAFT_SENTENCE not in transcript(PART.run(build, 1).trace)


class Failing(RaftElection):
    drawn = {"protocol": []}

    def start(self):
        super().start()
        self.after(0.3, lambda: 1 / 0)


def failure_of_lab():
    exercise = Exercise("Lab", ("Server",), (PART,), protocol="raft")
    result = exercise.evaluate(builder(lambda name: Failing, "Server"), [0], is_interactive=True)
    return result.parts[0].counterexample


@pytest.mark.usefixtures("slow")
def test_the_debugger_and_the_anonymous_overview_keep_a_labs_protocol():
    failure = failure_of_lab()
    assert protocols_of(debug(failure).rerun.trace) == ["raft"]

    failure.picture["drawn"]["n1"]["protocol"] = ["raft", "a_students_name"]
    run = anonymous_run(failure, COURSE, COURSE.lab("raft-election"), [])
    assert run.document["drawn"]["n1"]["protocol"] == ["raft"]


def test_a_fork_keeps_a_protocol_that_its_classes_do_not_name():
    cluster = elect(Unnamed)
    name_protocol(cluster.trace, "raft")
    assert protocols_of(cluster.fork(at=0.2).trace) == ["gossip", "raft"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("outcome", ["passes", "fails", "is refuted"])
def test_the_run_that_a_tasks_function_shows_gets_the_tasks_protocol(outcome):
    traces = []

    def judged(find):
        if outcome == "is refuted":
            counterexample = explore(Failing, runs=1, progress=False).counterexample
            traces.append(counterexample.trace)
            raise AssertionError(counterexample)
        traces.append(elect(Unnamed).trace)
        if outcome == "fails":
            raise AssertionError(("It is wrong.", traces[0]))
        return "It is right.", traces[0]

    check = StepCheck("task", ("Server",), judged, protocol="raft")
    verdict = steps._call(check, judged, UnitProgram([]))
    assert "raft" in protocols_of(traces[0])
    if verdict.counterexample:
        assert verdict.counterexample.picture["drawn"]["n1"]["protocol"] == ["raft"]


def test_only_a_write_in_a_named_protocol_is_an_assignment():
    def captions(name):
        entry = {"term": 1, "command": {"$": name, "key": "x", "value": 5}}
        return transcript(run("Copy", LOG[0], {"log": [entry]}, "raft").trace)

    assert "appends x = 5 to its log" in captions("Put")
    assert "appends Add(x, 5) to its log" in captions("Add")


def test_a_coordinator_without_banks_keeps_its_captions():
    class Vote(Message):
        transaction: int
        yes: bool

    class Coordinator(Node):
        def start(self):
            self.count = 0

        @on(Vote)
        def vote(self, msg, sender):
            self.count += 1

    cluster = Cluster(nodes={"coordinator": Coordinator, "n1": Node})
    cluster.run(0)
    cluster.send("n1", "coordinator", Vote(1, yes=True))
    cluster.run(0.1)
    assert "“count” is now 1" in transcript(cluster.trace, protocol="two_phase_commit")


@pytest.mark.parametrize(
    ("at_boot", "later", "sentence"),
    [
        ({"suspected": {"n3": False}}, {"suspected": {"n3": True}}, "n1 suspects that n3 has"),
        ({"suspected": {"n3": True}}, {"suspected": {"n3": False}}, "n1 trusts n3 again."),
        ({"suspected": {"n3": 1}}, {"suspected": {"n3": 2}}, "n1's timer “act” expires."),
        ({"suspected": []}, {"suspected": ["a card"]}, "n1's timer “act” expires."),
        ({"suspected": [], "leader": "n2"}, {"leader": "n3"}, "n1's timer “act” expires."),
        ({"suspected": ["n3"], "lost": []}, {"suspected": [], "lost": ["n3"]}, "n1's timer “act”"),
    ],
)
def test_a_detector_is_told_of_only_as_far_as_its_suspects_change(at_boot, later, sentence):
    told = sentences(story(run("Heartbeat", at_boot, later, "failure_detector").trace))
    assert next(text for text in told if text.startswith("n1")).startswith(sentence)


@pytest.mark.parametrize(
    ("message", "sentence"),
    [
        ("Prepare ballot", "n1 starts phase 1 with ballot 1."),
        ("Accept ballot val", "n1 proposes 1."),
        ("Prepare era", "n1 accepts a."),
        ("Accept era decree", "n1 accepts a."),
        ("Promise", "n1 accepts a."),
    ],
)
def test_paxos_quotes_only_the_fields_that_it_can_find(message, sentence):
    told = story(run(message, *ACCEPTOR, "paxos").trace)
    assert sentence in sentences(told)
    assert "None" not in str([caption.get("messages", []) for caption in told["captions"]])


def test_a_protocols_captions_begin_before_its_first_message():
    cluster = Cluster(RaftLog, size=3)
    cluster.run(0.01)
    assert not any(cluster.trace.select("send"))
    assert "There is no leader yet." in sentences(Replay(cluster).player_data()["story"])
