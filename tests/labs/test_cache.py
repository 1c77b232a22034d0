"""The lab cache: its verdicts do not depend on the length of a lease, and shortcuts earn little."""

from dataclasses import replace

import pytest

from labkit.authoring import Past
from labkit.authoring.result_view import result_text
from tests.harness.suites import lab_suite

CACHE = lab_suite("cache")
LONG_SEED = 7  # gives "leases" its long outage, and "duplicates" its long backlog


def with_lease(program: str, seconds: float) -> str:
    assert "LEASE = 1.0" in program
    return program.replace("LEASE = 1.0", f"LEASE = {seconds}")


def passed_parts(program: str) -> set[str]:
    """Return the scripted parts in which a program earns any points."""
    scripted_parts = [part.name for part in CACHE.exercise.parts[:-1]]
    result = CACHE.judge(program, range(1), scripted_parts)
    return {part.name for part in result.parts if part.points}


def violation_in(scenario, program: str):
    part = replace(CACHE.part("duplicates"), scenario=scenario, latency=0.001)
    return part.run(CACHE.build(program), 0).violation


def request(s, cache: str, kind: str, **fields) -> None:
    """Make a request about x, and leave time for its reply."""
    s.invoke(s.idle_client(), cache, kind, key="x", timeout=10, **fields)
    s.wait(0.01)


@pytest.mark.usefixtures("slow")
def test_a_program_that_never_caches_earns_nothing():
    assert passed_parts(CACHE.wrong("never-caches")) == set()


@pytest.mark.parametrize(
    ("mutant", "seconds", "rule"),
    [
        *(("expiry-alone", seconds, "Linearizability") for seconds in (0.05, 0.12, 0.25, 1.0)),
        ("waits-for-expiry", 0.05, "Caching"),
        ("waits-for-expiry", 0.12, "Caching"),
        ("waits-for-expiry", 0.25, "Fast writes"),
        ("waits-for-expiry", 1.0, "Fast writes"),
    ],
)
def test_expiry_alone_fails_with_leases_of_any_length(mutant, seconds, rule):
    run = CACHE.run(with_lease(CACHE.wrong(mutant), seconds), "fresh", 0)
    assert run.violation.cause[0] == rule


@pytest.mark.parametrize("seconds", [0.098, 0.137])
def test_slow_misses_still_count_as_steady_reads(seconds):
    fetch = "def fetch(self, msg: Fetch, sender):"
    slow_fetch = f"async {fetch}\n        await self.sleep({seconds})"
    run = CACHE.run(CACHE.wrong("never-caches").replace(fetch, slow_fetch), "copies", 0)
    assert run.violation.cause[0] == "Caching"


@pytest.mark.usefixtures("slow")
def test_the_steady_reads_come_from_an_ordinary_client():
    calls = Past.of(CACHE.run(CACHE.solution, "copies", 0).trace).calls
    first_write, *_, last_steady_read = calls
    assert last_steady_read.client == first_write.client


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("slow_writes", "passes"), [(2, True), (3, False)])
def test_up_to_half_of_the_writes_may_be_slow(slow_writes, passes):
    calls = Past.of(CACHE.run(CACHE.solution, "fresh", 0).trace).calls
    values = [call.request["value"] for call in calls if call.kind == "Write"]
    delayed = f"self.after(0.2 if put.value in {values[-slow_writes:]} else 0, self.send_put, put)"
    run = CACHE.run(CACHE.solution.replace("self.send_put(put)", delayed), "fresh", 0)
    if passes:
        assert run.violation is None
    else:
        assert "3 of 5 writes are slow" in run.violation.message


@pytest.mark.usefixtures("slow")
def test_the_hint_for_an_early_recovery_gives_the_rates_of_the_clocks():
    result = CACHE.judge(CACHE.wrong("recovers-a-little-too-soon"), parts=["restarts"])
    assert "the store's clock ran at the rate 1.1" in result_text(result)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seconds", [0.5, 2.0])
def test_short_and_long_leases_get_full_marks(seconds):
    result = CACHE.judge(with_lease(CACHE.solution, seconds), [0, LONG_SEED])
    assert result.score == result.max, result_text(result)


@pytest.mark.parametrize("seconds", [0.3, 2.0])
def test_too_small_a_margin_for_drift_is_found_with_leases_of_any_length(seconds):
    program = with_lease(CACHE.wrong("allows-for-one-drifting-clock"), seconds)
    (part,) = CACHE.judge(program, parts=["drift"]).parts
    assert part.cause == ("Linearizability", "copy-still-in-use")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("mutant", "earlier_parts"),
    [
        ("invalidation-alone", {"copies", "fresh"}),
        (
            "forgets-its-leases-in-a-crash",
            {"copies", "fresh", "leases", "drift", "waiting", "overtaking", "duplicates"},
        ),
    ],
)
def test_the_parts_can_be_passed_one_at_a_time(mutant, earlier_parts):
    result = CACHE.judge(CACHE.wrong(mutant), [*range(4), LONG_SEED], earlier_parts)
    assert result.score == result.max, result_text(result)


@pytest.mark.usefixtures("slow")
def test_a_write_that_was_replaced_within_one_step_is_not_called_unsaved():
    program = with_lease(CACHE.solution, 0.5).replace("msg.leased and ", "")
    runs = CACHE.part("waiting").all_runs(CACHE.build(program), range(10))
    diagnoses = {run.violation.diagnosis for run in runs if run.violation}
    assert diagnoses and "confirmed-but-not-saved" not in diagnoses


@pytest.mark.usefixtures("slow")
def test_the_newest_value_is_not_called_stale_or_stored_twice():
    def scenario(s):
        s.cluster.link("store", "cache1", one_way=True, clog=True)  # so its writes stay pending
        request(s, "cache1", "Write", value="old")
        s.cluster.link("store", "cache2", one_way=True, clog=True)
        request(s, "cache2", "Read")
        request(s, "cache1", "Write", value="new")
        (late_copy,) = s.in_flight("Copy")
        request(s, "cache3", "Read")
        s.deliver(late_copy)
        s.wait(0.3)  # the writes are sent again
        request(s, "cache2", "Read")  # stale, but the clients cannot know that yet
        s.restart("cache3")
        request(s, "cache3", "Read")

    violation = violation_in(scenario, CACHE.wrong("expiry-alone"))
    assert violation.cause == ("Linearizability", "no-order")


def test_a_reply_that_the_cache_ignored_is_not_said_to_be_in_use():
    def scenario(s):
        request(s, "cache1", "Write", value="old")
        s.cluster.link("store", "cache2", one_way=True, clog=True)
        request(s, "cache2", "Read")
        (late_copy,) = s.in_flight("Copy")
        s.wait(0.3)  # the cache asks again
        s.deliver(s.in_flight("Copy")[-1])
        s.wait(0.01)
        s.deliver(late_copy)
        request(s, "cache1", "Write", value="new")
        request(s, "cache2", "Read")

    hint = violation_in(scenario, CACHE.wrong("expiry-alone")).hint
    assert "The last Copy with the old value" in hint
    assert "still used that value" in hint


def test_an_empty_value_is_traced_to_the_reply_to_a_retry():
    def scenario(s):
        request(s, "cache2", "Read")
        s.wait(2.0)  # this copy expires
        s.isolate("cache2")
        request(s, "cache2", "Read")
        s.restart("store")
        s.cluster.heal()
        s.wait(0.3)  # a retry gets a copy from the restarted store
        request(s, "cache1", "Write", value="new")
        request(s, "cache2", "Read")

    program = CACHE.wrong("expiry-alone").replace('"ids" in self.disk', "False")
    assert violation_in(scenario, program).diagnosis == "copy-still-in-use"


@pytest.mark.parametrize(
    ("right", "wrong", "diagnosis"),
    [
        ("Written())", 'Value(value=""))', "wrong-reply"),
        ('get(msg.key, "")', 'get(msg.key, "missing")', "never-written"),
    ],
)
def test_a_malformed_reply_is_named(right, wrong, diagnosis):
    run = CACHE.run(CACHE.solution.replace(right, wrong), "copies", 0)
    assert run.violation.cause == ("Linearizability", diagnosis)
