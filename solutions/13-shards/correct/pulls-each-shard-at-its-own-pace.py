# New owners pull. A server learns configurations as fast as it can, and each shard goes through
# them at its own pace.
from copy import deepcopy


class Controller(Node):
    def start(self):
        self.newest = self.disk[len(self.disk)] if len(self.disk) else NOBODY

    def publish(self, servers, owners):
        config = Config(number=self.newest.number + 1, servers=servers, owners=owners)
        self.disk[config.number] = self.newest = config
        return config

    def balance(self, servers):
        old = self.newest.owners
        owners = [None] * SHARDS
        ranked = sorted(servers, key=lambda server: (-old.count(server), server))
        left = {
            server: SHARDS // len(ranked) + (rank < SHARDS % len(ranked))
            for rank, server in enumerate(ranked)
        }
        for shard, owner in enumerate(old):
            if left.get(owner):
                owners[shard] = owner
                left[owner] -= 1
        free = [server for server in ranked for _ in range(left[server])]
        return self.publish(servers, [owner or (free.pop() if free else None) for owner in owners])

    @on(Join)
    def join(self, msg, sender):
        return (
            self.newest
            if msg.server in self.newest.servers
            else self.balance([*self.newest.servers, msg.server])
        )

    @on(Leave)
    def leave(self, msg, sender):
        if msg.server not in self.newest.servers:
            return self.newest
        return self.balance([server for server in self.newest.servers if server != msg.server])

    @on(Move)
    def move(self, msg, sender):
        if msg.to not in self.newest.servers or self.newest.owners[msg.shard] == msg.to:
            return self.newest
        owners = [
            msg.to if shard == msg.shard else owner
            for shard, owner in enumerate(self.newest.owners)
        ]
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


class Offer(Message):  # I still keep it for you
    shard: int
    config: int


class Got(Message):
    shard: int
    config: int


class Server(Node):
    def start(self):
        # by configuration; an orphan stays put
        self._holders = list(self.disk.get("holders", [[None] * SHARDS]))
        self.stores = {}
        self._since = {}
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

    def leaves(self, shard):
        """The configuration in which the copy that is here stops being mine."""
        if shard in self.stores:
            return next(
                (c for c in self.later_configs(shard) if self._holders[c][shard] != self.id), None
            )

    def comes(self, shard):
        """The next configuration in which I am to get it."""
        holders = self._holders
        return next(
            (
                c
                for c in self.later_configs(shard)
                if holders[c][shard] == self.id != holders[c - 1][shard]
            ),
            None,
        )

    def tick(self):
        self.send("controller", GetConfig(number=len(self._holders)))
        for shard in range(SHARDS):
            self.work(shard)

    def work(self, shard):
        if config := self.comes(shard):
            if source := self._holders[config - 1][shard]:
                self.send(source, Pull(shard=shard, config=config))
            else:
                self.install(shard, config, vars(Store()))
        if config := self.leaves(shard):
            self.send(self._holders[config][shard], Offer(shard=shard, config=config))

    @on(Config)
    def config(self, msg, sender):
        if msg.number == len(self._holders):
            self._holders = [
                *self._holders,
                [new or old for new, old in zip(msg.owners, self._holders[-1])],
            ]
            self.disk["holders"] = self._holders
            self.tick()

    @on(Offer)
    def offer(self, msg, sender):
        if self._since[msg.shard] >= msg.config:
            return Got(shard=msg.shard, config=msg.config)
        if self.comes(msg.shard) == msg.config:
            return Pull(shard=msg.shard, config=msg.config)

    @on(Pull)
    def pull(self, msg, sender):
        if self.leaves(msg.shard) == msg.config:
            return Content(
                shard=msg.shard, config=msg.config, content=deepcopy(vars(self.stores[msg.shard]))
            )

    @on(Content)
    def content(self, msg, sender):
        if self.comes(msg.shard) == msg.config:
            self.install(msg.shard, msg.config, msg.content)
            self.work(msg.shard)
        if self._since[msg.shard] >= msg.config:
            return Got(shard=msg.shard, config=msg.config)

    @on(Got)
    def got(self, msg, sender):
        if self.leaves(msg.shard) == msg.config:
            self.disk[msg.shard] = (self._since[msg.shard], None)
            del self.stores[msg.shard]

    @on(Request)
    def request(self, msg, sender):
        shard = shard_of(msg.command.key)
        if shard in self.stores and self.leaves(shard) is None:
            reply = self.stores[shard].apply(msg)
            self.disk[shard] = (self._since[shard], vars(self.stores[shard]))
            return reply


class Clerk(Client):
    def start(self):
        super().start()
        self._config = NOBODY
        self._fresh_until = None

    @on(Get, Put, Append)
    def ask(self, msg, customer):
        self.key = msg.key
        return super().ask(msg, customer)

    def server(self):
        if self._fresh_until is None or self.now >= self._fresh_until:
            self._fresh_until = self.now + 0.19
            self.send("controller", GetConfig())
        return self._config.owners[shard_of(self.key)] or "n1"

    @on(Config)
    def heard_config(self, msg, sender):
        self._config = max(self._config, msg, key=lambda config: config.number)
