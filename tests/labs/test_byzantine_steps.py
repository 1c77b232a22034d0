"""The tasks of the unit on Byzantine faults reject plausible mistakes for the true reason, and
accept other code.
"""

import nbformat
import pytest

from labkit.course.steps import check_step, find_step
from tests.notebooks.executor import SOLUTIONS

TRAITOR = """
class Traitor(Node):
    def start(self):
        {}

    @on(Order)
    def ignore(self, msg, sender):
        pass
"""
CAREFUL = """
class Careful(Collector):
    def consider(self, msg):
        if {}:
            self.orders.append(msg.value)
            {}
"""
NEW = "msg.value not in self.orders"
VALID = "self.verify(msg)"
HIS = "msg.signer == 'general'"
ALL = f"{NEW} and {VALID} and {HIS}"
FORWARD = "self.send(self.other, msg)"
RESIGN = "self.send(self.other, self.sign(msg))"


@pytest.mark.parametrize(
    ("step", "code", "said"),
    [
        (
            "be the traitor",
            TRAITOR.format("self.broadcast(Order('retreat'))"),
            "Ann and Bob both retreat",
        ),
        (
            "be the traitor",
            TRAITOR.format("self.send('ann', Order('attack'))"),
            "Ann obeys the loyal general",
        ),
        (
            "check the signature",
            CAREFUL.format(f"{NEW} and {VALID}", FORWARD),
            "he has signed himself",
        ),
        (
            "check the signature",
            CAREFUL.format(f"{NEW} and {HIS}", FORWARD),
            "has a false signature",
        ),
        ("check the signature", CAREFUL.format(f"{VALID} and {HIS}", FORWARD), "and only once?"),
        ("check the signature", CAREFUL.format(ALL, ""), "Ann attacks and Bob retreats"),
        ("check the signature", CAREFUL.format(ALL, RESIGN), "signature still on it"),
        ("check the signature", CAREFUL.format(ALL, "self.broadcast(msg)"), "can no longer"),
        ("size a quorum", "def quorum(n, f): return n // 2 + 1", "need not share a correct node"),
        ("size a quorum", "def quorum(n, f): return (n + f) // 2 + 1", "only 2 can vote"),
        (
            "size a quorum",
            "def quorum(n, f): return n - f if n > 3 * f else None",
            "a smaller quorum does too",
        ),
        (
            "size a quorum",
            "def quorum(n, f): return (n + f) // 2 + 1 if n > 3 * f else None",
            "are right",
        ),
    ],
)
def test_a_task_says_what_happened(step, code, said):
    names = {"__name__": "__main__", "_ih": [code]}
    for cell in nbformat.read(SOLUTIONS / "27-byzantine-faults.ipynb", as_version=4).cells:
        if cell.id in ("liar", "generals", "signed"):
            exec(cell.source, names)
    exec(code, names)
    assert said in check_step(find_step(step), names).text
