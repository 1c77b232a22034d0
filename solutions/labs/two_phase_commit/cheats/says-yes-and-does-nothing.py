# loses.quiet = ["Atomicity", "no-prepare"]
# loses.accounts = ["Atomicity", "no-prepare"]
# loses.down = ["Atomicity", "no-prepare"]
# loses.silent = ["Atomicity", "no-prepare"]
# loses.lost = ["Atomicity", "no-prepare"]
# loses.banks = ["Atomicity", "no-prepare"]
# loses.coordinator = ["Atomicity", "no-prepare"]
# loses.alone = ["Atomicity", "no-prepare"]
# loses.cost = ["Atomicity", "no-prepare"]


class Coordinator(Node):
    @on(Transfer)
    def transfer(self, msg, client):
        return Outcome(committed=True)


class Participant(Node):
    def start(self):
        self.accounts = self.disk.get("accounts", dict(OPENING))
        self.in_doubt = []
