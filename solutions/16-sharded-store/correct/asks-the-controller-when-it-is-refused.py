from asyncio import gather


class Vote(Message):
    shard: int
    tx: str
    commands: list[Get | Append | Claim]


class Finish(Message):
    shard: int
    tx: str
    commit: bool


class Install(Message):
    shard: int
    number: int
    state: str


class Drop(Message):
    shard: int
    number: int


class Server(Replica):
    """Locks by key, taken in shard order. Votes are kept for ever. One shard: one phase."""

    COMMANDS = Config | Vote | Finish | Install | Drop

    async def start(self):
        super().start()
        self.owns = []
        self.config = self.newest = NOBODY
        self.shards = {}
        self.outgoing = {}
        self.since = {}
        self.busy = set()
        self.every(0.1, self.tick)

    def settled(self):
        return not self.outgoing and all(
            s in self.shards for s, g in enumerate(self.config.owners) if g == self.group
        )

    def tick(self):
        if self.raft.role != "leader":
            return
        if self.settled():
            self.after(0, self.once, "config", self.advance)
        for s, state in self.outgoing.items():
            parcel = Install(shard=s, number=self.config.number, state=state)
            self.after(0, self.once, f"push {s}", self.push, self.config.owners[s], parcel)
        for shard in self.shards.values():
            for tx, lock in shard["open"].items():
                if self.now - self.since.setdefault(tx, self.now) > 0.8:
                    commands = json.decode(lock["commands"], type=list[Get | Append | Claim])
                    self.after(0, self.once, tx, self.drive, tx, commands)

    async def once(self, name, job, *args):
        if name not in self.busy:
            self.busy.add(name)
            await job(*args)
            self.busy.discard(name)

    async def fetch(self, number=None):
        try:
            return await self.call("controller", GetConfig(number=number), timeout=0.15)
        except TimeoutError:
            return NOBODY

    async def advance(self):
        config = await self.fetch(self.config.number + 1)
        if config.number == self.config.number + 1:
            await self.ask(self.group, config)

    async def push(self, to, parcel):
        if await self.ask(to, parcel):
            await self.ask(self.group, Drop(shard=parcel.shard, number=parcel.number))

    def apply(self, c):
        result = self.change(c)
        self.owns = sorted(self.shards)
        return result

    def change(self, c):
        if isinstance(c, Config):
            if c.number == self.config.number + 1 and self.settled():
                for s, (old, new) in enumerate(zip(self.config.owners, c.owners)):
                    if old is None and new == self.group:
                        self.shards[s] = {"data": {}, "votes": {}, "open": {}}
                    elif old == self.group != new:
                        self.outgoing[s] = json.encode(self.shards.pop(s)).decode()
                self.config = c
            return True
        if isinstance(c, Install):
            if c.number == self.config.number and c.shard not in self.shards:
                self.shards[c.shard] = json.decode(c.state)
            return c.number <= self.config.number
        if isinstance(c, Drop):
            if c.number == self.config.number:
                self.outgoing.pop(c.shard, None)
            return True
        shard = self.shards.get(c.shard)
        if shard is None:
            return None
        if isinstance(c, Finish):
            lock = shard["open"].pop(c.tx, None)
            if lock and c.commit:
                shard["data"].update(lock["data"])
            return True
        if c.tx not in shard["votes"]:
            mine = [x for x in c.commands if shard_of(x.key) == c.shard]
            if any(x.key in lock["data"] for x in mine for lock in shard["open"].values()):
                return None
            data = {x.key: shard["data"].get(x.key, "") for x in mine}
            shard["votes"][c.tx] = answers = [execute(data, x) for x in mine]
            if None not in answers:
                if len(mine) == len(c.commands):
                    shard["data"].update(data)
                else:
                    shard["open"][c.tx] = {
                        "data": data,
                        "commands": json.encode(c.commands).decode(),
                    }
        return shard["votes"][c.tx]

    async def insist(self, c):
        while True:
            if owner := self.newest.owners[c.shard]:
                if (result := await self.ask(owner, c)) is not None:
                    return result
                await self.sleep(0.05)
            config = await self.fetch()
            if config.number > self.newest.number:
                self.newest = config

    async def drive(self, tx, commands):
        shards = sorted({shard_of(x.key) for x in commands})
        yes = {}
        for s in shards:
            answers = await self.insist(Vote(shard=s, tx=tx, commands=commands))
            if None in answers:
                break
            yes[s] = iter(answers)
        commit = len(yes) == len(shards)
        if len(shards) > 1:
            await gather(*(self.insist(Finish(shard=s, tx=tx, commit=commit)) for s in yes))
        return Outcome(
            committed=commit,
            answers=[next(yes[shard_of(x.key)]) for x in commands] if commit else [],
        )

    @on(Transact)
    async def transact(self, msg, customer):
        return await self.drive(f"{customer}/{msg.serial}", msg.commands)
