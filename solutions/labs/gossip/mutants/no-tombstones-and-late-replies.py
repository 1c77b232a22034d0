# loses.lean = ["Traffic", "history"]
"""The optimized OR-set of Bieniusa and others (2012): a version vector stands for the tombstones.

A replica sends its state to all after a local update, and otherwise to one peer. It writes to its
disk only before a reply, and delays each reply a little.
"""


class State(Message):
    live: dict[tuple[str, int], int]  # tag -> element
    vector: dict[str, int]


class Replica(Node):
    def start(self):
        self._live, self._vector = self.disk.get("state", ({}, {}))
        self._dirty = True  # whether the next tick sends to all peers
        self._unsaved = False
        self._ticks = self.random.randrange(100)
        self.every(0.25, self.tick)

    def tick(self):
        state = State(self._live, self._vector)
        self._ticks += 1
        if self._dirty:
            self.broadcast(state)
        else:
            self.send(self.peers[self._ticks % len(self.peers)], state)
        self._dirty = False

    async def reply(self, reply):
        if self._unsaved:
            self.disk["state"] = (self._live, self._vector)
            self._unsaved = False
        await self.sleep(0.03)
        return reply

    @on(Add)
    async def add(self, msg, sender):
        self._vector[self.id] = self._vector.get(self.id, 0) + 1
        self._live[self.id, self._vector[self.id]] = msg.element
        self._dirty = self._unsaved = True
        return await self.reply(AddOk())

    @on(Remove)
    async def remove(self, msg, sender):
        self._live = {tag: element for tag, element in self._live.items() if element != msg.element}
        self._dirty = self._unsaved = True
        return await self.reply(RemoveOk())

    @on(Read)
    async def read(self, msg, sender):
        return await self.reply(ReadOk(sorted(set(self._live.values()))))

    @on(State)
    def merge(self, msg, sender):
        # A tag that one side has seen but no longer has was removed there.
        for origin, number in self._live.keys() - msg.live.keys():
            if number <= msg.vector.get(origin, 0):
                del self._live[origin, number]
        for origin, number in sorted(msg.live.keys() - self._live.keys()):
            if number > self._vector.get(origin, 0):
                self._live[origin, number] = msg.live[origin, number]
        for origin, number in msg.vector.items():
            self._vector[origin] = max(number, self._vector.get(origin, 0))
        self._unsaved = True
