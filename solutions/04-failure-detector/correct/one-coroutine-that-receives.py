import asyncio


class Look(Message):  # answered with Seen by who is alive
    at: str
    book: dict[str, tuple[int, bool]]


class Seen(Message):
    book: dict[str, tuple[int, bool]]


class Detector(Node):
    """A ring: each watches the next one that it trusts, and looks at one that it does not trust now
    and then.

    Mistakes are learnt from as Chandra and Toueg do: by hearing that they were mistakes.
    """

    async def start(self):
        self.suspects = set()
        self.book = {id: (0, False) for id in self.peers}  # life, whether it is suspected
        self.disk["life"] = self.disk.get("life", 0) + 1
        self.book[self.id] = (self.disk["life"], False)
        self.patience = 0.15
        self.accused = set()
        ring = sorted([*self.peers, self.id])
        here = ring.index(self.id)
        self.ring = ring[here + 1 :] + ring[:here]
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
                asyncio.create_task(self.ask(self.random.choice(sorted(self.suspects)), None))
            await self.sleep(0.5)

    async def watch(self, member):
        life = self.book[member][0]
        if await self.ask(member, None):
            return
        helpers = [id for id in self.ring if id != member and id not in self.suspects][:4]
        answers = await asyncio.gather(*(self.ask(helper, member) for helper in helpers))
        if not any(answers) and self.book[member] == (life, False):
            self.accused.add(member)
            self.read({member: (life, True)})
            self.broadcast(Seen(self.book))

    async def ask(self, to, about):
        """Is `to` alive? Or, if it is asked about another: does it see that one alive?"""
        try:
            wait = self.patience if about is None else 2 * self.patience
            reply = await self.call(to, Look(about or to, self.book), timeout=wait)
        except TimeoutError:
            return False
        self.read(reply.book)
        return True

    async def listen(self):
        while True:
            msg, sender = await self.receive()
            self.read(msg.book)

    @on(Look)
    async def look(self, msg, sender):
        self.read(msg.book)
        if msg.at == self.id or await self.ask(msg.at, None):
            return Seen(self.book)

    def read(self, book):
        for member, (life, suspected) in book.items():
            if member == self.id:
                if suspected and life >= self.book[self.id][0]:
                    self.disk["life"] = life + 1
                    self.book[self.id] = (life + 1, False)
                    self.broadcast(Seen(self.book))
            elif (life, suspected) > self.book[member]:
                self.book[member] = (life, suspected)
                if not suspected and member in self.accused:
                    self.patience *= 1.6
                self.accused -= set() if suspected else {member}
        self.suspects = {member for member, (_, suspected) in self.book.items() if suspected}
