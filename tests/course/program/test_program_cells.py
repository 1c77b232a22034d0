"""A program's cells behave as they do in Python, and no other cell changes them."""

import logging
import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import Any
from unittest.mock import patch

import pytest

from labkit import Message, Node
from labkit.authoring.labs import load
from labkit.catalog import CourseError
from labkit.course.program import source_file
from labkit.course.program.answer import run_program
from labkit.course.program.assembly import Program, assemble, read_notebook, saved_program
from labkit.course.program.definitions import Cell
from labkit.course.program.given import given_source
from labkit.course.program.modules import as_module, as_script
from labkit.course.program.starter import Starter
from labkit.engine.loading import effort
from tests.harness.suites import COURSE, LABS

LAB = COURSE.lab("bully")
HELPERS = """
import enum
import functools
from dataclasses import dataclass, field

TABLE = {"start": 0}
ITEMS = []
COUNT = 0

class Settings:
    level = 0

    @classmethod
    def use(cls, level):
        cls.level = level

@dataclass
class Options:
    values: list = field(default_factory=list)

    def push(self, value):
        self.values.append(value)
        return self

OPTIONS = Options()

class Plugin:
    kinds = []

    def __init_subclass__(cls):
        cls.kinds.append(cls.__name__)

@functools.singledispatch
def describe(value):
    return "other"
"""
CLASS = """
class Bully(Node):
    table = TABLE
    limit = 0

    @classmethod
    def state(cls):
        own = {name: value for name, value in vars(cls).items() if name.startswith("x")}
        own = {name: value() if callable(value) else value for name, value in own.items()}
        kinds = [describe(value) for value in (1, "", [], 0.5)]
        extra = getattr(Ping, "extra", None), getattr(Elector, "extra", None)
        return repr((cls.table, cls.limit, own, ITEMS, COUNT, OPTIONS, kinds, extra,
                     Settings.level, Plugin.kinds))
"""
ANSWER = HELPERS + CLASS
# In each, # stands for a number that no other statement has, and @@ for a small random one.
FORMS = [
    "for cls in (Bully, Settings):\n    cls.level = cls.limit = #",
    "def fill#(table):\n    table['@@'] = #\nfill#(TABLE)",
    "def configure(cls, value):\n    cls.limit = value\nconfigure(Bully, #)",
    "Settings.use(#)",
    "alias = ITEMS\nalias.append(#)",
    "alias = ITEMS\nalias += [#]",
    "alias = TABLE\nother = alias\nother |= {'@@': #}",
    "first, second = ITEMS, TABLE\nfirst.insert(0, #)\nsecond[@@] = #",
    "add = ITEMS.append\nadd(#)",
    "(lambda: ITEMS.append(#))()",
    "later = lambda: ITEMS.append(#)\nlater()",
    "[ITEMS.append(number) for number in range(@@)]",
    "OPTIONS.push(#).push(@@)",
    "result = OPTIONS.push(#)",
    "if (options := OPTIONS):\n    options.push(#)",
    "@describe.register\ndef _(value: int):\n    return #",
    "@describe.register(str)\ndef _(value):\n    return #",
    "describe.register(list, lambda value: #)",
    "class Plugin#(Plugin):\n    pass",
    "class Middle(Plugin):\n    pass\nclass Leaf#(Middle):\n    pass",
    "type('Made#', (Plugin,), {})",
    "def listed(item):\n    ITEMS.append(item.__name__)\n    return item\n@listed\ndef f#(): pass",
    "def at(key):\n    return lambda f: TABLE.update({key: f()})\n@at(@@)\ndef _(): return #",
    "class Setup:\n    def apply(self):\n        Bully.limit = #\nSetup().apply()",
    "class Setup:\n    def apply(self):\n        Bully.limit = #\nsetup = Setup()\nsetup.apply()",
    "class Hook:\n    def __init_subclass__(cls):\n        ITEMS.append(#)\nclass Sub(Hook): pass",
    "class Body:\n    ITEMS.append(#)",
    "def default(value=ITEMS.append(#)): pass",
    "for name in ('xa', 'xb'):\n    setattr(Bully, name + '@@', #)",
    "def method():\n    return #\nBully.x@@ = staticmethod(method)",
    "Bully.x# = 1\ndel Bully.x#",
    "Bully.x# = 1\ndelattr(Bully, 'x#')",
    "Bully.limit += #",
    "COUNT += #",
    "def bump():\n    global COUNT\n    COUNT += #\nbump()",
    "class Counter:\n    def __init__(self):\n        global COUNT\n        COUNT += #\nCounter()",
    "globals()['COUNT'] = #",
    "vars()['COUNT'] = #",
    "import sys\nsetattr(sys.modules[__name__], 'COUNT', #)",
    "exec('ITEMS.append(#)')",
    "ITEMS = [#, *ITEMS]",
    "data = {}\nBully.xdata = data\ndata[@@] = #",
    "import heapq\nheapq.heappush(OPTIONS.values, #)",
    "import contextlib, operator\nwith contextlib.nullcontext(TABLE) as t:\n    t[@@] = #",
    "try:\n    from nothing import insort\nexcept ImportError:\n    from bisect import insort\n"
    "insort(OPTIONS.values, #)",
    "try:\n    TABLE['nothing']\nexcept KeyError:\n    Settings.use(#)",
    "match TABLE:\n    case {'start': start}:\n        ITEMS.append(start + #)",
    "match [ITEMS]:\n    case [captured]:\n        pass\ncaptured.append(#)",
    "while len(ITEMS) < @@:\n    ITEMS.append(#)",
    "class Role(enum.Enum):\n    A = #\nfor role in Role:\n    TABLE.setdefault(role.name, #)",
    "functools.partial(Settings.use, #)()",
    "Ping.extra = #",
    "Elector.extra = #",
    "from labkit import Message, Node\nITEMS.append(Node.__name__)",
    "for kind in [Ping]:\n    setattr(kind, 'extra', #)",
    "temporary = #; ITEMS.append(temporary); del temporary",
    "class Bully(Bully):\n    limit = #",
    "TABLE = {**part for part in (TABLE, {@@: #})}",
    "ITEMS += [*part for part in ([#], [@@])]",
    "lazy from bisect import insort\ninsort(OPTIONS.values, #)",
    "assert OPTIONS.push(#)",
    "print(OPTIONS.push(#))",
    "class Config:\n    class Cluster:\n        limit = #\nBully.limit = Config.Cluster.limit",
    "import os\nos.environ.setdefault('LABKIT_TEST_#', '#')\n"
    "COUNT = int(os.environ.pop('LABKIT_TEST_#'))",
]
# Even in the program's cells, these must have no effect.
LEFTOVERS = [
    "assert Bully.limit == -1",
    "Bully.limt.upper()",
    "print(len(ITEMS), TABLEE)",
    "if __name__ == '__main__':\n    Bully.limit = -1",
    "cluster = Cluster(Bully, size=3)\nfor cls in cluster.ids:\n    ITEMS.append(cls)",
    "from labkit import Cluster as Net\nITEMS.append(Net(Bully, size=1).now)",
    "import labkit as lk\nITEMS.append(lk.Cluster(Bully, size=1).now)",
    "from labkit import Cluster\nclass Demo:\n    def run(self): return Cluster(Bully).now\n"
    "ITEMS.append(Demo().run())",
    "from labkit.explore import explore\nITEMS.append(explore(Bully))",
    "import matplotlib.pyplot as plt\nITEMS.append(plt.plot(ITEMS))",
    "import sys\nsys.exit(Bully.limit)",
]
# A later class of that name is no experiment, and a later function may be a helper's new version.
EXPERIMENTS = [form for form in FORMS if not form.startswith("class Bully")]


def in_notebook(*sources: str) -> Program:
    cells = [{"cell_type": "code", "source": source} for source in sources]
    return saved_program(LAB, ["Bully"], {"cells": cells})


def in_file(*sources: str) -> Program:
    return saved_program(LAB, ["Bully"], source_file.as_notebook("\n".join(sources).encode(), "f"))


def judged_state(program: Program) -> Any:
    return run_program(program)("Bully").state()


def state_in_python(*sources: str) -> Any:
    module = ModuleType("plain")
    with patch.dict(sys.modules, plain=module):
        exec("\n".join(sources), vars(module))
    return module.Bully.state()


def filled(form: str, number: int, small_number: int = 2) -> str:
    return form.replace("#", str(number)).replace("@@", str(small_number))


@pytest.mark.parametrize("form", FORMS)
def test_a_statement_in_the_answers_cell_takes_effect(form: str) -> None:
    expected = state_in_python(given_source(LAB), ANSWER, filled(form, 7))
    assert judged_state(in_notebook(f"{ANSWER}\n{filled(form, 7)}")) == expected


@pytest.mark.parametrize("form", EXPERIMENTS)
def test_a_statement_in_another_cell_does_not(form: str) -> None:
    program = in_notebook(HELPERS, CLASS, filled(form, 7))
    assert program.own == in_notebook(HELPERS, CLASS).own


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(15))
def test_generated_programs_behave_as_in_python(seed: int) -> None:
    rng = random.Random(seed)
    statements = [
        filled(form, number, rng.randrange(4))
        for number, form in enumerate(rng.choices(FORMS, k=12), 1)
    ]
    expected = state_in_python(given_source(LAB), ANSWER, *statements)
    for leftover in rng.sample(LEFTOVERS, 3):
        statements.insert(rng.randrange(len(statements)), leftover)
    answer = "\n".join([CLASS, *statements])
    experiments = [filled(form, 99) for form in rng.sample(EXPERIMENTS, 6)]

    notebook = in_notebook(HELPERS, answer, *experiments)
    history = [Cell.parse("In [1]", source) for source in (HELPERS, answer, *experiments)]
    executed, _ = assemble(LAB, ["Bully"], history, saved=False)
    kept_file = in_file(as_script("", notebook.whole_cells))
    for program in (notebook, executed, in_file(HELPERS, answer), kept_file):
        assert judged_state(program) == expected, "\n\n".join([answer, *experiments])

    copy = notebook.without([failure.place for failure in notebook.failures])
    module = as_module(["Bully"], [Cell.parse(*cell) for cell in copy.cells])
    assert state_in_python(module) == expected, answer


@pytest.mark.parametrize(
    ("experiment", "name"),
    [
        ("Bully.limit = 1", "Bully"),
        ("COUNT = 5", "COUNT"),
        ("COUNT += 5", "COUNT"),
        ("TABLE['a'] = 1", "TABLE"),
        ("TABLE.update(a=1)", "TABLE"),
        ("Settings.use(1)", "Settings"),
        ("Ping.extra = 1", "Ping"),
        ("T *= 10", "T"),
        ("import heapq\nheapq.heappush(ITEMS, 1)", "ITEMS"),
        ("from bisect import insort\ninsort(ITEMS, 1)", "ITEMS"),
        ("for cls in (Bully, Settings):\n    cls.limit = 1", "Bully"),
        ("def configure(cls):\n    cls.limit = 1\nconfigure(Bully)", "Bully"),
        ("def listed(f):\n    ITEMS.append(f)\n@listed\ndef job(): pass", "ITEMS"),
        ("def bump():\n    global COUNT\n    COUNT += 1\nbump()", "COUNT"),
        ("@describe.register\ndef _(value: int): pass", "describe"),
    ],
)
def test_an_experiment_that_would_change_the_program_is_named(experiment: str, name: str) -> None:
    program = in_notebook(HELPERS, CLASS, experiment)
    (note,) = program.notes
    assert f"may change `{name}`, but its cell is an experiment" in note and program.ambiguous


@pytest.mark.parametrize(
    "experiment",
    [
        "Bully.state()",
        "print(describe(1), TABLE.get('start'))",
        "mine = Options()\nmine.push(1)\nmine.values = []",
        "class Broken(Bully):\n    limit = 5\nBroken.limit = 6",
        "import time\ntime.sleep(COUNT)",
        "from pprint import pprint\npprint(TABLE)",
        "TABLE.keys()",
        "def demo():\n    ITEMS = []\n    ITEMS.append(1)\ndemo()",
        "repr = 5",
        "COUNT = 0",
    ],
)
def test_an_experiment_that_only_looks_is_not_named(experiment: str) -> None:
    assert in_notebook(HELPERS, CLASS, experiment).notes == []


def test_a_change_to_a_class_beside_a_helper_counts_and_is_named() -> None:
    answer = "class Bully(Node):\n    limit = 0\n    state = lambda: twice(Bully.limit)"
    program = in_notebook(answer, "def twice(n):\n    return 2 * n\nBully.limit = 4")
    (note,) = program.notes
    assert judged_state(program) == 8 and "change `Bully`, and was judged because" in note
    assert program.judged == "judged the cells with `Bully` and `twice`"


def test_a_helpers_cell_runs_whole_although_a_scratch_cell_has_its_variable() -> None:
    answer = "class Bully(Node):\n    state = lambda: limit()"
    scratch = "LIMIT = 1\nraise SystemExit"
    program = in_notebook(scratch, answer, "LIMIT = 3\ndef limit():\n    return LIMIT")
    assert judged_state(program) == 3 and "SystemExit" not in "".join(program.own)


@pytest.mark.parametrize(
    "code",
    [
        "for n in range(2):\n    ITEMS.append(n)",
        "try:\n    1 / 0\nexcept ZeroDivisionError as n:\n    print(n)",
        "class Limits:\n    n = 1\n    most = 2 * n",
        "import typing\nclass Ack(Message):\n    status: typing.Literal['n', 'y']",
    ],
)
def test_a_name_that_is_not_read_brings_no_cell(code: str) -> None:
    answer = f"{ANSWER}\n{code}"
    assert in_notebook("for n in (5, 6):\n    print(n)", answer).own == in_notebook(answer).own


@pytest.mark.parametrize(
    ("statement", "reason"),
    [
        ("Settings.use(1, 2)", "of f raises TypeError"),
        ("import matplotlib\nITEMS.append(matplotlib)", "skipped, because it needs matplotlib"),
        ("Elector.take = None", "it would change `Elector`"),
        ("Node.send = None", "it would change `Node`"),
        ("for T in (1, 2): pass", "it would replace `T`"),
    ],
)
def test_a_statement_without_effect_is_named_with_its_reason(statement, reason) -> None:
    answer = "class Bully(Node):\n    state = lambda: (ITEMS, Settings.level, Node.send)"
    program = in_file(HELPERS, answer, statement, "Settings.use(5)")
    assert judged_state(program)[:3] == ([], 5, Node.send)
    (note,) = program.skipped
    assert reason in note


def test_a_slow_statement_runs_and_is_named() -> None:
    program = in_file(ANSWER, "for number in range(20_000):\n    Bully.limit += 1")
    assert run_program(program)("Bully").limit == 20_000
    (note,) = program.slow
    assert "`for number in range(20_000):`" in note and "runs 40,001 lines" in note


def test_a_test_that_waits_is_named(monkeypatch) -> None:
    monkeypatch.setattr(effort, "SLOW_SECONDS", 0.01)
    program = in_file(ANSWER, "import time\ntime.sleep(0.02)")
    run_program(program)
    assert any(note.startswith("`time.sleep(0.02)`") for note in program.slow)


@pytest.mark.parametrize(
    "endless",
    [
        "while True:\n    try: describe(1)\n    except: pass",
        "def forever():\n    while True: pass\nCOUNT = forever()",
    ],
)
def test_an_endless_statement_is_refused(endless: str, monkeypatch) -> None:
    monkeypatch.setattr(effort, "MAX_LINES", 20_000)
    tracer = sys.gettrace()
    with pytest.raises(CourseError, match=r"The statement `(while|COUNT).* does not end"):
        run_program(in_file(ANSWER, endless))
    assert sys.gettrace() is tracer


STEPS = "STEPS = []\ndef step(f):\n    STEPS.append(f.__name__)\nclass Bully(Node):\n"
STEPS += "    state = lambda: (STEPS, one, two)"


def test_the_order_of_statements_that_register_makes_another_program() -> None:
    one, two = "@step\ndef one(): pass", "@step\ndef two(): pass"
    first, second = in_file(STEPS, one, two), in_file(STEPS, two, one)
    assert first.digest != second.digest and first.fingerprint != second.fingerprint


def test_mere_definitions_keep_the_digest_that_is_stored_with_their_scores() -> None:
    one, answer = "def one(): pass", "class Bully(Node):\n    @on(Ping)\n    def ping(self): one()"
    digests = {in_file(one, answer).digest[:12], in_notebook(answer, one).digest[:12]}
    assert digests == {"844646193742"}


def test_an_old_version_of_a_class_is_not_registered() -> None:
    old = "class Bully(Plugin):\n    pass"
    new = "class Bully(Node, Plugin):\n    state = lambda: Plugin.kinds"
    assert judged_state(in_notebook(ANSWER, old, new)) == ["Bully"]


@pytest.mark.parametrize(
    "lookup",
    [
        "[name for name in globals() if name[:3] == 'Job']",
        "[name for name in vars(sys.modules[__name__]) if name[:3] == 'Job']",
        "[cls.__name__ for cls in Message.__subclasses__() if cls.__name__[:3] == 'Job'][-1:]",
    ],
)
def test_a_class_that_is_found_without_its_name_is_defined(lookup: str) -> None:
    answer = f"import sys\nclass Bully(Node):\n    state = lambda: {lookup}"
    assert judged_state(in_file("class Job1(Message): pass", answer)) == ["Job1"]


@pytest.mark.parametrize("scope", ["globals()", "vars()", "locals()"])
@pytest.mark.parametrize(
    "registration",
    [
        "TABLE = [name for name in list(SCOPE) if name[:3] == 'on_']",
        "TABLE = []\nfor name in list(SCOPE):\n    if name[:3] == 'on_': TABLE.append(name)",
    ],
)
def test_a_table_that_is_filled_from_the_globals_has_every_function(registration, scope) -> None:
    answer = "class Bully(Node):\n    state = lambda: TABLE"
    program = in_file("def on_ping(): pass", registration.replace("SCOPE", scope), answer)
    assert judged_state(program) == ["on_ping"]


@pytest.mark.parametrize("base", [Message, Node])
def test_a_base_class_can_get_a_new_method(base: type, monkeypatch) -> None:
    monkeypatch.setattr(base, "shout", None, raising=False)  # This removes it afterwards.
    answer = f"class Bully(Node):\n    state = lambda: {base.__name__}.shout()"
    assert judged_state(in_file(f"{base.__name__}.shout = lambda: 7", answer)) == 7


def test_a_lazy_import_waits_for_its_first_use() -> None:
    answer = "class Bully(Node):\n    state = lambda: math.e\n    plot = lambda: absent.plot()"
    assert judged_state(in_file("lazy import absent, math", answer)) == pytest.approx(2.71828)


def test_a_seed_for_the_random_numbers_of_a_constant_is_used() -> None:
    answer = "SALT = random.random()\nclass Bully(Node):\n    state = lambda: SALT"
    program = in_file("import random", "random.seed(4)", answer)
    assert judged_state(program) == random.Random(4).random()


def test_a_class_sees_all_of_a_cell_below_it_that_it_uses() -> None:
    early_reader = "class Bully(Node):\n    first = ALL[0]\n    state = lambda: Bully.first"
    assert judged_state(in_notebook(early_reader, "ALL = []\nALL.append(3)")) == 3


def test_an_error_in_loading_names_the_statement_that_was_missed() -> None:
    reader = "class Bully(Node):\n    first = ALL[0]"
    with pytest.raises(CourseError, match=r"IndexError.*`ALL.apend\(1\)` in line 2 of f raises"):
        run_program(in_file("ALL = []", "ALL.apend(1)", reader))
    with pytest.raises(CourseError, match=r"IndexError.*`ALL.append\(1\)`.* is an experiment"):
        run_program(in_notebook("ALL = []", "ALL.append(1)", reader))


@contextmanager
def logging_as_in_a_new_process() -> Iterator[None]:
    root = logging.RootLogger(logging.WARNING)
    manager = logging.Manager(root)
    with (
        patch.object(logging, "root", root),
        patch.multiple(logging.Logger, root=root, manager=manager),
    ):
        yield


@pytest.mark.parametrize(
    "setup",
    [
        "logging.basicConfig(level=logging.INFO, format='%(message)s')",
        "from logging import INFO, basicConfig\nbasicConfig(level=INFO, format='%(message)s')",
        "log = logging.getLogger('a')\nlog.setLevel(10)\nlog.addHandler(logging.StreamHandler())",
        "def setup():\n    import logging as lg\n    lg.basicConfig(level=1, format='%(msg)s')\n"
        "setup()",
        "import logging.config\nlogging.config.dictConfig({'version': 1, 'root': {'level': 'INFO', "
        "'handlers': ['h']}, 'handlers': {'h': {'class': 'logging.StreamHandler'}}})",
    ],
)
def test_logging_is_configured_once_and_loading_is_quiet(setup: str, capsys) -> None:
    answer = "class Bully(Node):\n    state = lambda: logging.getLogger('a').info('hello')"
    program = in_file("import logging", setup, answer, "print(Bully, Bully.state())")
    with logging_as_in_a_new_process():
        run_program(program)
        judged_state(program)
    assert capsys.readouterr() == ("", "hello\n")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", LABS)
def test_an_untouched_notebook_and_its_export_have_nothing_but_the_starter(name: str) -> None:
    lab = COURSE.lab(name)
    notebook = read_notebook(lab.notebook.read_bytes())
    code_cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    script = "\n\n".join("".join(cell["source"]) for cell in code_cells)
    for saved in (notebook, source_file.as_notebook(script.encode(), "export.py")):
        program = saved_program(lab, load(name).nodes, saved)
        assert Starter.of(lab).is_all_of(program.own)
        assert not [*program.refused, *program.notes]
