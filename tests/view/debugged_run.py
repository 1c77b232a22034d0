"""A short failing run with a handwritten "debugger", for the tests of the replay's debugger."""

from typing import Any

from labkit import Cluster, Message, Node, on

MARKUP = '<img src="x" onerror="document.title = \'attacked\'">'

SOURCE = f"""\
class Voter(Node):
    def start(self):
        self.voted_for = None

    @on(Ask)
    def ask(
        self, msg, sender
    ):
        if self.voted_for is None:
            self.voted_for = sender
# {MARKUP}
        else:
            print({MARKUP!r})

    def unused(self):
        pass"""


class Ask(Message):
    pass


class Voter(Node):
    def start(self):
        self.voted_for = None

    @on(Ask)
    def ask(self, msg, sender):
        if self.voted_for is None:
            self.voted_for = sender


class Asker(Node):
    def start(self):
        self.send("n1", Ask())
        self.after(1.0, self.again)

    def again(self):
        self.send("n1", Ask())


def debugged_run() -> dict[str, Any]:
    """Return a document in which n2 asks n1 twice. n1 votes in step 3, and refuses in step 5."""
    cluster = Cluster(nodes={"n1": Voter, "n2": Asker}, seed=1)
    cluster.run(2.0)
    document = cluster.trace.document()
    events = document["events"]
    triggers = ("start", "deliver", "timer")
    starts = [seq for seq, kind in enumerate(events["kind"]) if kind in triggers]
    counts = [*starts[1:], len(events["kind"])]

    vote = {"name": "self.voted_for", "attribute": "voted_for"}
    ask = {"text": "Ask()", "receiver": "n1"}
    arrival = {"kind": "message", "node": "n1", "text": "receives Ask() from n2"}
    boot = {"kind": "boot", "text": "starts"}
    steps: list[dict[str, Any]] = [
        boot | {"node": "n1", "lines": [[0, 3]], "changes": [vote | {"after": "None"}]},
        boot | {"node": "n2", "sent": [ask | {"received": 3}]},
        arrival | {"cause": 2, "lines": [[0, 9], [0, 10]], "needs": [2, 1]},
        {"kind": "timer", "node": "n2", "text": "runs again", "sent": [ask | {"received": 5}]},
        arrival | {"cause": 4, "lines": [[0, 9], [0, 13]], "needs": [4, 3], "printed": MARKUP},
    ]
    steps[2]["changes"] = [vote | {"before": "None", "after": "'n2'", "previous": 1}]
    steps[4]["reads"] = [{"name": "self.voted_for", "value": "'n2'", "writer": 3}]
    for number, (step, count) in enumerate(zip(steps, counts, strict=True), start=1):
        step |= {"number": number, "count": count, "time": events["time"][count - 1]}
        step["is_traced"] = True

    fact = {"text": "n1 has voted", "step": 5, "node": "n1", "attribute": "voted_for"}
    mark = {"seq": counts[-1] - 1, "time": steps[-1]["time"], "kind": "violation"}
    document["marks"] = [mark | {"label": "n1 refuses for good"}]
    document["debugger"] = {
        "sources": [{"label": "In [3]", "lines": SOURCE.splitlines()}],
        "steps": steps,
        "total": len(steps),
        "diagram": {
            "steps": [listed(steps[2], "context"), listed(steps[4], "violation")],
            "opening": 5,
        },
        "evidence": [fact],
        "notices": [f"Some output is missing. {MARKUP}"],
    }
    return document


def listed(step: dict[str, Any], role: str) -> dict[str, Any]:
    fields = {name: step[name] for name in ("number", "time", "node", "text")}
    return fields | {"captions": [MARKUP], "role": role}
