# loses.retries = ["Progress", "not-sent"]
# loses.once = ["Progress", "not-sent"]
# loses.order = ["Progress", "not-sent"]
# loses.crash = ["Progress", "not-sent"]
# loses.memory = ["Progress", "not-sent"]


class Server(Node):
    pass


class Client(Node):
    pass


class StoreNode(Server):
    pass
