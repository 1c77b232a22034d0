import asyncio


class Look(Message):  # is the member `at` alive? If it is, the answer is Seen
    at: str
    book: dict[str, tuple[int, bool]]


class Seen(Message):
    book: dict[str, tuple[int, bool]]


class Detector(Node):
    """The members form a ring, in which each probes the next one that it trusts.

    Now and then it also probes a suspect. As in Chandra and Toueg's detector, a member increases
    its timeout when it learns that one of its suspicions was wrong.
    """

    async def start(self):
        self.suspects = set()
        self.book = {id: (0, False) for id in self.peers}  # member -> (incarnation, suspected)
        self.disk["life"] = self.disk.get("life", 0) + 1
        self.book[self.id] = (self.disk["life"], False)
        self.patience = 0.15  # the timeout of a direct probe
        self.accused = set()  # the members that this node was the first to suspect
        ring = sorted([*self.peers, self.id])
        position = ring.index(self.id)
        self.ring = ring[position + 1 :] + ring[:position]
        self.broadcast(Seen(self.book))
        asyncio.create_task(self.listen())
        await self.sleep(self.random.uniform(0, 0.5))
        turn = 0
        while True:
            turn += 1
            trusted = [id for id in self.ring if id not in self.suspects]
            if trusted:
                asyncio.create_task(self.watch(trusted[0]))
            if self.suspects and turn % 4 == 0:
                suspect = self.random.choice(sorted(self.suspects))
                asyncio.create_task(self.ask(suspect, None))
            await self.sleep(0.5)

    async def watch(self, member):
        incarnation = self.book[member][0]
        if await self.ask(member, None):
            return
        helpers = [id for id in self.ring if id != member and id not in self.suspects][:4]
        answers = await asyncio.gather(*(self.ask(helper, member) for helper in helpers))
        if not any(answers) and self.book[member] == (incarnation, False):
            self.accused.add(member)
            self.merge({member: (incarnation, True)})
            self.broadcast(Seen(self.book))

    async def ask(self, to, about):
        """Return whether `to` is alive or, if `about` is given, whether `to` can reach that one."""
        try:
            wait = self.patience if about is None else 2 * self.patience
            reply = await self.call(to, Look(about or to, self.book), timeout=wait)
        except TimeoutError:
            return False
        self.merge(reply.book)
        return True

    async def listen(self):
        while True:
            msg, sender = await self.receive()
            self.merge(msg.book)

    @on(Look)
    async def look(self, msg, sender):
        self.merge(msg.book)
        if msg.at == self.id or await self.ask(msg.at, None):
            return Seen(self.book)

    def merge(self, book):
        for member, (incarnation, suspected) in book.items():
            if member == self.id:
                if suspected and incarnation >= self.book[self.id][0]:
                    self.disk["life"] = incarnation + 1
                    self.book[self.id] = (incarnation + 1, False)
                    self.broadcast(Seen(self.book))
            elif (incarnation, suspected) > self.book[member]:
                self.book[member] = (incarnation, suspected)
                if not suspected and member in self.accused:
                    self.patience *= 1.6
                    self.accused.remove(member)
        self.suspects = {member for member, (_, suspected) in self.book.items() if suspected}
