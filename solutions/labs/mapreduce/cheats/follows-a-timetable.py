# loses.parallel = ["Parallel work", "idle-workers"]
class Coordinator(Node):
    """Allows each map task the longest time that it can take, instead of awaiting its reply."""

    def start(self):
        self.has_begun = False
        self._reply = None

    @on(Run)
    def run(self, msg, sender):
        if not self.has_begun:
            self.has_begun = True
            self.after(0, self.follow_timetable, msg)
        self._reply = self.later()
        return self._reply

    @on(Mapped)
    def mapped(self, msg, sender):
        pass

    async def follow_timetable(self, job):
        sources = {}
        for first in range(0, len(job.maps), len(self.peers)):
            for worker, task in zip(self.peers, job.maps[first:], strict=False):
                self.send(worker, Map(task))
                sources[task] = worker
            await self.sleep(1.02)
        calls = [
            self.call(worker, Reduce(task, sources), timeout=None)
            for worker, task in zip(self.peers, job.reduces, strict=False)
        ]
        counts = {}
        for reply in await asyncio.gather(*calls):
            counts |= reply.counts
        self.answer(self._reply, Result(counts))
