# New owners pull. A server learns configurations as fast as it can, and each shard goes through
# them at its own pace.
from copy import deepcopy


class Controller(Node):
    def start(self):
        self.newest = self.disk[len(self.disk)] if len(self.disk) else NOBODY

    def publish(self, servers, owners):
        config = Config(number=self.newest.number + 1, servers=servers, owners=owners)
        self.disk[config.number] = config
        self.newest = config
        return config

    def balance(self, servers):
        old = self.newest.owners
        owners = [None] * SHARDS
        ranked = sorted(servers, key=lambda server: (-old.count(server), server))
        quota = {server: SHARDS // len(ranked) for server in ranked}
        if ranked:
            for server in ranked[: SHARDS % len(ranked)]:
                quota[server] += 1
        for shard, owner in enumerate(old):
            if quota.get(owner):
                owners[shard] = owner
                quota[owner] -= 1
        free = [server for server in ranked for _ in range(quota[server])]
        for shard, owner in enumerate(owners):
            if owner is None and free:
                owners[shard] = free.pop()
        return self.publish(servers, owners)

    @on(Join)
    def join(self, msg, sender):
        if msg.server in self.newest.servers:
            return self.newest
        return self.balance([*self.newest.servers, msg.server])

    @on(Leave)
    def leave(self, msg, sender):
        if msg.server not in self.newest.servers:
            return self.newest
        return self.balance([server for server in self.newest.servers if server != msg.server])

    @on(Move)
    def move(self, msg, sender):
        if msg.to not in self.newest.servers or self.newest.owners[msg.shard] == msg.to:
            return self.newest
        owners = list(self.newest.owners)
        owners[msg.shard] = msg.to
        return self.publish(list(self.newest.servers), owners)

    @on(GetConfig)
    def get_config(self, msg, sender):
        if msg.number is None or msg.number >= self.newest.number:
            return self.newest
        return self.disk.get(msg.number, NOBODY)


class Pull(Message):  # give me the shard that is mine from this configuration on
    shard: int
    config: int


class Content(Message):
    shard: int
    config: int
    content: dict


class Offer(Message):  # from the old owner: pull this shard, or confirm that you have it
    shard: int
    config: int


class Got(Message):
    shard: int
    config: int


class Server(Node):
    def start(self):
        # For each configuration, the holder of each shard. A shard without an owner does not move.
        self._holders = list(self.disk.get("holders", [[None] * SHARDS]))
        self.stores = {}
        self._since = {}  # shard -> the configuration in which this server last received it
        for shard in range(SHARDS):
            self._since[shard], content = self.disk.get(shard, (0, None))
            if content is not None:
                self.load(shard, content)
        self.every(0.08, self.tick)
        self.tick()

    def load(self, shard, content):
        self.stores[shard] = Store()
        vars(self.stores[shard]).update(deepcopy(content))

    def install(self, shard, config, content):
        self.disk[shard] = (config, content)
        self._since[shard] = config
        self.load(shard, content)

    def later_configs(self, shard):
        return range(self._since[shard] + 1, len(self._holders))

    def next_departure(self, shard):
        """Return the configuration in which this server must give up its copy, or None."""
        if shard in self.stores:
            for config in self.later_configs(shard):
                if self._holders[config][shard] != self.id:
                    return config
        return None

    def next_arrival(self, shard):
        """Return the next configuration in which this server is to receive a shard, or None."""
        for config in self.later_configs(shard):
            previous = self._holders[config - 1][shard]
            if self._holders[config][shard] == self.id and previous != self.id:
                return config
        return None

    def tick(self):
        self.send("controller", GetConfig(number=len(self._holders)))
        for shard in range(SHARDS):
            self.work(shard)

    def work(self, shard):
        if config := self.next_arrival(shard):
            if source := self._holders[config - 1][shard]:
                self.send(source, Pull(shard=shard, config=config))
            else:
                self.install(shard, config, vars(Store()))
        if config := self.next_departure(shard):
            self.send(self._holders[config][shard], Offer(shard=shard, config=config))

    @on(Config)
    def config(self, msg, sender):
        if msg.number == len(self._holders):
            holders = [new or old for new, old in zip(msg.owners, self._holders[-1])]
            self._holders = [*self._holders, holders]
            self.disk["holders"] = self._holders
            self.tick()

    @on(Offer)
    def offer(self, msg, sender):
        if self._since[msg.shard] >= msg.config:
            return Got(shard=msg.shard, config=msg.config)
        if self.next_arrival(msg.shard) == msg.config:
            return Pull(shard=msg.shard, config=msg.config)

    @on(Pull)
    def pull(self, msg, sender):
        if self.next_departure(msg.shard) == msg.config:
            content = deepcopy(vars(self.stores[msg.shard]))
            return Content(shard=msg.shard, config=msg.config, content=content)

    @on(Content)
    def content(self, msg, sender):
        if self.next_arrival(msg.shard) == msg.config:
            self.install(msg.shard, msg.config, msg.content)
            self.work(msg.shard)
        if self._since[msg.shard] >= msg.config:
            return Got(shard=msg.shard, config=msg.config)

    @on(Got)
    def got(self, msg, sender):
        if self.next_departure(msg.shard) == msg.config:
            self.disk[msg.shard] = (self._since[msg.shard], None)
            del self.stores[msg.shard]

    @on(Request)
    def request(self, msg, sender):
        shard = shard_of(msg.command.key)
        if shard in self.stores and self.next_departure(shard) is None:
            reply = self.stores[shard].apply(msg)
            self.disk[shard] = (self._since[shard], vars(self.stores[shard]))
            return reply


class Clerk(Client):
    def start(self):
        super().start()
        self._config = NOBODY
        self._fresh_until = None

    @on(Get, Put, Append)
    def ask(self, msg, user):
        self.key = msg.key
        return super().ask(msg, user)

    def server(self):
        if self._fresh_until is None or self.now >= self._fresh_until:
            self._fresh_until = self.now + 0.19
            self.send("controller", GetConfig())
        return self._config.owners[shard_of(self.key)] or "n1"

    @on(Config)
    def heard_config(self, msg, sender):
        self._config = max(self._config, msg, key=lambda config: config.number)
