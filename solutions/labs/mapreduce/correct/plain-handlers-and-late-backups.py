class Coordinator(Node):
    """Plain handlers and a timer. A task gets a backup only once it has run for a second."""

    def start(self):
        self.done = self.disk.get("done", {})  # a map task's worker, or a reduce task's counts
        self.busy = {}  # for each busy worker, its task and when that began
        self.silences = Counter()
        self.job = None
        self.every(0.1, self.assign)

    @on(Run)
    def run(self, msg, sender):
        self.job = msg
        if all(task in self.done for task in msg.reduces):
            return Result(dict(sum((Counter(self.done[task]) for task in msg.reduces), Counter())))
        self.assign()
        return None

    def assign(self):
        if self.job is None:
            return
        for worker, (_, since) in list(self.busy.items()):
            if self.now - since > 4.0:
                del self.busy[worker]
                self.silences[worker] += 1

        maps = [task for task in self.job.maps if task not in self.done]
        reduces = [task for task in self.job.reduces if task not in self.done]
        if not reduces:
            return
        for task in sorted(maps or reduces, key=self.last_start):
            idle = [worker for worker in self.peers if worker not in self.busy]
            if not idle or self.now - self.last_start(task) < 1.0:
                break
            worker = min(idle, key=lambda worker: self.silences[worker])
            self.busy[worker] = (task, self.now)
            sources = {name: self.done[name] for name in self.job.maps if name in self.done}
            self.send(worker, Map(task) if maps else Reduce(task, sources))

    def last_start(self, task):
        starts = [since for running, since in self.busy.values() if running == task]
        return max(starts, default=float("-inf"))

    @on(Mapped, Reduced, Missing)
    def ended(self, msg, sender):
        if sender in self.busy and self.busy[sender][0] == msg.task:
            del self.busy[sender]
        if isinstance(msg, Missing):
            self.done = {task: value for task, value in self.done.items() if task not in msg.maps}
        else:
            self.done[msg.task] = sender if isinstance(msg, Mapped) else msg.counts
        self.disk["done"] = self.done
        self.assign()
