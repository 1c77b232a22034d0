# loses.dead = ""
# loses.slow = ["Completeness", "unnoticed"]
# loses.few = ""
# loses.link = ["Mistake duration", "others-trust"]
# loses.back = ["Mistake duration", "others-trust"]


class Detector(Node):
    def start(self):
        self.suspects, self.heard = set(), dict.fromkeys(self.peers, self.now)
        self.every(0.5, self.look)

    def look(self):
        self.broadcast(Heartbeat())
        self.suspects = {peer for peer, time in self.heard.items() if time < self.now - 5.2}

    @on(Heartbeat)
    def heartbeat(self, msg, sender):
        self.heard[sender] = self.now
