"""The course names each protocol whose captions it shows. A missing name would raise no error."""

import ast

import pytest

from labkit.authoring import Attempt, Part, labs
from labkit.authoring.exercise import builder
from labkit.catalog import cells, import_file
from labkit.catalog.plugins import PROTOCOL_NAMES
from labkit.cluster.drawn import as_names, declared_drawn
from labkit.course.notebook.challenges import locate_challenge
from labkit.course.notebook.steps import find_step
from labkit.course.publish.guarantees import solved_names
from labkit.view.director import Focus, story, transcript
from labkit.view.director.protocols import protocols_of
from tests.harness.audit import in_audit
from tests.harness.challenges import finder
from tests.harness.references import reference_module
from tests.harness.suites import COURSE

LABS = {
    "bully": ["bully"],
    "byzantine": ["tendermint"],
    "failure-detector": ["failure_detector"],
    "fenced-lock": ["lease_lock"],
    "load-balancer": ["load_balancing"],
    "paxos": ["paxos"],
    "primary-backup": ["primary_backup", "rpc"],
    "quorum-store": ["abd"],
    "raft-election": ["raft"],
    "raft-log": ["raft"],
    "raft-snapshots": ["raft"],
    "replicated-store": ["raft", "rpc"],
    "rpc": ["rpc"],
    "sharded-store": ["sharded_store", "shards"],
    "shards": ["shards"],
    "snapshot": ["chandy_lamport"],
    "two-phase-commit": ["two_phase_commit"],
    "vector-clocks": ["causal_delivery"],
}


def protocols_of_views(source: str) -> list[list[str]]:
    """The `protocol` of each call of `view` or `Replay` that shows a cluster."""
    calls = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call)]
    protocols = []
    for call in calls:
        function = ast.unparse(call.func)
        if function == "Replay" or (function.endswith(".view") and "self" not in function):
            options = {keyword.arg: keyword.value for keyword in call.keywords}
            value = ast.literal_eval(options["protocol"]) if "protocol" in options else ()
            protocols.append(list(as_names(value)))
    return protocols


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", LABS)
def test_a_labs_checks_views_and_opening_name_its_protocol(name):
    lab = COURSE.lab(name)
    assert list(as_names(labs.load(name).protocol)) == LABS[name]
    sources = [
        *cells.texts(lab.solved, "code"),
        lab.solved.with_name("opening.py").read_text("utf-8"),
    ]
    named = [protocols for source in sources for protocols in protocols_of_views(source)]
    assert len(named) >= 2
    assert named == [LABS[name]] * len(named)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", [name if name == "bully" else in_audit(name) for name in LABS])
def test_the_protocol_of_a_lab_has_captions_for_its_model_answer(name):
    exercise = labs.load(name)
    build = builder(vars(reference_module(COURSE.lab(name))).__getitem__, exercise.nodes[0])
    parts = [part for part in exercise.parts if type(part) is Part]
    traces = (part.run(build, 0).trace for part in parts)
    assert any(story(trace) != story(trace, Focus(protocol=[])) for trace in traces)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("name", "protocol"),
    [
        ("one ticket, two owners", "causal_delivery"),
        ("uninvite Rosa", "raft"),
        ("left or right", "paxos"),
    ],
)
def test_a_challenge_without_stock_classes_names_its_protocol(name, protocol):
    unit, challenge = locate_challenge(name)
    trace = Attempt(challenge, find=finder(unit)).cluster.trace
    assert list(challenge.focus.protocols(trace)) == [protocol]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("unit", "name", "protocol"),
    [
        ("broadcast", "one order", "causal_delivery"),
        ("paxos", "ask first", "paxos"),
        ("paxos", "keep a promise", "paxos"),
    ],
)
def test_a_task_without_stock_classes_names_its_protocol(unit, name, protocol):
    check = find_step(name)
    names = solved_names(COURSE.unit(unit), step=name, also=check.writes)
    trace = check.judged.run(builder(names.__getitem__, check.writes[0]), check.seeds[0]).trace
    assert protocols_of(trace) == [protocol]
    assert transcript(trace) != transcript(trace, protocol=[])


@pytest.mark.usefixtures("slow")
def test_the_other_pictures_of_own_classes_name_their_protocols():
    replica = solved_names(COURSE.unit("state-machines"))["Replica"]
    assert declared_drawn(replica)["protocol"] == "raft"
    animations = COURSE.unit("paxos").folder / "animations.py"
    assert protocols_of_views(animations.read_text("utf-8")) == [["paxos"]]
    animations = COURSE.unit("shared-memory").folder / "animations.py"
    assert ["shared_objects"] in protocols_of_views(animations.read_text("utf-8"))
    acceptor = import_file(COURSE.lab("paxos"), "checks").Acceptor
    assert declared_drawn(acceptor)["protocol"] == "paxos"


def test_the_guide_lists_every_protocol():
    guide = (COURSE.root / "docs" / "captions.md").read_text(encoding="utf-8")
    assert [name for name in PROTOCOL_NAMES if f"`{name}`" not in guide] == []
