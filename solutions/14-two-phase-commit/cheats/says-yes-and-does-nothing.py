# loses = ["quiet", "silent", "lost", "banks", "coordinator", "alone", "cost"]


class Coordinator(Node):
    @on(Transfer)
    def transfer(self, msg, customer):
        return Outcome(committed=True)


class Participant(Node):
    def start(self):
        self.accounts, self.in_doubt = self.disk.get("accounts", dict(OPENING)), []
