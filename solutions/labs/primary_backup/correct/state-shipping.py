# The primary ships its whole numbered state, not requests, and holds replies until the backup has a
# state that new. No coroutines. View 1 never has a backup, so that its primary can always
# acknowledge it.
from copy import deepcopy


class ViewService(Node):
    def start(self):
        self.current = View(number=0, primary=None, backup=None)
        self.seats = []  # (server, boot), the primary first
        self.confirmed = False
        self.last = {}  # server -> (boot, when)
        self.every(0.025, self.review)

    @on(GetView)
    def get_view(self, msg, sender):
        return self.current

    @on(Ping)
    def ping(self, msg, sender):
        if sender not in self.last or msg.boot >= self.last[sender][0]:
            self.last[sender] = (msg.boot, self.now)
            if self.seats[:1] == [(sender, msg.boot)] and msg.view == self.current.number:
                self.confirmed = True
            self.review()
        return self.current

    def review(self):
        up = [
            (server, boot)
            for server, (boot, when) in sorted(self.last.items())
            if self.now - when < 0.25
        ]
        if not self.seats:
            seats = up[:1]
        else:
            seats = [seat for seat in self.seats if seat in up]
            if not seats:
                return
            primary_changes = seats[0] != self.seats[0]
            if not self.confirmed and (primary_changes or self.current.number == 1):
                return
            spares = [seat for seat in up if seat not in seats]
            seats = (seats + spares)[:2]
        if seats != self.seats:
            self.seats = seats
            self.confirmed = False
            backup = seats[1][0] if len(seats) > 1 else None
            self.current = View(number=self.current.number + 1, primary=seats[0][0], backup=backup)


class State(Message):
    view: int
    version: int
    content: dict


class HasState(Message):
    view: int
    version: int


class Server(Member):
    def start(self):
        super().start()
        self.store = None
        self.version = 0  # of the store, counted from the start of the view
        self.safe = 0  # the highest version that the backup has
        self._held = []  # (version, deferred answer, reply) for each reply that awaits the backup
        self.every(0.05, self.ship)

    def begin(self):
        self._held = []
        self.version = 0
        self.safe = 0
        if self.role != "primary":
            self.store = None
            return
        if self.view == 1 and not self.disk.get("began"):
            self.disk["began"] = True
            self.store = Store()
        if self.store is not None:
            self.version = 1
            self.ship()

    def ship(self):
        if self.role == "primary" and self.store is not None and self.safe < self.version:
            if self.backup is None:
                self.release(self.version)
            else:
                content = deepcopy(vars(self.store))
                self.send(self.backup, State(view=self.view, version=self.version, content=content))

    def release(self, version):
        self.safe = max(self.safe, version)
        self.acknowledged = self.view
        while self._held and self._held[0][0] <= self.safe:
            _, later, reply = self._held.pop(0)
            self.answer(later, reply)

    @on(Request)
    def request(self, msg, sender):
        if self.role != "primary" or self.store is None:
            return None
        reply = self.store.apply(msg)
        if reply is None:
            return None
        self.version += 1
        later = self.later()
        self._held.append((self.version, later, reply))
        self.ship()
        return later

    @on(State)
    def state(self, msg, sender):
        if self.role == "backup" and msg.view == self.view:
            if self.store is None:
                if self.disk.get("backup in", 0) >= msg.view:
                    return None  # it has restarted since, and this may be an old state
                self.disk["backup in"] = msg.view
            if msg.version > self.version:
                self.store = Store()
                self.version = msg.version
                vars(self.store).update(deepcopy(msg.content))
            return HasState(view=self.view, version=self.version)

    @on(HasState)
    def has_state(self, msg, sender):
        if self.role == "primary" and msg.view == self.view and self.store is not None:
            self.release(msg.version)


class Clerk(Client):
    def start(self):
        super().start()
        self._view = View(number=0, primary="n1", backup=None)
        self._fresh_until = None

    def server(self):
        if self._fresh_until is None or self.now >= self._fresh_until:
            self._fresh_until = self.now + 0.19
            self.send("views", GetView())
        return self._view.primary

    @on(View)
    def heard_view(self, msg, sender):
        if msg.number > self._view.number:
            self._view = msg
