# loses = ["retries", "once", "order", "crash", "memory"]


class Server(Node):
    pass


class Client(Node):
    pass
