# loses.spread = ["Even load", "pile"]
# loses.tail = ["Progress", "no-timeout"]
# loses.trouble = ["Ejection", "not-ejected"]
# loses.sticky = ["Sticky routing", "full"]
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
        return await self.call(self.servers[0], msg, timeout=None)
