class Member(Chatter):
    """Receives in a loop. The clock is computed from the screen, and the inbox is on the disk."""

    async def start(self):
        super().start()
        while True:
            self.show_all()
            msg, _ = await self.receive()
            self.disk["inbox"] = self.disk.get("inbox", []) + [msg]

    def clock(self):
        everybody = sorted([self.id, *self.peers])
        return {p: sum(msg.origin == p for msg in self.shown) for p in everybody}

    def say(self, text):
        vt = self.clock()
        vt[self.id] += 1
        self.show(Said(self.id, text, vt))
        self.broadcast(self.shown[-1])

    def show_all(self):
        progressed = True
        while progressed:
            progressed = False
            for msg in self.disk.get("inbox", []):
                clock = self.clock()
                number = clock.pop(msg.origin) + 1
                if number == msg.vt[msg.origin] and all(clock[p] >= msg.vt[p] for p in clock):
                    self.show(msg)
                    progressed = True
        clock = self.clock()
        self.disk["inbox"] = [
            msg for msg in self.disk.get("inbox", []) if msg.vt[msg.origin] > clock[msg.origin]
        ]

    def compare(self, one, other):
        if one == other:
            return "equal"
        if all(one[p] <= other[p] for p in one):
            return "before"
        if all(one[p] >= other[p] for p in one):
            return "after"
        return "concurrent"
