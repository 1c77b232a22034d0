"""Chandy and Lamport's snapshots, over channels that delay, reorder and duplicate messages."""

from __future__ import annotations

from labkit import Message, on
from labkit.authoring import (
    Activity,
    Adversary,
    Call,
    Delays,
    Duplicates,
    Exercise,
    Past,
    Pauses,
    Rule,
    Scenario,
    Step,
    SystemModel,
    Violation,
)
from labkit.protocols.chandy_lamport import Branch

# seconds of a stable period in which a snapshot ends: a delayed message, and three more
COMPLETE = 0.6
MODEL = SystemModel(
    clusters=(2, 3, 4), faults=(Delays(), Duplicates(), Pauses()), epoch=("recorded",)
)


class Audit(Message):
    name: str


class Audited(Branch):
    """A branch that begins a snapshot when a client asks."""

    PAUSE = (0.0, 0.1)

    @on(Audit)
    def audit(self, msg: Audit, sender: str) -> Audit:
        self.begin(msg.name)
        return msg


conservation = Rule("Conservation", "Every complete snapshot holds all the money of the bank.")
termination = Rule(
    "Termination", f"Once the network is stable, a snapshot ends within {COMPLETE:g} s.", "liveness"
)


@conservation.on_change("snapshots")
def _wrong_total(past: Past, step: Step) -> Violation | None:
    for name, reports in step.after["snapshots"].items():
        total = sum(
            report["money"] + sum(map(sum, report["channels"].values()))
            for report in reports.values()
        )
        if total != Branch.OPENING * len(past.nodes):
            return Violation(f"the snapshot {name} holds {total} coins", [step.node])
    return None


@termination.on_reply("Audit")
def _begun(past: Past, call: Call) -> None:
    name = f"{call.node} {call.request['name']}"
    unfinished = Violation(f"the snapshot {name} is not complete", [call.node])
    past.when_stable(
        COMPLETE, lambda: None if name in past.state[call.node]["snapshots"] else unfinished
    )


def adversary(s: Scenario) -> None:
    def auditor(name: str) -> Activity:
        for number in range(3):
            yield s.random.uniform(0, 0.3)
            yield s.invoke(
                name, s.random.choice(s.nodes()), "Audit", timeout=2.0, name=f"{name}.{number}"
            )

    auditors = s.spawn(auditor("c1"), auditor("c2"))
    s.attack(MODEL, 1.0)
    s.join(auditors, 2.0, may_time_out="the rules judge whether snapshots complete")
    s.wait(COMPLETE + 0.1)


exercise = Exercise(
    "Snapshots",
    ("Audited",),
    (Adversary(1, MODEL, adversary, (conservation, termination), runs=400),),
)
