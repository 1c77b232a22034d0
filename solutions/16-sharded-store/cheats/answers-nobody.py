# loses = ["one", "moves", "together", "everything"]


class Server(Node):
    pass
