class Controller(Node):
    """Moves one shard at a time from the fullest server to the emptiest."""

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
                self.balance(servers, owners)
            case Leave(server) if server in servers:
                servers.remove(server)
                for shard in range(SHARDS):
                    if owners[shard] == server:
                        owners[shard] = min(servers, key=owners.count) if servers else None
                self.balance(servers, owners)
        if (servers, owners) == (old.servers, old.owners):
            return old
        new = Config(number=old.number + 1, servers=servers, owners=owners)
        self.all[new.number] = new
        self.disk["all"] = self.all
        return new

    def balance(self, servers, owners):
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


class Fetch(Message):  # from the new owner to the old one: send me this shard
    config: int
    shard: int


class Contents(Message):
    store: dict


class Have(Message):  # from the new owner to the old one: I have the shard, so delete your copy
    config: int
    shard: int


class Server(Node):
    """The new owner fetches what it needs.

    The old one keeps a copy until it hears that it has arrived.
    """

    async def start(self):
        self.stores = {}
        # `before` is the previous configuration, `copies` holds the shards that others may still
        # fetch, and `thanks` holds the Have messages that are not yet confirmed.
        saved = self.disk.get("all", [{}, NOBODY, NOBODY, {}, []])
        stores, self.config, self.before, self.copies, self.thanks = saved
        for shard, data in stores.items():
            self.open(shard, data)
        while True:
            owned = [shard for shard in range(SHARDS) if self.config.owners[shard] == self.id]
            missing = [shard for shard in owned if shard not in self.stores]
            fetches = [self.fetch(shard) for shard in missing]
            confirmations = [self.thank(receipt) for receipt in self.thanks]
            await gather(*fetches, *confirmations)
            if not missing:
                await self.next_config()
            await self.sleep(0.04)

    def open(self, shard, data):
        self.stores[shard] = Store()
        vars(self.stores[shard]).update(data)

    async def ask(self, node, msg):
        try:
            return await self.call(node, msg, timeout=0.1)
        except TimeoutError:
            return None

    async def next_config(self):
        new = await self.ask("controller", GetConfig(number=self.config.number + 1))
        if new is not None and new.number == self.config.number + 1:
            for shard in range(SHARDS):
                if new.number == 1 and new.owners[shard] == self.id:
                    self.open(shard, {})
                if shard in self.stores and new.owners[shard] != self.id:
                    self.copies[new.number, shard] = vars(self.stores.pop(shard))
            self.before = self.config
            self.config = new
            self.save()

    def save(self):
        """Save everything in one write, so that a crash cannot leave it inconsistent."""
        stores = {shard: vars(store) for shard, store in self.stores.items()}
        self.disk["all"] = [stores, self.config, self.before, self.copies, self.thanks]

    async def fetch(self, shard):
        old = self.before.owners[shard]
        contents = await self.ask(old, Fetch(config=self.config.number, shard=shard))
        if contents is not None:
            self.open(shard, contents.store)
            self.thanks.append((old, self.config.number, shard))
            self.save()

    async def thank(self, receipt):
        old_owner, config, shard = receipt
        if await self.ask(old_owner, Have(config=config, shard=shard)):
            self.thanks.remove(receipt)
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
    def ask(self, msg, user):
        self.key = msg.key
        self.tries = 0
        return super().ask(msg, user)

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
