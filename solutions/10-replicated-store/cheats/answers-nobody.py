# loses = ["quiet", "crashes", "apart", "restarts", "everything"]


class Server(Node):
    pass


class Clerk(Node):
    pass
