"""Assembling a program: the answer is found in any arrangement of cells, and nothing else runs."""

import json
from typing import Any

import pytest

from labkit import Cluster, NodeError
from labkit.authoring.exercise import builder
from labkit.authoring.labs import load
from labkit.catalog import CourseError, current_course
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program, assemble, lab_of, read_notebook, saved_program
from labkit.course.program.definitions import Cell, Definitions
from tests.harness.suites import COURSE, LABS

GOOD = "class Bully(Elector):\n    value = 1\n"
STUB = (
    "class Bully(Elector):\n    def start(self):\n        # YOUR CODE HERE\n        raise "
    "NotImplementedError\n"
)
TRIAL = "cluster = Cluster(Bully, size=3)\ncluster.view()\n"
RAISES = "1 / 0\n"


def uses(expression: str) -> str:
    """Return an answer whose method `value` evaluates this expression when it is called."""
    return (
        "class Bully(Elector):\n    @classmethod\n    def value(cls):\n        return "
        f"{expression}\n"
    )


def program(*sources: str | dict[str, Any]) -> Program:
    cells = [
        {"cell_type": "code", "source": source} if isinstance(source, str) else source
        for source in sources
    ]
    return saved_program(current_course().lab("bully"), ["Bully"], {"cells": cells})


ARRANGEMENTS = {
    "below the stub": [STUB, GOOD],
    "above a backup of the stub": [GOOD, STUB],
    "below an older attempt": [GOOD.replace("1", "2"), GOOD],
    "with a trial run": [GOOD + TRIAL + "cluster.crash('n9')\nassert False"],
    "with a trial run in a function": [
        GOOD + "def attempt():\n    Cluster(1 / 0)\nattempt()\nBully.x = attempt()"
    ],
    "with a guarded trial run": [GOOD + "if __name__ == '__main__':\n    Bully = Cluster(1 / 0)"],
    "with a call of check": [GOOD + "from labkit.course import check\nresult = check('nothing')"],
    "with a call of debug": [GOOD + "from labkit.course import debug\nsession = debug().go_to(3)"],
    "with a helper called debug": [
        "def debug():\n    return 1",
        uses("debug()"),
        "from labkit.course import check, debug",
    ],
    "with top-level await": [
        GOOD + "import asyncio\nx = await asyncio.sleep(0)\nasync with x: pass"
    ],
    "with magics": ["%%time\n!pip install x\n%load_ext nothing\nfiles = !ls\nBully?\n" + GOOD],
    "with a timed line": ["%time ONE = 1", uses("ONE")],
    "with lines that start like magics": [uses("int(3\n!= 4) * (7\n% 6)") + "%who"],
    "with a string that looks like a magic": [uses('len("""\n!""") - 1')],
    "indented as a whole": ["".join(f"    {line}\n" for line in GOOD.splitlines())],
    "with Windows line ends": [GOOD.replace("\n", "\r\n")],
    "with a form feed": ["# a\x0cb\n" + RAISES + GOOD + RAISES],
    "beside cells that do not compile": [
        "def (:",
        GOOD,
        "class Bully(:",
        "return 1",
        "\0",
        "(" * 500,
    ],
    "beside a shell cell": ["%%bash\nclass Bully", GOOD, "%%writefile x.py\nclass Bully: pass"],
    "with an import that is not needed": ["import no_such_module\n" + GOOD],
    "with a helper above": ["def one():\n    return 1\n" + RAISES, uses("one()")],
    "with a helper below": [uses("one()"), "def one():\n    return 2", "def one():\n    return 1"],
    "with a base class below": [
        "class Bully(Base):\n    pass",
        "class Base(Elector):\n    value = 1",
    ],
    "extended in steps": [
        GOOD.replace("value", "first"),
        "class Bully(Bully):\n    value = Bully.first",
    ],
    "with a method replaced in an experiment": [
        GOOD,
        "def two():\n    return 2\nBully.value = two",
    ],
    "with a method added by a helper": [
        "def method(kind):\n    return lambda f: setattr(kind, f.__name__, f)",
        GOOD.replace("1", "2") + "@method(Bully)\ndef value():\n    return 1",
    ],
    "with a table filled in a loop": [
        "TABLE = {}\nfor n in range(2):\n    TABLE[n] = n",
        uses("TABLE[1]"),
    ],
    "with a list that is filled": ["ALL = []\nprint(ALL[5])\nALL.append(0)", uses("len(ALL)")],
    "with a registry": [
        "ALL = []\ndef add(f):\n    ALL.append(f)\n@add\ndef f(): pass",
        uses("len(ALL)"),
    ],
    "with a constant from a function": ["A = 1\ndef f():\n    return A\nB = f()\nA = 5", uses("B")],
    "with an augmented constant": ["N = 0", "N += 1", uses("N")],
    "with a conditional import": [
        "try:\n    from nothing import floor\nexcept ImportError:\n    from math import floor",
        uses("floor(1.5)"),
    ],
    "with a global that a function sets": [
        "def setup():\n    global ONE\n    ONE = 1\nsetup()",
        uses("ONE"),
    ],
    "with a log that a trial empties": [
        "LOG = []",
        uses("LOG.append(0) or 1"),
        TRIAL,
        "print(LOG.pop())",
    ],
    "with one of two imports on a line": ["import no_such_module, math", uses("math.floor(1.5)")],
    "with a star import": ["from math import *", uses("floor(1.5)")],
    "with a star import beside a broken cell": [
        "from math import *",
        uses("floor(1.5)"),
        "for x in",
    ],
    "with two submodules": [
        "import xml.dom\nimport xml.sax",
        uses("int(bool(xml.dom and xml.sax))"),
    ],
    "with statements on one line": ["import math; 1 / 0; ONE = math.floor(1.5)", uses("ONE")],
    "with a builtin's name reused below": [uses("max(0, 1)"), "max = 3"],
    "with a loop variable reused in a trial": [
        "N = 1",
        uses("N"),
        "for N in (3, 5):\n    Cluster(Bully, size=N)",
    ],
    "with a quoted annotation": [
        "class A(Message):\n    b: 'B'\nclass B(Message):\n    pass",
        uses("len([A(B())])"),
    ],
    "with postponed annotations": [
        "from __future__ import annotations",
        "def one() -> Nothing:\n    return 1",
        uses("one()"),
    ],
    "with a lookup by name": ["def one():\n    return 1\n" + uses("globals()['one']()")],
    "under another name": ["class Mine(Elector):\n    value = 1", "Bully = Mine"],
    "turned into Markdown": [
        {"cell_type": "markdown", "source": GOOD, "metadata": {"labkit": {"role": "solution"}}}
    ],
    "beside odd cells": [{}, {"cell_type": "code", "metadata": 3, "source": 4}, GOOD],
}


@pytest.mark.parametrize("case", ARRANGEMENTS)
def test_the_answer_is_found_in_any_arrangement_of_cells(case: str) -> None:
    value = run_program(program(*ARRANGEMENTS[case]))("Bully").value
    assert (value() if callable(value) else value) == 1


def test_the_assembled_program_keeps_the_line_numbers_of_its_cells() -> None:
    (source,) = program("\n\n%%time\nprint(1)\n!ls\n" + GOOD).own
    assert source.split("\n").index("class Bully(Elector):") == 5


def test_postponed_annotations_do_not_shift_the_lines_of_a_later_cell() -> None:
    bully = run_program(program("from __future__ import annotations", uses("1")))("Bully")
    assert bully.value.__code__.co_firstlineno == 2


def test_changes_to_given_code_are_noted_and_not_used() -> None:
    assembled = program("T = 5.0", uses("T"))
    assert (
        run_program(assembled)("Bully").value() < 1 and "the lab provides T" in assembled.notes[0]
    )
    assert program("T = 0.06  # another comment", GOOD).notes == []


@pytest.mark.parametrize("saved", [True, False])
@pytest.mark.parametrize("name", ["Store", "Client", "Raft"])
def test_a_pasted_class_gives_way_to_the_given_one_with_a_note(name: str, saved: bool) -> None:
    source = f"class {name}: mine = 1\nclass {name}({name}): pass\nclass Server(Node): x = {name}"
    lab = COURSE.lab("replicated-store")
    assembled, _ = assemble(lab, ["Server"], [Cell.parse("cell 1", source)], saved=saved)
    assert not hasattr(run_program(assembled)("Server").x, "mine")
    assert f"the lab provides {name}, so the given version was used" in assembled.notes[0]


@pytest.mark.parametrize(
    ("base", "expression", "advice"),
    [
        ("Node", "Store().seen", "This lab gives you the class `Store`, and"),
        ("Node", "Store.LIMIT", "This lab gives you the class `Store`, and"),
        ("Node", "self.part('raft', Log).last()", "the class `Log` and its base class `Raft`"),
        ("Client", "self.waiting", "extends the class `Client`, which this lab gives you. If"),
        ("Client", "super().resend()", "Your `Clerk` extends the class `Client`"),
        ("Node", "self.waiting", "'waiting'\nIf `self.waiting` is your own"),
        ("Client", "self.id.waiting", "'waiting'$"),
    ],
)
def test_a_missing_attribute_says_which_class_is_given(base, expression, advice) -> None:
    cell = Cell.parse("cell 1", f"class Clerk({base}):\n    def start(self): {expression}")
    assembled, _ = assemble(COURSE.lab("replicated-store"), ["Clerk"], [cell], saved=True)
    with pytest.raises(NodeError, match=advice):
        Cluster(run_program(assembled)("Clerk"), size=1).run(0.01)


def test_an_undone_edit_of_a_given_message_is_ignored() -> None:
    texts = ["class Ping(Message):\n    n: int", "class Ping(Message):\n    pass", uses("Ping")]
    executed = [Cell.parse(f"In [{number}]", text) for number, text in enumerate(texts)]
    assert assemble(current_course().lab("bully"), ["Bully"], executed, saved=False)[0].own == [
        texts[2].rstrip()
    ]


@pytest.mark.parametrize(
    ("other", "note"),
    [
        (GOOD.replace("1", "2"), "more than once"),
        ("class Bully(:", "`class Bully(:` does not compile"),
    ],
)
def test_another_version_of_the_answer_is_noted(other: str, note: str) -> None:
    assembled = program(other, GOOD)
    assert assembled.ambiguous and note in assembled.notes[0]


def test_a_constant_that_two_cells_above_the_answer_define_is_noted() -> None:
    assembled = program("N = 1", "N = 100\n" + TRIAL, uses("N"))
    assert (
        assembled.ambiguous
        and "`N` is defined more than once; the one in line 1 of the cell that begins with `N = 1`"
        in assembled.notes[0]
    )


def test_a_note_tells_cells_with_the_same_long_first_line_apart() -> None:
    comment = f"# {'long ' * 1000}\n"
    (note,) = program(comment + GOOD.replace("1", "2"), comment + GOOD).notes
    assert "number 1 of the 2" in note and len(note) < 250


def test_an_import_of_a_file_beside_the_notebook_is_refused() -> None:
    with pytest.raises(CourseError, match="imports bench, which is another file"):
        run_program(program("import bench", uses("bench")))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "cp1252"])
def test_a_notebook_is_read_in_any_usual_encoding(encoding: str) -> None:
    text = json.dumps({"cells": [1, {"source": "# Zoë\ncheck('rpc')"}]}, ensure_ascii=False)
    assert lab_of(read_notebook(text.encode(encoding))) == "rpc"


@pytest.mark.parametrize(
    "data",
    [b"", b"hello", b"[]", b'{"cells": 1}', b'{"cells": [', b"[" * 100_000, b"<html>", b"\xff"],
)
def test_data_that_is_not_a_notebook_is_refused(data: bytes) -> None:
    with pytest.raises(CourseError, match="the file is"):
        read_notebook(data)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", LABS)
def test_the_answer_in_a_solved_notebook_is_found_and_passes_the_first_part(name: str) -> None:
    lab = COURSE.lab(name)
    exercise = load(name)
    saved = saved_program(lab, exercise.nodes, read_notebook(lab.solved.read_bytes()))
    assert not [*saved.missing, *saved.objections, *saved.notes]

    build = builder(run_program(saved), exercise.nodes[0])
    result = exercise.only(exercise.parts[0].name).evaluate(build, [0])
    assert result.score == result.max


@pytest.mark.parametrize(
    "own_code",
    [
        "def why():\n    return 'late'\nREASON = why()",
        "why = 'late'\nREASON = why",
        "for why in ['late']:\n    REASON = why",
    ],
)
def test_a_learners_own_why_is_not_taken_for_the_command(own_code: str) -> None:
    answer = Cell.parse("1", f"{own_code}\ndef refuse():\n    return why, REASON")
    last_cell = Cell.parse("2", "from labkit.course import why\nREASON = why('first')")
    assert Definitions([answer, last_cell]).select(["refuse"]) == answer.statements
