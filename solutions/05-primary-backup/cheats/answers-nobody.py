# loses = ["views", "dies", "restarts", "apart"]


class ViewService(Node):
    pass


class Server(Node):
    pass


class Clerk(Node):
    pass
