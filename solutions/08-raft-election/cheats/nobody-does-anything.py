# loses = ["quiet", "succession", "minority", "memory", "chaos"]


class Raft(Node):
    pass
