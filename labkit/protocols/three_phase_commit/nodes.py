"""Three-phase commit between two participants, without logs: what it gains, and what it assumes.

Dale Skeen, "Nonblocking Commit Protocols", SIGMOD 1981; Philip Bernstein, Vassos Hadzilacos and
Nathan Goodman, "Concurrency Control and Recovery in Database Systems", 1987, section 7.5.

Between the votes and the decision, the coordinator tells everybody that all have voted yes. So
nobody commits while another is still uncertain, and the participants can settle it among themselves
when the coordinator has crashed.

Limitations: a silent node counts as crashed. If the network splits, or a message takes longer than
the timeout, each side decides by itself, and they may disagree. The termination protocol has a
single round and elects no new coordinator. So crashed nodes must stay down, and no participant may
crash after the first participant's timeout has expired.
"""

from labkit import Message, Node, on


class CanCommit(Message):
    """First phase: can you commit?"""


class Yes(Message):
    """A vote to commit. A participant that votes no would abort at once."""


class PreCommit(Message):
    """Second phase: all have voted yes."""


class Ready(Message):
    """A participant's acknowledgement of `PreCommit`."""


class DoCommit(Message):
    """Third phase: the decision to commit."""


class Abort(Message):
    """The decision to abort, because a vote is missing."""


class StateRequest(Message):
    """Asks the other participant for its state, because the coordinator is silent."""


class State(Message):
    """The answer: "waiting", "uncertain", "ready", "committed" or "aborted"."""

    state: str


class Coordinator(Node):
    """Runs one transaction, as soon as it starts."""

    TIMEOUT = 0.1  # seconds for an answer; messages take at most 25 ms each way

    async def start(self):
        if not await self.ask_all(CanCommit()):
            self.broadcast(Abort())
            return
        # A participant that does not answer has crashed, and will learn the decision later.
        await self.ask_all(PreCommit())
        self.broadcast(DoCommit())

    async def ask_all(self, question):
        """Send `question` to each participant in turn.

        Returns whether all have answered in time.
        """
        answer_count = 0
        for peer in self.peers:
            try:
                await self.call(peer, question, timeout=self.TIMEOUT)
                answer_count += 1
            except TimeoutError:
                pass
        return answer_count == len(self.peers)


class Participant(Node):
    """One of two participants. Its state is "uncertain" after it has voted yes."""

    DECISION_TIMEOUT = 0.5  # seconds without a decision until the coordinator counts as crashed
    drawn = {"watch": "state", "show": []}

    def start(self):
        self.state = "waiting"

    @on(CanCommit)
    def can_commit(self, msg, sender):
        """Phase 1: vote yes, become uncertain, and set the timer of the termination protocol."""
        self.state = "uncertain"
        self.coordinator = sender
        self.after(self.DECISION_TIMEOUT, self.terminate)
        return Yes()

    @on(PreCommit)
    def pre_commit(self, msg, sender):
        """Phase 2: learn that all have voted yes, and acknowledge it."""
        if self.state == "uncertain":
            self.state = "ready"
        return Ready()

    @on(DoCommit, Abort)
    def decided(self, msg, sender):
        """Phase 3: commit or abort, unless already decided."""
        if self.state in ("uncertain", "ready"):
            self.state = "committed" if isinstance(msg, DoCommit) else "aborted"

    async def terminate(self):
        """Decide without the coordinator, from the state of the other participant."""
        if self.state not in ("uncertain", "ready"):
            return
        other = next(peer for peer in self.peers if peer != self.coordinator)
        try:
            reply = await self.call(other, StateRequest(), timeout=Coordinator.TIMEOUT)
            theirs = reply.state
        except TimeoutError:
            theirs = "crashed"
        if self.state in ("uncertain", "ready"):
            self.state = self.decide(theirs)

    def decide(self, theirs):
        """Return the final state, given the other participant's state or "crashed".

        A decision of the other participant is final. Without one, "ready" shows that both have
        voted yes, so it is safe to commit. If neither is ready, neither has committed.
        """
        if theirs in ("committed", "aborted"):
            return theirs
        if "ready" in (self.state, theirs):
            return "committed"
        return "aborted"

    @on(StateRequest)
    def state_request(self, msg, sender):
        """Termination protocol: report this participant's state."""
        return State(state=self.state)
