"""Right answers to the exercise sharded-store, in other styles than the notebook's own."""

ATTEMPTS = '''
from asyncio import gather


class Try(Message):
    """All are asked at once. Whoever finds a key locked says “busy”, and then there's another attempt."""

    shard: int
    client: str
    serial: int
    attempt: int
    commands: list[Get | Append | Claim]


class End(Message):
    shard: int
    client: str
    serial: int
    attempt: int
    commit: bool


class Give(Message):
    number: int
    shard: int
    content: dict


class Gone(Message):
    number: int
    shard: int


class Server(Replica):
    """All owners are asked at the same time, and nobody waits for a lock."""

    COMMANDS = Config | Try | End | Give | Gone

    def start(self):
        self.owns, self.config, self._all, self._seen, self._works = [], NOBODY, {}, {}, False
        super().start()
        self.every(0.06, self.work)
        self.every(0.35, self.look_after)

    def mine(self):
        return [shard for shard, owner in enumerate(self.config.owners) if owner == self.group]

    def apply(self, command):
        answer = getattr(self, type(command).__name__.lower() + "_")(command)
        self.owns = sorted({*self.mine()} & {*self._all})
        return answer

    def config_(self, new):
        if new.number == self.config.number + 1 and sorted(self._all) == self.mine():
            self.config = new
            if new.number == 1:
                self._all = {shard: {"data": {}, "last": {}, "held": {}} for shard in self.mine()}
        return True

    def give_(self, msg):
        if msg.number > self.config.number:
            return None
        if msg.number == self.config.number:
            self._all.setdefault(msg.shard, msg.content)
        return True

    def gone_(self, msg):
        if msg.number == self.config.number:
            self._all.pop(msg.shard, None)
        return True

    def try_(self, msg):
        if msg.shard not in self.owns:
            return None
        shard, me = self._all[msg.shard], [msg.serial, msg.attempt]
        *before, answers = shard["last"].get(msg.client, [0, 0, "busy"])
        if msg.serial < before[0]:
            return "never"  # nobody waits for it any more
        if me <= before:
            return answers if me == before else before[1]  # somebody else is further than that
        shard["held"].pop(msg.client, None)  # if there is another attempt, the last one has failed
        keys = [command.key for command in msg.commands if shard_of(command.key) == msg.shard]
        data = dict(shard["data"])
        if any(key in other["after"] for other in shard["held"].values() for key in keys):
            answers = "busy"
        else:
            answers = [execute(data, command) for command in msg.commands if command.key in keys]
            if None in answers:
                answers = "never"
            elif len(keys) == len(msg.commands):
                shard["data"] = data
            else:
                after = {key: data.get(key, "") for key in keys}
                shard["held"][msg.client] = {"after": after, "all": json.encode(msg).decode()}
        shard["last"][msg.client] = [*me, answers]
        return answers

    def end_(self, msg):
        if msg.shard not in self.owns:
            return None
        shard = self._all[msg.shard]
        if shard["last"].get(msg.client, [])[:2] == [msg.serial, msg.attempt]:
            held = shard["held"].pop(msg.client, {"after": {}})
            if msg.commit:
                shard["data"].update(held["after"])
        return True

    async def reach(self, shard, msg):
        while True:
            owner = self.config.owners[shard]
            if owner and (answer := await self.ask(owner, msg)) is not None:
                return answer
            await self.sleep(0.03)

    @on(Transact)
    async def transact(self, msg, sender):
        return await self.run(sender, msg.serial, msg.commands)

    async def run(self, client, serial, commands):
        shards, attempt = sorted({shard_of(command.key) for command in commands}), 0
        while True:
            attempt += 1
            name = {"client": client, "serial": serial, "attempt": attempt}
            votes = await gather(*(self.reach(s, Try(shard=s, commands=commands, **name)) for s in shards))
            newer = [vote for vote in votes if isinstance(vote, int)]
            commit = not newer and "busy" not in votes and "never" not in votes
            if len(shards) > 1:
                await gather(*(self.reach(s, End(shard=s, commit=commit, **name)) for s in shards))
            if commit:
                rest = dict(zip(shards, map(list, votes)))
                return Outcome(committed=True, answers=[rest[shard_of(one.key)].pop(0) for one in commands])
            if "never" in votes:
                return Outcome(committed=False, answers=[])
            attempt = max([attempt, *(vote - 1 for vote in newer)])
            await self.sleep(0 if newer else self.random.uniform(0.05, 0.2))

    async def work(self):
        if self._works or self.raft.role != "leader":
            return
        self._works = True
        number, leaving = self.config.number, {*self._all} - {*self.mine()}
        for shard in leaving:
            if shard not in self._all or self.config.number != number:
                break  # while we waited, the log has moved on
            if await self.ask(self.config.owners[shard], Give(number=number, shard=shard, content=self._all[shard])):
                await self.ask(self.group, Gone(number=number, shard=shard))
        if not leaving:
            try:
                new = await self.call("controller", GetConfig(number=number + 1), timeout=0.05)
                if new.number == number + 1:
                    await self.ask(self.group, new)
            except TimeoutError:
                pass
        self._works = False

    async def look_after(self):
        """What was held at the last look too may have nobody who looks after it."""
        held = {each["all"] for shard in self._all.values() for each in shard["held"].values()}
        old, self._seen = held & {*self._seen}, held
        if self.raft.role == "leader":
            for each in sorted(old):
                msg = json.decode(each, type=Try)
                await self.run(msg.client, msg.serial, msg.commands)
'''

ASKS_THE_CONTROLLER = '''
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
        self.shards, self.outgoing, self.since, self.busy = {}, {}, {}, set()
        self.every(0.1, self.tick)

    def tick(self):
        if self.raft.role != "leader":
            return
        if not self.outgoing and all(s in self.shards for s, g in enumerate(self.config.owners) if g == self.group):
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
            if c.number == self.config.number + 1:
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
                    shard["open"][c.tx] = {"data": data, "commands": json.encode(c.commands).decode()}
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
        return Outcome(committed=commit, answers=[next(yes[shard_of(x.key)]) for x in commands] if commit else [])

    @on(Transact)
    async def transact(self, msg, customer):
        return await self.drive(f"{customer}/{msg.serial}", msg.commands)
'''

RIGHT = {"tries again when a key is locked": ATTEMPTS, "asks the controller when it is refused": ASKS_THE_CONTROLLER}
