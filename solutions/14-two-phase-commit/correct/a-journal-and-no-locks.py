class Coordinator(Node):
    """Plain handlers, and a state for each transaction.

    What is written is a journal, one record at a time.
    """

    RETRY = 0.2
    PATIENCE = 0.7

    def start(self):
        # no name is used twice
        self.first = self.disk["first"] = self.disk.get("first", 0) + 100_000
        self.next = self.first
        # of transactions that are being voted on
        self.open = {}
        self._answers = {}
        # committed -> who must hear of it
        self.to_do = {key: self.disk[key] for key in self.disk if key != "first"}
        self.every(self.RETRY, self.tick)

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
            if self.now > state["began"] + self.PATIENCE:
                self.finish(name, False)
            elif self.now > state["began"] + self.RETRY:
                for bank in state["changes"]:
                    if bank not in state["yes"]:
                        self.send(bank, Prepare(transaction=name, changes=state["changes"]))
        for name, banks in self.to_do.items():
            for bank in banks if self.now % 1 < self.RETRY else ():
                self.send(bank, Decision(transaction=name, commit=True))

    @on(Acknowledged)
    def acknowledged(self, msg, bank):
        left = [one for one in self.to_do.get(msg.transaction, []) if one != bank]
        if left:
            self.to_do[msg.transaction] = left
        elif self.to_do.pop(msg.transaction, None):
            del self.disk[msg.transaction]

    @on(DecisionRequest)
    def question(self, msg, bank):
        if msg.transaction not in self.open:
            self.send(
                bank, Decision(transaction=msg.transaction, commit=msg.transaction in self.to_do)
            )


class Participant(Node):
    """No locks: it sets money aside. All it knows follows from its journal."""

    def start(self):
        self.accounts = dict(OPENING)
        self.in_doubt = []
        self.known = {}
        self.promised = {}
        self._before = []
        for number in range(len(self.disk)):
            self.read(*self.disk[number])
        self.every(0.15, self.ask)

    def write(self, *record):
        self.disk[len(self.disk)] = record
        self.read(*record)

    def read(self, name, what, changes=None):
        """One record of the journal."""
        if what == "yes":
            self.promised[name] = changes
            self.in_doubt = [*self.in_doubt, name]
            return
        self.known[name] = what == "commit"
        if name in self.in_doubt:
            self.in_doubt = [one for one in self.in_doubt if one != name]
            changes = self.promised.pop(name)[self.id]
            if what == "commit":
                self.accounts = {
                    one: amount + changes.get(one, 0) for one, amount in self.accounts.items()
                }

    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.transaction not in self.in_doubt and msg.transaction not in self.known:
            free = dict(self.accounts)
            for changes in [*self.promised.values(), msg.changes]:
                for account, amount in changes[self.id].items():
                    free[account] += min(0, amount)
            self.write(
                msg.transaction, *(("yes", msg.changes) if min(free.values()) >= 0 else ("abort",))
            )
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
        """Ask about whatever was in doubt the last time already."""
        old = [name for name in self.in_doubt if name in self._before]
        self._before = list(self.in_doubt)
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
