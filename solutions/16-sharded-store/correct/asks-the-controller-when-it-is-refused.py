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
    """Locks keys in shard order, keeps votes forever, and commits on one shard in one phase."""

    COMMANDS = Config | Vote | Finish | Install | Drop

    async def start(self):
        super().start()
        self.owns = []
        self.config = NOBODY
        self.newest = NOBODY  # the newest configuration that a coordinator has fetched
        self.shards = {}
        self.outgoing = {}
        self.since = {}
        self.busy = set()
        self.every(0.1, self.tick)

    def settled(self):
        return not self.outgoing and all(
            shard_id in self.shards
            for shard_id, group in enumerate(self.config.owners)
            if group == self.group
        )

    def tick(self):
        if self.raft.role != "leader":
            return
        if self.settled():
            self.after(0, self.once, "config", self.advance)
        for shard_id, state in self.outgoing.items():
            install = Install(shard=shard_id, number=self.config.number, state=state)
            self.after(
                0, self.once, f"push {shard_id}", self.push, self.config.owners[shard_id], install
            )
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

    async def push(self, to, install):
        if await self.ask(to, install):
            await self.ask(self.group, Drop(shard=install.shard, number=install.number))

    def apply(self, command):
        result = self.change(command)
        self.owns = sorted(self.shards)
        return result

    def change(self, command):
        if isinstance(command, Config):
            if command.number == self.config.number + 1 and self.settled():
                for shard_id, (old, new) in enumerate(zip(self.config.owners, command.owners)):
                    if old is None and new == self.group:
                        self.shards[shard_id] = {"data": {}, "votes": {}, "open": {}}
                    elif old == self.group != new:
                        self.outgoing[shard_id] = json.encode(self.shards.pop(shard_id)).decode()
                self.config = command
            return True
        if isinstance(command, Install):
            if command.number == self.config.number and command.shard not in self.shards:
                self.shards[command.shard] = json.decode(command.state)
            return command.number <= self.config.number
        if isinstance(command, Drop):
            if command.number == self.config.number:
                self.outgoing.pop(command.shard, None)
            return True
        shard = self.shards.get(command.shard)
        if shard is None:
            return None
        if isinstance(command, Finish):
            lock = shard["open"].pop(command.tx, None)
            if lock and command.commit:
                shard["data"].update(lock["data"])
            return True
        if command.tx not in shard["votes"]:
            mine = [
                operation
                for operation in command.commands
                if shard_of(operation.key) == command.shard
            ]
            if any(
                operation.key in lock["data"]
                for operation in mine
                for lock in shard["open"].values()
            ):
                return None
            data = {operation.key: shard["data"].get(operation.key, "") for operation in mine}
            shard["votes"][command.tx] = answers = [execute(data, operation) for operation in mine]
            if None not in answers:
                if len(mine) == len(command.commands):
                    shard["data"].update(data)
                else:
                    shard["open"][command.tx] = {
                        "data": data,
                        "commands": json.encode(command.commands).decode(),
                    }
        return shard["votes"][command.tx]

    async def ask_owner(self, command):
        while True:
            if owner := self.newest.owners[command.shard]:
                if (result := await self.ask(owner, command)) is not None:
                    return result
                await self.sleep(0.05)
            config = await self.fetch()
            if config.number > self.newest.number:
                self.newest = config

    async def drive(self, tx, commands):
        shards = sorted({shard_of(operation.key) for operation in commands})
        yes = {}
        for shard_id in shards:
            answers = await self.ask_owner(Vote(shard=shard_id, tx=tx, commands=commands))
            if None in answers:
                break
            yes[shard_id] = iter(answers)
        commit = len(yes) == len(shards)
        if len(shards) > 1:
            await gather(
                *(self.ask_owner(Finish(shard=shard_id, tx=tx, commit=commit)) for shard_id in yes)
            )
        return Outcome(
            committed=commit,
            answers=[next(yes[shard_of(operation.key)]) for operation in commands]
            if commit
            else [],
        )

    @on(Transact)
    async def transact(self, msg, client):
        return await self.drive(f"{client}/{msg.serial}", msg.commands)
