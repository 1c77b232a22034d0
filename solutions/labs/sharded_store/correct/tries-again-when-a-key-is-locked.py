from asyncio import gather


class Try(Message):
    """Asks a shard for its vote in one attempt. All shards are asked at once.

    A shard that finds a key locked replies "busy", and the coordinator makes another attempt.
    """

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
        self.owns = []
        self.config = NOBODY
        # shard -> its data, each client's last attempt and vote, and the writes that it holds back
        self._shards = {}
        self._seen = set()  # the prepared transactions at the last call of `look_after`
        self._is_working = False
        super().start()
        self.every(0.06, self.work)
        self.every(0.35, self.look_after)

    def mine(self):
        return [shard for shard, owner in enumerate(self.config.owners) if owner == self.group]

    # The commands of the log

    def apply(self, command):
        handlers = {
            Config: self.adopt,
            Give: self.take,
            Gone: self.delete,
            Try: self.vote,
            End: self.end,
        }
        answer = handlers[type(command)](command)
        self.owns = [shard for shard in self.mine() if shard in self._shards]
        return answer

    def adopt(self, config):
        is_settled = sorted(self._shards) == self.mine()
        if config.number == self.config.number + 1 and is_settled:
            self.config = config
            if config.number == 1:
                for shard in self.mine():
                    self._shards[shard] = {"data": {}, "last": {}, "held": {}}
        return True

    def take(self, msg):
        if msg.number > self.config.number:
            return None
        if msg.number == self.config.number:
            self._shards.setdefault(msg.shard, msg.content)
        return True

    def delete(self, msg):
        if msg.number == self.config.number:
            self._shards.pop(msg.shard, None)
        return True

    def vote(self, msg):
        """Return the commands' answers, "busy", "never", or the number of a newer attempt."""
        if msg.shard not in self.owns:
            return None
        shard = self._shards[msg.shard]
        last_serial, last_attempt, last_vote = shard["last"].get(msg.client, [0, 0, "busy"])
        if msg.serial < last_serial:
            return "never"  # its client has moved on to a later transaction
        if msg.serial == last_serial:
            if msg.attempt == last_attempt:
                return last_vote
            if msg.attempt < last_attempt:
                return last_attempt
        shard["held"].pop(msg.client, None)  # if there is another attempt, the last one has failed
        vote = self.prepare(msg, shard)
        shard["last"][msg.client] = [msg.serial, msg.attempt, vote]
        return vote

    def prepare(self, msg, shard):
        """Execute a shard's part of a new attempt, and return its vote."""
        mine = [command for command in msg.commands if shard_of(command.key) == msg.shard]
        for held in shard["held"].values():
            if any(command.key in held["after"] for command in mine):
                return "busy"
        data = dict(shard["data"])
        answers = [execute(data, command) for command in mine]
        if None in answers:
            return "never"
        if len(mine) == len(msg.commands):
            shard["data"] = data
        else:
            after = {command.key: data.get(command.key, "") for command in mine}
            shard["held"][msg.client] = {"after": after, "all": json.encode(msg).decode()}
        return answers

    def end(self, msg):
        if msg.shard not in self.owns:
            return None
        shard = self._shards[msg.shard]
        last_serial, last_attempt, _ = shard["last"].get(msg.client, [0, 0, "busy"])
        if msg.serial == last_serial and msg.attempt == last_attempt:
            held = shard["held"].pop(msg.client, None)
            if held and msg.commit:
                shard["data"].update(held["after"])
        return True

    # The coordinator

    async def ask_owner(self, msg):
        while True:
            owner = self.config.owners[msg.shard]
            if owner:
                answer = await self.ask(owner, msg)
                if answer is not None:
                    return answer
            await self.sleep(0.03)

    async def ask_owners(self, messages):
        return await gather(*(self.ask_owner(msg) for msg in messages))

    @on(Transact)
    async def transact(self, msg, sender):
        return await self.run(sender, msg.serial, msg.commands)

    async def run(self, client, serial, commands):
        """Make attempts at two-phase commit until one commits or a shard says "never"."""
        shards = sorted({shard_of(command.key) for command in commands})
        attempt = 1
        while True:
            name = {"client": client, "serial": serial, "attempt": attempt}
            tries = [Try(shard=shard, commands=commands, **name) for shard in shards]
            votes = await self.ask_owners(tries)
            newer_attempts = [vote for vote in votes if isinstance(vote, int)]
            commit = not newer_attempts and "busy" not in votes and "never" not in votes
            if len(shards) > 1:
                await self.ask_owners([End(shard=shard, commit=commit, **name) for shard in shards])

            if commit:
                remaining = {shard: list(vote) for shard, vote in zip(shards, votes)}
                answers = [remaining[shard_of(command.key)].pop(0) for command in commands]
                return Outcome(committed=True, answers=answers)
            if "never" in votes:
                return Outcome(committed=False, answers=[])
            if newer_attempts:  # another coordinator is ahead, so join its attempt
                attempt = max(newer_attempts)
                await self.sleep(0)
            else:
                attempt += 1
                # At random, so that two transactions do not collide again and again.
                await self.sleep(self.random.uniform(0.05, 0.2))

    # The leader's jobs

    async def work(self):
        """Give away the shards that must leave, or else go on to the next configuration."""
        if self._is_working or self.raft.role != "leader":
            return
        self._is_working = True
        leaving = set(self._shards) - set(self.mine())
        if leaving:
            await self.give_away(leaving)
        else:
            await self.advance()
        self._is_working = False

    async def give_away(self, shards):
        number = self.config.number
        for shard in shards:
            if shard not in self._shards or self.config.number != number:
                return  # while we waited, the log has moved on
            give = Give(number=number, shard=shard, content=self._shards[shard])
            if await self.ask(self.config.owners[shard], give):
                await self.ask(self.group, Gone(number=number, shard=shard))

    async def advance(self):
        number = self.config.number + 1
        try:
            config = await self.call("controller", GetConfig(number=number), timeout=0.05)
        except TimeoutError:
            return
        if config.number == number:
            await self.ask(self.group, config)

    async def look_after(self):
        """Finish the transactions that were already prepared at the previous call."""
        prepared = set()
        for shard in self._shards.values():
            for held in shard["held"].values():
                prepared.add(held["all"])
        old = prepared & self._seen
        self._seen = prepared
        if self.raft.role == "leader":
            for encoded in sorted(old):
                msg = json.decode(encoded, type=Try)
                await self.run(msg.client, msg.serial, msg.commands)
