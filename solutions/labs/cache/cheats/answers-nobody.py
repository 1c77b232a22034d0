class Store(Node):
    pass


class Cache(Node):
    @on(Read)
    def read(self, msg, sender):
        pass

    @on(Write)
    def write(self, msg, sender):
        pass
