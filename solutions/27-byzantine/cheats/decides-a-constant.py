# Twins cannot equivocate if nobody says anything. The traitor just claims a decision of its own.
class Traitor(Node):
    def start(self):
        self.decision = "B0"

    @on(Message)
    def ignore(self, msg, sender):
        pass


class Validator(Traitor):
    pass
