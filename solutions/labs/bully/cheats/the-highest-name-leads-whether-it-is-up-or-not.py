# loses.highest = ["Valid leader", "unannounced"]
# loses.crash = ["Valid leader", "unannounced"]
# loses.during = ["Valid leader", "unannounced"]
# loses.return = ["Valid leader", "unannounced"]
# loses.messages = ["Valid leader", "unannounced"]


class Bully(Elector):
    def start(self):
        self.take(max(self.id, *self.peers))
