class Controller(Node):
    """Counts what everybody has, and moves one shard after the other."""

    def start(self):
        self.all = self.disk.get("all", {0: NOBODY})

    @on(Join, Leave, Move)
    def change(self, msg, sender):
        old = self.all[max(self.all)]
        servers = list(old.servers)
        owners = list(old.owners)
        match msg:
            case Move(shard, to):
                owners[shard] = to
            case Join(server) if server not in servers:
                servers.append(server)
                self.level(servers, owners)
            case Leave(server) if server in servers:
                servers.remove(server)
                for shard in range(SHARDS):
                    if owners[shard] == server:
                        owners[shard] = min(servers, key=owners.count) if servers else None
                self.level(servers, owners)
        if (servers, owners) == (old.servers, old.owners):
            return old
        new = self.all[old.number + 1] = Config(
            number=old.number + 1, servers=servers, owners=owners
        )
        self.disk["all"] = self.all
        return new

    def level(self, servers, owners):
        for shard in range(SHARDS):
            if owners[shard] is None and servers:
                owners[shard] = min(servers, key=owners.count)
        for _ in range(SHARDS):
            most = max(servers, key=owners.count)
            least = min(servers, key=owners.count)
            if owners.count(most) - owners.count(least) > 1:
                owners[owners.index(most)] = least

    @on(GetConfig)
    def get(self, msg, sender):
        return self.all.get(msg.number, self.all[max(self.all)])


class Fetch(Message):  # the new owner to the old one: give me this shard
    config: int
    shard: int


class Contents(Message):
    store: dict


class Have(Message):  # the new owner to the old one: I have it, forget it
    config: int
    shard: int


class Server(Node):
    """The new owner fetches what it needs.

    The old one keeps a copy until it hears that it has arrived.
    """

    async def start(self):
        self.stores = {}
        stores, self.config, self.before, self.copies, self.thanks = self.disk.get(
            "all", [{}, NOBODY, NOBODY, {}, []]
        )
        for shard, data in stores.items():
            self.open(shard, data)
        while True:
            missing = [
                n
                for n in range(SHARDS)
                if self.config.owners[n] == self.id and n not in self.stores
            ]
            await gather(
                *(self.fetch(shard) for shard in missing),
                *(self.thank(one) for one in list(self.thanks)),
            )
            if not missing:
                await self.go_on()
            await self.sleep(0.04)

    def open(self, shard, data):
        self.stores[shard] = Store()
        vars(self.stores[shard]).update(data)

    async def ask(self, whom, msg):
        try:
            return await self.call(whom, msg, timeout=0.1)
        except TimeoutError:
            return None

    async def go_on(self):
        new = await self.ask("controller", GetConfig(number=self.config.number + 1))
        if new is not None and new.number == self.config.number + 1:
            for shard in range(SHARDS):
                if new.number == 1 and new.owners[shard] == self.id:
                    self.open(shard, {})
                if shard in self.stores and new.owners[shard] != self.id:
                    self.copies[new.number, shard] = vars(self.stores.pop(shard))
            self.config, self.before = new, self.config
            self.save()

    def save(self):
        """All in one write, or a crash could come in between."""
        stores = {shard: vars(store) for shard, store in self.stores.items()}
        self.disk["all"] = [stores, self.config, self.before, self.copies, self.thanks]

    async def fetch(self, shard):
        old = self.before.owners[shard]
        contents = await self.ask(old, Fetch(config=self.config.number, shard=shard))
        if contents is not None:
            self.open(shard, contents.store)
            self.thanks.append((old, self.config.number, shard))
            self.save()

    async def thank(self, one):
        if await self.ask(one[0], Have(config=one[1], shard=one[2])):
            self.thanks.remove(one)
            self.save()

    @on(Fetch)
    def give(self, msg, sender):
        if (msg.config, msg.shard) in self.copies:
            return Contents(store=self.copies[msg.config, msg.shard])

    @on(Have)
    def forget(self, msg, sender):
        if self.copies.pop((msg.config, msg.shard), None) is not None:
            self.save()
        return msg

    @on(Request)
    def request(self, msg, sender):
        store = self.stores.get(shard_of(msg.command.key))
        if store is not None:
            reply = store.apply(msg)
            self.save()
            return reply


class Clerk(Client):
    """Asks the controller when a server hasn't answered."""

    @on(Get, Put, Append)
    def ask(self, msg, customer):
        self.key = msg.key
        self.tries = 0
        return super().ask(msg, customer)

    def start(self):
        super().start()
        self.config = NOBODY

    def server(self):
        self.tries += 1
        if self.tries > 1 or not self.config.number:
            self.send("controller", GetConfig())
        return self.config.owners[shard_of(self.key)] or "n1"

    @on(Config)
    def learn(self, msg, sender):
        self.config = max(self.config, msg, key=lambda config: config.number)
