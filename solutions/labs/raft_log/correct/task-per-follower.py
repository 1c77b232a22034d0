# The leader runs one task per follower, with self.call and no pipelining. It appends no no-op when
# it is elected. It does so only if its log still ends in uncommitted entries of older terms 0.1 s
# later, because those could otherwise never be committed.
import asyncio


class Raft(Node):
    def start(self):
        self.term, self.choice = self.disk.get("ballot", (0, None))
        self.log = list(self.disk.get("log", []))
        self.role = "follower"
        self.leader = None
        self.commit_index = 0
        self.applied = []
        self._tasks = []
        self._wake = {}  # follower -> the event that tells its task about new entries
        self._votes = set()
        self._next = {}
        self._match = {}
        self._silent = {}  # follower -> how many messages in a row it has not answered
        self._timer = self.after(self.random.uniform(0.150, 0.300), self.campaign)

    def spawn(self, coroutine):
        task = asyncio.create_task(coroutine)
        self._tasks = [other for other in self._tasks if not other.done()]
        self._tasks.append(task)
        return task

    def reset_timer(self):
        self._timer.reset(self.random.uniform(0.150, 0.300))

    def persist(self, term, choice):
        self.disk["ballot"] = (term, choice)
        self.term = term
        self.choice = choice

    def set_log(self, log):
        self.disk["log"] = log
        self.log = log

    def observe(self, term):
        if term > self.term:
            self.persist(term, None)
            if self.role == "leader":
                self.reset_timer()
            self.role = "follower"
            self.leader = None

    def term_of(self, index):
        return self.log[index - 1].term if index > 0 else 0

    def is_majority(self, count):
        return count > (len(self.peers) + 1) // 2

    def leads(self, term):
        return self.role == "leader" and self.term == term

    def propose(self, command):
        if self.role != "leader":
            return None
        self.set_log([*self.log, Entry(term=self.term, command=command)])
        index = len(self.log)
        for event in self._wake.values():
            event.set()
        self.advance()
        return index

    def apply(self, index, command):
        self.applied.append((index, command))

    @on(Propose)
    def on_propose(self, msg, sender):
        return Proposed(index=self.propose(msg.command))

    def commit_up_to(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            command = self.log[self.commit_index - 1].command
            if command is not None:
                self.apply(self.commit_index, command)

    def campaign(self):
        self.persist(self.term + 1, self.id)
        self.role = "candidate"
        self.leader = None
        self._votes = {self.id}
        self.reset_timer()
        last = len(self.log)
        self.broadcast(
            RequestVote(
                term=self.term, candidate=self.id, last_index=last, last_term=self.term_of(last)
            )
        )
        self.maybe_lead()

    @on(RequestVote)
    def on_request_vote(self, msg, sender):
        self.observe(msg.term)
        behind = (msg.last_term, msg.last_index) < (self.term_of(len(self.log)), len(self.log))
        if msg.term < self.term or behind or self.choice not in (None, msg.candidate):
            return Vote(term=self.term, granted=False)
        self.persist(self.term, msg.candidate)
        self.reset_timer()
        return Vote(term=self.term, granted=True)

    @on(Vote)
    def on_vote(self, msg, sender):
        self.observe(msg.term)
        if msg.granted and msg.term == self.term and self.role == "candidate":
            self._votes.add(sender)
            self.maybe_lead()

    def maybe_lead(self):
        if self.is_majority(len(self._votes)):
            self.role = "leader"
            self.leader = self.id
            self._timer.cancel()
            for peer in self.peers:
                self._next[peer] = len(self.log) + 1
                self._match[peer] = 0
                self._silent[peer] = 0
                self._wake[peer] = asyncio.Event()
                self.spawn(self.feed(peer, self.term, self._wake[peer]))
            self.after(0.1, self.finish_tail, self.term)

    def finish_tail(self, term):
        if self.leads(term) and self.commit_index < len(self.log) and self.log[-1].term != term:
            Raft.propose(self, None)

    async def feed(self, peer, term, wake):
        """Keep sending to a follower: at once if it lacks entries, and otherwise every 50 ms."""
        while self.leads(term):
            began = self.now
            exchange = self.spawn(self.exchange(peer, term))
            await asyncio.wait([exchange], timeout=0.052)
            rest = began + 0.050 - self.now
            if self.leads(term) and rest > 0.0001 and self._next[peer] > len(self.log):
                wake.clear()
                alarm = self.after(rest, wake.set)
                await wake.wait()
                alarm.cancel()

    async def exchange(self, peer, term):
        if not self.leads(term):
            return
        previous = self._next[peer] - 1
        # A follower that has stopped answering gets only heartbeats.
        entries = self.log[previous : previous + 100] if self._silent[peer] < 3 else []
        self._silent[peer] += 1
        msg = AppendEntries(
            term=term,
            leader=self.id,
            previous_index=previous,
            previous_term=self.term_of(previous),
            entries=entries,
            commit_index=self.commit_index,
        )
        try:
            reply = await self.call(peer, msg, timeout=1.0)
        except TimeoutError:
            return
        self.observe(reply.term)
        if not self.leads(term):
            return
        self._silent[peer] = 0
        if reply.success:
            self._match[peer] = max(self._match[peer], previous + len(entries))
            self._next[peer] = self._match[peer] + 1
            self.advance()
        else:
            self._next[peer] = max(self._match[peer] + 1, min(self._next[peer], reply.index + 1))

    @on(Appended)
    def on_late_answer(self, msg, sender):
        self.observe(msg.term)

    def advance(self):
        for index in range(len(self.log), self.commit_index, -1):
            if self.term_of(index) != self.term:
                return
            if self.is_majority(1 + sum(match >= index for match in self._match.values())):
                return self.commit_up_to(index)

    @on(AppendEntries)
    def on_append_entries(self, msg, sender):
        self.observe(msg.term)
        if msg.term < self.term:
            return Appended(term=self.term, success=False, index=0)
        self.role = "follower"
        self.leader = msg.leader
        self.reset_timer()
        previous = msg.previous_index
        if previous > len(self.log):
            return Appended(term=self.term, success=False, index=len(self.log))
        own_term = self.term_of(previous)
        if own_term != msg.previous_term:
            before_term = [entry.term for entry in self.log].index(own_term)
            index = max(before_term, self.commit_index)
            return Appended(term=self.term, success=False, index=index)
        for offset, entry in enumerate(msg.entries):
            position = previous + offset
            if position == len(self.log) or self.log[position].term != entry.term:
                self.set_log([*self.log[:position], *msg.entries[offset:]])
                break
        matched = previous + len(msg.entries)
        self.commit_up_to(min(matched, msg.commit_index))
        return Appended(term=self.term, success=True, index=matched)
