# loses.quiet = ["Non-triviality", "no-veto"]
# loses.accounts = ["Non-triviality", "no-veto"]
# loses.down = ["Non-triviality", "no-veto"]
# loses.silent = ["Non-triviality", "no-veto"]
# loses.lost = ["Non-triviality", "no-veto"]
# loses.banks = ["Non-triviality", "no-veto"]
# loses.coordinator = ["Non-triviality", "no-veto"]
# loses.alone = ["Non-triviality", "no-veto"]
# loses.cost = ["Non-triviality", "no-veto"]


class Coordinator(Node):
    @on(Transfer)
    def transfer(self, msg, client):
        return Outcome(committed=False)


class Participant(Node):
    def start(self):
        self.accounts = self.disk.get("accounts", dict(OPENING))
        self.in_doubt = []
