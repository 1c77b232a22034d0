# loses.crash = "Progress"
# loses.output = "Progress"
class Coordinator(Node):
    """This survives the crashes of workers, but is too slow for the large job."""

    def start(self):
        self.counts = None
        self.job = None

    @on(Run)
    def run(self, msg, sender):
        if self.job is None:
            self.job = msg
            for worker in self.peers:
                self.after(0, self.keep_trying, worker)
        return None if self.counts is None else Result(self.counts)

    async def keep_trying(self, worker):
        while self.counts is None:
            try:
                await self.run_job(worker)
            except TimeoutError:
                continue

    async def run_job(self, worker):
        for task in self.job.maps:
            await self.call(worker, Map(task), timeout=3.5)
        sources = dict.fromkeys(self.job.maps, worker)
        counts = {}
        for task in self.job.reduces:
            reply = await self.call(worker, Reduce(task, sources), timeout=3.5)
            if isinstance(reply, Missing):
                return
            counts |= reply.counts
        self.counts = counts
