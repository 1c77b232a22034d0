# loses.shares = "Progress"
# loses.one = "Progress"
# loses.moves = "Progress"
# loses.stalled = "Progress"
# loses.large = "Progress"
# loses.lost = "Progress"
# loses.returns = "Progress"
# loses.crashes = "Progress"
# loses.controller = "Progress"


class Controller(Node):
    pass


class Server(Node):
    pass


class Clerk(Node):
    pass
