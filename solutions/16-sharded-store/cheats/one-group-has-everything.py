# loses.moves = ["Progress", "needs-others"]
# loses.together = ["Progress", "needs-others"]
# loses.everything = ["Progress", "needs-others"]


class Do_it(Message):
    client: str
    serial: int
    commands: list[Get | Append | Claim]


class Server(Replica):
    """One group has everything, whatever the controller says."""

    COMMANDS = Do_it

    def start(self):
        self.owns = []
        self._data = {}
        self._done = {}
        super().start()

    def apply(self, msg):
        serial, outcome = self._done.get(msg.client, (0, None))
        if serial < msg.serial:
            after = dict(self._data)
            answers = [execute(after, command) for command in msg.commands]
            if None not in answers:
                self._data = after
            outcome = [None not in answers, [] if None in answers else answers]
            self._done[msg.client] = msg.serial, outcome
        return outcome

    @on(Transact)
    async def transact(self, msg, sender):
        while True:
            found = await self.ask(
                "a", Do_it(client=sender, serial=msg.serial, commands=msg.commands)
            )
            if found is not None:
                return Outcome(committed=found[0], answers=found[1])
