"""Mutants of a lock service with leases."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.lease_lock import LEASE, Granted, LockServer, Worker


class ForgetsItsTokens(LockServer):
    """After a crash, the lock service counts its tokens from 1 again, and the storage refuses them
    all.
    """

    def start(self):
        self.disk.pop("token", None)
        super().start()


class GrantsAtOnce(LockServer):
    """After a crash, the lock service grants the lock at once, though a lease may still run."""

    def start(self):
        super().start()
        self.holder = None


class ReleasesForAnyone(LockServer):
    """A late release of an earlier holder takes the lock from the present one."""

    def release(self, msg, sender):
        self.holder = None


class NeverStopsHolding(Worker):
    """A holder does not look whether its lease is over."""

    def lease_over(self):
        pass


class CountsFromTheAnswer(Worker):
    """A holder counts its lease from when the grant arrived, not from when it asked."""

    RESEND = 0.25

    def granted(self, msg, sender):
        super().granted(msg, sender)
        if self.holding and msg.request == self.attempt:
            self.lease_timer.reset(LEASE)


class ReadsTheClock(Worker):
    """A holder checks its lease against the time of day, which can jump."""

    def acquire(self):
        super().acquire()
        self.lease_timer.cancel()
        self.lease_until = self.now + LEASE
        self.lease_timer = self.after(LEASE / 10, self.end_attempt)

    def end_attempt(self):
        if self.now < self.lease_until:
            self.lease_timer = self.after(LEASE / 10, self.end_attempt)
        else:
            super().end_attempt()


class TakesOldGrants(Worker):
    """A worker takes a grant that answers an earlier request of its own, whose lease is over."""

    def granted(self, msg, sender):
        if self.wish is not None and not self.holding:
            super().granted(Granted(request=self.attempt, token=msg.token), sender)


MUTANTS = (
    Mutant(
        "forgets its tokens", ForgetsItsTokens, {"outages": ("Increasing tokens", "after-restart")}
    ),
    Mutant("grants at once", GrantsAtOnce, {"outages": "Mutual exclusion"}, seed=25),
    Mutant("releases for anyone", ReleasesForAnyone, {"outages": "Mutual exclusion"}, seed=2),
    Mutant("never stops holding", NeverStopsHolding, {"outages": "Mutual exclusion"}, seed=3),
    Mutant("counts from the answer", CountsFromTheAnswer, {"slow": "Mutual exclusion"}, seed=1),
    Mutant("reads the clock", ReadsTheClock, {"clocks": "Mutual exclusion"}),
    Mutant("takes old grants", TakesOldGrants, {"slow": "Mutual exclusion"}),
)
