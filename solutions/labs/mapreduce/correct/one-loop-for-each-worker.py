class Coordinator(Node):
    """One loop for each worker takes the unfinished task that has been tried least often."""

    def start(self):
        self.sources = self.disk.get("sources", {})
        self.results = self.disk.get("results", {})
        self.tries = Counter()
        self.job = None
        self._finished = asyncio.Event()

    @on(Run)
    async def run(self, msg, sender):
        if self.job is None:
            self.job = msg
            for worker in self.peers:
                self.after(0, self.keep_busy, worker)
        await self._finished.wait()
        return Result({word: n for counts in self.results.values() for word, n in counts.items()})

    async def keep_busy(self, worker):
        while reduces := [task for task in self.job.reduces if task not in self.results]:
            maps = [task for task in self.job.maps if task not in self.sources]
            task = min(maps or reduces, key=lambda task: self.tries[task])
            self.tries[task] += 1
            request = Map(task) if maps else Reduce(task, self.sources)
            try:
                reply = await self.call(worker, request, timeout=5.0)
            except TimeoutError:
                continue
            if isinstance(reply, Mapped):
                self.sources[task] = worker
            elif isinstance(reply, Reduced):
                self.results[task] = reply.counts
            else:
                for lost_task in reply.maps:
                    self.sources.pop(lost_task, None)
            self.disk["sources"] = self.sources
            self.disk["results"] = self.results
        self._finished.set()
