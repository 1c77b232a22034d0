# loses.quiet = ["Progress", "no-reply"]
# loses.silent = ["Progress", "no-reply"]
# loses.lost = ["Progress", "no-reply"]
# loses.banks = ["Progress", "no-reply"]
# loses.coordinator = ["Progress", "no-reply"]
# loses.alone = ["Progress", "no-reply"]
# loses.cost = ["Progress", "no-reply"]


class Coordinator(Node):
    pass


class Participant(Node):
    def start(self):
        self.accounts = self.disk.get("accounts", dict(OPENING))
        self.in_doubt = []
