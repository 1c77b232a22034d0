# loses = ["register"]


class Replica(Server):
    @on(Read)
    def read(self, msg, sender):
        return Value(None)

    @on(Write)
    def write(self, msg, sender):
        return Written()
