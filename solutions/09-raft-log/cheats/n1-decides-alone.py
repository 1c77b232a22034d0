# loses.quiet = ["Elected by a majority", "miscounted"]
# loses.followers = ["Elected by a majority", "miscounted"]
# loses.leaders = ["Elected by a majority", "miscounted"]
# loses.comeback = ["Elected by a majority", "miscounted"]
# loses.repair = ["Elected by a majority", "miscounted"]
# loses.restarts = ["Elected by a majority", "miscounted"]
# loses."figure 8" = ["Elected by a majority", "miscounted"]


class Raft(Node):
    """n1 decides, and tells the others. No votes, no majority."""

    def start(self):
        self.term, self.log = 1, self.disk.get("log", [])
        self.role = "leader" if self.id == "n1" else "follower"
        self.leader = "n1"
        self.commit_index = 0
        self.applied = []
        self.finish(len(self.log))
        self.every(0.05, self.tell)

    def propose(self, command):
        if self.id == "n1":
            self.log = self.disk["log"] = [*self.log, Entry(term=1, command=command)]
            self.finish(len(self.log))
            self.tell()
            return len(self.log)

    def finish(self, index):
        for place in range(self.commit_index, index):
            self.applied = [*self.applied, (place + 1, self.log[place].command)]
        self.commit_index = max(self.commit_index, index)

    def tell(self):
        if self.id == "n1":
            self.broadcast(AppendEntries(1, "n1", 0, 0, self.log, len(self.log)))

    @on(AppendEntries)
    def told(self, msg, sender):
        if len(msg.entries) > len(self.log):
            self.log = self.disk["log"] = msg.entries
            self.finish(len(self.log))
        return Appended(1, True, len(self.log))

    @on(Propose)
    def proposed(self, msg, sender):
        return Proposed(index=self.propose(msg.command))
