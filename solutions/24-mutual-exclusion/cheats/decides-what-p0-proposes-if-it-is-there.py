# loses = ["consensus"]


class TwoAgree(Consensus):
    proposed = Array(Register())

    async def propose(self, value):
        await self.proposed[self.me].write(value)
        return (await self.proposed[0].read()) or 0
