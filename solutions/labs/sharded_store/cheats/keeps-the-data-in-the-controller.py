# loses.one = "Read-only configuration"
# loses.moves = "Read-only configuration"
# loses.together = "Read-only configuration"
# loses.everything = "Read-only configuration"
# loses.once = "Read-only configuration"
# loses.owners = "Read-only configuration"
# loses.returns = "Read-only configuration"
# loses.spread = "Read-only configuration"
# loses.aborts = "Read-only configuration"
# loses.locks = "Read-only configuration"


class Server(Node):
    """The controller keeps the store, as the name of the owner of shard 9."""

    @on(Transact)
    async def transact(self, msg, sender):
        while True:
            try:
                stored = (await self.call("controller", GetConfig(), timeout=0.1)).owners[9] or ""
                data = json.decode(stored) if stored.startswith("{") else {}
                answers = [execute(data, command) for command in msg.commands]
                if None in answers:
                    return Outcome(committed=False, answers=[])
                await self.call(
                    "controller", Move(shard=9, to=json.encode(data).decode()), timeout=0.1
                )
                return Outcome(committed=True, answers=answers)
            except TimeoutError:
                pass
