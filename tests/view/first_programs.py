"""Programs as a beginner writes them, without a narrator and without `drawn`."""

from labkit import Cluster, Message, Node, on

SERVICES = ["inventory", "payment"]


class Order(Message):
    order: str
    amount: int


class Do(Order):
    pass


class Undo(Message):
    order: str


class Result(Message):
    ok: bool


class Service(Node):
    def start(self):
        self.orders = {}

    @on(Do)
    def do(self, msg, sender):
        is_accepted = self.id != "payment" or msg.amount <= 100
        self.orders[msg.order] = "done" if is_accepted else "refused"
        return Result(is_accepted)

    @on(Undo)
    def undo(self, msg, sender):
        self.orders[msg.order] = "undone"
        return Result(True)


class Orchestrator(Node):
    def start(self):
        self.sagas = {}

    @on(Order)
    async def order(self, msg, sender):
        self.sagas[msg.order] = "running"
        for index, service in enumerate(SERVICES):
            result = await self.call(service, Do(msg.order, msg.amount), timeout=1)
            if not result.ok:
                for earlier_service in SERVICES[:index]:
                    await self.call(earlier_service, Undo(msg.order), timeout=1)
                return Result(False)
        return Result(True)


def saga() -> Cluster:
    return Cluster(nodes={"orchestrator": Orchestrator} | dict.fromkeys(SERVICES, Service), seed=1)


class Beat(Message):
    sender: str
    items: list[int]


class Alarm(Message):
    pass


class Beating(Node):
    """Broadcasts a heartbeat ten times a second."""

    def start(self):
        self.items = []
        self.every(0.1, lambda: self.broadcast(Beat(self.id, self.items)))

    @on(Beat)
    def hear(self, msg, sender):
        pass

    @on(Alarm)
    def alarm(self, msg, sender):
        self.items = list(range(20))
