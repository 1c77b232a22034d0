class Bank(Branch):
    """One loop, no handlers: a snapshot is a pair of what is recorded and who is awaited."""

    async def start(self):
        super().start()
        self._parts = {}
        self._done = {}
        inbox = {}
        handled = dict.fromkeys(self.peers, 0)
        while True:
            msg, sender = await self.receive()
            inbox[sender, msg.number] = msg
            while (sender, handled[sender] + 1) in inbox:
                handled[sender] += 1
                self._handle(inbox.pop((sender, handled[sender])), sender)

    def begin(self, snapshot):
        self._parts[snapshot] = (
            self.record(snapshot),
            {p: [] for p in self.peers},
            list(self.peers),
        )
        for peer in self.peers:
            self.send(peer, Marker(snapshot=snapshot, number=self.number(peer)))

    def _handle(self, msg, sender):
        match msg:
            case Transfer(amount=amount):
                for _, channels, awaited in self._parts.values():
                    if sender in awaited:
                        channels[sender] += [amount]
                self.take(msg, sender)
            case Report(snapshot=name):
                self._told(name, sender, msg)
            case Marker(snapshot=name):
                if name not in self._parts:
                    self.begin(name)
                money, channels, awaited = self._parts[name]
                awaited.remove(sender)
                if not awaited:
                    boss, _, _ = name.partition("/")
                    if boss == self.id:
                        self._told(name, self.id, Report(0, name, money, channels))
                    else:
                        self.send(boss, Report(self.number(boss), name, money, channels))

    def _told(self, name, who, report):
        done = self._done[name] = self._done.get(name, {}) | {who: report}
        if len(done) == 1 + len(self.peers):
            self.snapshots = self.snapshots | {name: done}
