"""What learners write in the unit "Ask a majority"."""

from __future__ import annotations

from labkit import Cluster, Event, Trace
from labkit.authoring import Part, StepCheck, id_list, request
from labkit.check import Violation, events

SERVERS = ("n1", "n2", "n3", "n4", "n5")
PHONES = {"Dora": "phone1", "Ann": "phone2", "Bob": "phone3"}
CHANGES = 20  # of the gate, in an evening
PATIENCE = 10.0  # seconds that somebody looks at a phone that says nothing
SLOW = 1.0  # seconds that a message of Ann's phone takes


def ask(cluster: Cluster, who: str, name: str, to: str | None = None, **fields: int) -> None:
    """Somebody asks their phone, and waits for what it says."""
    asked = cluster.client(who).invoke(to or PHONES[who], request(cluster, name, **fields), timeout=PATIENCE)
    cluster.advance(cluster.now + PATIENCE, lambda: asked.outcome != "pending")


def _gate(version: int) -> int:
    return 10 + 30 * version % 47


def announced(cluster: Cluster) -> None:
    """The gate changes again and again. Dora's phone tells the servers, and then Bob looks at his."""
    cluster.start()
    for version in range(2, CHANGES + 2):
        ask(cluster, "Dora", "Gate", version=version, number=_gate(version))
        ask(cluster, "Bob", "Read")


def half_told(cluster: Cluster) -> None:
    """One server alone hears of each change. Ann looks at her phone, which is slow, and then Bob looks at his."""
    cluster.start()
    for server in SERVERS:
        cluster.link(PHONES["Ann"], server, latency=SLOW)
    for version in range(2, CHANGES + 2):
        ask(cluster, "Dora", "Gate", to=SERVERS[version % 5], version=version, number=_gate(version))
        ask(cluster, "Ann", "Read")
        ask(cluster, "Bob", "Read")


def says_a_gate(trace: Trace) -> Violation | None:
    """Progress: every phone says something, and it is a gate."""
    for asked, told in _looks(trace):
        whose = f"{asked.node}'s phone"
        if told is None and trace.now > asked.time + PATIENCE / 2:
            hint = "`newest` has to return a Gate. Does it, or does it wait for something that never comes?"
            return Violation.at_end(trace, "A phone says a gate", f"{whose} says nothing", str(asked.node), hint=hint)
        if told is not None and told.data.get("$") != "Gate":
            what = f"{whose} says {told.data}, and that is no Gate"
            hint = "`ask` returns a list of Gates. Return one of them"
            return Violation.at(told, "A phone says a gate", what, str(asked.node), hint=hint)
    return None


def never_goes_back(trace: Trace) -> Violation | None:
    """What somebody knows, nobody finds undone who looks after that."""
    known: dict[str, int] = {}  # from whom: the version
    gates = {1: 12}
    for asked, told in _looks(trace):
        if told is None or told.data.get("$") != "Gate" or asked.peer in SERVERS:
            continue
        version, gate = told.data["version"], told.data["number"]
        who = max(known, key=lambda one: known[one], default=None)
        if who is not None and version < known[who]:
            news = f"Dora has announced gate {gates[known[who]]}"
            if who != "Dora":
                news = f"{who}'s phone has said gate {gates[known[who]]}"
            what = f"{news}, and then {asked.node}'s phone says gate {gate}"
            hint = _why(trace, asked, told, known[who])
            return Violation.at(told, "Nobody sees an older gate", what, str(asked.node), who, hint=hint)
        gates[version] = gate
        known[str(asked.node)] = version
    return None


def _why(trace: Trace, asked: Event, told: Event, newest: int) -> str:
    heard = {
        str(event.peer): event.data.get("version") for event in events(trace, "deliver")
        if asked.seq < event.seq < told.seq and event.node == asked.peer and event.peer in SERVERS
    }  # fmt: skip
    if newest in heard.values():
        return "Your phone had heard of the newer gate, too. Every `Gate` has a `version`: which of them is the newest?"
    if len(heard) < 3:
        return (
            f"Three servers had the newer gate, and your phone asked {id_list(sorted(heard))}. How many must it ask, "
            "to be sure that one of those three is among them?"
        )
    return (
        "When Ann's phone told her, only one server knew. Any three servers may leave that one out. So what must be "
        "true before Ann is told?"
    )


def _looks(trace: Trace) -> list[tuple[Event, Event | None]]:
    """What people asked their phones, each with the answer."""
    ends = {(event.node, event.id): event for event in events(trace, "ok")}
    return [(event, ends.get((event.node, event.id))) for event in events(trace, "invoke")]


def asked_enough(trace: Trace) -> str:
    reads = [event for event in events(trace, "send") if event.node == PHONES["Bob"] and event.peer in SERVERS]
    number = len(reads) // CHANGES
    return (
        f"{CHANGES} changes, and Bob's phone knew of each. It asked {number} servers every time, and any {number} of "
        "the five include one that Dora's phone had told."
    )


def written_back(trace: Trace) -> str:
    waits = [told.time - asked.time for asked, told in _looks(trace) if asked.node == "Ann" and told is not None]
    return (
        f"Whatever Ann was told, Bob found too. Her phone is slow, and now it takes {max(waits):.1f} s instead of "
        f"{2 * SLOW:.1f}: first it asks, then it makes sure. A reader that writes! Hagit Attiya, Amotz Bar-Noy and "
        "Danny Dolev thought of it, and after them it's called ABD."
    )


def _evening(phone: str) -> dict[str, str]:
    return dict.fromkeys(SERVERS, "Server") | dict.fromkeys(PHONES.values(), phone)


STEPS = (
    StepCheck(
        "ask enough",
        ("Sure",),
        Part("ask enough", "Bob's phone knows every gate that was announced", 1, announced,
             (says_a_gate, never_goes_back), roles=_evening("Sure")),
        asked_enough,
        seeds=range(1, 9),
    ),
    StepCheck(
        "write back",
        ("Honest",),
        Part("write back", "What one phone says, the next one knows", 1, half_told,
             (says_a_gate, never_goes_back), roles=_evening("Honest")),
        written_back,
        seeds=range(1, 9),
    ),
)  # fmt: skip
