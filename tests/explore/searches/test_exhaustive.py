"""The exhaustive search counts states like other model checkers, and finds replayable bugs."""

import random
import time

import pytest

from labkit import LabkitError, Message, Node, on
from labkit.checkers import Past, Rule, Violation
from labkit.explore import Choice, Experiment, Plan, Schedule, invariant
from labkit.explore.searches.exhaustive import StateSearch
from labkit.protocols.raft.invariants import election_safety
from tests.explore.models import paxos_register as paxos
from tests.explore.models.elections import (
    Election,
    Forgetful,
    RequestVote,
    Vote,
    Waiting,
    led,
    one_leader,
)
from tests.explore.models.random_protocol import protocol
from tests.explore.samples import all_orders as search


def search_paxos(clients, server=paxos.Server):
    """Search Paxos with clients as nodes, as in Stateright. An observer judges their history."""
    found = StateSearch(
        Experiment(paxos.roles(clients, server)),
        observer=paxos.Linearizable(clients),
    )
    return found, found.run()


@pytest.mark.usefixtures("slow")
def test_paxos_with_two_clients_has_as_many_states_as_in_stateright():
    found, schedule = search_paxos(2)
    assert (found.states, found.stopped, schedule) == (16_668, "", None)


class Hasty(paxos.Server):
    """Proposes its own value instead of adopting one that was already accepted."""

    @on(paxos.Prepared)
    def prepared(self, msg, sender):
        super().prepared(paxos.Prepared(ballot=msg.ballot, accepted=None), sender)


@pytest.mark.usefixtures("slow")
def test_paxos_that_adopts_no_accepted_value_is_not_linearizable():
    assert search_paxos(2, Hasty)[1]


# --- against a plain enumeration of schedules


def shortest_violation(program, allowed, depth, timers):
    """Return the length of the shortest schedule to a forbidden state, found by brute force."""
    level = [Schedule()]
    for length in range(depth + 1):
        onward = []
        for schedule in level:
            run = Experiment(program).run(Plan(0, schedule=schedule))
            if not allowed(run.trace.at(run.trace.now)):
                return length
            onward += [
                Schedule([*schedule, choice]) for choice in choices(run.trace, schedule, timers)
            ]
        level = onward
    return None


def choices(trace, schedule, timers):
    """Yield the possible next choices: messages in flight, and timers in the order due."""
    sent = {event.id: event for event in trace.select("send")}
    for event in trace.select("deliver"):
        del sent[event.id]
    for event in sent.values():
        yield Choice("deliver", event.peer, event.node, {"$": "Word", "letter": event.data.letter})
    if [choice.do for choice in schedule].count("timer") < timers:
        due = {}
        for event in trace.select("set", "timer"):
            due.pop((event.node, event.id), None)
            if event.kind == "set":
                due[event.node, event.id] = event.due - event.time
        for node in {node for node, _ in due}:
            delays = [delay for (other, _), delay in due.items() if other == node]
            for which, delay in enumerate(delays):
                if all(delay < earlier - 1e-9 for earlier in delays[:which]):
                    yield Choice("timer", node, what="timer", which=which)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(12))
def test_the_counterexample_is_as_short_as_by_brute_force(seed):
    program, allowed = protocol(seed)
    counterexample = search(program, rules=[invariant(allowed)], depth=3, timers=1).counterexample
    length = None if counterexample is None else len(counterexample.schedule)
    assert shortest_violation(program, allowed, 3, 1) == length


# --- elections


@pytest.mark.usefixtures("slow")
def test_an_election_is_safe_in_all_states():
    report = search(Election, size=3, rules=[one_leader], timers=2, crashes=1)
    assert report
    assert report.runs == 8_081
    assert "Held in all 8,081 states" in report.headline()


@pytest.mark.usefixtures("slow")
def test_a_vote_forgotten_in_a_crash_is_found_by_a_shortest_schedule():
    report = search(Forgetful, size=3, rules=[one_leader], timers=2, crashes=1)
    counterexample = report.counterexample
    assert "both lead term" in counterexample.violation.message
    assert len(counterexample.schedule) == 7
    assert "restart" in [choice.do for choice in counterexample.schedule]
    assert counterexample.replay().trace.digest() == counterexample.run.trace.digest()
    assert eval(repr(counterexample.schedule)) == counterexample.schedule


@pytest.mark.usefixtures("slow")
def test_forgetting_votes_is_harmless_without_a_crash():
    assert search(Forgetful, size=3, rules=[one_leader], timers=2)


@pytest.mark.usefixtures("slow")
def test_a_search_continues_from_a_goal():
    report = search(
        Forgetful,
        size=3,
        rules=[one_leader],
        goals=[led],
        timers=1,
        crashes=1,
        depth=6,
    )
    assert [choice.do for choice in report.counterexample.schedule].count("timer") == 2
    ((name, steps),) = report.reached
    assert name == "led" and 0 < steps < len(report.counterexample.schedule)
    assert f"Goal 1, led: reached after {steps} steps" in report.text()


@pytest.mark.usefixtures("slow")
def test_an_unreachable_goal_is_reported():
    report = search(Election, size=3, goals=[lambda moment: len(moment.state) > 3], timers=1)
    assert report.outcome == "unknown"
    assert "never reached" in report.stopped


# --- coroutines: what has happened to a node while one waits is its state


class Generous(Waiting):
    """Grants every vote."""

    @on(RequestVote)
    def request(self, msg, sender):
        self.observe(msg.term)
        return Vote(term=self.term, granted=True)


@pytest.mark.usefixtures("slow")
def test_nodes_with_coroutines_are_searched_too():
    assert search(Waiting, size=3, rules=[one_leader], depth=12, timers=2)
    report = search(Generous, size=3, rules=[one_leader], depth=12, timers=4)
    assert "both lead term" in report.counterexample.violation.message


class Word(Message):
    text: str
    letters: list[str] = []


def test_modifying_a_received_message_does_not_affect_other_paths():
    class Greedy(Node):
        async def start(self):
            self.read = []
            if self.id == "n1":
                for peer in self.peers:
                    self.send(peer, Word(text="", letters=["a", "b"]))
            await self.sleep(0.1)

        @on(Word)
        def word(self, msg, sender):
            while msg.letters:
                self.read = [*self.read, msg.letters.pop()]

    def all_or_nothing(moment):
        return all(
            node["read"] in ([], ["b", "a"], ["b", "a", "b", "a"]) for node in moment.state.values()
        )

    assert search(Greedy, size=3, rules=[invariant(all_or_nothing)], depth=5, duplicates=1)


def test_a_coroutine_sends_nothing_after_its_node_crashes():
    class Polite(Node):
        async def start(self):
            self.heard = 0
            if self.id == "n1":
                try:
                    await self.sleep(0.1)
                finally:
                    self.send("n2", Word(text="goodbye"))

        @on(Word)
        def word(self, msg, sender):
            self.heard += 1

    def once(moment):
        return all(node["heard"] < 2 for node in moment.state.values())

    assert search(Polite, size=2, rules=[invariant(once)], depth=5, crashes=1, restarts=0)


# --- properties of traces: every order is searched by itself


class Walker(Node):
    """Takes two steps, each at its own time."""

    def start(self):
        self.step = 0
        self.every(0.1, self.walk)

    def walk(self):
        self.step += 1


def far_ahead(past, step=None):
    return (
        Violation("n2 is far ahead")
        if (past.state["n2"]["step"] or 0) - (past.state["n1"]["step"] or 0) == 2
        else None
    )


def as_function(trace):
    return far_ahead(Past.of(trace)) and Violation(
        property="In step", message="n2 is far ahead", seq=len(trace) - 1, time=trace.now
    )


as_rule = Rule("In step", "No node is two steps ahead.")
as_rule.on_change("step")(far_ahead)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("far_ahead", [as_function, as_rule])
def test_a_trace_property_is_checked_for_every_order(far_ahead):
    report = search(Walker, rules=[far_ahead], size=2, depth=3)
    assert [choice.node for choice in report.counterexample.schedule] == ["n2", "n2"]
    assert report.unit == "orders"


@pytest.mark.usefixtures("slow")
def test_a_liveness_rule_is_neither_checked_nor_said_to_hold():
    arrives = Rule("Arrives", "Every node takes a step.", "liveness")
    arrives.on_end(lambda past: None if past.state["n1"]["step"] else Violation("n1 has not moved"))
    report = search(Walker, rules=[arrives, as_rule], size=2, depth=1)
    assert report.outcome == "unknown"
    assert report.headline().startswith("Unknown: no violation in 3 orders")
    assert report.headline().endswith("but only safety was checked, and not Arrives")


@pytest.mark.usefixtures("slow")
def test_a_violation_of_election_safety_is_found_without_an_invariant():
    report = search(Generous, rules=[election_safety], size=2, depth=8, timers=4)
    assert report.counterexample.violation.property == "Election Safety"


# --- what nodes do that is hard to search


def one(body):
    """Return a node class with the given `start` method."""
    return type("Odd", (Node,), {"start": body})


def test_all_outcomes_of_discrete_draws_are_searched():
    def start(self):
        self.x = self.random.randrange(3)

    report = search(
        one(start),
        size=2,
        rules=[invariant(lambda moment: [n["x"] for n in moment.state.values()] != [2, 1])],
    )
    assert report.counterexample.schedule == [
        Choice("start", "n1", draws=(2,)),
        Choice("start", "n2", draws=(1,)),
    ]


@pytest.mark.parametrize(
    ("body", "why"),
    [
        (lambda self: setattr(self, "x", self.now), "it reads its clock"),
        (
            lambda self: setattr(self, "x", self.random.random() < 0.5),
            "it branches on a continuous random value",
        ),
    ],
)
def test_clocks_and_continuous_draws_cause_an_exact_search_that_the_report_mentions(body, why):
    assert why in search(one(body), size=2, depth=2).text()


@pytest.mark.usefixtures("slow")
def test_the_random_module_is_searched_and_the_time_module_is_a_clock():
    class Dice(Node):
        def start(self):
            self.after(0.1, self.throw)

        def throw(self):
            self.value = random.randint(1, 50)

    class Watch(Node):
        def start(self):
            self.value = time.monotonic()

    report = search(
        Dice, size=1, rules=invariant(lambda moment: moment.state["n1"].get("value") != 37)
    )
    assert report.counterexample is not None
    assert "reads its clock" in search(Watch, size=1).text()


@pytest.mark.usefixtures("slow")
def test_an_expired_lease_is_found():
    class Lease(Node):
        def start(self):
            self.until = self.now + 0.1
            self.over = False
            self.after(0.1, self.look)

        def look(self):
            self.over = self.now >= self.until

    report = search(Lease, size=1, rules=[invariant(lambda moment: not moment.state["n1"]["over"])])
    assert [choice.do for choice in report.counterexample.schedule] == ["timer"]


@pytest.mark.usefixtures("slow")
def test_an_error_of_a_node_is_found():
    class Fragile(Node):
        def start(self):
            self.got = 0
            if self.id == "n1":
                self.send("n2", Word(text="one"))
                self.send("n2", Word(text="one"))

        @on(Word)
        def word(self, msg, sender):
            self.got += 1
            assert self.got < 2

    report = search(Fragile, size=2)
    assert "AssertionError" in report.counterexample.violation.message
    assert len(report.counterexample.schedule) == 2


def test_an_error_at_the_first_boot_is_found():
    def start(self):
        raise ValueError("no config")

    assert "no config" in search(one(start), size=2).counterexample.violation.message


@pytest.mark.usefixtures("slow")
def test_lost_and_duplicated_messages_are_searched_within_their_limits():
    class Counter(Node):
        def start(self):
            self.got = 0
            if self.id == "n1":
                self.send("n2", Word(text="one"))

        @on(Word)
        def word(self, msg, sender):
            self.got += 1

    def once(moment):
        return moment.state["n2"]["got"] < 2

    assert search(Counter, size=2, rules=[invariant(once)])
    twice = search(Counter, size=2, rules=[invariant(once)], duplicates=1).counterexample
    assert [choice.do for choice in twice.schedule] == ["duplicate", "deliver"]
    assert search(Counter, size=2, losses=1).runs == 3


def test_every_prefix_of_the_unsynced_writes_is_searched():
    class Lazy(Node):
        def start(self):
            self.found = sorted(self.disk)
            self.disk.autosync = False
            self.disk["a"] = self.disk["b"] = 1

    found = set()
    search(
        Lazy,
        size=1,
        rules=[
            invariant(lambda moment: found.update(str(n["found"]) for n in moment.state.values()))
        ],
        crashes=1,
        restarts=1,
    )
    assert found == {"[]", "['a']", "['a', 'b']"}


# --- bounds and bad input


@pytest.mark.usefixtures("slow")
def test_the_headline_mentions_the_bound_that_was_reached():
    assert "to depth 3" in search(Election, size=3, depth=3).headline()
    few = search(Election, size=3, runs=2_000)
    assert few.outcome == "unknown"
    assert "but there are more" in few.headline()


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"crashes": -1}, "crashes=-1"),
        ({"losses": "all"}, "losses='all'"),
        ({"rules": [invariant(lambda moment: moment.state["n9"])]}, "KeyError"),
    ],
)
def test_invalid_arguments_are_refused(options, words):
    with pytest.raises(LabkitError, match=words):
        search(Election, size=3, **({"timers": 1} | options))


def test_an_impossible_schedule_is_refused():
    with pytest.raises(LabkitError, match=r"choice 1 .*no such message"):
        Experiment(Election).run(
            Plan(0, schedule=Schedule([Choice("deliver", "n1", "n2", {"$": "Word"})]))
        )


def test_state_outside_a_node_is_detected():
    class Sneaky(Node):
        starts = []

        def start(self):
            Sneaky.starts.append(self.id)
            for peer in self.peers:
                self.send(peer, Word(text=str(len(Sneaky.starts))))

        @on(Word)
        def word(self, msg, sender):
            pass

    report = search(Sneaky, size=2)
    assert report.outcome == "unknown" and "`starts` in `Sneaky`" in report.headline()


@pytest.mark.usefixtures("slow")
def test_a_clock_keeps_running_while_its_node_is_down():
    class Holder(Node):
        def start(self):
            if "until" not in self.disk:
                self.disk["until"] = self.now + 0.05
            self.over = self.now >= self.disk["until"]
            self.after(0.1, self.look)

        def look(self):
            pass

    report = search(
        Holder,
        size=1,
        rules=[invariant(lambda moment: not any(n["over"] for n in moment.state.values()))],
        crashes=1,
        restarts=1,
    )
    assert [choice.do for choice in report.counterexample.schedule] == ["timer", "crash", "restart"]


# --- duplicates


class Deposit(Message):
    pass


class Account(Node):
    """Ignores a copy of n1's deposit, unless a crash has separated its two writes."""

    def start(self):
        if self.id == "n1" and "has_sent" not in self.disk:
            self.disk["has_sent"] = True
            self.send("n2", Deposit())

    @on(Deposit)
    def deposit(self, msg, sender):
        if "is_booked" not in self.disk:
            self.disk["balance"] = self.disk.get("balance", 0) + 1
            self.disk["is_booked"] = True
        assert self.disk["balance"] == 1


def test_a_copy_can_follow_a_message_whose_handler_crashed_midway():
    schedule = search(Account, crashes=1, duplicates=1).counterexample.schedule
    assert [choice.do for choice in schedule] == ["duplicate", "restart", "deliver"]


def test_a_message_of_a_node_to_itself_is_not_duplicated():
    class Saver(Node):
        def start(self):
            self.balance = 0
            self.send(self.id, Deposit())

        @on(Deposit)
        def deposit(self, msg, sender):
            self.balance += 1
            assert self.balance == 1

    assert search(Saver, duplicates=1).outcome == "holds"
