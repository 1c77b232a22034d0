# loses = ["quiet", "followers", "leaders", "comeback", "repair", "restarts", "figure 8", "churn"]


class Raft(Node):
    """Everybody says that all is well."""

    def start(self):
        self.role, self.term, self.leader = "follower", 0, None
        self.log, self.commit_index, self.applied = [], 0, []

    @on(Propose)
    def proposed(self, msg, sender):
        return Proposed(index=None)
