# loses.quiet = ["Stable leader", "no-election"]
# loses.followers = ["Stable leader", "no-election"]
# loses.leaders = ["Stable leader", "no-election"]
# loses.comeback = ["Stable leader", "no-election"]
# loses.repair = ["Stable leader", "no-election"]
# loses.restarts = ["Stable leader", "no-election"]
# loses."figure 8" = ["Stable leader", "no-election"]


class Raft(Node):
    """Everybody says that all is well."""

    def start(self):
        self.role = "follower"
        self.term = 0
        self.leader = None
        self.log = []
        self.commit_index = 0
        self.applied = []

    @on(Propose)
    def proposed(self, msg, sender):
        return Proposed(index=None)
