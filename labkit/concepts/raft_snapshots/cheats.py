"""Cheats for the exercise raft-snapshots: the cheapest programs that might pass a part without solving it."""

from labkit.course.mistakes import Mistake

ALL = dict.fromkeys(("small", "restarts", "behind", "rough", "churn"), "")
SOME = dict.fromkeys(("small", "churn"), "")  # the same rules see through it everywhere

ONE_SERVER = """
class Raft(Node):
    \"\"\"n1 decides, and sends everybody the last ten messages. No log, no votes.\"\"\"

    def start(self):
        self.role, self.leader = "leader" if self.id == "n1" else "follower", "n1"
        self.term, self.log = 1, []
        self.show(self.disk.get("chat", [0, []]))
        self.every(0.05, self.tell)

    def show(self, chat):
        self.disk["chat"] = chat
        self.count, self.applied = chat
        self.discarded = self.commit_index = self.count

    def tell(self):
        if self.id == "n1":
            self.broadcast(InstallSnapshot(1, "n1", self.count, 1, [self.count, self.applied]))

    @on(InstallSnapshot)
    def told(self, msg, sender):
        if msg.last_index > self.count:
            self.show(msg.state)

    @on(Propose)
    def proposed(self, msg, sender):
        if self.id == "n1":
            self.show([self.count + 1, [*self.applied, [self.count + 1, msg.command]][-10:]])
        return Proposed(index=self.count if self.id == "n1" else None)
"""

CHEATS = (
    Mistake("n1 decides alone", ONE_SERVER, SOME),
    Mistake("hands in the last lab", [("if len(self.log) >= 20:", "if False:")], ALL),
    Mistake(
        "keeps the old commands elsewhere on its disk",
        [("def save(self, log):\n",
          'def save(self, log):\n        self.disk["old"] = self.disk.get("old", []) + log[-1:]\n')],
        dict.fromkeys(("small", "restarts", "rough"), ""),  # in the others, too few commands may pile up
    ),
    Mistake(
        "takes no commands",
        [('        if self.role != "leader":\n            return None\n', "        return None\n")],
        SOME,
    ),
    Mistake(
        "takes commands, and never calls them final",
        [("            self.commit_index = index\n            self.apply_committed()\n", "            pass\n")],
        SOME,
    ),
)  # fmt: skip
