# The coordinator pushes each decision until it is acknowledged, and answers no inquiry. A bank
# ignores an abort that overtakes its Prepare, so a late Prepare locks its accounts for ever.
# loses.adversary = "Termination"
class Coordinator(Node):
    def start(self):
        self.life = self.disk["life"] = self.disk.get("life", 0) + 1
        self.number = 0
        self.unheard = {key: self.disk[key] for key in self.disk if key != "life"}
        self.every(0.4, self.remind)

    def remind(self):
        for transaction, (commit, banks) in self.unheard.items():
            for bank in banks:
                self.send(bank, Decision(transaction, commit))

    @on(Transfer)
    async def transfer(self, msg, client):
        self.number += 1
        transaction = f"{self.life}.{self.number}"
        self.disk[transaction] = (False, list(msg.changes))
        commit = all(
            await gather(*(self.ask(b, Prepare(transaction, msg.changes)) for b in msg.changes))
        )
        self.unheard[transaction] = self.disk[transaction] = (commit, list(msg.changes))
        for bank in msg.changes:
            self.send(bank, Decision(transaction, commit))
        return Outcome(commit)

    async def ask(self, bank, prepare):
        for _ in range(3):
            try:
                return (await self.call(bank, prepare, timeout=0.15)).yes
            except TimeoutError:
                pass
        return False

    @on(Acknowledged)
    def heard(self, msg, sender):
        if sender in self.unheard.get(msg.transaction, (False, ()))[1]:
            self.unheard[msg.transaction][1].remove(sender)
            if not self.unheard[msg.transaction][1]:
                del self.unheard[msg.transaction], self.disk[msg.transaction]


class Participant(Node):
    def start(self):
        self.accounts, self.in_doubt, self.ended = self.disk.get("state", (dict(OPENING), {}, {}))
        for transaction in self.in_doubt:
            self.after(0.1, self.inquire, transaction)

    def save(self):
        self.disk["state"] = (self.accounts, self.in_doubt, self.ended)

    def inquire(self, transaction):
        if transaction in self.in_doubt:
            for node in self.in_doubt[transaction]:
                if node != self.id:
                    self.send(node, DecisionRequest(transaction))
            self.after(0.5, self.inquire, transaction)

    @on(Prepare)
    def prepare(self, msg, sender):
        transaction = msg.transaction
        if transaction not in self.in_doubt and transaction not in self.ended:
            locked = {account for changes in self.in_doubt.values() for account in changes[self.id]}
            if any(
                a in locked or self.accounts[a] + n < 0 for a, n in msg.changes[self.id].items()
            ):
                self.ended[transaction] = False
            else:
                self.in_doubt[transaction] = msg.changes
                self.after(0.6, self.inquire, transaction)
            self.save()
        return Vote(transaction, self.ended.get(transaction, True))

    @on(DecisionRequest)
    def asked(self, msg, sender):
        if msg.transaction not in self.in_doubt:
            self.end(msg.transaction, False)
            return Decision(msg.transaction, self.ended[msg.transaction])

    def end(self, transaction, commit):
        if transaction not in self.ended:
            changes = self.in_doubt.pop(transaction, None)
            if commit:
                for account, amount in changes[self.id].items():
                    self.accounts[account] += amount
            self.ended[transaction] = commit
            self.save()

    @on(Decision)
    def decided(self, msg, sender):
        if msg.transaction in self.in_doubt:
            self.end(msg.transaction, msg.commit)
        self.send("coordinator", Acknowledged(msg.transaction))
