# loses = ["exclusion", "crash", "fence", "restart"]


class LockServer(Node):
    pass


class Storage(Node):
    pass


class Worker(Node):
    pass
