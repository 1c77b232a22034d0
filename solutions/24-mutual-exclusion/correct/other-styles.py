class Schedules(Node):
    def start(self):
        self.careless = [1, 1, 0, 0, 1, 0]
        self.hyman = [1, 1, 1, 1, 0, 0, 0, 1, 1]


class TwoLock(Lock):
    """Dekker's."""

    wants = Array(Register(0))
    favoured = Register("p0")

    async def acquire(self):
        mine = self.wants[self.me]
        its = self.wants[1 - self.me]
        await mine.write(1)
        while True:
            if not await its.read():
                return
            if await self.favoured.read() == f"p{self.me}":
                continue
            await mine.write(0)
            while True:
                if await self.favoured.read() == f"p{self.me}":
                    break
            await mine.write(1)

    async def release(self):
        await self.favoured.write(f"p{1 - self.me}")
        await self.wants[self.me].write(0)


class ManyLock(Lock):
    """The filter lock, in one loop."""

    level = Array(Register(-1))
    last = Array(Register())

    async def acquire(self):
        for room in range(self.n - 1):
            await self.level[self.me].write(room)
            await self.last[room].write(self.me)
            waiting = True
            while waiting:
                ahead = [other for other in range(self.n) if other != self.me]
                while ahead and await self.level[ahead[-1]].read() < room:
                    ahead.pop()
                waiting = bool(ahead) and await self.last[room].read() == self.me

    async def release(self):
        await self.level[self.me].write(-1)


class TwoAgree(Consensus):
    """The winner's name is in the bit; what each proposes is in one register of its own."""

    first = Register()
    second = Register()
    won = TestAndSet()

    async def propose(self, value):
        mine, its = (self.first, self.second) if self.me == 0 else (self.second, self.first)
        await mine.write((value,))
        lost = await self.won.test_and_set()
        (decided,) = await (its if lost else mine).read()
        return decided


class Replica(Node):
    """No tasks: each operation is a generator that is told every answer."""

    def start(self):
        self.known = [0, "", None]
        self._operations = []

    @on(Query)
    def query(self, msg, sender):
        return Have((self.known[0], self.known[1]), self.known[2])

    @on(Update)
    def update(self, msg, sender):
        self.learn(msg.tag, msg.value)
        return Updated()

    def learn(self, tag, value):
        if tuple(tag) > (self.known[0], self.known[1]):
            self.known = [*tag, value]

    async def everybody(self, msg, use):
        enough = asyncio.get_running_loop().create_future()
        count = 1

        async def one(peer):
            nonlocal count
            use(await self.call(peer, msg, timeout=None))
            count += 1
            if count == 3:
                enough.set_result(None)

        for peer in self.peers:
            task = asyncio.ensure_future(one(peer))
            self._operations.append(task)
        await enough

    async def operate(self, new=None):
        found = {(self.known[0], self.known[1]): self.known[2]}
        await self.everybody(Query(), lambda have: found.update({have.tag: have.value}))
        tag = max(found)
        value = found[tag]
        if new is not None:
            tag = (max(tag[0], self.known[0]) + 1, self.id)
            value = new
        self.learn(tag, value)
        await self.everybody(Update(tag, value), lambda answer: None)
        return value

    @on(Read)
    async def read(self, msg, sender):
        return Value(await self.operate())

    @on(Write)
    async def write(self, msg, sender):
        await self.operate(msg.value)
        return Written()
