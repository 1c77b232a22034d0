"""A store that is sharded, replicated and transactional. Clients may ask any server.

Groups of servers own the shards, and each group replicates its own by Raft (`state_machine`). One
more group, the shard controller, says who owns what (`controller`). Transactions over several
shards use two-phase commit, whose participants are groups too, as in James Corbett and others,
"Spanner: Google's Globally-Distributed Database", OSDI 2012, section 2.1. This file has what the
servers do on their own: they coordinate transactions, and move shards.

Limitations: a shard whose group has no majority waits, and with it the transactions that need it.
"""

from asyncio import gather, timeout
from contextlib import suppress

from labkit import Message, on
from labkit.protocols.sessions import Answer, Command, Refused
from labkit.protocols.sharded_store.nodes.controller import (
    Configuration,
    Controller,
    Join,
    Leave,
    Move,
    Query,
)
from labkit.protocols.sharded_store.nodes.state_machine import (
    Decision,
    Install,
    Owner,
    Prepare,
    Remove,
    Transaction,
    shard_of,
)

__all__ = [
    "Configuration",
    "Controller",
    "Join",
    "Leave",
    "Move",
    "Outcome",
    "Query",
    "Server",
    "Transact",
    "shard_of",
]

CONTROLLER = "ctl"  # the name of the controller's group

# All times are in seconds.
RPC_TIMEOUT = 0.15  # for one request, including the replication in the receiver's group
RETRY_PAUSE = 0.02  # between two attempts to find a group's leader
TASK_TIMEOUT = 1.0  # for a transaction or a shard's move; `work` starts an unfinished one again
WORK_INTERVAL = 0.25  # between two rounds of a leader's background work


class Transact(Message):
    """A client's transaction: all of its commands take effect, or none.

    `serial` numbers the client's transactions; a retry has the same number.
    """

    commands: list[Command]
    serial: int


class Outcome(Message):
    """The answer: whether it was committed, and the answers to its commands."""

    committed: bool
    answers: list[Answer] = []


class Server(Owner):
    """A server of a group that owns shards."""

    def start(self):
        self._leaders = {}  # group -> its leader, as far as this server knows
        self._last_prepared = []  # the prepared transactions at the last search for abandoned ones
        super().start()
        self.every(WORK_INTERVAL, self.work)

    async def ask(self, to, msg):
        """Retry a request until a leader answers. `to` is a group, or a shard for its owner."""
        while True:
            group = self.config.owners.get(to, to)
            server = self._leaders.get(group) or self.random.choice(self._servers[group])
            try:
                answer = await self.call(server, msg, timeout=RPC_TIMEOUT)
            except TimeoutError:
                answer = Refused()
            if not isinstance(answer, Refused):
                return answer
            self._leaders[group] = answer.leader
            await self.sleep(RETRY_PAUSE)

    @on(Prepare, Decision, Install)
    def asked(self, msg, sender):
        """Replicate another server's request in this group's log, and answer once it is applied."""
        return self.propose(msg)

    # --- Transactions

    @on(Transact)
    async def transact(self, msg, client):
        """Coordinate the transaction of `client`. Any server can be the coordinator."""
        if not self.config.number:
            return Refused()
        transaction = Transaction(client=client, serial=msg.serial, commands=msg.commands)
        return await self.coordinate(transaction)

    async def coordinate(self, transaction):
        """Try to commit a transaction within `TASK_TIMEOUT`. After that, `work` completes it."""
        with suppress(TimeoutError):
            async with timeout(TASK_TIMEOUT):
                return await self.commit(transaction)

    async def commit(self, transaction):
        """Two-phase commit of `transaction`.

        Keys are locked in shard order, which prevents deadlock. Votes are logged and never change,
        so any number of coordinators reach the same decision.
        """
        shards = transaction.shards()
        asked = []
        answers = {}
        for shard in shards:
            asked.append(shard)
            vote = await self.ask(shard, Prepare(shard=shard, transaction=transaction))
            answers |= vote.answers
            if not vote.yes:
                break
        if len(shards) > 1:
            first, *others = [
                Decision(shard=shard, transaction=transaction, commit=vote.yes) for shard in asked
            ]
            await gather(*(self.ask(decision.shard, decision) for decision in others))
            # The first shard hears last, so that it can finish the job if this server crashes.
            await self.ask(first.shard, first)
        if not vote.yes:
            return Outcome(committed=False, answers=[])
        return Outcome(committed=True, answers=[answers[position] for position in sorted(answers)])

    # --- The leader's background work

    async def work(self):
        """As the leader, reconfigure, hand over shards, and complete abandoned transactions."""
        if self.raft.role == "leader":
            moves = [self.hand_over(shard, self.config) for shard in self.leaving()]
            recoveries = [self.coordinate(transaction) for transaction in self.abandoned()]
            await gather(self.reconfigure(), *moves, *recoveries)

    async def reconfigure(self):
        """Fetch the newest configuration. A new group fetches number 1, which creates shards."""
        with suppress(TimeoutError):
            server = self.random.choice(self._servers[CONTROLLER])
            query = Query(number=None if self.config.number else 1)
            config = await self.call(server, query, timeout=RPC_TIMEOUT)
            if config.number > self.config.number:
                self.propose(config)

    async def hand_over(self, shard, config):
        """Send a shard to its owner in `config`, and delete it once that is acknowledged."""
        with suppress(TimeoutError):
            async with timeout(TASK_TIMEOUT):
                install = Install(number=config.number, shard=shard, content=self._shards[shard])
                await self.ask(config.owners[shard], install)
                self.propose(Remove(number=config.number, shard=shard))

    def abandoned(self):
        """Return the transactions that have stayed prepared since the last call.

        Their coordinator has probably crashed or given up. A transaction's first shard is the
        first to vote and the last to hear the decision, so only its owner needs to look.
        """
        previous = self._last_prepared
        self._last_prepared = [
            transaction
            for number, shard in self._shards.items()
            for transaction in shard.prepared.values()
            if transaction.shards()[0] == number
        ]
        return [transaction for transaction in self._last_prepared if transaction in previous]
