class ViewService(Node):
    """Reconsiders the view after every ping."""

    def start(self):
        self.views = [View(number=0, primary=None, backup=None)]
        self.servers = {}  # id -> boot, and when it was last heard
        self.chosen = []  # primary and backup, each with its boot
        self.safe = True  # whether the primary has acknowledged the view
        self.every(0.05, self.think)

    @on(GetView)
    def get_view(self, msg, sender):
        return self.views[-1]

    @on(Ping)
    def ping(self, msg, sender):
        boot, _ = self.servers.get(sender, (0, 0))
        if msg.boot < boot:
            return None
        self.servers[sender] = (msg.boot, self.now)
        if sender == self.views[-1].primary and msg.view == self.views[-1].number:
            self.safe = True
        self.think()
        return self.views[-1]

    def think(self):
        living = [
            (id, boot)
            for id, (boot, heard) in sorted(self.servers.items())
            if self.now < heard + 0.3
        ]
        candidates = self.chosen if self.safe else self.chosen[:1]
        survivors = [server for server in candidates if server in living]
        awaits_first_acknowledgement = len(self.views) == 2 and not self.safe
        if self.chosen and (not survivors or awaits_first_acknowledgement):
            return

        if survivors:
            primary = survivors[0]
            others = [server for server in self.chosen + living if server in living]
            others = [server for server in others if server != primary]
            chosen = [primary, *others][:2]
        else:
            chosen = living[:1]
        if chosen != self.chosen:
            self.chosen = chosen
            self.safe = False
            ids = [id for id, _ in chosen] + [None]
            self.views.append(View(number=len(self.views), primary=ids[0], backup=ids[1]))


class Snapshot(Message):
    view: int
    version: int
    store: dict


class Saved(Message):
    version: int


class Server(Member):
    """The primary sends its whole store for every request, so reordering does no harm."""

    def start(self):
        super().start()
        self.store = None
        self.version = 0
        self.saved = -1

    async def begin(self):
        if self.role != "primary":
            self.store = None
        elif self.view == self.boot == 1:
            self.store = Store()
        self.version = 0
        self.saved = -1
        view = self.view
        if self.store is not None and await self.save(view, 0):
            self.acknowledged = max(view, self.acknowledged)

    async def save(self, view, version):
        while self.view == view and self.backup and self.saved < version:
            snapshot = Snapshot(view=view, version=self.version, store=vars(self.store))
            try:
                saved = await self.call(self.backup, snapshot, timeout=0.08)
            except TimeoutError:
                continue
            if self.view == view:
                self.saved = max(self.saved, saved.version)
        return self.view == view

    @on(Request)
    async def request(self, msg, sender):
        if self.role == "primary" and self.store is not None:
            reply = self.store.apply(msg)
            self.version += 1
            if await self.save(self.view, self.version):
                return reply

    @on(Snapshot)
    def store_snapshot(self, msg, sender):
        if self.role == "backup" and self.view == msg.view:
            if self.store is None:
                if self.disk.get("backup in", 0) >= msg.view:
                    return None  # it has restarted since, and this may be an old snapshot
                self.disk["backup in"] = msg.view
            if self.store is None or msg.version > self.version:
                self.store = Store()
                self.version = msg.version
                vars(self.store).update(msg.store)
            return Saved(version=self.version)


class Clerk(Client):
    """Asks who is the primary four times a second, whatever happens."""

    def start(self):
        super().start()
        self.view = View(number=0, primary="n1", backup=None)
        self.every(0.25, self.look)
        self.look()

    def look(self):
        self.send("views", GetView())

    def server(self):
        return self.view.primary

    @on(View)
    def heard_view(self, msg, sender):
        if msg.number > self.view.number:
            self.view = msg
