# loses.quiet = ["Replication", "short-chain"]
# loses."one dies" = ["Replication", "short-chain"]
# loses."all but two" = ["Replication", "short-chain"]
# loses.comeback = ["Replication", "short-chain"]
# loses.corruption = ["Replication", "short-chain"]
# loses.master = ["Replication", "short-chain"]


class Master(Node):
    """The master has everything, and shows it to whoever looks."""

    def start(self):
        self.files = self.disk.get("files", {})
        self.number = 0

    @on(Place, Find)
    def place(self, msg, sender):
        if (msg.file, msg.piece) not in self.files:
            self.files[msg.file, msg.piece] = self.disk["number"] = self.disk.get("number", 0) + 1
            self.disk["files"] = self.files
        return Chunk(chunk=self.files[msg.file, msg.piece], servers=["n1"])

    @on(Remove)
    def remove(self, msg, sender):
        return Removed()


class ChunkServer(Node):
    def start(self):
        self.chunks = dict(self.disk)

    @on(Store)
    def store(self, msg, sender):
        self.chunks = self.chunks | {msg.chunk: msg.text}
        self.disk[msg.chunk] = msg.text
        return Stored()

    @on(Fetch)
    def fetch(self, msg, sender):
        return Text(text=self.chunks[msg.chunk])
