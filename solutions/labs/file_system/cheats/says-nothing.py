# loses.quiet = ["Progress", "master"]
# loses."two left" = ["Progress", "master"]
# loses."one dies" = ["Progress", "master"]
# loses."all but two" = ["Progress", "master"]
# loses.power = ["Progress", "master"]
# loses.comeback = ["Progress", "master"]
# loses.corruption = ["Progress", "master"]
# loses.metadata = ["Progress", "master"]
# loses.master = ["Progress", "master"]


class Master(Node):
    """Nobody ever gets an answer, so nothing can go wrong."""


class ChunkServer(Node):
    def start(self):
        self.chunks = {}
