# loses = ["quiet", "succession", "minority", "memory", "chaos"]


class Raft(Node):
    def start(self):
        self.term, self.role = 1, "leader" if self.id == "n1" else "follower"
