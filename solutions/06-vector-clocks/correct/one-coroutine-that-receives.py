class Member(Chatter):
    """One loop, no handlers; the clock is read off the screen, and what waits is all on disk."""

    async def start(self):
        super().start()
        while True:
            self.show_all()
            msg, _ = await self.receive()
            self.disk["inbox"] = self.disk.get("inbox", []) + [msg]

    def clock(self):
        everybody = sorted([self.id, *self.peers])
        return {p: sum(m.origin == p for m in self.shown) for p in everybody}

    def say(self, text):
        vt = self.clock()
        vt[self.id] += 1
        self.show(Said(self.id, text, vt))
        self.broadcast(self.shown[-1])

    def show_all(self):
        again = True
        while again:
            again = False
            for msg in self.disk.get("inbox", []):
                clock = self.clock()
                number = clock.pop(msg.origin) + 1
                if number == msg.vt[msg.origin] and all(clock[p] >= msg.vt[p] for p in clock):
                    self.show(msg)
                    again = True
        clock = self.clock()
        self.disk["inbox"] = [
            m for m in self.disk.get("inbox", []) if m.vt[m.origin] > clock[m.origin]
        ]

    def compare(self, one, other):
        if one == other:
            return "equal"
        if all(one[p] <= other[p] for p in one):
            return "before"
        if all(one[p] >= other[p] for p in one):
            return "after"
        return "concurrent"
