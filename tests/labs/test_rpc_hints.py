"""The hints of the lab rpc blame the class that has the slip, or say nothing."""

import pytest

from tests.harness.suites import lab_suite

pytestmark = pytest.mark.usefixtures("slow")

RPC = lab_suite("rpc")
# A beginner's program. It is correct, except that it never discards a reply.
PROGRAM = """
class Store:
    def __init__(self):
        self.data = {}
        self.replies = {}

    def apply(self, request):
        name = (request.client, request.number)
        if name in self.replies:
            return self.replies[name]
        c = request.command
        if isinstance(c, Put):
            self.data[c.key] = c.value
        if isinstance(c, Append):
            self.data[c.key] = self.data.get(c.key, "") + c.value
        self.replies[name] = Reply(number=request.number, answer=self.data.get(c.key, ""))
        return self.replies[name]


class StoreNode(Node):
    def start(self):
        self.store = Store()

    @on(Request)
    def request(self, msg, sender):
        return self.store.apply(msg)


class Server(Node):
    def start(self):
        self.store = Store()
        vars(self.store).update(self.disk.get("store", {}))

    @on(Request)
    def request(self, msg, sender):
        reply = self.store.apply(msg)
        self.disk["store"] = vars(self.store)
        return reply


class Client(Node):
    def start(self):
        self.number = self.disk.get("number", 0)

    def server(self):
        return "server"

    @on(Get, Put, Append)
    async def ask(self, msg, user):
        self.number += 1
        self.disk["number"] = self.number
        number = self.number
        while True:
            try:
                request = Request(client=self.id, number=number, command=msg)
                return await self.call(self.server(), request, timeout=0.1)
            except TimeoutError:
                pass
"""


def violations(old, new, part):
    """Return the violations in the first runs of a part, after an edit of the program."""
    assert PROGRAM.count(old) == 1
    program = PROGRAM.replace(old, new)
    runs = [RPC.run(program, part, seed) for seed in range(3)]
    return [run.violation for run in runs if run.violation]


@pytest.mark.parametrize(
    ("old", "new", "part", "words"),
    [
        ("number=number", "number=self.number", "order", "A retry must keep the same number"),
        ("number=number", "number=1", "once", "for an earlier request"),
        ("client=self.id", "client='me'", "once", "both sent a Request"),
        ("client, request.number", "client, repr(request.command)", "once", "a Reply numbered"),
        (
            'self.disk["store"] = vars(self.store)',
            'saved = self.disk.get("store", {}); saved["data"] = self.store.data',
            "server",
            "wrote nothing to its disk",
        ),
        ('self.disk.get("store", {})', "{}", "server", "loaded in `start`"),
    ],
)
def test_a_hint_points_at_the_slip(old, new, part, words):
    hints = [violation.hint for violation in violations(old, new, part)]
    assert hints
    assert all(words in hint for hint in hints), hints


@pytest.mark.parametrize(
    ("old", "new", "part"),
    [
        ('self.data.get(c.key, "") + c.value', "c.value", "server"),
        ("+ c.value", "+ 2 * c.value", "server"),
        ('answer=self.data.get(c.key, "")', "answer='ok'", "once"),
    ],
)
def test_a_wrong_command_is_not_blamed_on_a_crash_a_retry_or_another_client(old, new, part):
    assert {violation.hint for violation in violations(old, new, part)} == {""}


def test_a_discarded_reply_is_not_blamed_on_a_restart_that_has_lost_nothing():
    old = "        if name in self.replies:\n"
    hints = [
        found.hint for found in violations(old, f"        self.replies = {{}}\n{old}", "crash")
    ]
    assert hints
    assert all("still have the saved reply" in hint for hint in hints), hints


def test_a_direct_change_to_the_disk_is_reported_at_its_line():
    line = 'self.disk.get("store", {})["data"] = self.store.data'
    found = violations('self.disk["store"] = vars(self.store)', line, "server")
    assert found
    for violation in found:
        assert "changes only the default for self.disk['store']" in str(violation)
        assert line in str(violation)
