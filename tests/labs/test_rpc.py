"""The lab rpc: its parts are independent, and its failures are small and reproducible."""

import pytest

from labkit import LabkitError
from labkit.catalog.cells import read
from labkit.course import check
from tests.harness.audit import in_audit
from tests.harness.suites import COURSE, lab_suite

RPC = lab_suite("rpc")


def judge_part(program, part, seeds=4, shrinking=4_000):
    return RPC.judge(program, range(seeds), [part], shrinking=shrinking).parts[0]


@pytest.mark.usefixtures("slow")
def test_retries_part_does_not_require_deduplication():
    """A server that executes duplicates still answers every request."""
    assert judge_part(RPC.wrong("does-what-comes-twice-twice"), "retries").passed


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "name", ["keeps-nothing-on-the-disk", in_audit("knows-a-request-by-its-number-alone")]
)
def test_exported_test_reproduces_the_violation(name):
    counterexample = judge_part(
        RPC.wrong(name), next(iter(RPC.mutants[name].loses)), shrinking=20_000
    ).counterexample
    with pytest.raises(AssertionError) as raised:
        exec(counterexample.test, RPC.namespace(RPC.wrong(name)))
    assert counterexample.violation.message in str(raised.value)
    exec(counterexample.test, RPC.namespace(RPC.solution))  # without the bug it passes


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("part", "cells"), [("store", ["solution"]), ("server", ["solution", "server"])]
)
def test_a_class_is_checked_before_the_later_cells_are_written(part, cells):
    namespace = {"check": check}
    for cell in read(COURSE.lab("rpc").solved).cells:
        if cell.id in ("given", *cells):
            exec(cell.source, namespace)
    exec(f"result = check('rpc', part={part!r})", namespace)
    assert "Client" not in namespace and namespace["result"].score == 1


def test_a_server_may_inherit_all_of_its_methods():
    assert judge_part(RPC.solution + "\nclass Server(Server):\n    pass", "server", seeds=1).passed


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("name", "part"),
    [("does-what-comes-twice-twice", "store"), ("writes-the-memory-then-the-data", "server")],
)
def test_the_reference_passes_the_shrunk_run_of_a_part_without_a_client(name, part):
    exec(
        judge_part(RPC.wrong(name), part, seeds=1, shrinking=50_000).counterexample.test,
        RPC.namespace(RPC.solution),
    )


@pytest.mark.usefixtures("slow")
def test_failure_is_shrunk_to_one_restart():
    counterexample = judge_part(
        RPC.wrong("keeps-nothing-on-the-disk"), "crash", shrinking=50_000
    ).counterexample
    assert [fault.action for fault in counterexample.faults] == ["restart"]
    assert counterexample.length < counterexample.original_length


@pytest.mark.usefixtures("slow")
def test_check_takes_the_class_from_the_notebook():
    namespace = {"check": check}
    with pytest.raises(LabkitError, match="has no class StoreNode"):
        exec("check('rpc')", namespace)
    exec(RPC.given, namespace)
    exec(RPC.solution, namespace)
    exec("result = check('rpc', seed=3)", namespace)
    assert namespace["result"].score == 10


@pytest.mark.usefixtures("slow")
def test_results_are_deterministic():
    program = RPC.wrong("does-what-comes-twice-twice")
    first = judge_part(program, "order", 3)
    second = judge_part(program, "order", 3)
    assert first.message == second.message
    assert first.counterexample.to_json() == second.counterexample.to_json()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", ["does-not-reply-to-what-comes-twice", "never-asks-again"])
def test_missing_reply_is_diagnosed_with_a_short_run(name):
    """The shrunk run is fair: the reference answer passes it, despite its lost messages."""
    mistake = RPC.wrong(name)
    result = judge_part(mistake, "retries", shrinking=50_000)
    assert RPC.mutants[name].is_expected("retries", result.cause)
    assert any(step.text.startswith("loses ") for step in result.counterexample.steps)
    assert result.counterexample.length <= 15
    exec(result.counterexample.test, RPC.namespace(RPC.solution))


def test_store_can_be_copied_through_its_attributes():
    """Later labs send it to other servers."""
    names = RPC.namespace(RPC.solution)
    store = names["Store"]()
    copy = names["Store"]()
    request = names["Request"](client="ann", number=1, command=names["Append"](key="x", value="a"))
    reply = store.apply(request)
    vars(copy).update(vars(store))
    assert copy.apply(request) == reply == names["Reply"](number=1, answer="a")


@pytest.mark.usefixtures("slow")
def test_a_full_disk_is_not_blamed_on_a_client_whose_done_advances():
    violation = RPC.run(RPC.wrong("never-forgets"), "memory", 0).violation
    assert not violation.hint
    assert "`disk['store']['answers']` holds" in violation.evidence[0].text


ENDLESS_CLIENT = """
class Client(Client):
    async def call(self, to, msg, *, timeout):
        await super().call(to, msg, timeout=timeout)
        await self.sleep(timeout)
        raise TimeoutError
"""


@pytest.mark.usefixtures("slow")
def test_a_client_that_retries_after_its_reply_has_arrived_gets_a_hint():
    part = judge_part(RPC.solution + ENDLESS_CLIENT, "retries", seeds=1, shrinking=0)
    assert "has received a Reply, and still sends the request again" in part.told


def test_a_request_that_cannot_be_sent_is_reported_without_a_run() -> None:
    suite = lab_suite("rpc")
    program = suite.given.replace("    key: str", "    key: int") + "\n" + suite.solution
    (part,) = suite.exercise.only("store").evaluate(suite.build(program)).parts
    assert "could not be sent" in part.message and part.counterexample is None
