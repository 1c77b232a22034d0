# loses = ["quiet", "one dies", "all but two", "comeback", "spoilt", "master", "everything"]


class Master(Node):
    """Nobody ever gets an answer, so nothing can go wrong."""


class ChunkServer(Node):
    def start(self):
        self.chunks = {}
