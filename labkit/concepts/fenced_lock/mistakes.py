"""Mistakes in a lock service with leases."""

from __future__ import annotations

from labkit.concepts.fenced_lock.protocol import LEASE, Granted, LockServer, Storage, Worker
from labkit.course.mistakes import Mistake


class ChecksNoToken(Storage):
    """The storage lets in every token: a holder that was paused writes after its lease is over."""

    def let_in(self, token):
        self.accepted = token
        return True


class ForgetsTheToken(Storage):
    """The storage forgets in a crash which token it has seen."""

    def start(self):
        self.disk.pop("accepted", None)
        super().start()


class ForgetsItsTokens(LockServer):
    """After a crash, the lock service counts its tokens from 1 again, and the storage refuses them all."""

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
    """A holder checks its lease against the time of day, which jumps, instead of a monotonic clock."""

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


MISTAKES = (
    Mistake(
        "asks for the lock once",
        [
            (
                "if self._job and not self.holding:\n            self.acquire()",
                "if self._job and not self.holding:\n            pass",
            )
        ],
        {"exclusion": "has not asked again"},
    ),
    Mistake(
        "goes on when the lease is over",
        [("self._lease = self.after(LEASE, self.lease_over)", "self._lease = self.after(60, self.lease_over)")],
        {"exclusion": "A lease ends by itself"},
    ),
    Mistake(
        "counts the lease from the answer",
        [
            (
                "self.holding, self.token, self._ready = True, msg.token, False",
                "self.holding, self.token, self._ready = True, msg.token, False\n            self._lease.reset(LEASE)",
            )
        ],
        {"exclusion": "must count from when it asked"},
        seed=4,
    ),
    Mistake(
        "takes grants of earlier requests",
        [("msg.request == self._request and ", "")],
        {"exclusion": "A lease counts from the request that was granted"},
    ),
    Mistake(
        "waits no longer than a lease by its own clock",
        [("LONGEST = LEASE * (1 + DRIFT) / (1 - DRIFT)", "LONGEST = LEASE")],
        {"exclusion": "For a lease that both measure"},
        seed=4,
    ),
    Mistake(
        "waits half as long",
        [("LONGEST = LEASE * (1 + DRIFT) / (1 - DRIFT)", "LONGEST = LEASE / 2")],
        {"exclusion": "whose lease is 0.4 s"},
    ),
    Mistake(
        "takes anybody's Release",
        [("if msg.token == self.token:\n            self.holder = None", "self.holder = None")],
        {"exclusion": "look at its token"},
        seed=9,
    ),
    Mistake(
        "grants the lock to all",
        [("if self.holder not in (None, sender):", "if False:")],
        {"exclusion": "both hold the lock"},
    ),
    Mistake(
        "says done before it is",
        [
            (
                "self.send(STORAGE, Write(token=token, text=self._job.text))",
                "self.send(STORAGE, Write(token=token, text=self._job.text))\n            self.answer(self._customer, Done(token))\n            self._job = None",
            )
        ],
        {"exclusion": "It is done when the Written"},
    ),
    Mistake(
        "grants for ever",
        [("def expire(self):\n        self.holder = None", "def expire(self):\n        pass")],
        {"crash": "must count it too"},
        seed=2,
    ),
    Mistake(
        "lets in everybody", [("if msg.token < newest:", "if False:")], {"fence": "Refuse a token that is smaller"}
    ),
    Mistake("gives everybody the same token", [("self.token += 1", "self.token = 1")], {"fence": "after it granted"}),
    Mistake(
        "keeps the token in memory", [('self.disk["token"] = self.token', "pass")], {"restart": "belongs on the disk"}
    ),
    Mistake(
        "writes the token down too late",
        [
            ('        self.disk["token"] = self.token\n', ""),
            (
                "        return Granted(request=msg.request, token=self.token)",
                '        self.send(sender, Granted(request=msg.request, token=self.token))\n        self.disk["token"] = self.token',
            ),
        ],
        {"restart": "belongs on the disk"},
        seed=4,
    ),
    Mistake(
        "keeps the lines in memory", [('self.disk["lines"] = self.lines', "pass")], {"restart": "keep it on the disk"}
    ),
    Mistake(
        "is free when it comes up",
        [('self.holder = "somebody"', "pass")],
        {"restart": "wait as long as a lease may last"},
    ),
    Mistake(
        "keeps the greatest token in memory",
        [
            (
                "newest = self.lines[-1][0] if self.lines else 0",
                "newest = self._newest = max(msg.token, getattr(self, '_newest', 0))",
            )
        ],
        {"restart": "Did it forget"},
        seed=4,
    ),
    Mistake("checks no token", ChecksNoToken, {"pauses": "Fencing"}),
    Mistake("forgets the token", ForgetsTheToken, {"pauses": "Fencing"}),
    Mistake("forgets its tokens", ForgetsItsTokens, {"outages": "Tokens grow"}),
    Mistake("grants at once", GrantsAtOnce, {"outages": "Mutual exclusion"}, seed=9),
    Mistake("releases for anyone", ReleasesForAnyone, {"outages": "Mutual exclusion"}, seed=13),
    Mistake("never stops holding", NeverStopsHolding, {"outages": "Mutual exclusion"}, seed=1),
    Mistake("counts from the answer", CountsFromTheAnswer, {"slow": "Mutual exclusion"}),
    Mistake("reads the clock", ReadsTheClock, {"clocks": "Mutual exclusion"}, seed=12),
    Mistake("takes old grants", TakesOldGrants, {"slow": "Mutual exclusion"}),
)
