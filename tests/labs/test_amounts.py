"""The numbers that the labs' costs and limits give a report to draw."""

import pytest

from tests.harness.audit import every_nth
from tests.harness.suites import lab_suite

# A mutant or cheat for each rule with an amount, and a part in which it violates that rule.
CURVES = [
    ("rpc", "never-forgets", "memory"),
    ("rpc", "asks-without-waiting", "retries"),
    ("bully", "calls-the-roll-all-the-time", "messages"),
    ("cache", "never-caches", "copies"),
    ("cache", "waits-for-expiry", "fresh"),
    ("failure-detector", "never-learns", "slow"),
    ("file-system", "keeps-the-files-on-the-master", "quiet"),
    ("file-system", "keeps-a-backup-in-the-masters-memory", "quiet"),
    ("file-system", "always-takes-the-same-three", "quiet"),
    ("file-system", "sends-the-data-to-all-others-itself", "quiet"),
    ("file-system", "dropped-chunks-stay-on-the-disk", "comeback"),
    ("file-system", "keeps-four-copies", "comeback"),
    ("gossip", "acknowledges-every-message", "frugal"),
    ("gossip", "sends-digests-all-the-time", "lean"),
    ("load-balancer", "all-to-the-first", "spread"),
    ("load-balancer", "knows-the-quick-servers-by-name", "spread"),
    ("load-balancer", "lets-everybody-in", "overload"),
    ("load-balancer", "loves-the-black-hole", "trouble"),
    ("load-balancer", "a-hash-that-is-no-hash", "sticky"),
    ("overload", "one-retry-for-every-order", "amplification"),
    ("overload", "admits-everything", "surge"),
    ("paxos", "forgets-only-the-slots-that-it-accepted", "forget"),
    ("paxos", "never-forgets-anything", "forget"),
    ("primary-backup", "real-views-and-a-store-in-the-view-service", "dies"),
    ("primary-backup", "asks-who-is-the-primary-at-every-try", "dies"),
    ("raft-election", "starts-one-more-timer-at-every-election", "quiet"),
    ("raft-log", "goes-back-one-entry-at-a-time", "repair"),
    ("raft-log", "keeps-resending-after-a-rejection", "quiet"),
    ("raft-snapshots", "never-compacts-its-log", "small"),
    ("shards", "asks-who-owns-what-at-every-try", "moves"),
    ("snapshot", "one-branch-keeps-the-books-of-all", "cut"),
    ("two-phase-commit", "keeps-every-decision-for-ever", "cost"),
]
BARS = [
    ("gossip", "has-no-fast-path", "fast"),
    ("mapreduce", "has-no-backups", "straggler"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("lab", "name", "part"), list(every_nth(4, CURVES + BARS)))
def test_an_amount_is_the_number_in_the_verdict_and_its_history_ends_there(
    lab: str, name: str, part: str
) -> None:
    suite = lab_suite(lab)
    wrong = (suite.mutants | suite.cheats)[name]
    violation = suite.run(wrong.program, part, suite.known_seed(wrong, part)).violation
    assert violation is not None and violation.amount is not None
    amount = violation.amount
    assert amount.value > amount.limit
    assert f"{amount.value}" in violation.message.replace(",", "")

    assert bool(amount.history) == ((lab, name, part) in CURVES)
    if amount.history:
        times, values = zip(*amount.history, strict=True)
        assert list(times) == sorted(times)
        assert times[-1] <= violation.time
        assert values[-1] == amount.value
