# loses.small = ["Elected by a majority", "miscounted"]
# loses.diverged = ["Elected by a majority", "miscounted"]


class Raft(Node):
    """n1 decides, and sends everybody the last ten messages. No log, no votes."""

    def start(self):
        self.role = "leader" if self.id == "n1" else "follower"
        self.leader = "n1"
        self.term = 1
        self.log = []
        self.show(self.disk.get("chat", [0, []]))
        self.every(0.05, self.tell)

    def show(self, chat):
        self.disk["chat"] = chat
        self.count, self.applied = chat
        self.discarded = self.commit_index = self.count

    def tell(self):
        if self.id == "n1":
            self.broadcast(InstallSnapshot(1, "n1", self.count, 1, [self.count, self.applied]))

    @on(InstallSnapshot)
    def told(self, msg, sender):
        if msg.last_index > self.count:
            self.show(msg.state)

    @on(Propose)
    def proposed(self, msg, sender):
        if self.id == "n1":
            self.show([self.count + 1, [*self.applied, [self.count + 1, msg.command]][-10:]])
        return Proposed(index=self.count if self.id == "n1" else None)
