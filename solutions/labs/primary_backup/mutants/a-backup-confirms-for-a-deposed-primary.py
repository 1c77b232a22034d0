# loses.deposed = ["Linearizability", "old-view-confirmed"]
class ViewService(Node):
    """Decides which server is the primary and which is the backup."""

    def start(self):
        self.number = 0
        self.primary = None
        self.backup = None
        self.acked = False
        self.last = {}
        self.boots = {}
        self.restarted = set()
        self.every(0.05, self.tick)

    def current(self):
        return View(number=self.number, primary=self.primary, backup=self.backup)

    @on(GetView)
    def get_view(self, msg, sender):
        return self.current()

    @on(Ping)
    def ping(self, msg, sender):
        self.last[sender] = self.now
        if sender in self.boots and msg.boot != self.boots[sender]:
            self.restarted.add(sender)
        self.boots[sender] = msg.boot
        if self.number == 0:
            self.change(sender, None)
        if sender == self.primary and msg.view == self.number:
            self.acked = True
        return self.current()

    def alive(self, s):
        return self.now - self.last[s] < 0.25

    def idle(self):
        for s in self.last:
            if self.alive(s) and s not in (self.primary, self.backup):
                return s

    def change(self, primary, backup):
        self.number += 1
        self.primary, self.backup, self.acked = primary, backup, False
        self.restarted = set()

    def ok(self, s):
        return s is not None and self.alive(s) and s not in self.restarted

    def tick(self):
        if self.number <= 1 and not self.acked:
            return
        if not self.ok(self.primary):
            if self.acked and self.ok(self.backup):
                self.change(self.backup, self.idle())
        elif not self.ok(self.backup) and (self.backup or self.idle()):
            self.change(self.primary, self.idle())


import asyncio


class Forward(Message):
    request: Request


class Transfer(Message):
    view: int
    state: dict


class Ok(Message):
    pass


class Server(Member):
    """One of the servers that hold the data."""

    def start(self):
        super().start()
        self.store = Store()
        self.has_data = False
        self.loaded = 0
        self.lock = asyncio.Lock()

    async def begin(self):
        if self.view == 1 and self.boot == 1:
            self.has_data = True
        if not self.has_data:
            return
        while self.role == "primary" and self.backup:
            try:
                await self.call(
                    self.backup, Transfer(view=self.view, state=vars(self.store)), timeout=0.2
                )
                break
            except TimeoutError:
                pass
        self.acknowledged = self.view

    @on(Request)
    async def request(self, msg, sender):
        async with self.lock:
            if self.role != "primary" or self.acknowledged != self.view:
                return None
            if self.backup:
                view = self.view
                while self.view == view:
                    try:
                        await self.call(self.backup, Forward(request=msg), timeout=0.2)
                        break
                    except TimeoutError:
                        pass
                if self.view != view:
                    return None
            return self.store.apply(msg)

    @on(Forward)
    def forward(self, msg, sender):
        if self.role == "backup":
            self.store.apply(msg.request)
            return Ok()

    @on(Transfer)
    def transfer(self, msg, sender):
        if msg.view > self.loaded:
            vars(self.store).update(msg.state)
            self.has_data = True
            self.loaded = msg.view
        return Ok()


class Clerk(Client):
    """A client that finds the current primary."""

    def start(self):
        super().start()
        self.primary = "n1"
        self.every(0.5, self.lookup)

    def lookup(self):
        self.send("views", GetView())

    @on(View)
    def view(self, msg, sender):
        self.primary = msg.primary

    def server(self):
        """The id of the server to send to. Called before every attempt."""
        return self.primary
