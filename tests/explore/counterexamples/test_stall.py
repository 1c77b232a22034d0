"""How a report explains a stall, and which faults it lists."""

import pytest

from labkit import Cluster, Message, Node, on
from labkit.authoring import requests_answered
from labkit.check import Rule, Violation
from labkit.explore import Experiment, Plan, SystemModel, Timetable
from labkit.explore.counterexamples.counterexample import counterexample_of
from labkit.explore.counterexamples.explanation import explain
from labkit.explore.counterexamples.failing_run import FailingRun
from labkit.explore.counterexamples.run_faults import FAULTS_LISTED_OF_MANY, MAX_LISTED_FAULTS
from labkit.tracing import recording_of

SIZE = "The cluster has 3 nodes (n1 to n3)."


class Ask(Message):
    pass


class Look(Message):
    pass


class Fetch(Message):
    pass


class Want(Message):
    number: int


class Done(Message):
    pass


class Beat(Message):
    pass


class Stubborn(Node):
    """To answer a client, n1 asks n3, and then n2 until that replies. All send heartbeats."""

    def start(self):
        self.asked = False
        self.every(0.05, self.broadcast, Beat())

    @on(Beat)
    def hear(self, msg, sender):
        pass

    @on(Ask)
    async def ask(self, msg, sender):
        self.asked = True
        await self.call("n3", Look(), timeout=None)
        while True:
            try:
                return await self.call("n2", Fetch(), timeout=0.1)
            except TimeoutError:
                pass

    @on(Look, Fetch)
    def serve(self, msg, sender):
        return Done()


class Deaf(Stubborn):
    @on(Fetch)
    def ignore(self, msg, sender):
        pass

    @on(Look)
    def serve(self, msg, sender):
        return Done()


class Curious(Deaf):
    """Before each attempt, n1 also asks n3, which answers."""

    @on(Ask)
    async def ask(self, msg, sender):
        while True:
            await self.call("n3", Look(), timeout=None)
            self.send("n2", Fetch())
            await self.sleep(0.1)


class Unsatisfied(Stubborn):
    """n1 asks n2 for ever. Before n2 answers, it sends a heartbeat that n1 acknowledges."""

    @on(Ask)
    async def ask(self, msg, sender):
        while True:
            self.send("n2", Fetch())
            await self.sleep(0.1)

    @on(Fetch)
    async def serve(self, msg, sender):
        self.send(sender, Beat())
        await self.sleep(0.05)
        self.send(sender, Done())

    @on(Beat)
    def hear(self, msg, sender):
        if self.id == "n1":
            self.send(sender, Look())

    @on(Look, Done)
    def ignore(self, msg, sender):
        pass


class Forgetful(Stubborn):
    @on(Ask)
    def ask(self, msg, sender):
        self.asked = True


def stall(program, inject=lambda cluster: None, is_traced=True):
    """Return the counterexample in which c1 asks at 0.5 s, after some faults, and gets no reply."""

    def scenario(s):
        s.wait(0.2)
        inject(s.cluster)
        s.wait(0.3)
        s.invoke("c1", "n1", Ask(), timeout=None)
        s.wait(1.5)

    rules = [requests_answered(1.0)]
    experiment = Experiment(program, scenario, rules, SystemModel(3), as_written=True)
    run = experiment.run(Plan(0))
    return counterexample_of(experiment, run, model=None, shrinking=0, is_traced=is_traced)


def situation(counterexample):
    return [line["text"] for line in counterexample.picture["debugger"]["situation"]]


def opening(counterexample):
    number = counterexample.picture["debugger"]["opening"]
    return next(
        f"{step.node} {step.text}" for step in counterexample.steps if step.number == number
    )


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("is_traced", [True, False])
def test_retries_to_a_node_that_is_down_are_the_story_and_heartbeats_are_not(is_traced):
    found = stall(Stubborn, lambda cluster: cluster.crash("n2"), is_traced)
    world, turn, progress = situation(found)
    assert world == f"{SIZE} At the end, n2 is down (since 0.200 s)."
    assert turn == "This repeats 9 times until the end: n1 sends Fetch to n2, and it is lost."
    assert progress.endswith("when n1 changes `asked`.")
    assert opening(found) == ("n1 wakes up in ask" if is_traced else "n1 wakes up")
    assert "crashes" in [step.text for step in found.steps]
    assert not any("Beat" in step.text for step in found.steps)
    assert found.text().splitlines()[1:4] == [world, turn, progress]


@pytest.mark.usefixtures("slow")
def test_a_stall_opens_at_the_step_that_ignores_the_retries():
    found = stall(Deaf)
    world, turn, _ = situation(found)
    assert world == f"{SIZE} All nodes have been up and connected throughout."
    assert turn.endswith("n1 sends Fetch to n2, and n2 sends nothing in return.")
    assert opening(found) == "n2 receives Fetch() from n1"
    assert "and sends n1 nothing but Beat in the remaining" in found.text()


@pytest.mark.usefixtures("slow")
def test_the_request_that_is_ignored_tells_more_than_one_that_is_answered_in_the_same_loop():
    assert opening(stall(Curious)) == "n2 receives Fetch() from n1"


@pytest.mark.usefixtures("slow")
def test_a_stall_opens_at_the_answer_to_the_retries_and_not_at_other_traffic_that_they_cause():
    found = stall(Unsatisfied)
    assert opening(found) == "n1 receives Done() from n2"
    assert [fact.text for fact in found.violation.evidence[2:]] == [
        "n2 receives Fetch() from n1",
        "n1 receives Done() from n2, and neither sends anything nor changes a public attribute",
    ]


def test_a_timer_that_repeats_in_vain_is_listed_once():
    class Dozing(Forgetful):
        def start(self):
            self.every(0.1, self.look)

        def look(self):
            pass

    (reason,) = [step.reason for step in stall(Dozing).steps if step.text == "timer look fires"]
    assert reason.startswith("Shows another case in n1's code")


class Varied(Deaf):
    """n1 asks n2 for something else each time."""

    @on(Ask)
    async def ask(self, msg, sender):
        for number in range(100):
            self.send("n2", Want(number))
            await self.sleep(0.1)

    @on(Want)
    def want(self, msg, sender):
        pass


class Bursty(Deaf):
    """n1 asks n2 once, and eight more times shortly before the deadline."""

    @on(Ask)
    async def ask(self, msg, sender):
        for seconds in (0.7, *[0.001] * 8):
            self.send("n2", Fetch())
            await self.sleep(seconds)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("program", [Varied, Bursty])
def test_only_equal_messages_at_a_steady_rate_are_said_to_repeat(program):
    assert "repeats" not in stall(program).text()


@pytest.mark.usefixtures("slow")
def test_if_nothing_repeats_the_last_step_that_could_have_acted_is_named():
    found = stall(Forgetful)
    _, line = found.picture["debugger"]["situation"]
    assert line["text"].endswith("there are only routine steps at n1.")
    assert line["step"] == found.picture["debugger"]["opening"]
    assert opening(found) == "n1 receives Ask() from c1"


@pytest.mark.usefixtures("slow")
def test_what_follows_the_violation_is_not_taken_for_the_work_of_the_last_step():
    found = stall(Deaf)
    run = FailingRun(found.recording, found.trace, found.violation)
    assert len(run.sends_of(run.steps[-1])) == len(run.steps[-1].sent)


def explained(cluster, kind="liveness"):
    """Explain a violation that concerns n1, at the end of a cluster's run."""
    rule = Rule("Never", "No run is right.", kind)
    rule.on_end(lambda past: Violation("this one is not", ["n1"]))
    return explain(recording_of(cluster.trace), cluster.trace, rule(cluster.trace))


@pytest.mark.parametrize(
    ("inject", "repair", "state"),
    [
        (lambda c: c.crash("n2"), lambda c: c.restart("n2"), "n2 is down"),
        (lambda c: c.pause("n2"), lambda c: c.resume("n2"), "n2 is paused"),
        (lambda c: c.slow("n2", 0.01), lambda c: c.slow("n2", None), "n2 is slow"),
        (lambda c: c.partition(["n1"], ["n2", "n3"]), Cluster.heal, "n1 is cut off from n2 and n3"),
        (lambda c: c.partition(["n1", "n3"], ["n2", "n3"]), Cluster.heal, "n1 is cut off from n2"),
        (
            lambda c: c.link("n1", "n2", clog=True, one_way=True),
            Cluster.heal,
            "messages are held back from n1 to n2",
        ),
        (
            lambda c: c.link("n1", "n2", loss=1),
            lambda c: c.link(loss=0),
            "100% of the messages are lost between n1 and n2",
        ),
    ],
)
def test_a_fault_is_in_the_state_of_the_world_until_its_repair(inject, repair, state):
    cluster = Cluster(Stubborn, size=3)
    cluster.run(0.125)
    inject(cluster)
    cluster.run(0.2)
    assert explained(cluster).situation[0].text == f"{SIZE} At the end, {state} (since 0.125 s)."

    repair(cluster)
    cluster.run(0.2)
    explanation = explained(cluster)
    assert (
        explanation.situation[0].text
        == f"{SIZE} All nodes have been up and connected since 0.325 s."
    )
    assert any(step.reason.startswith(f"For 0.200 s, {state}") for step in explanation.steps)


def test_a_partition_that_healed_long_before_the_listed_steps_is_only_counted():
    cluster = Cluster(Node, size=3)
    for seconds in (5.0, 0.5):
        cluster.run(1.0)
        cluster.partition(["n1"], ["n2", "n3"])
        cluster.run(1.0)
        cluster.heal()
        cluster.run(seconds)
    explanation = explained(cluster, "safety")
    assert [step.time for step in explanation.steps if "partitioned" in step.text] == [8.0]
    assert explanation.unlisted_faults == 1


def test_a_delay_is_listed_with_its_length():
    cluster = Cluster(Stubborn, size=3)
    cluster.run(0.051)
    cluster.delay("n1", "n2", "Beat", seconds=0.3)
    cluster.run(0.5)
    (delay,) = [step for step in explained(cluster, "safety").steps if step.is_fault]
    assert delay.text.startswith("delays Beat()")
    assert delay.reason.startswith("Holds this message back for 0.3")


def test_of_very_many_faults_the_lasting_one_is_listed_and_the_rest_are_counted():
    cluster = Cluster(Stubborn, size=3)
    cluster.run(0.1)
    cluster.crash("n3")
    for _ in range(MAX_LISTED_FAULTS):
        cluster.run(0.1)
        cluster.restart("n1")
    cluster.run(0.1)
    explanation = explained(cluster, "safety")
    faults = [f"{step.node} {step.text}" for step in explanation.steps if step.is_fault]
    assert faults[0] == "n3 crashes" and len(faults) == FAULTS_LISTED_OF_MANY
    assert explanation.unlisted_faults == MAX_LISTED_FAULTS + 1 - FAULTS_LISTED_OF_MANY


def test_a_timetable_that_stands_for_a_partition_is_a_detail_and_not_the_situation():
    cluster = Cluster(Stubborn, size=3)
    cluster.follow(Timetable([("n3", "n1", "Beat", number, 0.01) for number in range(1, 6)], None))
    cluster.run(0.27)
    explanation = explained(cluster, "safety")
    assert [line.text for line in explanation.situation] == [SIZE]
    assert explained(cluster).situation[0].text == SIZE, "the nodes are not all connected"
    assert explanation.withholding.startswith("From 0.050 s to 0.250 s, n1 is cut off from n2:")


@pytest.mark.parametrize("kind", ["safety", "liveness"])
def test_every_node_that_is_down_is_named_even_if_it_has_never_started(kind):
    cluster = Cluster(Node, size=7)
    cluster.crash("n7")
    cluster.run(0.1)
    assert "At the end, n7 is down" in explained(cluster, kind).situation[0].text

    for node in ("n2", "n3", "n4", "n5"):
        cluster.crash(node)
    cluster.run(0.1)
    assert explained(cluster, kind).situation[0].text == (
        "The cluster has 7 nodes (n1 to n7). At the end, n2, n3, n4, n5 and n7 are down."
    )
