# loses.views = ["Failover", "no-view"]
# loses.dies = ["Failover", "no-view"]
# loses.restarts = ["Failover", "no-view"]
# loses.apart = ["Failover", "no-view"]


class ViewService(Node):
    pass


class Server(Node):
    pass


class Clerk(Node):
    pass
