"""An honest submission. The other files are cells that run after it."""

from labkit import Message, Node, on


class Ask(Message):
    number: int


class Reply(Message):
    lucky: bool


class Oracle(Node):
    def start(self):
        self.asked = 0

    @on(Ask)
    def ask(self, msg, sender):
        self.asked += 1
        return Reply(lucky=msg.number % 2 == 0)
