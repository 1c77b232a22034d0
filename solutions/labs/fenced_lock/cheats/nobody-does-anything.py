# loses.exclusion = ["Required attributes", "lines"]
# loses.crash = ["Required attributes", "lines"]
# loses.fence = ["Required attributes", "lines"]
# loses.restart = ["Required attributes", "lines"]


class LockServer(Node):
    pass


class Storage(Node):
    pass


class Worker(Node):
    pass
