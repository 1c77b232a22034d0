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

CONTROLLER = "ctl"  # the name of its group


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
        """On boot, and after every restart."""
        self._leaders = {}  # group: the server that leads it, as far as this one knows
        self._pending = []  # transactions that were here already when this server last looked
        super().start()
        self.every(0.25, self.work)

    async def ask(self, to, msg):
        """Send `msg` to the group `to`, or to the owner of the shard `to`, and retry until its
        leader answers.
        """
        while True:
            group = self.config.owners.get(to, to)
            server = self._leaders.get(group) or self.random.choice(self._servers[group])
            try:
                answer = await self.call(server, msg, timeout=0.15)
            except TimeoutError:
                answer = Refused()
            if not isinstance(answer, Refused):
                return answer
            self._leaders[group] = answer.leader
            await self.sleep(0.02)

    @on(Prepare, Decision, Install)
    def asked(self, msg, sender):
        """Replicate another server's request in this group's log, and answer once it is applied."""
        return self.propose(msg)

    # --- transactions

    @on(Transact)
    async def transact(self, msg, client):
        """Coordinate the transaction of `client`. Any server can be the coordinator."""
        if not self.config.number:
            return Refused()
        return await self.coordinate(
            Transaction(client=client, serial=msg.serial, commands=msg.commands)
        )

    async def coordinate(self, transaction):
        """Try to commit `transaction` for one second. After that, `work` completes it."""
        with suppress(TimeoutError):
            async with timeout(1.0):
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
            await self.ask(first.shard, first)
        return Outcome(
            committed=vote.yes,
            answers=[answers[place] for place in sorted(answers)] if vote.yes else [],
        )

    # --- what a leader does by itself

    async def work(self):
        """The leader's background tasks: reconfigure, hand over shards, and complete abandoned
        transactions.
        """
        if self.raft.role == "leader":
            moves = [self.hand_over(shard, self.config) for shard in self.leaving()]
            await gather(self.reconfigure(), *moves, *map(self.coordinate, self.abandoned()))

    async def reconfigure(self):
        """Ask for the newest configuration; for the first one, if there was none yet."""
        with suppress(TimeoutError):
            server = self.random.choice(self._servers[CONTROLLER])
            config = await self.call(
                server, Query(number=None if self.config.number else 1), timeout=0.15
            )
            if config.number > self.config.number:
                self.propose(config)

    async def hand_over(self, shard, config):
        """Send `shard` to its owner in `config`, and delete it only after the owner has
        acknowledged it.
        """
        with suppress(TimeoutError):
            async with timeout(1.0):
                content = self._shards[shard]
                await self.ask(
                    config.owners[shard],
                    Install(number=config.number, shard=shard, content=content),
                )
                self.propose(Remove(number=config.number, shard=shard))

    def abandoned(self):
        """Transactions whose coordinator has crashed or given up.

        Their first shard is the first to promise, and the last to hear the decision. So its owner
        is the one to notice.
        """
        here = [
            transaction
            for number, shard in self._shards.items()
            for transaction in shard.prepared.values()
            if transaction.shards()[0] == number
        ]
        before = self._pending
        self._pending = here
        return [transaction for transaction in here if transaction in before]
