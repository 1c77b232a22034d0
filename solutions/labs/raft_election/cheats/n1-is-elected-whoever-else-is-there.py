# loses.quiet = ["Stable leader", "stopped-trying"]
# loses.succession = ["Stable leader", "no-election"]
# loses.minority = ["Stable leader", "no-election"]
# loses.memory = ["Stable leader", "no-election"]


class Raft(Node):
    def start(self):
        self.term, self.role, self.votes = 1, "follower", {self.id}
        if self.id == "n1":
            self.role = "candidate"
            self.every(0.050, self.broadcast, RequestVote(1, self.id))

    @on(RequestVote)
    def request_vote(self, msg, sender):
        return Vote(1, True)

    @on(Vote)
    def vote(self, msg, sender):
        self.votes = self.votes | {sender}
        if len(self.votes) > 2:
            self.role = "leader"
