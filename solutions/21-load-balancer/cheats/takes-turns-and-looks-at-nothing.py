# loses.tail = ""
# loses.trouble = ["Progress", "no-timeout"]
# loses.sticky = ["Sticky routing", "moved"]
# loses.overload = ""


class Balancer(Node):
    def start(self):
        self.servers = [id for id in self.peers if id.startswith("s")]
        self.turn = 0

    @on(Servers)
    def servers_change(self, msg, sender):
        self.servers = list(msg.ids)

    @on(Order)
    async def order(self, msg, sender):
        self.turn += 1
        return await self.call(self.servers[self.turn % len(self.servers)], msg, timeout=None)
