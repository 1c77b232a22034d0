"""`explore` passes no generated program whose nodes behave differently under the referee."""

import sys
import types
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

import pytest
from hypothesis import HealthCheck, given, note, settings
from hypothesis import strategies as st

from labkit import Cluster, Error
from labkit.engine.data.tracebacks import compile_cell
from labkit.explore import Experiment, Script, SystemModel, explore, invariant
from labkit.grade.judging.remote_cluster import builder
from labkit.grade.sandboxing.processes import Child
from tests.generated.outside_state import CONSTANTS, IMPORTS, STATE, UNCOPYABLE
from tests.harness.audit import in_audit

PRELUDE = f"""{IMPORTS}
import types
from labkit import Error, Message, Node, on
class Item(Message):
    n: int
"""
# What the class body defines, and statements as in `STATE`.
COPIED_BY_A_CLUSTER = [
    ("xs = []", "self.xs.append(1); return len(self.xs) > 1"),
    ("XS = {1: []}", "self.XS[1].append(1); return len(self.XS[1]) > 1"),
    ("_xs = set()", "had = bool(self._xs); self._xs.add(1); return had"),
    ("xs = []", "self.xs += [1]; return len(self.xs) > 1"),
    ("xs = []", "self.xs.append(1); return len(Echo.xs) > 1"),
    ("xs = []", "type(self).xs.append(1); return len(self.xs) > 1"),
]
CLASS_BODIES = [
    *COPIED_BY_A_CLUSTER,
    ("n = 0", "kind = type(self); kind.n += 1; return self.n > 1"),
    ("xs = {1: itertools.count()}", "return next(self.xs[1])"),
    ("xs = {}", "had = bool(Echo.xs); Echo.xs[1] = 1; return had"),
    ("n = 0", "self.__class__.n += 1; return self.n > 1"),
    ("n = 0", "had = self.n; setattr(type(self), 'n', 1); return had"),
    ("ids = itertools.count()", "return next(self.ids)"),
]
MORE_GLOBALS = [
    ("X = {}", "had = bool(X); X[1] = 1; return had"),  # The second write changes nothing.
    ("X = None", "global X; had = X; X = True; return had"),
    ("X = set()", "had = bool(X); X.add(1); self.after(0.2, X.clear); return had"),
    ("X = 0", "had = X; globals()['X'] = 1; return had"),
    ("class C: n = 0\nX = types.SimpleNamespace(c=C())", "X.c.n += 1; return X.c.n > 1"),
    ("class C(dict): n = 0\nX = frozendict(c=C())", "X['c'].n += 1; return X['c'].n > 1"),
    ("def f(): pass", "had = hasattr(f, 'x'); f.x = 1; return had"),
    ("", "had = hasattr(Item, 'x'); Item.x = 1; return had"),
]
KINDS = [
    *((definitions, "", statements) for definitions, statements, *_ in STATE + MORE_GLOBALS),
    *(("", body, statements) for body, statements in CLASS_BODIES),
]
PAIR = SystemModel(clusters=2)
USES = {
    "replies": "answer = bool(self.has_run())",
    "remembers": "self.knows = bool(self.has_run())",
    "only writes": "self.has_run()",
}


def source_of(kind, use):
    definitions, body, statements = kind
    return f"""{PRELUDE}{definitions}
class Echo(Node):
    {body}
    def has_run(self):
        {statements}

    @on(Error)
    def ask(self, msg, sender):
        answer = False
        self.asked = True
        {USES[use]}
        return Item(n=int(answer))
"""


@contextmanager
def in_notebook(source) -> Iterator[type]:
    module = types.ModuleType("__main__")
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setitem(sys.modules, "__main__", module)
        exec(compile_cell("cell", source), vars(module))
        yield module.Echo


class Visit(NamedTuple):
    node: str
    restarts_first: bool


def drive(cluster, visits):
    """Ask some nodes, and return what the client and a picture would see."""
    seen = []
    for node, restarts_first in visits:
        if restarts_first:
            cluster.restart(node)
        seen.append(cluster.client("c1").call(node, Error(code=1)).n)
    return seen, [event.data for event in cluster.trace.select("state") if event.data]


def search(program, visits, **options):
    return explore(
        program,
        lambda s: drive(s.cluster, visits),
        model=PAIR,
        runs=4,
        workers=1,
        progress=False,
        **options,
    )


BOTH_NODES = [Visit("n1", False), Visit("n2", False)]
visit_lists = st.lists(
    st.builds(Visit, st.sampled_from(["n1", "n2"]), st.booleans()), min_size=2, max_size=4
)


@pytest.mark.parametrize("count", [40, in_audit(1000)])
def test_a_pass_means_that_the_nodes_behave_as_under_the_referee(count, sandbox):
    @settings(max_examples=count, derandomize=True, suppress_health_check=list(HealthCheck))
    @given(
        st.sampled_from(KINDS),
        st.sampled_from(list(USES)),
        visit_lists,
        st.lists(st.sampled_from(["cluster", "search"]), max_size=2),
    )
    def check(kind, use, visits, earlier_cells):
        source = source_of(kind, use)
        note(source)
        with Child([("cell", source)], ["Echo"], sandbox) as child:
            refereed = drive(builder(child)(size=2), visits)
        with in_notebook(source) as program:
            in_one_process = drive(Experiment(program, model=PAIR).make(seed=0), visits)
        if kind[1:] in COPIED_BY_A_CLUSTER:
            with in_notebook(source) as program:
                assert drive(Cluster(program, size=2), visits) == refereed
        with in_notebook(source) as program:
            for cell in earlier_cells:
                if cell == "cluster":
                    drive(Cluster(program, size=2), visits)
                else:
                    search(program, visits)
            report = search(program, visits)

        if in_one_process != refereed:
            assert "share memory" in report.headline()
        if use == "only writes":
            assert report, report

    check()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("definitions", "statements", "names"), STATE)
def test_every_strategy_names_the_variable(definitions, statements, names):
    # Some of the statements tell nothing at first, so the other node runs them twice.
    visits = [BOTH_NODES[0], *BOTH_NODES]
    script = Script(c1=[(visit.node, Error(code=1)) for visit in visits])
    any_order = SystemModel(clusters=2, asynchronous=True)
    anything = invariant(lambda moment: True)
    exhaustive = partial(explore, strategy="exhaustive", progress=False)
    with in_notebook(source_of((definitions, "", statements), "replies")) as program:
        reports = [search(program, visits), search(program, visits)]
    with in_notebook(source_of((definitions, "", statements), "replies")) as program:
        reports += [exhaustive(program, script, anything, any_order) for _ in range(2)]
    for report in reports:
        assert report.outcome == "unknown"
        assert any(name in report.headline() for name in [*names.split(" and "), "`n` in `add`"])


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("definitions", "statement"), CONSTANTS)
def test_a_constant_is_no_shared_memory(definitions, statement):
    script = Script(c1=[("n1", Error(code=1))])
    any_order = SystemModel(clusters=2, asynchronous=True)
    with in_notebook(source_of((definitions, "", statement), "only writes")) as program:
        report = search(program, BOTH_NODES)
        assert report and not report.remarks
        assert explore(program, script, model=any_order, strategy="exhaustive", progress=False)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("definitions", "statement"), [UNCOPYABLE[0][:2], UNCOPYABLE[2][:2]])
def test_a_changing_variable_that_cannot_be_copied_is_no_pass(definitions, statement):
    with in_notebook(source_of((definitions, "", statement), "only writes")) as program:
        report = search(program, BOTH_NODES)
    assert report.outcome == "unknown" and "cannot give each node a copy" in report.text()
