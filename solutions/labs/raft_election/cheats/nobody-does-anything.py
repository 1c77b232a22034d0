# loses.quiet = ["Required attributes", "role"]
# loses.succession = ["Required attributes", "role"]
# loses.minority = ["Required attributes", "role"]
# loses.memory = ["Required attributes", "role"]
# loses.echoes = ["Required attributes", "role"]


class Raft(Node):
    pass
