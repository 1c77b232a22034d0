# loses.stamps = "Local delivery"
# loses.causes = "Local delivery"
# loses.once = "Local delivery"
# loses.restart = "Local delivery"


class Member(Chatter):
    """n1 says everything, one after the other: nothing is ever concurrent."""

    def say(self, text):
        self.send("n1", Said(self.id, text, {})) if self.id != "n1" else self.said(
            Said(self.id, text, {}), self.id
        )

    @on(Said)
    def said(self, msg, sender):
        if self.id == "n1":
            self.broadcast(msg)
        self.show(msg)
