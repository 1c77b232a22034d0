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
        self._shards = {}
        self._seen = {}
        self._is_working = False
        super().start()
        self.every(0.06, self.work)
        self.every(0.35, self.look_after)

    def mine(self):
        return [shard for shard, owner in enumerate(self.config.owners) if owner == self.group]

    def apply(self, command):
        answer = getattr(self, type(command).__name__.lower() + "_")(command)
        self.owns = sorted({*self.mine()} & {*self._shards})
        return answer

    def config_(self, new):
        if new.number == self.config.number + 1 and sorted(self._shards) == self.mine():
            self.config = new
            if new.number == 1:
                self._shards = {
                    shard: {"data": {}, "last": {}, "held": {}} for shard in self.mine()
                }
        return True

    def give_(self, msg):
        if msg.number > self.config.number:
            return None
        if msg.number == self.config.number:
            self._shards.setdefault(msg.shard, msg.content)
        return True

    def gone_(self, msg):
        if msg.number == self.config.number:
            self._shards.pop(msg.shard, None)
        return True

    def try_(self, msg):
        if msg.shard not in self.owns:
            return None
        shard = self._shards[msg.shard]
        this_attempt = [msg.serial, msg.attempt]
        *last_attempt, answers = shard["last"].get(msg.client, [0, 0, "busy"])
        if msg.serial < last_attempt[0]:
            return "never"  # its client has moved on to a later transaction
        if this_attempt <= last_attempt:
            # Repeat the vote, or else tell this coordinator the number of the newer attempt.
            return answers if this_attempt == last_attempt else last_attempt[1]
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
        shard["last"][msg.client] = [*this_attempt, answers]
        return answers

    def end_(self, msg):
        if msg.shard not in self.owns:
            return None
        shard = self._shards[msg.shard]
        if shard["last"].get(msg.client, [])[:2] == [msg.serial, msg.attempt]:
            held = shard["held"].pop(msg.client, {"after": {}})
            if msg.commit:
                shard["data"].update(held["after"])
        return True

    async def ask_owner(self, shard, msg):
        while True:
            owner = self.config.owners[shard]
            if owner and (answer := await self.ask(owner, msg)) is not None:
                return answer
            await self.sleep(0.03)

    @on(Transact)
    async def transact(self, msg, sender):
        return await self.run(sender, msg.serial, msg.commands)

    async def run(self, client, serial, commands):
        shards = sorted({shard_of(command.key) for command in commands})
        attempt = 0
        while True:
            attempt += 1
            name = {"client": client, "serial": serial, "attempt": attempt}
            votes = await gather(
                *(
                    self.ask_owner(shard, Try(shard=shard, commands=commands, **name))
                    for shard in shards
                )
            )
            newer = [vote for vote in votes if isinstance(vote, int)]
            commit = not newer and "busy" not in votes and "never" not in votes
            if len(shards) > 1:
                await gather(
                    *(
                        self.ask_owner(shard, End(shard=shard, commit=commit, **name))
                        for shard in shards
                    )
                )
            if commit:
                remaining = {shard: list(vote) for shard, vote in zip(shards, votes)}
                answers = [remaining[shard_of(command.key)].pop(0) for command in commands]
                return Outcome(committed=True, answers=answers)
            if "never" in votes:
                return Outcome(committed=False, answers=[])
            attempt = max([attempt, *(vote - 1 for vote in newer)])
            await self.sleep(0 if newer else self.random.uniform(0.05, 0.2))

    async def work(self):
        if self._is_working or self.raft.role != "leader":
            return
        self._is_working = True
        number = self.config.number
        leaving = {*self._shards} - {*self.mine()}
        for shard in leaving:
            if shard not in self._shards or self.config.number != number:
                break  # while we waited, the log has moved on
            if await self.ask(
                self.config.owners[shard],
                Give(number=number, shard=shard, content=self._shards[shard]),
            ):
                await self.ask(self.group, Gone(number=number, shard=shard))
        if not leaving:
            try:
                new = await self.call("controller", GetConfig(number=number + 1), timeout=0.05)
                if new.number == number + 1:
                    await self.ask(self.group, new)
            except TimeoutError:
                pass
        self._is_working = False

    async def look_after(self):
        """Finish the transactions that were already prepared at the previous call."""
        held = {entry["all"] for shard in self._shards.values() for entry in shard["held"].values()}
        old = held & {*self._seen}
        self._seen = held
        if self.raft.role == "leader":
            for entry in sorted(old):
                msg = json.decode(entry, type=Try)
                await self.run(msg.client, msg.serial, msg.commands)
