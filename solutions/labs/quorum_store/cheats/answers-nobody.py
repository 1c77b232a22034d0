# loses.gone = ["Progress", "not-sent"]
# loses.last = ["Progress", "not-sent"]
# loses.writers = ["Progress", "not-sent"]
# loses.back = ["Progress", "not-sent"]
# loses.repair = ["Progress", "not-sent"]
# loses.cheap = ["Progress", "not-sent"]


class Server(Node):
    pass


class Client(Node):
    pass
