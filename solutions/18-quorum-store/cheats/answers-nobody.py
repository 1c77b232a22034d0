# loses = ["gone", "last", "writers", "back", "repair", "cheap"]


class Server(Node):
    pass


class Client(Node):
    pass
