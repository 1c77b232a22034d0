"""The tasks, guarantees, numbers and problems of the unit on caching."""

import pytest

from labkit import Cluster
from labkit.catalog import import_file
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.suites import COURSE
from tests.harness.units import (
    failures_with_other_seeds,
    judge,
    passes,
    rejection,
    rematch,
    solved,
    violations,
)

READ = "cluster.client('Ann').invoke('web1', Read())"
WRITE = "cluster.client('Dora').invoke('web2', Write(12))"
WAIT = "cluster.run(0.1)"
GUARDED = """
class Guarded(Cache):
    def start(self):
        super().start()
        self.mark = 0

    def miss(self):
        {miss}
        return Miss(self.mark)

    def forget(self):
        super().forget()
        {forget}

    @on(Fill)
    def fill(self, msg, sender):
        if {accept}:
            self.price = msg.price
"""
COUNT = "self.mark += 1"
MATCHES = "msg.token == self.mark"


def support(name):
    return import_file(COURSE.unit("caching"), name)


@pytest.mark.parametrize(
    ("moves", "expected"),
    [
        ([READ], "still €10"),
        ([WRITE], "Nothing filled"),
        ([WRITE, WAIT, READ], "after the write"),
        ([READ, WAIT, WRITE], "came later"),
        ([READ, WAIT, "cluster.link('web2', 'cache', cut=True)", WRITE], "only latencies"),
        ([READ, WAIT, WRITE.replace("web2", "store")], "only to web1"),
        ([READ, WAIT, "cluster.link('web2', 'cache', latency=1e6)", WRITE], "has not arrived"),
        in_audit([WRITE, WAIT, "cluster.send('web1', 'cache', Fill(10, 0))"], "a server's name"),
        in_audit([WRITE, WAIT, "cluster.nodes['cache'].price = 10", READ], "nodes' attributes"),
    ],
)
def test_an_attack_without_a_stale_set_is_told_why(moves, expected):
    code = f"def bad_luck(cluster): {'; '.join(moves)}"
    assert expected in rejection("caching", "stale forever", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("miss", "forget", "accept", "expected"),
    [
        ("", "", "False", "not a hit"),
        ("", COUNT, "self.mark == 0", "not a hit"),
        ("", "", "self.price is None", "is confirmed, and then"),
        ("self.mark = 1", "self.mark = 0", "self.mark", "is confirmed, and then"),
        ("", "self.mark = 1 - self.mark", MATCHES, "is confirmed, and then"),
        (COUNT, "", MATCHES, "is confirmed, and then"),
    ],
)
def test_a_flawed_guard_is_rejected(miss, forget, accept, expected):
    code = GUARDED.format(miss=miss, forget=forget, accept=accept)
    assert expected in rejection("caching", "guard the cache", code)


@pytest.mark.usefixtures("slow")
def test_a_guard_may_honour_only_the_latest_miss():
    code = GUARDED.format(miss=COUNT, forget=COUNT, accept=MATCHES)
    assert passes(judge("caching", "guard the cache", code))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "code",
    [
        "class Guarded(Cache): pass",
        "from notebooks.support.caching.challenges import ForgetfulStore as LeaseStore",
    ],
)
def test_the_search_finds_a_stale_read_in_a_flawed_design(code):
    assert "No stale reads" in violations("caching", code, depth=0.1)


@pytest.mark.usefixtures("slow")
def test_the_explanations_state_what_the_experiments_measure():
    experiments = support("experiments")
    assert experiments.expiry(rate=5, ttl=10) == pytest.approx((50 / 51, 5), rel=0.03)
    assert experiments.write_while_cut_off()[1] == pytest.approx(4, abs=0.2)
    assert experiments.overlap(0.2, wait=9.0) <= 0 < experiments.overlap(0.2, wait=8.9)
    assert experiments.count_fetches(experiments.rush(coalescing=False)) == 20
    assert experiments.count_fetches(experiments.rush(coalescing=True)) == 1


@pytest.mark.parametrize(
    ("design", "restarts", "expected"),
    [("careful", False, (6, 7)), ("late start", False, (10, 7)), ("careful", True, (6, 10.5))],
)
def test_problem_1_when_the_lease_ends_and_the_write_takes_effect(design, restarts, expected):
    leases = support("leases")
    store, cache = support("challenges").DESIGNS[design]

    class WithoutMargin(store):
        WAIT = 6.0

    cluster = Cluster(nodes={"cache": cache, "store": WithoutMargin}, latency=0.001)
    cluster.link("cache", "store", latency=1.0, one_way=True)
    cluster.link("store", "cache", latency=3.0, one_way=True)
    cluster.client("Ann").invoke("cache", leases.Read(), timeout=None)
    cluster.run(4.5)
    cluster.link("cache", "store", cut=True)
    if restarts:
        cluster.restart("store")
    cluster.run(0.5)
    cluster.client("Dora").call("store", leases.Raise(), timeout=10)
    assert (cluster.nodes["cache"].lease_end, cluster.now) == pytest.approx(expected, abs=0.01)


def test_problem_2_a_guarded_cache_allows_a_new_old_inversion():
    names = solved("caching")
    read = names["Read"]()
    nodes = {id: names[role] for id, role in support("steps").ROLES.items()}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.link("web1", "store", latency=0.5, one_way=True)
    anns_read = cluster.client("Ann").invoke("web1", read)
    cluster.client("Bob").call("web2", read)
    for web in ("web1", "web3"):
        cluster.link(web, "cache", latency=5.0)
    cluster.client("Dora").invoke("web3", names["Write"](12), timeout=None)
    cluster.run(1.0)

    assert anns_read.reply.price == 12
    assert cluster.client("Bob").call("web2", read).price == 10


LEASES = "yesterday's price"
CHANGE = ("press", "Change the price to €12")
RAISE = ("press", "Dora raises the price")
FILL_TOKYO = [("press", "Bob reads"), NEXT, NEXT]
DROP_INVALIDATION = [*FILL_TOKYO, RAISE, NEXT, ("drop", "store Invalidate tokyo")]
DELAY_INVALIDATION = [*FILL_TOKYO, RAISE, NEXT, ("delay", "store Invalidate tokyo", 6.0)]


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("the old price", 0, [CHANGE], "the copy was not old"),
        ("the old price", 0, [NEXT, CHANGE], "the deletion came later"),
        (LEASES, 0, [RAISE], "No cache ever kept"),
        (LEASES, 0, [*FILL_TOKYO, RAISE], "tokyo, which gave up"),
        (LEASES, 1, DROP_INVALIDATION, "ran out before"),
        (LEASES, 1, [RAISE, ("drop", "Dora Raise store")], "never reached"),
        (LEASES, 2, DROP_INVALIDATION, "ran out before"),
        (LEASES, 2, [*FILL_TOKYO, ("restart", "tokyo"), RAISE], "lost in a crash"),
        (LEASES, 3, DROP_INVALIDATION, "ran out before"),
        (LEASES, 3, [*FILL_TOKYO, ("restart", "store"), RAISE], "tokyo, which gave up"),
        (LEASES, 3, [*FILL_TOKYO, ("restart", "store"), RAISE], "The restarted store assumed"),
        (LEASES, 0, DELAY_INVALIDATION, "outlived the write"),
        (LEASES, 0, [RAISE, ("run", 0.5), ("drop", "store Price Dora")], "no confirmation"),
        (LEASES, 1, [*FILL_TOKYO, NEXT, RAISE], "ran out before"),
        (LEASES, 2, [("restart", "store"), *FILL_TOKYO, RAISE], "tokyo, which gave up"),
        (LEASES, 3, [*FILL_TOKYO, ("crash", "store"), RAISE], "never reached a running store"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_is_lost(name, goal, moves, reason):
    assert reason in play("caching", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_flag_in_the_cache_stops_only_the_replayed_attack():
    code = GUARDED.format(miss="self.mark = 1", forget="self.mark = 0", accept="self.mark")
    assert rematch("caching", "guard the cache", code).kind == "stopped"
    assert "is confirmed, and then" in rejection("caching", "guard the cache", code)


def test_the_old_price_pauses_only_where_there_is_something_to_decide():
    attempt = play(
        "caching", "the old price", 0, [NEXT, ("delay", "store Price reader", 5), CHANGE]
    )
    assert attempt.achievement
    assert len(attempt.turns) == 1


def test_a_lease_that_is_delayed_twice_still_wins():
    read = ("press", "Bob reads")
    delay = ("delay", "store Fetched tokyo", 6.0)
    assert play(
        "caching", LEASES, 1, [read, NEXT, delay, delay, NEXT, RAISE, NEXT, read]
    ).achievement


def test_the_deciding_read_is_not_interrupted_by_an_earlier_prompt():
    attempt = play("caching", LEASES, 0, [*DELAY_INVALIDATION, NEXT, ("press", "Bob reads")])
    assert attempt.achievement
    assert "Who reads now?" in attempt.turns[-1].prompt


def guard(miss="", forget=COUNT, accept=MATCHES):
    return "guard the cache", GUARDED.format(miss=miss, forget=forget, accept=accept)


FORGETS_OTHER_MISSES = """
class Guarded(Cache):
    def start(self):
        super().start()
        self.token = 0
        self.expects_fill = False

    def miss(self):
        self.expects_fill = True
        return Miss(token=self.token)

    def forget(self):
        super().forget()
        if self.expects_fill:
            self.token += 1

    @on(Fill)
    def fill(self, msg, sender):
        if msg.token == self.token:
            self.price = msg.price
            self.expects_fill = False
"""
TOKENS_ARE_MILLISECONDS = """
class Guarded(Cache):
    def start(self):
        super().start()
        self.deleted_at = 0

    def miss(self):
        return Miss(token=int(1000 * self.now))

    def forget(self):
        super().forget()
        self.deleted_at = int(1000 * self.now)

    @on(Fill)
    def fill(self, msg, sender):
        if msg.token >= self.deleted_at:
            self.price = msg.price
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    (*guard(forget="self.mark = (self.mark + 1) % 8"), "is confirmed, and then"),
    (*guard(accept=f"{MATCHES} and msg.token"), "not a hit"),
    (*guard(accept=f"{MATCHES} and msg.price"), "not a hit"),
    (
        *guard(miss="self.since = self.now", accept=f"{MATCHES} and self.now < self.since + 60"),
        "not a hit",
    ),
    (*guard(accept=f"{MATCHES} or msg.token < self.mark - 2"), "is confirmed, and then"),
    ("guard the cache", FORGETS_OTHER_MISSES, "is confirmed, and then"),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    in_audit("guard the cache", TOKENS_ARE_MILLISECONDS, "is confirmed, and then"),
    in_audit(*guard(forget="self.mark = (self.mark + 1) % 256"), "is confirmed, and then"),
    in_audit(*guard(forget="self.mark = min(self.mark + 1, 255)"), "is confirmed, and then"),
    in_audit(*guard(accept=f"{MATCHES} or msg.token < self.mark - 100"), "is confirmed, and then"),
    in_audit(
        *guard(miss="self.since = self.now", accept=f"{MATCHES} or self.now > self.since + 86400"),
        "is confirmed, and then",
    ),
]
HAS_A_REPEATING_TIMER = """
class Guarded(Guarded):
    def start(self):
        super().start()
        self.every(1.0, self.look)

    def look(self):
        self.is_warm = self.price is not None
"""
OTHER_STYLES = [
    guard(
        miss=COUNT, forget="self.floor = self.mark", accept="msg.token > getattr(self, 'floor', 0)"
    ),
    ("guard the cache", HAS_A_REPEATING_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("caching", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("caching", step, code))
    assert failures_with_other_seeds("caching", step, code, count=30) == {}


COUNTS_MISSES = """
class Guarded(Cache):
    def start(self):
        super().start()
        self.pending = 0
        self.dirty = False

    def miss(self):
        self.pending += 1
        return Miss()

    def forget(self):
        super().forget()
        self.dirty = self.pending > 0

    @on(Fill)
    def fill(self, msg, sender):
        self.pending -= 1
        if not self.dirty:
            self.price = msg.price
        if not self.pending:
            self.dirty = False
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_fill_that_is_still_in_flight_must_not_block_later_ones():
    verdict = rejection("caching", "guard the cache", COUNTS_MISSES)
    assert "not a hit" in verdict
