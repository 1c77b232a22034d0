# loses.shares = ["Configurations", "wrong-move"]
# loses.moves = ["Configurations", "wrong-number"]
# loses.stalled = ["Configurations", "too-many-moves"]
# loses.large = ["Configurations", "wrong-number"]
# loses.lost = ["Configurations", "wrong-move"]
# loses.returns = ["Configurations", "wrong-move"]
# loses.crashes = ["Configurations", "wrong-move"]
# loses.controller = ["Configurations", "wrong-number"]


class Controller(Node):
    """Decides as it should; but the servers don't care."""

    def start(self):
        self.configs = self.disk.get("configs", [NOBODY])

    @on(Join, Leave, Move, GetConfig)
    def config(self, msg, sender):
        old = self.configs[-1]
        if isinstance(msg, GetConfig):
            return old
        servers = [server for server in old.servers if server != getattr(msg, "server", "")]
        servers += [msg.server] if isinstance(msg, Join) else []
        owners = [servers[shard % len(servers)] for shard in range(SHARDS)]
        self.configs.append(Config(number=old.number + 1, servers=servers, owners=owners))
        self.disk["configs"] = self.configs
        return self.configs[-1]


class Server(Node):
    """The last server has everything, whoever owns it. The others only pass it on."""

    @on(Request)
    async def request(self, msg, sender):
        if self.id != "n3":
            try:
                return await self.call("n3", msg, timeout=0.1)
            except TimeoutError:
                return None
        self.store = Store()
        vars(self.store).update(self.disk.get("store", {}))
        reply = self.store.apply(msg)
        self.disk["store"] = vars(self.store)
        return reply


class Clerk(Client):
    def server(self):
        return "n3"
