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


TICK = 0.1
# A transaction that has held its locks for this long has probably lost its coordinator.
ABANDONED_AFTER = 0.8


class Server(Replica):
    """Locks keys in shard order, keeps votes forever, and commits on one shard in one phase."""

    COMMANDS = Config | Vote | Finish | Install | Drop

    async def start(self):
        super().start()
        self.owns = []
        self.config = NOBODY
        self.newest = NOBODY  # the newest configuration that a coordinator has fetched
        self.shards = {}  # shard -> its data, its votes, and the locks of its open transactions
        self.outgoing = {}  # shard -> its state as JSON, until the new owner has it
        self.since = {}  # transaction -> when this server, as the leader, first saw it open
        self.busy = set()  # the names of the jobs that are running
        self.every(TICK, self.tick)

    def settled(self):
        """Return whether no shard is on its way to or from this group."""
        if self.outgoing:
            return False
        for shard_id, group in enumerate(self.config.owners):
            if group == self.group and shard_id not in self.shards:
                return False
        return True

    # The leader's jobs

    def tick(self):
        if self.raft.role != "leader":
            return
        if self.settled():
            self.after(0, self.once, "config", self.advance)
        for shard_id, state in self.outgoing.items():
            owner = self.config.owners[shard_id]
            install = Install(shard=shard_id, number=self.config.number, state=state)
            self.after(0, self.once, f"push {shard_id}", self.push, owner, install)
        for shard in self.shards.values():
            for tx, lock in shard["open"].items():
                first_seen = self.since.setdefault(tx, self.now)
                if self.now - first_seen > ABANDONED_AFTER:
                    commands = json.decode(lock["commands"], type=list[Get | Append | Claim])
                    self.after(0, self.once, tx, self.drive, tx, commands)

    async def once(self, name, job, *args):
        """Run a job, unless one of the same name is still running."""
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

    # The commands of the log

    def apply(self, command):
        result = self.change(command)
        self.owns = sorted(self.shards)
        return result

    def change(self, command):
        match command:
            case Config():
                return self.adopt(command)
            case Install():
                return self.install(command)
            case Drop():
                return self.drop(command)
            case Vote() | Finish() if command.shard not in self.shards:
                return None
            case Vote():
                return self.vote(command, self.shards[command.shard])
            case Finish():
                return self.finish(command, self.shards[command.shard])

    def adopt(self, config):
        if config.number != self.config.number + 1 or not self.settled():
            return True
        for shard_id, old_owner in enumerate(self.config.owners):
            new_owner = config.owners[shard_id]
            if old_owner is None and new_owner == self.group:
                self.shards[shard_id] = {"data": {}, "votes": {}, "open": {}}
            elif old_owner == self.group and new_owner != self.group:
                shard = self.shards.pop(shard_id)
                self.outgoing[shard_id] = json.encode(shard).decode()
        self.config = config
        return True

    def install(self, msg):
        """Keep a shard. Returns whether its old owner may delete it."""
        if msg.number == self.config.number and msg.shard not in self.shards:
            self.shards[msg.shard] = json.decode(msg.state)
        return msg.number <= self.config.number

    def drop(self, msg):
        if msg.number == self.config.number:
            self.outgoing.pop(msg.shard, None)
        return True

    def vote(self, msg, shard):
        """Return the commands' answers, of which None means no; or None while a key is locked."""
        if msg.tx in shard["votes"]:
            return shard["votes"][msg.tx]
        mine = [command for command in msg.commands if shard_of(command.key) == msg.shard]
        for lock in shard["open"].values():
            if any(command.key in lock["data"] for command in mine):
                return None

        data = {command.key: shard["data"].get(command.key, "") for command in mine}
        answers = [execute(data, command) for command in mine]
        shard["votes"][msg.tx] = answers
        if None in answers:
            return answers
        if len(mine) == len(msg.commands):
            shard["data"].update(data)
        else:
            commands = json.encode(msg.commands).decode()
            shard["open"][msg.tx] = {"data": data, "commands": commands}
        return answers

    def finish(self, msg, shard):
        lock = shard["open"].pop(msg.tx, None)
        if lock and msg.commit:
            shard["data"].update(lock["data"])
        return True

    # The coordinator

    async def ask_owner(self, command):
        """Retry a command at its shard's owner, and ask the controller after each failure."""
        while True:
            owner = self.newest.owners[command.shard]
            if owner:
                result = await self.ask(owner, command)
                if result is not None:
                    return result
                await self.sleep(0.05)
            config = await self.fetch()
            if config.number > self.newest.number:
                self.newest = config

    async def drive(self, tx, commands):
        """Run two-phase commit."""
        shards = sorted({shard_of(command.key) for command in commands})
        yes = {}  # shard that voted yes -> an iterator over its answers
        for shard_id in shards:
            answers = await self.ask_owner(Vote(shard=shard_id, tx=tx, commands=commands))
            if None in answers:
                break
            yes[shard_id] = iter(answers)
        commit = len(yes) == len(shards)
        if len(shards) > 1:
            decisions = [Finish(shard=shard_id, tx=tx, commit=commit) for shard_id in yes]
            await gather(*(self.ask_owner(decision) for decision in decisions))
        if not commit:
            return Outcome(committed=False, answers=[])
        answers = [next(yes[shard_of(command.key)]) for command in commands]
        return Outcome(committed=True, answers=answers)

    @on(Transact)
    async def transact(self, msg, client):
        return await self.drive(f"{client}/{msg.serial}", msg.commands)
