"""ABD: a multi-writer atomic register that survives the crash of a minority of its servers.

Hagit Attiya, Amotz Bar-Noy and Danny Dolev, "Sharing Memory Robustly in Message-Passing Systems",
Journal of the ACM 42(1), 1995. It has many writers, as in Nancy Lynch and Alexander Shvartsman,
"Robust Emulation of Shared Memory Using Dynamic Quorum-Acknowledged Broadcasts", FTCS 1997: a write
first asks a majority for the highest tag, and a read writes back the value that it is about to
return. The papers always write back; this version does so only if no majority has the value yet.

To tolerate lost messages and restarts, servers here retransmit their requests, and keep their
replica on disk. Without a connected majority, no operation completes.
"""

from labkit import Message, Node, on

# Each boot numbers its operations from its own multiple of this. So a late reply to an earlier
# boot's operation is never counted for a new one.
OPERATIONS_PER_BOOT = 1_000_000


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
    """A server, which replicates all registers and coordinates its own clients' operations.

    Values are ordered by their tags. A tag is a pair of a sequence number and the writer's id.
    """

    drawn = {"protocol": "abd", "show": ["registers"]}
    RESEND = 0.1  # seconds until a request is sent again; None sends it once, as in the papers

    def start(self):
        """Load the replica from stable storage."""
        self.registers = dict(self.disk.get("registers", {}))  # key -> (tag, value)
        self.disk["boots"] = self.disk.get("boots", 0) + 1
        self.operation = OPERATIONS_PER_BOOT * self.disk["boots"]  # the latest operation's number
        self.pending = {}  # operation number -> its request, its phase and the answers so far
        self._waiting = {}  # operation number -> the reply that its client waits for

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

    # --- Each operation of a client has two phases: query and update.

    @on(Read)
    def read(self, msg, sender):
        """Read a register, and write the value back so that no later read sees an older one."""
        return self.query(msg.key, "read", None)

    @on(Write)
    def write(self, msg, sender):
        """Write: query, and then store the new value under a tag above all others."""
        return self.query(msg.key, "write", msg.value)

    def query(self, key, kind, value):
        """Begin the first phase: ask a majority, including this server, for its tags and values.

        Args:
            key: The register.
            kind: "read" or "write".
            value: The value to write, or None for a read.

        Returns:
            The deferred reply to the client.
        """
        self.operation += 1
        reply = self.later()
        self._waiting[self.operation] = reply
        self.pending[self.operation] = {
            "kind": kind,
            "key": key,
            "value": value,
            "phase": "query",
            "answers": {self.id: self.stored(key)},
        }
        self.ask(Query(operation=self.operation, key=key), "query")
        self.advance(self.operation)
        return reply

    def ask(self, question, phase):
        """Send `question` to the servers that have not answered, until `phase` is over."""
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
            self.advance(msg.operation)

    def update(self, number, tag, value):
        """Second phase of operation `number`: store `tag` and `value` at a majority."""
        operation = self.pending[number]
        operation["phase"] = "update"
        operation["value"] = value
        operation["answers"] = {self.id: (tag, value)}
        self.store(operation["key"], tag, value)
        self.ask(Update(operation=number, key=operation["key"], tag=tag, value=value), "update")
        self.advance(number)

    @on(Update)
    def adopt(self, msg, sender):
        """Store an update, and acknowledge it."""
        self.store(msg.key, msg.tag, msg.value)
        return Stored(operation=msg.operation)

    @on(Stored)
    def updated(self, msg, sender):
        """Count an acknowledgement of the second phase."""
        operation = self.pending.get(msg.operation)
        if operation is not None and operation["phase"] == "update":
            operation["answers"][sender] = None
            self.advance(msg.operation)

    def advance(self, number):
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
        """Whether a majority has the latest value, so that a read needs no write-back."""
        tags = [tag for tag, _ in operation["answers"].values()]
        return tags.count(max(tags)) >= self.majority()

    def latest(self, operation):
        """The highest tag reported for `operation`, and its value."""
        return max(operation["answers"].values(), key=lambda answer: answer[0])

    def new_tag(self, operation):
        """Return a tag above all that the majority reported and all that this server issued."""
        highest = max(self.latest(operation)[0], self.stored(operation["key"])[0])
        return (highest[0] + 1, self.id)

    def complete(self, number):
        """Answer the client of operation `number`."""
        operation = self.pending.pop(number)
        if operation["kind"] == "read":
            reply = Value(value=operation["value"])
        else:
            reply = Written()
        self.answer(self._waiting.pop(number), reply)
