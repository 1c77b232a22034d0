# loses.quiet = ["Atomicity", "commits-alone"]
# loses.silent = ["Atomicity", "commits-alone"]
# loses.lost = ["Atomicity", "commits-alone"]
# loses.banks = ["Atomicity", "missing-vote"]
# loses.coordinator = ["Atomicity", "commits-alone"]
# loses.alone = ["Atomicity", "commits-alone"]
# loses.cost = ["Atomicity", "commits-alone"]


class Coordinator(Node):
    """Keeps all accounts itself, and only tells the banks."""

    def start(self):
        self.all, self.number = self.disk.get("all", [{}, 0])

    @on(Transfer)
    def transfer(self, msg, client):
        new = {bank: dict(self.all.get(bank, OPENING)) for bank in msg.changes}
        for bank, changes in msg.changes.items():
            for account, amount in changes.items():
                new[bank][account] += amount
        if any(amount < 0 for accounts in new.values() for amount in accounts.values()):
            return Outcome(committed=False)
        self.number += 1
        self.all = self.all | new
        self.disk["all"] = [self.all, self.number]
        for bank in msg.changes:
            self.send(bank, Prepare(transaction=f"{self.number}", changes=msg.changes))
        return Outcome(committed=True)


class Participant(Node):
    def start(self):
        self.accounts = self.disk.get("accounts", dict(OPENING))
        self.in_doubt = []

    @on(Prepare)
    def prepare(self, msg, sender):
        for account, amount in msg.changes[self.id].items():
            self.accounts[account] += amount
        self.disk["accounts"] = self.accounts
