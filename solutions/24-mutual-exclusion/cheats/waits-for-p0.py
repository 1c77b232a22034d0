# loses = ["consensus"]


class TwoAgree(Consensus):
    proposed = Array(Register())

    async def propose(self, value):
        await self.proposed[self.me].write(value)
        while (first := await self.proposed[0].read()) is None:
            pass
        return first
