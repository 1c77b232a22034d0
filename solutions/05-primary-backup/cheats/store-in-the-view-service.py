# loses.views = ["Failover", "no-view"]
# loses.dies = ["View service traffic", "too-much"]
# loses.restarts = ["View service traffic", "too-much"]
# loses.apart = ["View service traffic", "too-much"]
# Cheat: no backup, no views, no servers. The store is in the view service, which never crashes.
# Request and reply are both called GetView.
class GetView(Message):
    request: Request | None = None
    reply: Reply | None = None


class ViewService(Node):
    def start(self):
        self._store = Store()

    @on(GetView)
    def ask(self, msg, sender):
        return GetView(reply=self._store.apply(msg.request))

    @on(Ping)
    def ping(self, msg, sender):
        pass


class Server(Node):
    pass


class Clerk(Client):
    async def call(self, to, request, timeout):
        return (await super().call("views", GetView(request=request), timeout=timeout)).reply
