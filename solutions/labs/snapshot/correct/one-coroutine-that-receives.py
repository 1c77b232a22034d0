class Bank(Branch):
    """Receives all messages in one loop, instead of in handlers."""

    async def start(self):
        super().start()
        self._parts = {}  # snapshot -> (money, channels, the peers whose marker is awaited)
        self._reports = {}  # snapshot -> branch -> Report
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
            {peer: [] for peer in self.peers},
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
                self._collect(name, sender, msg)
            case Marker(snapshot=name):
                if name not in self._parts:
                    self.begin(name)
                money, channels, awaited = self._parts[name]
                awaited.remove(sender)
                if not awaited:
                    initiator, _, _ = name.partition("/")
                    if initiator == self.id:
                        self._collect(name, self.id, Report(0, name, money, channels))
                    else:
                        self.send(initiator, Report(self.number(initiator), name, money, channels))

    def _collect(self, name, branch, report):
        reports = self._reports[name] = self._reports.get(name, {}) | {branch: report}
        if len(reports) == 1 + len(self.peers):
            self.snapshots = self.snapshots | {name: reports}
