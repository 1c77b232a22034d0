# One coroutine per server drives all slots, with quorums by `call`. Its timeout of 0.1 s covers a
# healthy round trip.
import asyncio


class Paxos(Node):
    async def start(self):
        self.promised = self.disk.get("promised", 0)
        self.floor = self.disk.get("floor", 0)  # the highest forgotten slot
        self.accepted = {slot: (n, value) for slot, n, value in self.disk.get("accepted", [])}
        self.chosen = {}
        self.wanted = {}  # slot -> the value that a client asked for
        self.ballot = None  # the number that a majority has promised this server
        self.bound = {}  # slot -> the only value that it may propose with that number
        self.seen = self.promised  # the highest number in a refusal
        self._work = asyncio.Event()
        self._waiting = {}
        rank = sorted([self.id, *self.peers]).index(self.id)
        while True:
            await self._work.wait()
            if self.ballot is None or self.ballot < self.promised:
                n = (max(self.seen, self.promised) // 100 + 1) * 100 + rank
                self.ballot = None
                promises = await self.quorum(Prepare(n=n), self.prepare)
                if promises:
                    votes = [vote for promise in promises for vote in promise.accepted]
                    votes.sort(key=lambda vote: vote.n)
                    self.ballot = n
                    self.bound = {vote.slot: vote.value for vote in votes}
            if self.ballot is not None:
                attempts = [
                    self.settle(slot, wish, self.ballot) for slot, wish in self.wanted.items()
                ]
                if not all(await asyncio.gather(*attempts)):
                    self.ballot = None
            if self.ballot is None:
                await self.sleep(self.random.uniform(0.02, 0.25))
            if not self.wanted:
                self._work.clear()

    async def settle(self, slot, wish, n):
        value = self.bound.setdefault(slot, wish)
        if await self.quorum(Accept(slot=slot, n=n, value=value), self.accept):
            self.broadcast(Chosen(slot=slot, value=value))
            self.learn(Chosen(slot=slot, value=value), self.id)
            return True

    async def quorum(self, msg, own):
        """Return a majority's replies to `msg`, or None. `own` is this server's handler for it."""
        replies = [own(msg, self.id)]
        if isinstance(replies[0], Refused):
            return None

        async def ask(peer):
            for _ in range(3):
                try:
                    return await self.call(peer, msg, timeout=0.1)
                except TimeoutError:
                    pass

        tasks = [asyncio.create_task(ask(peer)) for peer in self.peers]
        pending = set(tasks)
        while 2 * len(replies) <= len(self.peers) + 1 and pending:
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            for answer in [task.result() for task in tasks if task in done]:
                if isinstance(answer, Refused):
                    self.seen = max(self.seen, answer.n)
                    pending = set()
                elif answer is not None:
                    replies.append(answer)
        for task in tasks:
            task.cancel()
        return replies if 2 * len(replies) > len(self.peers) + 1 else None

    def save(self):
        self.disk["accepted"] = [(slot, n, value) for slot, (n, value) in self.accepted.items()]

    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.n < self.promised:
            return Refused(n=self.promised)
        self.promised = msg.n
        self.disk["promised"] = msg.n
        votes = [Accept(slot=slot, n=n, value=value) for slot, (n, value) in self.accepted.items()]
        return Promise(n=msg.n, accepted=votes)

    @on(Accept)
    def accept(self, msg, sender):
        if msg.n < self.promised or msg.slot <= self.floor:
            return Refused(n=self.promised)
        self.promised = msg.n
        self.disk["promised"] = msg.n
        self.accepted[msg.slot] = (msg.n, msg.value)
        self.save()
        return Accepted(slot=msg.slot, n=msg.n)

    @on(Chosen)
    def learn(self, msg, sender):
        if msg.slot > self.floor:
            self.chosen[msg.slot] = msg.value
        self.wanted.pop(msg.slot, None)
        for later in self._waiting.pop(msg.slot, []):
            self.answer(later, msg)

    @on(Propose)
    def propose(self, msg, sender):
        if msg.slot in self.chosen:
            return Chosen(slot=msg.slot, value=self.chosen[msg.slot])
        self.wanted.setdefault(msg.slot, msg.value)
        later = self.later()
        self._waiting.setdefault(msg.slot, []).append(later)
        self._work.set()
        return later

    @on(Forget)
    def forget(self, msg, sender):
        self.floor = max(self.floor, msg.slot)
        self.disk["floor"] = self.floor
        for table in (self.accepted, self.chosen, self.bound, self.wanted):
            for slot in [slot for slot in table if slot <= self.floor]:
                del table[slot]
        self.save()
        return Forgotten(slot=msg.slot)


schedules = {
    "crash": """
        ann asks alpha and beta
        bob asks beta and gamma
        beta restarts
        ann proposes to alpha and beta
        bob proposes to beta and gamma
    """,
    "first": """
        ann asks alpha and beta
        ann proposes to alpha
        bob asks beta and gamma
        bob proposes to beta and gamma
        cho asks alpha and beta
        cho proposes to alpha and beta
    """,
    "uninvited": """
        ann asks alpha and beta
        bob asks alpha and gamma
        bob proposes to beta and gamma
        ann proposes to beta
        cho asks alpha and beta
        cho proposes to alpha and beta
    """,
}
