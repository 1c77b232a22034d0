ASKS = """
bob asks gamma, alpha.
CHO asks beta, gamma   # who has promised Bob, but less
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
    """A coroutine for each client.

    It asks for promises only if somebody else may have asked since the last time.
    """

    def start(self):
        self.promised, self.accepted = self.disk.get("promised", 0), self.disk.get("accepted", {})
        self.forgotten = self.disk.get("forgotten", 0)
        self.chosen = {}
        self.n = None
        self._told = {}
        self._wishes = {}
        self._asking = None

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
            if self._asking is None:
                self._asking = asyncio.ensure_future(self.ask())
            if not await self._asking:
                return False
        n = self.n
        told = self._told.get(slot)
        value = told.value if told else self._wishes[slot]
        if n != self.promised or await self.majority(Accept(slot, n, value)) is None:
            return False
        self.chosen[slot] = value
        self.broadcast(Chosen(slot, value))
        return True

    async def ask(self):
        n = self.promised // 100 * 100 + 100 + int(self.id[1:])
        answers = await self.majority(Prepare(n))
        if answers is not None:
            everything = [one for answer in answers for one in answer.accepted]
            self._told = {one.slot: one for one in sorted(everything, key=lambda one: one.n)}
            self.n = n
        self._asking = None
        return answers is not None

    async def majority(self, question):
        """What the first three say, this server among them; None if somebody refuses, or too few
        answer.
        """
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
            self.promised = self.disk["promised"] = max(self.promised, answers[-1].n)
            return None
        return answers if 2 * len(answers) > len(self.peers) + 1 else None

    @on(Prepare, Accept)
    def answer_to(self, msg, sender):
        if msg.n < self.promised or (msg.n == self.promised and isinstance(msg, Prepare)):
            return Refused(self.promised)
        self.promised = self.disk["promised"] = msg.n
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
        self.forgotten = self.disk["forgotten"] = msg.slot
        self.accepted = self.disk["accepted"] = {
            k: v for k, v in self.accepted.items() if k > msg.slot
        }
        for known in (self.chosen, self._wishes, self._told):
            for slot in [slot for slot in known if slot <= msg.slot]:
                del known[slot]
        return Forgotten(msg.slot)
