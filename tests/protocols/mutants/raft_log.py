"""Mutants of Raft."""

from __future__ import annotations

from labkit.authoring.variants import Mutant
from labkit.protocols.raft import Entry, RaftLog
from labkit.protocols.sessions import Done, Get, execute, execute_once
from tests.protocols.scenarios.raft_log import OneAtATime


class ForgetsItsVote(RaftLog):
    """The vote is not on stable storage: a server that restarts votes again in the same term."""

    def enter_term(self, term, voted_for=None):
        super().enter_term(term, voted_for)
        self.disk["voted_for"] = None


class ForgetsItsTerm(RaftLog):
    """Neither term nor vote is on stable storage, so a restarted server begins at term 0."""

    def enter_term(self, term, voted_for=None):
        super().enter_term(term, voted_for)
        self.disk["term"] = 0
        self.disk["voted_for"] = None


class VotesForAll(RaftLog):
    """A follower does not look whom it has voted for in this term already."""

    def request_vote(self, msg, sender):
        if msg.term == self.term and self.role == "follower" and self.is_up_to_date(msg):
            self.voted_for = None
        return super().request_vote(msg, sender)


class CountsOldVotes(RaftLog):
    """A vote that was given in an earlier term counts for the present one."""

    def vote(self, msg, sender):
        self.observe_term(msg.term)
        if self.role == "candidate" and msg.granted:
            self.votes = self.votes | {sender}
            self.count_votes()


class CountsVotesTwice(RaftLog):
    """A vote that the network delivers twice counts twice."""

    def vote(self, msg, sender):
        self.observe_term(msg.term)
        if self.role == "candidate" and msg.term == self.term and msg.granted:
            self.votes = [*sorted(self.votes), sender]
            self.count_votes()


class HalfIsEnough(RaftLog):
    """n // 2 votes are taken for a majority: of four servers, two may lead at once."""

    def count_votes(self):
        if self.role == "candidate" and len(self.votes) >= (len(self.peers) + 1) // 2:
            self.become_leader()


class ElectsAnyone(RaftLog):
    """The election restriction is missing: a server whose log lacks committed entries becomes
    leader.
    """

    def is_up_to_date(self, msg):
        return True


class ComparesTermsOnly(RaftLog):
    """Logs are compared by their last terms alone: of two that end with the same term, the shorter
    may win.
    """

    def is_up_to_date(self, msg):
        return msg.last_log_term >= self.term_at(self.last_log_index())


class ResetsItsTimerForAnyone(RaftLog):
    """A server resets its election timer for candidates that it refuses: they keep off the one who
    can win.
    """

    def request_vote(self, msg, sender):
        answer = super().request_vote(msg, sender)
        if self.role == "follower":
            self.election_timer.reset(self.election_timeout())
        return answer


class HasAFixedTimeout(RaftLog):
    """Election timeouts are not random: all become candidates together, and split the votes for
    ever.
    """

    ELECTION_TIMEOUT = (0.200, 0.200)


class CommitsOldTermsByCounting(OneAtATime):
    """An entry of an earlier term is committed because a majority has it; a later leader overwrites
    it (Figure 8).
    """

    def may_commit(self, n):
        return self.is_majority(self.holders(n))


class CommitsWithTooFew(RaftLog):
    """An entry counts as committed once two of five servers have it."""

    def may_commit(self, n):
        return self.term_at(n) == self.term and len(self.holders(n)) >= 2


class CutsItsLog(RaftLog):
    """A follower cuts its log after prevLogIndex for every message, so a late one removes committed
    entries.
    """

    def store_entries(self, prev, entries):
        self.save_log(self.log[:prev] + entries)


class MatchesByLength(RaftLog):
    """The consistency check looks whether there is an entry at prevLogIndex, not at its term."""

    def matches(self, index, term):
        return self.last_log_index() >= index


class CommitsWhatItHas(OneAtATime):
    """A follower commits up to the leader's index even where its own log was not compared with the
    leader's.
    """

    def append_entries(self, msg, sender):
        answer = super().append_entries(msg, sender)
        if answer.success and msg.leader_commit > self.commit_index:
            self.commit(min(msg.leader_commit, len(self.log)))
        return answer


class ForgetsItsLog(RaftLog):
    """The log is not on stable storage: a majority that restarts forgets what it committed."""

    def save_log(self, log):
        self.log = log


class AppliesRetries(RaftLog):
    """There are no sessions: a command whose client asks again is applied again."""

    def apply_entry(self, entry):
        return execute(self.store, entry.command)


class KeepsSessionsToItself(RaftLog):
    """Only the leader remembers what it has applied for whom, so the next leader applies retries
    again.
    """

    def apply_entry(self, entry):
        if self.role == "leader":
            return execute_once(self.store, self.sessions, entry.client, entry.command)
        return execute(self.store, entry.command)


class AnswersTooSoon(RaftLog):
    """The leader answers once the command is in its own log, before it is committed."""

    def command(self, msg, sender):
        if self.role == "leader" and not isinstance(msg, Get):
            self.save_log([*self.log, Entry(term=self.term, command=msg, client=sender)])
            self.send_heartbeats()
            return Done()
        return super().command(msg, sender)


class ReadsItsOwnStore(RaftLog):
    """A leader answers reads from its own store, without asking whether it still leads."""

    def command(self, msg, sender):
        if self.role == "leader" and isinstance(msg, Get):
            return execute(self.store, msg)
        return super().command(msg, sender)


class AnswersForOthers(RaftLog):
    """A deposed leader keeps its clients waiting by index, and answers them when another command is
    applied there.
    """

    def become_follower(self):
        waiting = self._waiting
        super().become_follower()
        self._waiting = waiting


class SendsClientsToItself(RaftLog):
    """A deposed leader goes on naming itself to its clients."""

    def enter_term(self, term, voted_for=None):
        leader = self.leader
        super().enter_term(term, voted_for)
        self.leader = leader


MUTANTS = (
    Mutant(
        "forgets its vote",
        ForgetsItsVote,
        {"adversary": ("One vote per term", "vote-not-durable")},
        seed=11,
    ),
    Mutant("forgets its term", ForgetsItsTerm, {"adversary": ("Monotonic terms", "not-durable")}),
    Mutant("votes for all", VotesForAll, {"adversary": ("One vote per term", "votes-again")}),
    Mutant(
        "counts old votes",
        CountsOldVotes,
        {"adversary": ("Elected by a majority", "stale-vote")},
        seed=2,
    ),
    Mutant(
        "counts votes twice",
        CountsVotesTwice,
        {"adversary": ("Elected by a majority", "duplicate-vote")},
        seed=38,
    ),
    Mutant("half is enough", HalfIsEnough, {"adversary": ("Elected by a majority", "miscounted")}),
    Mutant("elects anyone", ElectsAnyone, {"adversary": "Leader Completeness"}, seed=2),
    Mutant("compares terms only", ComparesTermsOnly, {"adversary": "Leader Completeness"}, seed=4),
    Mutant(
        "resets its timer for anyone",
        ResetsItsTimerForAnyone,
        {"stale": ("Stable leader", "stopped-trying")},
        seed=7,
    ),
    Mutant("has a fixed timeout", HasAFixedTimeout, {"quiet": ("Stable leader", "same-timeouts")}),
    Mutant(
        "commits old terms by counting",
        CommitsOldTermsByCounting,
        {"figure 8": "Leader Completeness"},
        seed=5,
    ),
    Mutant(
        "commits with too few", CommitsWithTooFew, {"adversary": "Leader Completeness"}, seed=77
    ),
    Mutant("cuts its log", CutsItsLog, {"adversary": ("Durable commits", "deleted")}, seed=2),
    Mutant("matches by length", MatchesByLength, {"adversary": ("Log Matching", "mismatch")}),
    Mutant("commits what it has", CommitsWhatItHas, {"behind": "State Machine Safety"}),
    Mutant("forgets its log", ForgetsItsLog, {"adversary": ("Durable commits", "not-durable")}),
    Mutant("applies retries", AppliesRetries, {"adversary": "Linearizability"}, seed=4),
    Mutant(
        "keeps sessions to itself", KeepsSessionsToItself, {"failovers": "Linearizability"}, seed=3
    ),
    Mutant("answers too soon", AnswersTooSoon, {"adversary": "Linearizability"}),
    Mutant("reads its own store", ReadsItsOwnStore, {"deposed": "Linearizability"}),
    Mutant("answers for others", AnswersForOthers, {"deposed": "Linearizability"}),
    Mutant("sends clients to itself", SendsClientsToItself, {"deposed": "Redirection"}),
)
