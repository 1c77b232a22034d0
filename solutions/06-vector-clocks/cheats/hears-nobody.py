# loses.stamps = ["Delivery", "refused"]
# loses.causes = ["Delivery", "refused"]
# loses.once = ["Delivery", "refused"]
# loses.restart = ["Exact stamps", "after-restart"]


class Member(Chatter):
    """What others say is never shown."""

    def say(self, text):
        self.number = getattr(self, "number", 0) + 1
        message = Said(
            self.id, text, dict.fromkeys([self.id, *self.peers], 0) | {self.id: self.number}
        )
        self.broadcast(message)
        self.show(message)

    @on(Said)
    def said(self, msg, sender):
        pass
