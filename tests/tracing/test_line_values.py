"""The values beside each statement."""

import ast
import linecache
import sys
from collections import defaultdict
from contextlib import suppress
from textwrap import dedent, indent

import msgspec
import pytest

from labkit import Cluster, Node, on
from labkit.tracing import Detail, Recorder, visits
from labkit.tracing.thinning import MAX_VISITS
from labkit.tracing.values import ValueTexts
from tests.tracing.recording import Ping, in_steps, record_run

PROGRAM = """
import heapq
from collections import defaultdict
from contextlib import nullcontext, suppress

LIMIT = 7

class Sample(Node):
    QUORUM = 2

    async def start(self):
        self.n = 100
        self.log = [Ping(1), Ping(2)]
        self.d = {"a": 10}
{body}

    def bump(self):
        self.n += 1
        return self.n

    @property
    def bumped(self):
        return self.bump()

    def bumps(self):
        for _ in range(3):
            yield self.bump()

    async def slow_bump(self):
        await self.sleep(1)
        return self.bump()
"""


def source_of(body):
    return PROGRAM.replace("{body}", indent(dedent(body).strip(), " " * 8))


def program_of(source, tree=None, **names):
    filename = f"<sample {len(linecache.cache)}>"
    linecache.cache[filename] = (len(source), None, source.splitlines(keepends=True), filename)
    namespace = {"Node": Node, "Ping": Ping, "__name__": "sample", **names}
    exec(compile(tree or source, filename, "exec"), namespace)
    return namespace["Sample"]


def text_of_visit(visit):
    signs = {"read": "=", "write": " := ", "return": "-> "}
    texts = [f"{value.name}{signs[value.use]}{value.text}" for value in visit.values]
    if visit.outcome is not None:
        texts.append(str(visit.outcome))
    return "; ".join(filter(None, [*texts, visit.raised]))


def listing(invocation):
    return [text_of_visit(visit) for visit in invocation.visits]


def values_by_name(step):
    return {value.name: value for call in step.invocations for value in call.values()}


# Some code, and the text of each of its visits.
EXAMPLES = {
    "i = 1\nx = self.log[i].n + len(self.log) + self.QUORUM + LIMIT": [
        "i := 1",
        "self.log[i].n=2; i=1; len(self.log)=2; self.QUORUM=2; LIMIT=7; x := 13",
    ],
    "x = self.d.get('b', 0), self.log[1:], self.id": [
        "self.d.get('b', 0)=0; self.log[1:]=[Ping(n=2)]; self.id='n1'; x := (0, [Ping(n=2)], 'n1')"
    ],
    "x = [1, [2]]\nx = [True, [2]]\nx = [1, (2,)]\nx = [[1], 2]": [
        *("x := [1, [2]]", "x := [True, [2]]", "x := [1, (2,)]", "x := [[1], 2]"),
    ],
    "self.n += 1": ["self.n=100; self.n := 101"],
    "self.log.append(3)": ["self.log := [Ping(n=1), Ping(n=2), 3]"],
    "x = self.d.pop('a')": ["self.d={'a': 10}; self.d := {}; x := 10"],
    "del self.d['a']": ["self.d := {}"],
    "a, (b, *c) = 1, (2, 3)": ["a := 1; b := 2; c := [3]"],
    "self.disk['k'] = 5\nx = self.disk['k']": ["self.disk['k'] := 5", "self.disk['k']=5; x := 5"],
    "if (a := 0) and (b := 1):\n    pass": ["a := 0; False"],
    "x = self.bump() + self.bumped": ["bump(…)=101; self.bumped=102; x := 203"],
    "x = (self.n,\n     self.bump(),\n     self.n)": [
        "self.n=100; bump(…)=101; x := (100, 101, 101)"
    ],
    "x = [y + self.n for y in (1, 2)\n     if y]": ["self.n=100; x := [101, 102]"],
    "for i in self.d:\n    pass": ["self.d={'a': 10}; i := 'a'", "", ""],
    "i = 0\nwhile i < 1:\n    i += 1": ["i := 0", "i=0; True", "i=0; i := 1", "i=1; False"],
    "with suppress(KeyError):\n    self.n = {}[1]\nx = 1": ["", "KeyError", "x := 1"],
    "try:\n    x = next(iter(()))\nexcept KeyError:\n    pass\nexcept Exception as e:\n    pass": [
        *("", "StopIteration", "False", "e := <StopIteration>; True", ""),
    ],
    "match self.log[0]:\n    case Ping(n=0):\n        pass\n    case Ping(n=n):\n        pass": [
        *("self.log[0]=Ping(n=1)", "False", "n := 1; True", ""),
    ],
    "try:\n    with nullcontext():\n        return None\nfinally:\n    x = 1": [
        *("", "", "-> None", "x := 1"),
    ],
    "if not self.n: return None\nif self.n: x = 1": ["self.n=100; False", "self.n=100; x := 1"],
    "with nullcontext():\n    if self.n: return None": ["", "self.n=100"],
    "x = await self.slow_bump() + self.n": ["", "slow_bump(…)=101; x := 202"],
    "f = self.bump\ng = f, heapq, int": ["", "g := (<function bump>, <module>, <type>)"],
}


@pytest.mark.parametrize("body", EXAMPLES)
def test_a_statement_shows_what_it_reads_and_writes(body):
    steps = record_run(program_of(source_of(body))).steps
    texts = [text for step in steps for text in listing(step.invocations[0])]
    assert texts[3:] == EXAMPLES[body]


# In these, a value changes between the beginning of a statement and the moment when it is read.
TRAPS = [
    "x = self.bumped + self.n",
    "x = sum(self.bumps()) + self.n",
    "bumps = self.bumps()\nx = sum(bumps) + self.n",
    "x = self.log.pop(), len(self.log), self.log[-1]",
    "heap = [3, 5]\nx = heapq.heappop(heap) + heap[0]",
    "d = defaultdict(int)\nx = d[1] + len(d)",
    "x = 1\ny = (x := 2) + x",
    "x = 1\ny = [(x := x + 1) for _ in range(2)] + [x]",
    "x = 1\ndef change():\n    nonlocal x\n    x = 2\ny = change(), x",
    "x = 1\ny = [x for x in (2, 3)]",
    "x = 1\ny = (lambda x: x + 1)(5), (lambda y, x=3: y + x)(2)",
    "i = 0\ni, self.log[i] = 1, 7",
    "i = 0\nself.log[i], i = 7, 1",
    "i = 0\ni = self.log[i] = 1",
    "x = 5\nfor x in range(3): y = x",
    "x = 1\nx = 2; y = x",
    "x = 1\nmatch 2:\n    case x if x > 1:\n        pass",
    "self.d[self.bump()] = self.n",
    "x = [self.bump() + self.n for _ in range(2)]",
    "self.after(0.5, lambda: self.bump() and None)\nx = await self.sleep(1), self.n",
    "x = {self.n: self.bump(), self.n + 1: 0}",
    "self.log = self.log[1:]",
    "LIMIT = 1\ndel LIMIT",
]


class Witness(ast.NodeTransformer):
    """Makes a program report each value that it really reads, and each that it has assigned."""

    def visit(self, node):
        name = ast.unparse(node)
        is_read = isinstance(getattr(node, "ctx", None), ast.Load) or isinstance(node, ast.Call)
        if isinstance(node, ast.pattern):
            return node
        if isinstance(node, ast.AugAssign):
            target = ast.unparse(node.target)
            spelled_out = ast.parse(f"{target} = {target} + ({ast.unparse(node.value)})").body[0]
            node = ast.increment_lineno(spelled_out, node.lineno - 1)
        if isinstance(node, ast.Assign):
            for target in node.targets:
                if isinstance(target, ast.Attribute | ast.Name):
                    node.value = self._reported(node.value, "write", ast.unparse(target))
        if getattr(node, "is_report", False):
            node.args[-1] = self.visit(node.args[-1])
            return node
        self.generic_visit(node)
        return self._reported(node, "read", name) if is_read else node

    def _reported(self, node, use, name):
        labels = [ast.Constant(label) for label in (node.lineno, use, name)]
        call = ast.copy_location(
            ast.Call(ast.Name("report", ast.Load()), [*labels, node], []), node
        )
        call.is_report = True
        return call


@pytest.mark.parametrize("body", [*TRAPS, *EXAMPLES])
def test_every_value_is_one_that_the_program_really_saw(body):
    seen = defaultdict(set)

    def report(line, use, name, value):
        seen[line, use, name].add(ValueTexts().value_of(name, value).text)
        return value

    source = source_of(body)
    tree = ast.fix_missing_locations(Witness().visit(ast.parse(source)))
    Cluster(program_of(source, tree, report=report), size=1).run(5.0)

    checked_count = 0
    for step in record_run(program_of(source)).steps:
        for visit in (visit for invocation in step.invocations for visit in invocation.visits):
            for value in visit.values:
                if texts := seen.get((value.line or visit.line, value.use, value.name)):
                    assert value.text in texts, value
                    checked_count += 1
    assert checked_count >= 3


def test_an_item_whose_index_has_changed_since_is_not_shown_as_written():
    (step,) = record_run(program_of(source_of("i = 0\nself.log[i], i = 7, 1"))).steps
    assert listing(step.invocations[0])[-1] == "i=0; self.log := [7, Ping(n=2)]; i := 1"


def test_a_read_stands_at_its_own_line_and_a_call_knows_its_statement():
    (step,) = record_run(
        program_of(source_of("x = (self.bump(),\n     self.d, self.bump())"))
    ).steps
    start, bump, _ = step.invocations
    visit = start.visits[bump.call_visit]
    assert [value.line for value in visit.values] == [None, visit.line + 1, visit.line + 1, None]
    assert (bump.caller, listing(bump)) == (0, ["self.n=100; self.n := 101", "self.n=101; -> 101"])


def test_lambdas_and_generators_are_invocations():
    body = "x = max([1, 2], key=lambda n: -n), min([3], key=lambda m: m), next(self.bumps())"
    (step,) = record_run(program_of(source_of(body))).steps
    assert [(call.name, call.caller, listing(call)) for call in step.invocations[1:5]] == [
        ("<lambda>", 0, ["n=1; -> -1"]),
        ("<lambda>", 0, ["n=2; -> -2"]),
        ("<lambda>", 0, ["m=3; -> 3"]),
        ("bumps", 0, ["_ := 0", "bump(…)=101"]),
    ]


def test_a_value_has_its_place_and_its_writer_also_through_an_alias():
    def boot(self):
        self.shards = {3: {"votes": set(), "log": [Ping(1)]}}

    def vote(self):
        shard = self.shards[3]
        shard["votes"].add("n2")
        self.disk["term"] = 2

    def count(self):
        shard = self.shards[3]
        self.note(f"{shard['votes']} {shard['log'][-1].n} {self.disk['term']}")
        shard["votes"].add("n3")
        self.note(f"{len(shard['votes'])}")
        removed = self.shards.pop(3)
        self.note(f"{removed['log']}")

    step = record_run(in_steps(boot, vote, count)).steps[2]
    reads = {
        value.name: (value.place, value.writer)
        for value in step.invocations[0].values()
        if value.use == "read"
    }
    assert reads["shard['votes']"] == ("self.shards[3]['votes']", 2)
    assert reads["shard['log'][-1].n"] == ("self.shards[3]['log'][0]", 1)
    assert reads["self.disk['term']"] == ("self.disk['term']", 2)
    assert reads["len(shard['votes'])"] == ("self.shards[3]['votes']", None)
    assert reads["removed['log']"] == ("", None)
    assert [(value.place, value.text, value.writer) for value in step.state] == [
        ("self.shards", "{}", 3),
        ("self.disk['term']", "2", 2),
    ]


class Asker(Node):
    async def start(self):
        if self.id == "n2":
            return
        limit = 5
        reply = await self.ask(timeout=1.0)
        with suppress(TimeoutError):
            reply = await self.call("n2", Ping(), timeout=1e-6)
        nothing = await self.ask(timeout=1e-6)
        self.note(f"{limit} {reply.n} {nothing}")

    async def ask(self, timeout):
        try:
            return await self.call("n2", Ping(), timeout=timeout)
        except TimeoutError:
            return None

    @on(Ping)
    def ping(self, msg, sender):
        return Ping(8) if self.id == "n2" else None


@pytest.mark.parametrize("earlier_detail", list(Detail))
def test_a_local_variable_has_the_step_that_assigned_it_if_that_was_traced(earlier_detail):
    steps = record_run(Asker, size=2).steps
    first, answered, timed_out, last = [
        step.number for step in steps if step.node == "n1" and step.invocations
    ]

    def detail_of(step, traced_lines):
        return Detail.VALUES if step.number == last else earlier_detail

    step = record_run(Asker, size=2, detail=detail_of).steps[last - 1]
    start, ask = step.invocations
    assert listing(start) == ["ask(…)=None; nothing := None", "limit=5; reply.n=8; nothing=None"]
    assert listing(ask) == ["TimeoutError", "True", "-> None"]
    assert [value.name for value in start.arguments] == ["limit", "reply"]

    writers = [values_by_name(step)[name].writer for name in ("limit", "reply.n", "nothing")]
    if earlier_detail is Detail.OUTLINE:
        assert (start.resumed_from, writers) == (None, [None, None, None])
    else:
        assert (start.resumed_from, writers) == (timed_out, [first, answered, None])


def test_showing_a_value_never_runs_the_programs_code():
    calls = []

    def spy(result):
        def method(self, *arguments):
            calls.append(sys._getframe(1).f_code.co_name)
            return result

        return method

    results = {"repr": "", "str": "", "len": 1, "eq": False, "hash": 1, "bool": True, "get": 1}
    results |= {"getitem": 1, "missing": 1, "getattr": 1, "contains": True, "iter": iter(())}
    methods = {f"__{name}__": spy(result) for name, result in results.items()}
    methods |= {"size": property(spy(1)), "get": spy(1), "items": spy(()), "keys": spy(())}
    hostile_classes = [type("Hostile", (base,), methods) for base in (object, dict, list, set, str)]
    hostile_classes.append(type("Opaque", (), methods | {"__getattribute__": spy(spy(1))}))

    def boot(self):
        self.missing = defaultdict(lambda: calls.append("factory"))
        values = [hostile_class() for hostile_class in hostile_classes]
        self.cases = [(value, {value: [value]}, {value}) for value in values]

    def handle(self):
        for value, by_key, elements in self.cases:
            self.value = value
            self.skipped = self.id == "nobody" and (
                *(value, value.size, value.other, value[0], value.get(0), len(value)),
                *(by_key[value], by_key[1], by_key.get(1), 1 in elements),
                *(self.value[0].x, self.missing[1], self.missing.get(1)),
            )

    program = in_steps(boot, handle)
    Cluster(program, size=1).run(5.0)
    untraced_calls = list(calls)
    calls.clear()
    steps = record_run(program).steps  # This makes an untraced run too.
    assert calls == untraced_calls * 2
    assert values_by_name(steps[1])["self.missing"].text == "{}"


@pytest.mark.usefixtures("slow")
def test_a_long_loop_keeps_its_first_rounds_its_last_and_the_unusual_ones():
    body = "for i in range(500):\n    if i == 250:\n        self.bump()\n    self.log.append(i)"
    (step,) = record_run(program_of(source_of(body))).steps
    start, bump = step.invocations
    rounds = [value.text for value in start.values() if (value.name, value.use) == ("i", "write")]
    assert rounds == ["0", "1", "2", "3", "250", "496", "497", "498", "499"]
    assert start.omitted_visits == 3 * (500 - len(rounds))
    assert text_of_visit(start.visits[bump.call_visit]) == "bump(…)=101"
    assert step.state[1].full_text.endswith("  499,\n]")


def test_a_long_loop_keeps_the_round_of_a_cited_key_even_if_all_rounds_have_that_value():
    body = "for i in range(200):\n    total = self.n + i"
    (step,) = record_run(program_of(source_of(body)), keys={"100"}).steps
    (start,) = step.invocations
    rounds = [value.text for value in start.values() if (value.name, value.use) == ("i", "write")]
    assert rounds == ["0", "1", "2", "3", "100", "196", "197", "198", "199"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "body",
    [
        "def f(n):\n    return n and f(n - 1) + f(n - 1)\nf(11)",
        "def f(n):\n    return n and f(n - 1)\nf(300)",
        "x = 0\nwhile x < 20_000:\n    x += 1",
    ],
)
def test_a_step_that_does_very_much_stays_small_and_says_so(body):
    recording = record_run(program_of(source_of(body)))
    (step,) = recording.steps
    assert sum(len(invocation.visits) for invocation in step.invocations) <= MAX_VISITS + 10
    assert len(msgspec.json.encode(step)) < 100_000
    assert not any(invocation.is_suspended for invocation in step.invocations)
    assert recording.steps[0].is_cut


def test_a_bug_of_the_tracer_is_not_an_error_of_the_program(monkeypatch):
    def handle(self):
        with suppress(ZeroDivisionError):
            self.note(self.id)

    monkeypatch.setattr(visits, "locate", lambda *arguments: 1 / 0)
    cluster = Cluster(in_steps(handle), size=1)
    with pytest.raises(ZeroDivisionError), Recorder(Detail.VALUES).watch(cluster):
        cluster.run(1.0)
    assert [event.kind for event in cluster.trace if event.kind in ("note", "error")] == ["note"]


def test_naming_a_part_of_the_state_is_told_from_changing_it():
    def boot(self):
        self.log = {0: [1]}

    def extend(self):
        for entries in self.log.values():
            entries.append(2)

    (call,) = record_run(in_steps(boot, extend)).steps[1].invocations
    writes = [value for value in call.values() if value.use == "write"]
    assert [(value.place, value.is_alias) for value in writes] == [
        ("self.log[0]", True),
        ("self.log[0]", False),
    ]


def test_a_key_that_was_never_written_shows_its_default():
    def boot(self):
        self.log = self.disk.get("log", [])
        self.store = self.disk.get("store", {})

    values = values_by_name(record_run(in_steps(boot)).steps[0])
    assert values["self.disk.get('log', [])"].text == "[]"
    assert values["self.disk.get('store', {})"].place == "self.disk['store']"
