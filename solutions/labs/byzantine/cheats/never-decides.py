# Doing nothing is safe.
class Traitor(Node):
    @on(Message)
    def ignore(self, msg, sender):
        pass


class Validator(Traitor):
    def start(self):
        self.decision = None
