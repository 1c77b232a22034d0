"""ABD: a register that many read and write, on servers some of which crash.

Hagit Attiya, Amotz Bar-Noy and Danny Dolev, "Sharing Memory Robustly in Message-Passing Systems",
Journal of the ACM 42(1), 1995. With many writers as in Nancy Lynch and Alexander Shvartsman,
"Robust Emulation of Shared Memory Using Dynamic Quorum-Acknowledged Broadcasts", FTCS 1997: a write
first asks a majority for the highest tag, and a read writes back what it is about to return. In the
papers it always does; here only if no majority has it yet.

In the papers links lose nothing, and a server that crashed is gone. Here servers ask again until
they have an answer, and keep their replica on disk. Limitations: without a majority that can talk,
nothing is read or written.
"""

from labkit import Message, Node, on


class Read(Message):
    """A client reads a register."""

    key: str


class Write(Message):
    """A client writes a register."""

    key: str
    value: str


class Value(Message):
    """The answer to a read."""

    value: str | None


class Written(Message):
    """The answer to a write."""


class Query(Message):
    """First phase: a request for a replica's tag and value.

    `operation` numbers the sender's operations.
    """

    operation: int
    key: str


class Reported(Message):
    """The answer to a query."""

    operation: int
    tag: tuple[int, str]
    value: str | None


class Update(Message):
    """Second phase: a request to adopt this value, unless the replica has a newer one."""

    operation: int
    key: str
    tag: tuple[int, str]
    value: str | None


class Stored(Message):
    """The answer to an update."""

    operation: int


class Register(Node):
    """A server: it replicates all registers, and coordinates the operations of the clients that
    contact it.

    A tag (sequence number, id of the writer) says which of two values is the later one.
    """

    # seconds without an answer, after which a server is asked again; None: never, as in the papers
    RESEND = 0.1

    def start(self):
        """Load the replica from stable storage.

        Operation numbers are unique to each boot, so that replies to an earlier boot's operations
        are not counted for new ones.
        """
        self.registers = dict(self.disk.get("registers", {}))  # key: (tag, value)
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.operation = 1_000_000 * self.disk["boots"]
        self.pending = {}  # operation: what it is about, its phase, and who has answered
        self._waiting = {}

    def majority(self):
        """The quorum size.

        Any two majorities intersect, so a read quorum sees every completed write.
        """
        return (len(self.peers) + 1) // 2 + 1

    def stored(self, key):
        """The replica's own tag and value for `key`."""
        return self.registers.get(key, ((0, ""), None))

    def store(self, key, tag, value):
        """Adopt `value` for `key` if its `tag` is newer.

        It is on stable storage before any reply is sent.
        """
        if tag > self.stored(key)[0]:
            self.registers = self.registers | {key: (tag, value)}
            self.disk["registers"] = self.registers

    # --- the operations of clients: two phases each

    @on(Read)
    def read(self, msg, sender):
        """Read: query, and then write back the value with the highest tag, so that no later read
        sees an older one.
        """
        return self.query(msg.key, "read", None)

    @on(Write)
    def write(self, msg, sender):
        """Write: query, and then store the new value under a tag above all others."""
        return self.query(msg.key, "write", msg.value)

    def query(self, key, kind, value):
        """First phase of a read or write (`kind`) of `value` at `key`: query a majority, this
        server included.
        """
        self.operation += 1
        self._waiting[self.operation] = later = self.later()
        tag, own = self.stored(key)
        self.pending[self.operation] = {
            "kind": kind,
            "key": key,
            "value": value,
            "phase": "query",
            "answers": {self.id: (tag, own)},
        }
        self.ask(Query(operation=self.operation, key=key), "query")
        self.go_on(self.operation)
        return later

    def ask(self, question, phase):
        """Send `question` to the servers that have not answered, repeatedly until the `phase` is
        over.
        """
        operation = self.pending.get(question.operation)
        if operation is not None and operation["phase"] == phase:
            for peer in self.peers:
                if peer not in operation["answers"]:
                    self.send(peer, question)
            if self.RESEND:
                self.after(self.RESEND, self.ask, question, phase)

    @on(Query)
    def report(self, msg, sender):
        """Answer a query with this replica's tag and value."""
        tag, value = self.stored(msg.key)
        return Reported(operation=msg.operation, tag=tag, value=value)

    @on(Reported)
    def reported(self, msg, sender):
        """An answer to a query counts as long as the operation is in its first phase."""
        operation = self.pending.get(msg.operation)
        if operation is not None and operation["phase"] == "query":
            operation["answers"][sender] = (msg.tag, msg.value)
            self.go_on(msg.operation)

    def update(self, number, tag, value):
        """Second phase of operation `number`: store `tag` and `value` at a majority."""
        operation = self.pending[number]
        operation["phase"] = "update"
        operation["value"] = value
        operation["answers"] = {self.id: (tag, value)}
        self.store(operation["key"], tag, value)
        self.ask(Update(operation=number, key=operation["key"], tag=tag, value=value), "update")
        self.go_on(number)

    @on(Update)
    def take_over(self, msg, sender):
        """Store an update, and acknowledge it."""
        self.store(msg.key, msg.tag, msg.value)
        return Stored(operation=msg.operation)

    @on(Stored)
    def updated(self, msg, sender):
        """Count an acknowledgement of the second phase."""
        operation = self.pending.get(msg.operation)
        if operation is not None and operation["phase"] == "update":
            operation["answers"][sender] = None
            self.go_on(msg.operation)

    def go_on(self, number):
        """End the current phase of operation `number` once a majority has answered."""
        operation = self.pending[number]
        if len(operation["answers"]) < self.majority():
            return
        if operation["phase"] == "update":
            self.complete(number)
        elif operation["kind"] == "write":
            self.update(number, self.new_tag(operation), operation["value"])
        elif self.agree(operation):
            operation["value"] = self.latest(operation)[1]
            self.complete(number)
        else:
            self.update(number, *self.latest(operation))

    def agree(self, operation):
        """Whether a majority already has the latest value, so that the read `operation` needs no
        write-back.
        """
        tags = [tag for tag, _ in operation["answers"].values()]
        return tags.count(max(tags)) >= self.majority()

    def latest(self, operation):
        """The highest tag reported for `operation`, and its value."""
        return max(operation["answers"].values(), key=lambda answer: answer[0])

    def new_tag(self, operation):
        """A tag for `operation` above all that the majority reported, and all that this server has
        issued (and stored).
        """
        highest = max(self.latest(operation)[0], self.stored(operation["key"])[0])
        return (highest[0] + 1, self.id)

    def complete(self, number):
        """Answer the client of operation `number`."""
        operation = self.pending.pop(number)
        read = operation["kind"] == "read"
        self.answer(
            self._waiting.pop(number), Value(value=operation["value"]) if read else Written()
        )
