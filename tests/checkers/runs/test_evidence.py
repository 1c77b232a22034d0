"""The evidence of a violation: what a rule cites, and what labkit infers if it cites nothing."""

from __future__ import annotations

import pickle
from collections import defaultdict
from functools import partial

import pytest

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.authoring import cite_traffic
from labkit.checkers import (
    Amount,
    Evidence,
    Past,
    Rule,
    Violation,
    answers_linearizable,
    cite,
    cite_stall,
    clients_served,
    describe_call,
    describe_step,
    describe_value,
    no_errors,
)
from labkit.engine.data.violation import MAX_EVIDENCE, MAX_FACT_CHARACTERS
from labkit.explore import Experiment, Plan, Scenario, SystemModel, invariant
from labkit.explore.scenarios.expectations import UnmetExpectation


class Write(Message):
    value: int


class Read(Message):
    pass


class Reply(Message):
    value: int | None = None


class Register(Node):
    """Each node keeps its own value, so reads can be stale."""

    def start(self):
        self.value = None
        self.seen = set()
        self.counts = {}

    @on(Write)
    def write(self, msg, sender):
        self.value = msg.value
        self.seen.add(msg.value)
        self.counts[msg.value] = self.counts.get(msg.value, 0) + 1
        return Reply()

    @on(Read)
    def read(self, msg, sender):
        return Reply(self.value)


class Proxy(Node):
    """n1 passes a read on to n2, which answers it. Neither reacts to anything else."""

    @on(Read)
    def read(self, msg, sender):
        if self.id == "n2":
            return Reply(7)
        self.send("n2", msg)
        return None

    @on(Write)
    def ignore_write(self, msg, sender):
        pass

    @on(Reply)
    def ignore_reply(self, msg, sender):
        pass


def written(*writes: tuple[str, int]) -> Cluster:
    cluster = Cluster(Register, size=2)
    for node, value in writes:
        cluster.client("c1").call(node, Write(value))
    return cluster


def texts(evidence) -> list[str]:
    return [fact.text for fact in evidence]


def test_a_value_is_cited_at_the_step_that_last_changed_it():
    past = Past.of(written(("n1", 1), ("n1", 2), ("n1", 2)).trace)
    boot, first, second, third = past.steps("n1")

    assert past.cite("n1", "value", "fact").seq == second.seq
    assert past.cite("n1", "value", "fact", at=first).seq == first.seq
    assert past.cite("n1", "seen", "fact", element=1).seq == first.seq
    assert past.cite("n1", "seen", "fact", element=3).seq == boot.seq
    assert past.cite("n1", "counts", "fact", key=1).seq == first.seq
    assert past.cite("n1", "counts", "fact", key=2).seq == third.seq
    with pytest.raises(LabkitError, match="the nodes are n1, n2"):
        past.cite("c1", "value", "fact")


def test_a_restart_is_cited_only_after_the_given_step():
    cluster = written(("n1", 1))
    cluster.crash("n1")
    cluster.restart("n1")
    cluster.run(0.1)
    past = Past.of(cluster.trace)
    _, write, restart = past.steps("n1")

    assert [fact.seq for fact in past.cite_restart("n1", after=write)] == [restart.seq]
    assert past.cite_restart("n1", after=restart) == []


def disagree(state) -> bool:
    return {state["n1"]["value"], state["n2"]["value"]} == {1, 2}


def test_a_rule_that_cites_nothing_gets_its_step_and_the_values_that_it_read():
    rule = Rule("Agreement", "The nodes agree.")
    rule.on_step(lambda past, step: Violation("no") if disagree(past.state) else None)

    @invariant
    def agreement(moment):
        return not disagree(moment.state)

    trace = written(("n1", 1), ("n2", 2), ("n1", 3)).trace
    for violation in (rule(trace), agreement(trace)):
        assert texts(violation.evidence) == [
            "n2's value is 2",
            "n1's value is 1",
        ]
        assert violation.evidence[1].seq == Past.of(trace).steps("n1")[1].seq
        assert all(fact.is_inferred for fact in violation.evidence)


def test_a_rule_that_cites_its_own_evidence_gets_no_other():
    rule = Rule("Small", "Values are small.")

    @rule.on_step
    def too_large(past, step):
        if step.after["value"] == 9:
            return Violation("too large", evidence=[cite(step, "n1 stores 9")])

    violation = rule(written(("n1", 9)).trace)
    assert texts(violation.evidence) == ["n1 stores 9"]


def test_a_passing_run_calls_a_handler_once_for_each_step():
    steps = []
    rule = Rule("Anything", "Anything goes.")
    rule.on_step(lambda past, step: steps.append(step))

    assert rule(written(("n1", 1)).trace) is None
    assert len(steps) == 3


def test_a_handler_that_fails_when_called_again_keeps_its_violation():
    rule = Rule("Once", "Nothing happens.", memory=lambda: ["the only message"])
    rule.on_step(lambda past, step: Violation(past.memory.pop()))

    assert texts(rule(written(("n1", 1)).trace).evidence) == ["n1 boots"]


def test_evidence_is_bounded_and_survives_pickling():
    facts = [Evidence(text="x" * 1000, seq=seq, key=lambda: None) for seq in range(100)]
    copy = pickle.loads(pickle.dumps(Violation("wrong", evidence=facts)))

    assert [len(fact.text) for fact in copy.evidence] == [MAX_FACT_CHARACTERS] * MAX_EVIDENCE


@pytest.mark.parametrize("evidence", ["n1 votes", ["n1 votes"], [[]], Evidence(text="a", seq=0)])
def test_evidence_must_be_a_list_of_citations(evidence):
    with pytest.raises(LabkitError, match="Pass a flat list of citations"):
        Violation("wrong", evidence=evidence)


@pytest.mark.parametrize("amount", [3, (3, 2, "bytes")])
def test_an_amount_must_come_with_its_limit(amount):
    with pytest.raises(LabkitError, match="together with its limit"):
        Violation("wrong", amount=amount)


@pytest.mark.parametrize(
    "arguments",
    [("3", 2, "bytes"), (3, None, "bytes"), (3, 2, [(0.1, 3)]), (3, 2, "bytes", [1, 2, 3])],
)
def test_an_amount_that_cannot_be_drawn_is_refused(arguments):
    with pytest.raises(LabkitError, match="Pass two numbers, a unit"):
        Amount(*arguments)


def test_a_wait_that_times_out_cites_its_own_evidence():
    def cite_boot(past):
        return [cite(past.boots("n1")[0], "n1 is idle from here on")]

    s = Scenario(Cluster(Register, size=1), "test")
    with pytest.raises(UnmetExpectation) as raised:
        s.wait_until(lambda: False, 0.1, expecting="n1 replies", evidence=cite_boot)

    assert texts(raised.value.violation.evidence) == ["n1 is idle from here on"]


def test_a_single_name_is_refused_where_a_list_of_names_is_expected():
    s = Scenario(Cluster(Register, size=1), "test")
    with pytest.raises(LabkitError, match=r"as in waiting=\['n1'\]"):
        s.wait_until(lambda: False, 0.1, expecting="n1 replies", waiting="n1")


def stall(request: Message, cut: tuple[str, str] | None = None) -> list[str]:
    cluster = Cluster(Proxy, size=2)
    if cut:
        cluster.link(*cut, cut=True, one_way=True)
    cluster.client("c1").invoke("n1", request, timeout=None)
    cluster.run(1.0)
    return texts(cite_stall(Past.of(cluster.trace), "c1"))


def test_a_stall_cites_a_request_that_is_not_answered():
    assert stall(Write(1)) == [
        "c1 sends Write(value=1) to n1, and is still waiting",
        "n1 receives Write(value=1) from c1, and no reply follows",
    ]


def test_a_reply_to_another_request_is_not_mistaken_for_the_missing_one():
    class Caller(Proxy):
        async def start(self):
            if self.id == "n1":
                self.send("n2", Write(1))
                await self.sleep(0.1)
                await self.call("n2", Read(), timeout=None)

    cluster = Cluster(Caller, size=2)
    cluster.run(1.0)
    (fact,) = texts(cite_stall(Past.of(cluster.trace), "n1", kind="Write"))
    assert fact == "n2 receives Write(value=1) from n1, and sends nothing to n1 in this step"


@pytest.mark.parametrize("memory", [dict, partial(defaultdict, int)])
def test_a_rule_that_compares_with_its_memory_cites_the_step_that_it_remembered(memory):
    rule = Rule("Once", "Each value is written once.", memory=memory)

    @rule.on_receive("Write")
    def check(past, step):
        value = step.message["value"]
        past.memory[value] = past.memory.get(value, 0) + 1
        return Violation("written again") if past.memory[value] > 1 else None

    cluster = Cluster(Register, size=1)
    for client, value in (("c1", 1), ("c2", 2), ("c3", 1)):
        cluster.client(client).call("n1", Write(value))
    assert texts(rule(cluster.trace).evidence) == [
        "n1 receives Write(value=1) from c3",
        "n1 receives Write(value=1) from c1",
    ]


def test_a_stall_is_followed_to_the_message_that_is_lost_or_ignored():
    assert (
        stall(Read(), cut=("n1", "n2"))[-1]
        == "the network loses Read() from n1 to n2: the link is cut"
    )
    assert stall(Read(), cut=("n2", "n1"))[-2:] == [
        "n2 receives Read() from n1, and sends back Reply",
        "the network loses Reply(value=7) from n2 to n1: the link is cut",
    ]
    assert stall(Read())[-1] == "n1 receives Reply(value=7) from n2"


def test_only_a_reply_to_the_request_is_called_one():
    past = Past.of(written(("n1", 1)).trace)
    assert texts(cite_stall(past, past.calls[0]))[:2] == [
        "c1 gets Reply(value=None) from n1",
        "n1 receives Write(value=1) from c1, and replies with Reply",
    ]


def test_a_node_that_sends_nothing_is_cited_at_a_step_that_is_described():
    facts = cite_stall(Past.of(written(("n2", 1)).trace), "n1")
    assert texts(facts) == ["n1 boots. It never sends anything to another node"]


def test_an_example_of_traffic_does_not_count_other_senders_as_its_own():
    messages = Past.of(written(("n1", 1), ("n2", 2)).trace).sent()
    (text,) = texts(cite_traffic(messages))
    assert text == "n2 sends Reply to c1, the last of 2 from all senders together"


def stall_with_loss(program, first: Message, second: Message, lossy_link, waiting) -> list[str]:
    """The evidence after two requests, between which a link begins to lose every message."""
    cluster = Cluster(program, size=2)
    cluster.client("c1").invoke("n1", first, timeout=0.5)
    cluster.run(1.0)
    cluster.link(*lossy_link, loss=1.0, one_way=True)
    cluster.client("c1").invoke("n1", second, timeout=0.5)
    cluster.run(1.0)
    return texts(cite_stall(Past.of(cluster.trace), waiting))


def test_a_lost_retry_is_cited_after_the_attempt_that_got_no_answer():
    assert stall_with_loss(Proxy, Write(1), Write(1), ("c1", "n1"), waiting="c1")[1:] == [
        "n1 receives Write(value=1) from c1, and no reply follows",
        "the network loses Write(value=1) from c1 to n1",
    ]


@pytest.mark.parametrize("lossy_link", [("n1", "n2"), ("n2", "n1")])
def test_a_lost_retry_is_cited_after_the_attempt_whose_answer_was_ignored(lossy_link):
    *_, ignored, lost = stall_with_loss(Proxy, Read(), Read(), lossy_link, waiting="n1")
    assert ignored.startswith("n1 receives Reply(value=7) from n2")
    assert "the network loses" in lost


@pytest.mark.parametrize(("program", "first"), [(Register, Write(1)), (Proxy, Write(2))])
def test_a_lost_request_that_is_no_retry_is_cited_alone(program, first):
    assert stall_with_loss(program, first, Write(1), ("c1", "n1"), waiting="c1")[1:] == [
        "the network loses Write(value=1) from c1 to n1"
    ]


class Poller(Proxy):
    """n1 asks the others at 1 s and at 2 s, and ignores their answers."""

    def start(self):
        if self.id == "n1":
            self.after(1.0, self.broadcast, Read())
            self.after(2.0, self.broadcast, Read())

    @on(Read)
    def read(self, msg, sender):
        return Reply(7)


def polls_with_lost_retry(to: str) -> Past:
    cluster = Cluster(Poller, size=3)
    cluster.run(1.5)
    cluster.link("n1", to, loss=1.0)
    cluster.run(1.0)
    return Past.of(cluster.trace)


def test_an_attempt_from_before_the_period_in_question_is_not_cited():
    facts = cite_stall(polls_with_lost_retry(to="n2"), "n1", to="n2", since=1.5)
    assert texts(facts) == ["the network loses Read() from n1 to n2"]


@pytest.mark.parametrize("peer", ["n2", "n3"])
def test_a_lost_retry_of_a_broadcast_does_not_hide_the_ignored_answer(peer):
    facts = texts(cite_stall(polls_with_lost_retry(to=peer), "n1"))
    assert any(f"Reply(value=7) from {peer}" in fact for fact in facts)


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (1.0010999999999999, "≈1.0011"),
        ({"stamp": (0.1 + 0.2, "n1")}, "{'stamp': (≈0.3, 'n1')}"),
        ((2 / 3,), "(≈0.666667,)"),
        (1e-9, "1e-09"),
        (float("inf"), "inf"),
    ],
)
def test_a_float_is_quoted_to_the_microsecond(value, text):
    assert describe_value(value) == text


def test_an_unserved_client_and_an_unmet_expectation_cite_the_stall():
    def keep_asking(s):
        for _ in range(4):
            s.invoke("c1", "n1", "Write", timeout=0.4, value=1)
            s.wait(0.5)

    def expect_reply(s):
        operation = s.invoke("c1", "n1", "Write", timeout=9.0, value=1)
        s.wait_until(lambda: operation.outcome == "ok", 1.0, expecting="c1 gets a reply")

    for workload in (keep_asking, expect_reply):
        experiment = Experiment(Proxy, workload, [clients_served()], SystemModel(), as_written=True)
        evidence = experiment.run(Plan(seed=0)).violation.evidence
        assert "n1 receives Write(value=1) from c1, and no reply follows" in evidence[1].text


def test_a_stale_read_cites_the_later_write_and_the_write_of_its_value():
    cluster = written(("n1", 5), ("n1", 1), ("n2", 2))
    cluster.client("c2").call("n1", Read())
    violation = answers_linearizable("register")(cluster.trace)

    assert texts(violation.evidence) == [
        "c2 completes read() -> 1",
        "c1 completes write(2)",
        "c1 completes write(1)",
    ]
    assert {cluster.trace[fact.seq].kind for fact in violation.evidence} == {"ok"}


def test_an_exception_is_cited_at_its_step():
    class Fragile(Node):
        def start(self):
            raise ValueError("no configuration")

    trace = Experiment(Fragile).run(Plan(seed=0)).trace
    (fact,) = no_errors(trace).evidence
    assert (fact.node, trace[fact.seq].kind) == ("n1", "error")


def test_a_fact_about_a_call_goes_with_the_event_that_it_describes():
    cluster = Cluster(Register, size=1)
    cluster.client("c1").call("n1", Write(1))
    (call,) = Past.of(cluster.trace).calls
    assert describe_call(call) == "c1 gets Reply(value=None) from n1 for Write(value=1)"
    assert cluster.trace[cite(call, describe_call(call)).seq].kind == "ok"
    assert cluster.trace[cite(call, "c1 asks", at_request=True).seq].kind == "invoke"


def test_the_node_is_the_subject_of_a_step_that_a_timer_begins():
    class Ticker(Node):
        def start(self):
            self.after(0.1, self.tick)

        def tick(self):
            self.has_ticked = True

    cluster = Cluster(Ticker, size=1)
    cluster.run(1.0)
    assert describe_step(Past.of(cluster.trace).steps("n1")[-1]) == "n1 runs tick() on a timer"


def test_a_misspelt_waiting_party_is_refused():
    s = Scenario(Cluster(Register, size=1), "test")
    with pytest.raises(LabkitError, match="there is no node 'nl'"):
        s.wait_until(lambda: True, 0.1, expecting="n1 replies", waiting=["nl"])


@pytest.mark.parametrize(("entries", "shown"), [([], "[]"), (list(range(50)), "[…]")])
def test_a_quoted_message_keeps_all_of_its_short_fields(entries, shown):
    fields = "term=3, leader='n5', previous_index=11, previous_term=3"
    message = {"$": "AppendEntries", "term": 3, "leader": "n5", "previous_index": 11}
    message |= {"previous_term": 3, "entries": entries, "commit_index": 11}
    assert describe_value(message) == f"AppendEntries({fields}, entries={shown}, commit_index=11)"


def test_a_stall_says_that_a_sent_message_does_not_reply_to_a_call():
    class Caller(Node):
        async def start(self):
            if self.id == "n1":
                await self.call("n2", Read(), timeout=None)

        @on(Read)
        def read(self, msg, sender):
            self.send(sender, Reply(7))

        @on(Reply)
        def reply(self, msg, sender):
            pass

    cluster = Cluster(Caller, size=2)
    cluster.run(1.0)
    assert texts(cite_stall(Past.of(cluster.trace), "n1"))[-1] == (
        "n1 receives Reply(value=7) from n2, which is not the reply to its `call`"
    )
