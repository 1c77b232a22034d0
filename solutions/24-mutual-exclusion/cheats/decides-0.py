# loses = ["consensus"]


class TwoAgree(Consensus):
    proposed = Array(Register())

    async def propose(self, value):
        await self.proposed[self.me].write(value)
        return 0
