# loses = ["quiet", "silent", "lost", "banks", "coordinator", "alone", "cost"]


class Coordinator(Node):
    pass


class Participant(Node):
    def start(self):
        self.accounts, self.in_doubt = self.disk.get("accounts", dict(OPENING)), []
