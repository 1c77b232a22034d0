# loses = ["dead", "slow", "few", "link", "back"]


class Detector(Node):
    def start(self):
        self.suspects = set()
        self.after(8.0, self.guess)

    def guess(self):
        self.suspects = set(self.peers)
