import asyncio


class Raft(Node):
    """One loop that receives, and no handlers.

    A follower's next index moves on only when it has confirmed.
    """

    async def start(self):
        self.role, self.term, self.leader = "follower", self.disk.get("term", 0), None
        self.log = self.disk.get("log", [])
        self.commit_index = 0
        self.applied = []
        self._vote = self.disk.get("vote")
        self._yes = set()
        self._done = 0
        self._wait()
        while True:
            try:
                async with asyncio.timeout(max(0.0, self._deadline - self.now)):
                    msg, sender = await self.receive()
            except TimeoutError:
                self._beat() if self.role == "leader" else self._stand()
                continue
            if isinstance(msg, Propose):
                self.send(sender, Proposed(index=self.propose(msg.command)))
                continue
            if msg.term > self.term:
                self._enter(msg.term, None)
                if self.role == "leader":
                    self._wait()
                self.role = "follower"
                self.leader = None
            answer = {
                RequestVote: self._asked,
                Vote: self._voted,
                AppendEntries: self._told,
                Appended: self._heard,
            }
            reply = answer[type(msg)](msg, sender)
            if reply is not None:
                self.send(sender, reply)

    def propose(self, command):
        if self.role != "leader":
            return None
        self._write(self.log + [Entry(self.term, command)])
        for peer in self.peers:
            if self._sent[peer] < len(self.log) - 1 and self._sent[peer] > self._has[peer]:
                continue  # more is on its way: it will go on when that has been confirmed
            self._feed(peer)
        self._count()
        return len(self.log)

    def apply(self, index, command):
        self.applied = self.applied + [(index, command)]

    def _wait(self):
        self._deadline = self.now + self.random.uniform(0.150, 0.300)

    def _enter(self, term, vote):
        self.disk.update(term=term, vote=vote)
        self.term = term
        self._vote = vote

    def _write(self, log):
        self.log = self.disk["log"] = log

    def _at(self, index):
        return self.log[index - 1].term if index > 0 else 0

    def _stand(self):
        self._enter(self.term + 1, self.id)
        self.role, self.leader, self._yes = "candidate", None, {self.id}
        self._wait()
        end = len(self.log)
        self.broadcast(RequestVote(self.term, self.id, end, self._at(end)))

    def _asked(self, msg, sender):
        good = (msg.last_term, msg.last_index) >= (self._at(len(self.log)), len(self.log))
        yes = good and msg.term == self.term and self._vote in (None, msg.candidate)
        if yes:
            self._enter(self.term, msg.candidate)
            self._wait()
        return Vote(self.term, yes)

    def _voted(self, msg, sender):
        if msg.granted and msg.term == self.term and self.role == "candidate":
            self._yes.add(sender)
            if len(self._yes) > (len(self.peers) + 1) // 2:
                self.role, self.leader = "leader", self.id
                self._has = dict.fromkeys(self.peers, 0)
                self._sent = dict.fromkeys(self.peers, len(self.log))
                self._write(self.log + [Entry(self.term)])
                self._beat()

    def _beat(self):
        self._deadline = self.now + 0.050
        for peer in self.peers:
            self._feed(peer)

    def _feed(self, peer):
        before = self._sent[peer]
        new = self.log[before : before + 40]
        self._sent[peer] = before + len(new)
        self.send(
            peer,
            AppendEntries(self.term, self.id, before, self._at(before), new, self.commit_index),
        )

    def _heard(self, msg, sender):
        if self.role != "leader" or msg.term != self.term:
            return
        if msg.success:
            self._has[sender] = max(self._has[sender], msg.index)
            self._count()
            if self._has[sender] == self._sent[sender] < len(self.log):
                self._feed(sender)
        elif msg.index < self._sent[sender]:
            self._sent[sender] = max(msg.index, self._has[sender])
            self._feed(sender)

    def _count(self):
        for index in range(len(self.log), self.commit_index, -1):
            if self._at(index) != self.term:
                break
            if 2 * (1 + sum(has >= index for has in self._has.values())) > len(self.peers) + 1:
                self._final(index)
                break

    def _told(self, msg, sender):
        if msg.term < self.term:
            return Appended(self.term, False, 0)
        self.role = "follower"
        self.leader = msg.leader
        self._wait()
        before = msg.previous_index
        if before > len(self.log):
            return Appended(self.term, False, len(self.log))
        if self._at(before) != msg.previous_term:
            while before > 1 and self._at(before - 1) == self._at(msg.previous_index):
                before -= 1
            return Appended(self.term, False, before - 1)
        end = before + len(msg.entries)
        same = [one.term for one in self.log[before:end]] == [one.term for one in msg.entries]
        if not same:
            agree = before
            while (
                agree < min(end, len(self.log))
                and self.log[agree].term == msg.entries[agree - before].term
            ):
                agree += 1
            self._write(self.log[:agree] + msg.entries[agree - before :])
        self._final(min(msg.commit_index, end))
        return Appended(self.term, True, end)

    def _final(self, index):
        self.commit_index = max(self.commit_index, index)
        while self._done < self.commit_index:
            self._done += 1
            if self.log[self._done - 1].command is not None:
                self.apply(self._done, self.log[self._done - 1].command)
