# Uses no coroutines, and aborts at the first no. A bank stores one record for each transfer, and
# computes its balances from those records.
class Coordinator(Node):
    def start(self):
        self.life = self.disk["life"] = self.disk.get("life", 0) + 1
        self.count = 0
        self.unfinished = {
            name: list(banks) for name, banks in self.disk.get("unfinished", {}).items()
        }
        self._polls = {}
        for name in self.unfinished:
            self.announce(name)

    @on(Transfer)
    def transfer(self, msg, client):
        self.count += 1
        name = f"t{self.life}-{self.count}"
        later = self.later()
        self._polls[name] = (msg.changes, list(msg.changes), later)
        self.poll(name, 7)
        return later

    def poll(self, name, tries):
        if name in self._polls:
            changes, missing, _ = self._polls[name]
            if not tries or not missing:
                return self.decide(name, not missing)
            for bank in missing:
                self.send(bank, Prepare(transaction=name, changes=changes))
            self.after(0.1, self.poll, name, tries - 1)

    @on(Vote)
    def vote(self, msg, bank):
        if msg.transaction in self._polls:
            missing = self._polls[msg.transaction][1]
            if msg.yes and bank in missing:
                missing.remove(bank)
            if not msg.yes or not missing:
                self.decide(msg.transaction, msg.yes)

    def decide(self, name, commit):
        changes, _, later = self._polls.pop(name)
        if commit:
            self.unfinished[name] = list(changes)
            self.disk["unfinished"] = {
                pending: list(banks) for pending, banks in self.unfinished.items()
            }
            self.announce(name)
        else:
            for bank in changes:
                self.send(bank, Decision(transaction=name, commit=False))
        self.answer(later, Outcome(committed=commit))

    def announce(self, name):
        if name in self.unfinished:
            for bank in self.unfinished[name]:
                self.send(bank, Decision(transaction=name, commit=True))
            self.after(0.5, self.announce, name)

    @on(Acknowledged)
    def acknowledged(self, msg, bank):
        remaining = [other for other in self.unfinished.pop(msg.transaction, []) if other != bank]
        if remaining:
            self.unfinished[msg.transaction] = remaining

    @on(DecisionRequest)
    def asked(self, msg, bank):
        if msg.transaction not in self._polls:
            return Decision(transaction=msg.transaction, commit=msg.transaction in self.unfinished)


class Participant(Node):
    def start(self):
        self.accounts = dict(OPENING)
        self.in_doubt = []
        self._ended = {}
        self._changes = {}
        self._refused = set()
        for name in list(self.disk):
            state, changes = self.disk[name]
            if state == "yes":
                self.doubt(name, changes)
            else:
                self._ended[name] = state == "committed"
                if self._ended[name]:
                    self.apply_changes(changes)

    def apply_changes(self, changes):
        self.accounts = self.accounts | {
            account: self.accounts[account] + amount for account, amount in changes[self.id].items()
        }

    def doubt(self, name, changes):
        self.in_doubt.append(name)
        self._changes[name] = changes
        self.after(0.2, self.inquire, name)

    def inquire(self, name):
        if name in self.in_doubt:
            for other in ["coordinator", *self._changes[name]]:
                if other != self.id:
                    self.send(other, DecisionRequest(transaction=name))
            self.after(0.15, self.inquire, name)

    @on(Prepare)
    def prepare(self, msg, sender):
        name = msg.transaction
        own_changes = msg.changes[self.id]
        if name in self._ended or name in self.in_doubt:
            return Vote(transaction=name, yes=self._ended.get(name, True))
        locked = any(
            account in changes[self.id]
            for changes in self._changes.values()
            for account in own_changes
        )
        overdrawn = any(
            self.accounts[account] + amount < 0 for account, amount in own_changes.items()
        )
        if name in self._refused or locked or overdrawn:
            self._refused.add(name)
            return Vote(transaction=name, yes=False)
        self.disk[name] = ("yes", msg.changes)
        self.doubt(name, msg.changes)
        return Vote(transaction=name, yes=True)

    @on(Decision)
    def decision(self, msg, sender):
        name = msg.transaction
        if name in self.in_doubt:
            if msg.commit:
                self.disk[name] = ("committed", self._changes[name])
                self.apply_changes(self._changes[name])
            self.in_doubt.remove(name)
            del self._changes[name]
            self._ended[name] = msg.commit
        if msg.commit:
            self.send("coordinator", Acknowledged(transaction=name))

    @on(DecisionRequest)
    def asked(self, msg, sender):
        name = msg.transaction
        if name not in self.in_doubt:
            if name not in self._ended:
                self.disk[name] = ("never", {})
                self._ended[name] = False
            return Decision(transaction=name, commit=self._ended[name])
