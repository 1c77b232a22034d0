import asyncio


class LockServer(Node):
    """Runs one loop without timers, and remembers the time at which the lock is free again."""

    async def start(self):
        longest = LEASE * (1 + DRIFT) / (1 - DRIFT)
        token = self.disk.get("token", 0)
        holder = None
        free_at = self.now + longest if token else self.now
        while True:
            msg, sender = await self.receive()
            if isinstance(msg, Release):
                if msg.token == token:
                    free_at = self.now
            elif self.now >= free_at or holder == sender:
                token = token + 1
                holder = sender
                free_at = self.now + longest
                self.disk["token"] = token
                self.send(sender, Granted(request=msg.request, token=token))


class Storage(Node):
    """Stores the highest token separately from the lines."""

    def start(self):
        self.lines, self.seen = self.disk.get("ledger", ([], 0))

    @on(Write)
    def write(self, msg, sender):
        if msg.token >= self.seen:
            line = (msg.token, msg.text)
            self.seen = msg.token
            self.lines = self.lines if line in self.lines else self.lines + [line]
            self.disk["ledger"] = (self.lines, self.seen)
            self.send(sender, Written(token=msg.token, text=msg.text))


class Worker(Node):
    """Runs each job as a coroutine, with the lease as its time limit."""

    def start(self):
        self.holding = False
        self._inbox = {}  # message class -> the future that waits for it
        self._request = self.random.getrandbits(40)

    @on(Granted, Written)
    def answered(self, msg, sender):
        waiting = self._inbox.get(type(msg))
        if waiting is not None and not waiting.done():
            waiting.set_result(msg)

    async def _ask(self, to, msg, kind, fits):
        """Resend a message until a reply of the class `kind` fits, but give up on a late grant."""
        while True:
            self.send(to, msg)
            self._inbox[kind] = asyncio.get_running_loop().create_future()
            try:
                async with asyncio.timeout(0.12):
                    answer = await self._inbox[kind]
            except TimeoutError:
                if kind is Granted:
                    return None
            else:
                if fits(answer):
                    return answer

    @on(Job)
    async def job(self, msg, sender):
        while True:
            self._request += 1
            request = self._request
            deadline = asyncio.get_running_loop().time() + LEASE
            granted = await self._ask(
                SERVER, Acquire(request), Granted, lambda reply: reply.request == request
            )
            if granted is None:
                continue
            token = granted.token
            self.holding = True
            try:
                async with asyncio.timeout(max(0, deadline - asyncio.get_running_loop().time())):
                    await self.sleep(msg.seconds)
                    await self._ask(
                        STORAGE, Write(token, msg.text), Written, lambda reply: reply.token == token
                    )
            except TimeoutError:
                continue
            finally:
                self.holding = False
            self.send(SERVER, Release(token))
            return Done(token)
