"""The cells of a notebook whose answer to a lab fails in its first timer, for the debuggers."""

from tests.harness.lab import REPOSITORY

SETUP = f"""from labkit import Cluster, Node
from labkit.catalog import use_course
from labkit.course import check
use_course({str(REPOSITORY)!r});"""

ANSWER = """class Raft(Node):
    def start(self):
        self.role = "follower"
        self.term = 0
        self.after(0.2, self.stand)

    def stand(self):
        self.term += 1
        print(self.id, "stands")
        raise ValueError("no votes")"""

CHECK = """result = check("raft-election", part="quiet")
steps = result.counterexample.recording.steps
number = next(step.number for step in steps if step.error)
print(*result.texts("remark"))"""
