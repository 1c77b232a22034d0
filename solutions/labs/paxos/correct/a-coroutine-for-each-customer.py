ASKS = """
bob asks gamma, alpha.
CHO asks beta, gamma   # Gamma has promised Bob a lower number
"""

schedules = {
    "crash": ASKS
    + """
gamma restarts
bob proposes to alpha, beta, gamma   # Beta refuses
cho proposes to beta, gamma
""",
    "first": "\n".join(
        [
            "ann asks gamma alpha",
            "ann proposes gamma",
            "bob asks alpha beta gamma",
            "bob proposes alpha beta",
            "cho asks gamma beta",
            "cho proposes gamma beta alpha",
        ]
    ),
    "uninvited": """
ann asks gamma and alpha
bob asks beta and gamma
bob proposes to alpha and beta
ann proposes to alpha
cho asks alpha and gamma
cho proposes to gamma, alpha and beta
""",
}

import asyncio


class Paxos(Node):
    """Runs a coroutine for each client's request.

    It repeats phase 1 only if it has promised another server's number since the last time.
    """

    def start(self):
        self.promised = self.disk.get("promised", 0)
        self.accepted = self.disk.get("accepted", {})
        self.forgotten = self.disk.get("forgotten", 0)
        self.chosen = {}
        self.n = None
        self._reported = {}  # slot -> the newest proposal that phase 1 has reported
        self._wishes = {}  # slot -> the value that a client asked for
        self._preparing = None  # the task that runs phase 1, which all requests share

    @on(Propose)
    async def propose(self, msg, sender):
        self._wishes.setdefault(msg.slot, msg.value)
        tries = 0
        while msg.slot not in self.chosen:
            tries = min(tries + 1, 5)
            if not await self.decide(msg.slot):
                await self.sleep(self.random.uniform(0.02, 0.1) * tries)
        return Chosen(msg.slot, self.chosen[msg.slot])

    async def decide(self, slot):
        if self.n != self.promised:
            if self._preparing is None:
                self._preparing = asyncio.ensure_future(self.prepare())
            if not await self._preparing:
                return False
        n = self.n
        reported = self._reported.get(slot)
        value = reported.value if reported else self._wishes[slot]
        if n != self.promised or await self.majority(Accept(slot, n, value)) is None:
            return False
        self.chosen[slot] = value
        self.broadcast(Chosen(slot, value))
        return True

    async def prepare(self):
        n = self.promised // 100 * 100 + 100 + int(self.id[1:])
        answers = await self.majority(Prepare(n))
        if answers is not None:
            proposals = [proposal for answer in answers for proposal in answer.accepted]
            proposals.sort(key=lambda proposal: proposal.n)
            self._reported = {proposal.slot: proposal for proposal in proposals}
            self.n = n
        self._preparing = None
        return answers is not None

    async def majority(self, question):
        """Return a majority's replies, this server's included, or None if that fails."""
        answers = [self.answer_to(question, self.id)]
        peers = () if isinstance(answers[0], Refused) else self.peers
        asked = [asyncio.ensure_future(self.call(peer, question, timeout=0.3)) for peer in peers]
        for answer in asyncio.as_completed(asked):
            try:
                answers.append(await answer)
            except TimeoutError:
                continue
            if 2 * len(answers) > len(self.peers) + 1 or isinstance(answers[-1], Refused):
                break
        if isinstance(answers[-1], Refused):
            self.promised = max(self.promised, answers[-1].n)
            self.disk["promised"] = self.promised
            return None
        return answers if 2 * len(answers) > len(self.peers) + 1 else None

    @on(Prepare, Accept)
    def answer_to(self, msg, sender):
        if msg.n < self.promised or (msg.n == self.promised and isinstance(msg, Prepare)):
            return Refused(self.promised)
        self.promised = msg.n
        self.disk["promised"] = msg.n
        if isinstance(msg, Prepare):
            return Promise(msg.n, list(self.accepted.values()))
        if msg.slot > self.forgotten:
            self.accepted[msg.slot] = msg
            self.disk["accepted"] = self.accepted
        return Accepted(msg.slot, msg.n)

    @on(Chosen)
    def learn(self, msg, sender):
        if msg.slot > self.forgotten:
            self.chosen[msg.slot] = msg.value

    @on(Forget)
    def forget(self, msg, sender):
        self.forgotten = msg.slot
        self.disk["forgotten"] = msg.slot
        self.accepted = {slot: vote for slot, vote in self.accepted.items() if slot > msg.slot}
        self.disk["accepted"] = self.accepted
        for table in (self.chosen, self._wishes, self._reported):
            for slot in [slot for slot in table if slot <= msg.slot]:
                del table[slot]
        return Forgotten(msg.slot)
