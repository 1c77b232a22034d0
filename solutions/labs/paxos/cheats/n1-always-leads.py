# loses.adopt = "Progress"
# loses.promise = "Progress"
# loses.restart = "Progress"
# loses.forget = "Progress"
# loses.one = ["Progress", "no-retry"]
# loses.majority = ["Progress", "no-retry"]
# loses.log = ["Progress", "no-retry"]


class Paxos(Node):
    """n1 always leads, with the lowest number of all, and the others accept what it says."""

    def start(self):
        self.log = self.disk.get("log", {})
        self.waiting = {}
        self.votes = {}

    @on(Propose)
    async def propose(self, msg, sender):
        if self.id != "n1":
            return await self.call("n1", msg, timeout=None)
        self.log.setdefault(msg.slot, msg.value)
        self.disk["log"] = self.log
        if msg.slot not in self.votes:
            self.votes[msg.slot] = {self.id}
        while len(self.votes[msg.slot]) < 3:
            self.broadcast(Accept(msg.slot, 1, self.log[msg.slot]))
            await self.sleep(0.06)
        return Chosen(msg.slot, self.log[msg.slot])

    @on(Accept)
    def accept(self, msg, sender):
        self.disk["log"] = self.log = self.log | {msg.slot: msg.value}
        return Accepted(msg.slot, msg.n)

    @on(Accepted)
    def accepted(self, msg, sender):
        self.votes[msg.slot].add(sender)

    @on(Forget)
    def forget(self, msg, sender):
        self.disk["log"] = self.log = {
            slot: value for slot, value in self.log.items() if slot > msg.slot
        }
        return Forgotten(msg.slot)


schedules = {}
