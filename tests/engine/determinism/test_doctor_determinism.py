"""`labkit doctor --determinism` reports whether runs of a program differ, where, and why."""

import json

import pytest
from click.testing import CliRunner

from labkit import Cluster, Message, Node
from labkit.cli import main
from labkit.determinism.set_iteration import loops_over_sets
from labkit.engine.difference import first_difference
from labkit.engine.timetable import Timetable

PROGRAM = """
import datetime, os, random, time, uuid
from labkit import Cluster, Message, Node, on

class Gossip(Message):
    rumour: str

class Thing:
    pass

class Gossiper(Node):
    def start(self):
        self.known = {f"rumour-{self.id}", "apple", "pear", "plum", "fig"}
        self.every(0.1, self.tick)

    def tick(self):
        for rumour in SOURCE:
            self.send(self.peers[0], Gossip(rumour=rumour))

cluster = Cluster(Gossiper, size=3, seed=1)
cluster.run(0.5)
"""


def examine(tmp_path, text, name="program.py", options=()):
    file = tmp_path / name
    file.write_text(text)
    result = CliRunner().invoke(main, ["doctor", "--determinism", str(file), *options])
    return result.exit_code, result.output


@pytest.mark.slow
def test_a_deterministic_program_passes(tmp_path):
    code, said = examine(tmp_path, PROGRAM.replace("SOURCE", "sorted(self.known)"))
    assert code == 0
    assert "identical in 3 processes (1 cluster, " in said


@pytest.mark.parametrize(
    ("source", "kind", "cause"),
    [
        (
            "self.known",
            "hash seed, so",
            "loops over a set: `for rumour in self.known:`; iterate in a fixed order: sorted(...)",
        ),
        ("[str(hash('x'))]", "hash seed, so", "in tick: hash(), "),
        ("[str(random.random())]", "same hash seed too", "in tick: random.random(), "),
        ("[str(datetime.datetime.now())]", "same hash seed too", "in tick: datetime.now(), "),
        ("[repr(Thing())]", "same hash seed too", "the text of an object with its address"),
    ],
)
@pytest.mark.slow
def test_a_nondeterministic_program_is_reported_with_the_cause(tmp_path, source, kind, cause):
    code, said = examine(tmp_path, PROGRAM.replace("SOURCE", source))
    assert code == 1
    assert "cluster 1 (Gossiper, seed 1) first differs at event " in said
    assert "at 0.1 s on n" in said and "sends Gossip(rumour=" in said
    assert kind in said
    assert cause in said
    if "address" not in cause:
        assert "program.py:17" in said


def test_the_report_on_a_notebook_names_the_cell(tmp_path):
    program = PROGRAM.replace("SOURCE", "[str(random.random())]")
    cells = [
        {"cell_type": "markdown", "source": "#"},
        {"cell_type": "code", "source": f"%matplotlib inline\n{program}"},
    ]
    code, said = examine(tmp_path, json.dumps({"cells": cells}), "book.ipynb")
    assert code == 1
    assert "book.ipynb, cell 1:18, in tick: random.random()" in said


@pytest.mark.slow
def test_the_seed_and_seconds_options_are_used(tmp_path):
    text = PROGRAM.replace("SOURCE", "[str(random.random())]").replace("cluster.run(0.5)", "")
    code, said = examine(tmp_path, text, options=("--seed", "7", "--seconds", "0.05"))
    assert (code, "1 cluster, 9 events" in said) == (0, True)
    code, said = examine(tmp_path, text, options=("--seed", "7", "--seconds", "1"))
    assert (code, "seed 7" in said) == (1, True)


@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("program.txt", "", "neither a Python file"),
        ("book.ipynb", "{}", "is not a notebook"),
        ("program.py", "print(1)", "creates no Cluster"),
        ("program.py", "1 / 0", "ZeroDivisionError"),
        ("program.py", "def", "SyntaxError"),
    ],
)
@pytest.mark.slow
def test_an_unusable_file_is_refused_with_a_reason(tmp_path, name, text, words):
    code, said = examine(tmp_path, text, name)
    assert code == 3
    assert words in said


def test_seed_without_a_file_is_refused():
    assert CliRunner().invoke(main, ["doctor", "--seed", "1"]).exit_code == 2


def test_the_first_difference_of_two_runs_is_found():
    one = Cluster(Node, size=2)
    other = Cluster(Node, size=3)
    one.run(1)
    other.run(1)
    assert str(first_difference(one.trace, other.trace)).splitlines()[1].endswith("the run is over")


def test_a_difference_describes_a_message_that_never_arrives():
    class Hello(Message):
        pass

    class Greeter(Node):
        def start(self):
            self.broadcast(Hello())

    def run(seconds):
        cluster = Cluster(Greeter, size=2)
        cluster.follow(Timetable([("n1", "n2", "Hello", 1, seconds)]))
        cluster.run(1)
        return cluster.trace

    _, lost, delivered = str(first_difference(run(None), run(0.5))).splitlines()
    assert lost.endswith("n1 sends Hello() to n2")
    assert delivered.endswith("n1 sends Hello() to n2, to arrive at 0.5 s")


def test_static_analysis_finds_code_that_depends_on_set_order():
    text = """
self.known = set()
for x in self.known: pass
for x in sorted(self.known): pass
first = next(iter({1, 2} | other))
y = [x for x in names]
z = sorted(x for x in self.known)
self.known.pop()
stack.pop()
def f(seen: set[str]): return ",".join(seen)
"""
    assert [loop.line for loop in loops_over_sets(text)] == [3, 5, 8, 10]
