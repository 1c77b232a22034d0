class Controller(Node):
    """Computes a quota for each server, and pushes the latest configuration to all of them."""

    def start(self):
        self.history = self.disk.get("history", [])
        self.every(0.1, self.tell)

    def tell(self):
        for server in sorted({server for config in self.history for server in config.servers}):
            self.send(server, self.history[-1])

    def latest(self):
        return self.history[-1] if self.history else NOBODY

    def publish(self, servers, owners):
        old = self.latest()
        if [*servers] != old.servers or owners != old.owners:
            self.history.append(Config(number=old.number + 1, servers=[*servers], owners=owners))
            self.disk["history"] = self.history
            self.tell()
        return self.latest()

    @on(Join, Leave)
    def share(self, msg, sender):
        old = self.latest()
        servers = [server for server in old.servers if server != msg.server]
        if isinstance(msg, Join):
            servers.append(msg.server)
        if set(servers) == set(old.servers):
            return old

        # The servers that already have the most shards get the larger quotas.
        servers.sort(key=lambda server: -old.owners.count(server))
        quota = dict.fromkeys(servers, SHARDS // len(servers))
        for server in servers[: SHARDS % len(servers)]:
            quota[server] += 1
        owners = []
        for owner in old.owners:
            keeps = quota.get(owner, 0) > 0
            owners.append(owner if keeps else None)
            if keeps:
                quota[owner] -= 1
        free = [server for server in servers for _ in range(quota[server])]
        return self.publish(servers, [owner or free.pop() for owner in owners])

    @on(Move)
    def move(self, msg, sender):
        old = self.history[-1]
        owners = list(old.owners)
        owners[msg.shard] = msg.to
        return self.publish(old.servers, owners)

    @on(GetConfig)
    def get(self, msg, sender):
        if msg.number and msg.number <= len(self.history):
            return self.history[msg.number - 1]
        return self.latest()


class Parcel(Message):
    config: int  # the newest one that the sender knew
    shard: int
    moves: int  # how often it has moved, this time included
    store: dict


class Received(Message):
    shard: int
    moves: int


class Server(Node):
    """The holder of a shard serves it, until it learns that another server should have it.

    A shard carries the number of its moves, which exposes a copy from an earlier move. So a server
    can skip configurations.
    """

    def start(self):
        empty = {"config": NOBODY, "held": {}, "moves": {}, "leaving": {}, "born": False}
        self.state = self.disk.get("state", empty)
        self.stores = {}
        for shard, data in self.state["held"].items():
            self.stores[shard] = Store()
            vars(self.stores[shard]).update(data)
        self.every(0.06, self.go_on)

    def save(self):
        self.state["held"] = {shard: vars(store) for shard, store in self.stores.items()}
        self.disk["state"] = self.state

    def go_on(self):
        if not self.state["born"]:
            self.send("controller", GetConfig(number=1))
        for shard, to in self.state["leaving"].items():
            parcel = Parcel(
                config=self.state["config"].number,
                shard=shard,
                moves=self.state["moves"][shard] + 1,
                store=vars(self.stores[shard]),
            )
            self.send(to, parcel)

    @on(Config)
    def new_config(self, msg, sender):
        if msg.number == 1 and not self.state["born"]:
            self.state["born"] = True
            for shard in range(SHARDS):
                if msg.owners[shard] == self.id:
                    self.stores[shard] = Store()
                    self.state["moves"][shard] = 0
            self.save()
        if msg.number > self.state["config"].number:
            self.state["config"] = msg
            self.mark_leaving()

    def mark_leaving(self):
        for shard in self.stores:
            if shard not in self.state["leaving"] and self.state["config"].owners[shard] != self.id:
                self.state["leaving"][shard] = self.state["config"].owners[shard]
        self.save()

    @on(Parcel)
    def take(self, msg, sender):
        if msg.config > self.state["config"].number:
            return
        if msg.moves > self.state["moves"].get(msg.shard, -1):
            self.stores[msg.shard] = Store()
            vars(self.stores[msg.shard]).update(msg.store)
            self.state["moves"][msg.shard] = msg.moves
            self.mark_leaving()
        self.send(sender, Received(shard=msg.shard, moves=msg.moves))

    @on(Received)
    def received(self, msg, sender):
        if msg.shard in self.state["leaving"] and msg.moves == self.state["moves"][msg.shard] + 1:
            del self.state["leaving"][msg.shard], self.stores[msg.shard]
            self.save()

    @on(Request)
    def request(self, msg, sender):
        shard = shard_of(msg.command.key)
        if shard in self.stores and shard not in self.state["leaving"]:
            reply = self.stores[shard].apply(msg)
            self.save()
            return reply


class Clerk(Client):
    """Polls the controller four times a second."""

    @on(Get, Put, Append)
    def ask(self, msg, user):
        self.key = msg.key
        return super().ask(msg, user)

    def start(self):
        super().start()
        self.owners = ["n1"] * SHARDS
        self.newest = 0
        self.every(0.25, self.look)
        self.look()

    def look(self):
        self.send("controller", GetConfig())

    def server(self):
        return self.owners[shard_of(self.key)]

    @on(Config)
    def new_config(self, msg, sender):
        if msg.number > self.newest:
            self.newest = msg.number
            self.owners = msg.owners
