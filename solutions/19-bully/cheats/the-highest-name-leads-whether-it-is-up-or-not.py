# loses = ["highest", "crash", "during", "return", "messages"]


class Bully(Elector):
    def start(self):
        self.take(max(self.id, *self.peers))
