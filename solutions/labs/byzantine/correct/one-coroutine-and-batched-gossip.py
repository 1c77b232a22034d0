# One coroutine goes through the steps of each round. Timeouts grow, and all messages are sent in
# batches.
import asyncio
from collections import defaultdict
from contextlib import suppress


class Traitor(Node):
    """One attack for both sizes: only the last node sees a majority in round 0."""

    def start(self):
        for node in self.peers[-2:]:
            self.send(node, self.sign(Proposal(0, "Bait")))
        self.send(self.peers[-1], self.sign(Prevote(0, "Bait")))

    @on(Proposal, Prevote)
    def overhear(self, msg, sender):
        if msg.round == 1:
            self.broadcast(self.sign(Prevote(1, msg.value)))


class Batch(Message):
    messages: list[Proposal | Prevote | Precommit]


class Validator(Node):
    def start(self):
        self.round = 0
        self.decision = None
        self.lock = (-1, None)  # a round and a value
        self.best = (-1, None)  # the latest round with a quorum of prevotes, and its value
        self._n = len(self.peers) + 1
        self._seen = set()
        self._outbox = []
        self._changed = asyncio.Event()
        self._proposals = defaultdict(list)
        # The signers by round, by (class, round), and by (class, round, value).
        self._signers = defaultdict(set)

    @on(Start)
    def begin(self, msg, sender):
        self._value = msg.value
        self._task = asyncio.create_task(self.rounds())

    @on(Batch)
    def batch(self, msg, sender):
        for message in msg.messages:
            self.hear(message, sender)

    @on(Proposal, Prevote, Precommit)
    def hear(self, msg, sender):
        if msg not in self._seen and self.verify(msg):
            if not self._outbox:
                self.after(0.01, self.flush)
            self._outbox.append(msg)
            self.record(msg)
            over_a_third = 3 * len(self._signers[msg.round]) > self._n
            if msg.round > self.round and over_a_third and not self.decision:
                self._task.cancel()
                self.round = msg.round
                self._task = asyncio.create_task(self.rounds())

    def flush(self):
        self.broadcast(Batch(self._outbox))
        self._outbox = []

    def say(self, msg):
        self.hear(self.sign(msg), self.id)  # so a vote counts before it is sent

    def record(self, msg):
        self._seen.add(msg)
        for key in (msg.round, (type(msg), msg.round), (type(msg), msg.round, msg.value)):
            self._signers[key].add(msg.signer)
        is_proposal = type(msg) is Proposal and msg.signer == proposer(msg.round, self._n)
        if is_proposal and valid(msg.value):
            self._proposals[msg.round].append(msg)
        if msg.value is not None:
            if self.has_quorum(Prevote, msg.round, msg.value) and msg.round > self.best[0]:
                self.best = msg.round, msg.value
            if self.has_quorum(Precommit, msg.round, msg.value):
                self.decision = self.decision or msg.value
        self._changed.set()

    def has_quorum(self, *key):
        return 3 * len(self._signers[key]) > 2 * self._n

    async def until(self, condition, seconds=None):
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while not condition():
                    self._changed.clear()
                    await self._changed.wait()
        return condition()

    def acceptable(self):
        for proposal in self._proposals[self.round]:
            newer = any(
                self.has_quorum(Prevote, round, proposal.value)
                for round in range(self.lock[0] + 1, self.round)
            )
            if self.lock[1] in (None, proposal.value) or newer:
                return proposal.value
        return None

    async def rounds(self):
        while self.decision is None:
            await self.one_round(self.round, 1.5 * TIMEOUT + 0.01 * min(self.round, 20))
            self.round += 1

    async def one_round(self, round, seconds):
        if proposer(round, self._n) == self.id:
            self.say(Proposal(round, self.best[1] or self._value, self.best[0]))
        self.say(Prevote(round, await self.until(self.acceptable, seconds)))
        await self.until(lambda: self.has_quorum(Prevote, round))
        if await self.until(lambda: self.best[0] == round, seconds):
            self.lock = self.best
        self.say(Precommit(round, self.lock[1] if self.lock[0] == round else None))
        await self.until(lambda: self.has_quorum(Precommit, round))
        await self.sleep(seconds)
