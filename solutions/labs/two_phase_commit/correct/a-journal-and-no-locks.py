class Coordinator(Node):
    """Uses plain handlers instead of coroutines, and one disk key for each commit."""

    RETRY_INTERVAL = 0.2
    VOTE_TIMEOUT = 0.7

    def start(self):
        # Each boot takes a new range of numbers, so that no name is used twice.
        self.first = self.disk["first"] = self.disk.get("first", 0) + 100_000
        self.next = self.first
        self.open = {}  # undecided transaction -> the state of its vote
        self._answers = {}
        # committed transaction -> the banks that have not acknowledged it
        self.to_do = {key: self.disk[key] for key in self.disk if key != "first"}
        self.every(self.RETRY_INTERVAL, self.tick)

    @on(Transfer)
    def transfer(self, msg, client):
        self.next += 1
        name = f"t{self.next}"
        answer = self.later()
        self.open[name] = {"changes": msg.changes, "yes": [], "began": self.now}
        self._answers[name] = answer
        for bank in msg.changes:
            self.send(bank, Prepare(transaction=name, changes=msg.changes))
        return answer

    @on(Vote)
    def vote(self, msg, bank):
        state = self.open.get(msg.transaction)
        if state is None:
            return
        if not msg.yes:
            return self.finish(msg.transaction, False)
        if bank not in state["yes"]:
            state["yes"].append(bank)
        if len(state["yes"]) == len(state["changes"]):
            self.finish(msg.transaction, True)

    def finish(self, name, commit):
        banks = list(self.open.pop(name)["changes"])
        if commit:
            self.disk[name] = banks
            self.to_do[name] = banks
        for bank in banks:
            self.send(bank, Decision(transaction=name, commit=commit))
        self.answer(self._answers.pop(name), Outcome(committed=commit))

    def tick(self):
        for name, state in list(self.open.items()):
            if self.now > state["began"] + self.VOTE_TIMEOUT:
                self.finish(name, False)
            elif self.now > state["began"] + self.RETRY_INTERVAL:
                for bank in state["changes"]:
                    if bank not in state["yes"]:
                        self.send(bank, Prepare(transaction=name, changes=state["changes"]))
        if self.now % 1 < self.RETRY_INTERVAL:  # once a second
            for name, banks in self.to_do.items():
                for bank in banks:
                    self.send(bank, Decision(transaction=name, commit=True))

    @on(Acknowledged)
    def acknowledged(self, msg, bank):
        remaining = [other for other in self.to_do.get(msg.transaction, []) if other != bank]
        if remaining:
            self.to_do[msg.transaction] = remaining
        elif self.to_do.pop(msg.transaction, None):
            del self.disk[msg.transaction]

    @on(DecisionRequest)
    def question(self, msg, bank):
        if msg.transaction not in self.open:
            self.send(
                bank, Decision(transaction=msg.transaction, commit=msg.transaction in self.to_do)
            )


class Participant(Node):
    """Reserves money instead of locking accounts, and rebuilds its state from a journal."""

    def start(self):
        self.accounts = dict(OPENING)
        self.in_doubt = []
        self.known = {}
        self.promised = {}
        self._previously_in_doubt = []
        for number in range(len(self.disk)):
            self.replay(*self.disk[number])
        self.every(0.15, self.ask)

    def write(self, *record):
        self.disk[len(self.disk)] = record
        self.replay(*record)

    def replay(self, name, action, changes=None):
        """Apply one record of the journal."""
        if action == "yes":
            self.promised[name] = changes
            self.in_doubt = [*self.in_doubt, name]
            return
        self.known[name] = action == "commit"
        if name in self.in_doubt:
            self.in_doubt = [other for other in self.in_doubt if other != name]
            changes = self.promised.pop(name)[self.id]
            if action == "commit":
                self.accounts = {
                    account: balance + changes.get(account, 0)
                    for account, balance in self.accounts.items()
                }

    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.transaction not in self.in_doubt and msg.transaction not in self.known:
            free = dict(self.accounts)
            for changes in [*self.promised.values(), msg.changes]:
                for account, amount in changes[self.id].items():
                    free[account] += min(0, amount)
            if min(free.values()) >= 0:
                self.write(msg.transaction, "yes", msg.changes)
            else:
                self.write(msg.transaction, "abort")
        self.send(
            sender, Vote(transaction=msg.transaction, yes=self.known.get(msg.transaction, True))
        )

    @on(Decision)
    def decided(self, msg, sender):
        if msg.transaction in self.in_doubt:
            self.write(msg.transaction, "commit" if msg.commit else "abort")
        if msg.commit and self.known.get(msg.transaction):
            self.send("coordinator", Acknowledged(transaction=msg.transaction))

    def ask(self):
        """Ask about each transaction that was already in doubt at the previous call."""
        old = [name for name in self.in_doubt if name in self._previously_in_doubt]
        self._previously_in_doubt = list(self.in_doubt)
        for name in old:
            for other in ["coordinator", *self.promised[name]]:
                if other != self.id:
                    self.send(other, DecisionRequest(transaction=name))

    @on(DecisionRequest)
    def question(self, msg, sender):
        if msg.transaction in self.in_doubt:
            return
        if msg.transaction not in self.known:
            self.write(msg.transaction, "abort")
        self.send(sender, Decision(transaction=msg.transaction, commit=self.known[msg.transaction]))
