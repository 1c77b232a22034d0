"""The challenge of the unit "Transactions and isolation".

The learner interleaves a transfer and a report.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import Cluster, Message, Node, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Parameter, Past
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

from .animations import COLUMNS, PICTOGRAMS, draw_bank
from .opening import OPENING

LATENCY = 0.02
SPEED = 0.04  # a step takes a second on screen
FIRST_BALANCE = 10  # euros in each bank
TOTAL = 2 * FIRST_BALANCE
AMOUNTS = {"ann": {"holiday": -1, "bicycle": 1}, "bob": {"holiday": 0, "bicycle": 0}}
UNFINISHED = "Bob has not read both banks."

SHORT_LOCKS = "short locks"
TWO_PHASE = "two-phase"
PLANS = {
    SHORT_LOCKS: (
        ("lock", "holiday"),
        ("unlock", "holiday"),
        ("lock", "bicycle"),
        ("unlock", "bicycle"),
    ),
    TWO_PHASE: (
        ("lock", "holiday"),
        ("lock", "bicycle"),
        ("unlock", "holiday"),
        ("unlock", "bicycle"),
    ),
}


class Use(Message):
    """Locks a bank, and adds an amount. One message does both, to save the learner clicks."""

    amount: int


class Release(Message):
    """Unlocks a bank."""


class Balance(Message):
    """The reply to `Use`."""

    euros: int


class Released(Message):
    """The reply to `Release`."""


class Bank(Node):
    """A piggy bank with an exclusive lock, for two clients."""

    def start(self) -> None:
        self.euros = FIRST_BALANCE
        self.holder: str | None = None
        self._blocked: list[tuple[Use, str]] = []

    @on(Use)
    def use(self, msg: Use, sender: str) -> None:
        if self.holder:
            self._blocked.append((msg, sender))
            return
        self.holder = sender
        self.euros += msg.amount
        self.send(sender, Balance(euros=self.euros))

    @on(Release)
    def release(self, msg: Release, sender: str) -> None:
        self.holder = None
        self.send(sender, Released())
        if self._blocked:
            self.use(*self._blocked.pop())


def savings(locking: str) -> Cluster:
    """Return two banks, and two transactions whose requests are sent by the buttons."""

    class Transaction(Node):
        def start(self) -> None:
            self.plan = PLANS[locking]
            self.finished_steps = 0
            self.balances: dict[str, int] = {}

        @on(Balance, Released)
        def advance(self, msg: Balance | Released, sender: str) -> None:
            self.finished_steps += 1
            if isinstance(msg, Balance):
                self.balances[sender] = msg.euros

    nodes = {"ann": Transaction, "holiday": Bank, "bicycle": Bank, "bob": Transaction}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(LATENCY)
    return cluster


def _is_waiting(cluster: Cluster, client: str) -> bool:
    sent_count = len(list(cluster.trace.select("send", node=client)))
    return bool(sent_count > cluster.nodes[client].finished_steps)


def _has_finished(cluster: Cluster, client: str) -> bool:
    transaction = cluster.nodes[client]
    return bool(transaction.finished_steps == len(transaction.plan))


def _step_button(client: str) -> Action:
    """Return the button that sends a transaction's next request."""

    def send_request(cluster: Cluster) -> None:
        transaction = cluster.nodes[client]
        verb, bank = transaction.plan[transaction.finished_steps]
        request = Use(amount=AMOUNTS[client][bank]) if verb == "lock" else Release()
        cluster.send(client, bank, request)

    def is_ready(cluster: Cluster) -> bool:
        return not _is_waiting(cluster, client) and not _has_finished(cluster, client)

    return Action(
        f"{client.title()}'s next step", send_request, enabled=is_ready, at=client, text="Next step"
    )


def _bobs_total(cluster: Cluster) -> int | None:
    balances = cluster.nodes["bob"].balances
    return sum(balances.values()) if len(balances) == 2 else None


def too_little(cluster: Cluster) -> str | None:
    """Describe how Bob has missed a euro, if he has."""
    if _bobs_total(cluster) != TOTAL - 1:
        return None
    return f"Bob counts {TOTAL - 1} euros: he has seen only the first half of Ann's transfer."


def too_much(cluster: Cluster) -> str | None:
    """Describe how Bob has counted a euro twice, if he has."""
    if _bobs_total(cluster) != TOTAL + 1:
        return None
    return f"Bob counts {TOTAL + 1} euros: he has seen the same euro in both banks."


def _describe_sum(balances: Mapping[str, int]) -> str:
    terms = " + ".join(str(balances.get(bank, "?")) for bank in AMOUNTS["bob"])
    total = sum(balances.values()) if len(balances) == len(AMOUNTS["bob"]) else "?"
    return f"{terms} = {total} €"


def _highlight_sum(cluster: Cluster) -> list[Highlight]:
    return [Highlight("bob", _describe_sum(cluster.nodes["bob"].balances))]


def _prompt(cluster: Cluster) -> str | None:
    if not cluster.is_idle:
        return None
    for client in AMOUNTS:
        if _is_waiting(cluster, client):
            return f"{client.title()} is waiting for a lock. Only its holder can take a step."
        if _has_finished(cluster, client):
            return f"{client.title()} has finished. Only the other can take a step."
    return "Who takes the next step, Ann or Bob?"


def _find_wrong_order(cluster: Cluster, first_users: Mapping[str, str]) -> Loss | None:
    """Return a loss if a bank was first used by another client than the goal requires."""
    past = Past.of(cluster.trace)
    for bank, client in first_users.items():
        uses = past.received(bank, "Use")
        if not uses or uses[0].sender == client:
            continue
        if client == "ann":
            reason = f"Bob got to the {bank} before Ann, so he counts {FIRST_BALANCE} € there."
        else:
            balance = FIRST_BALANCE + AMOUNTS["ann"][bank]
            reason = f"Ann got to the {bank} before Bob, so he counts {balance} € there."
        bound = "at least" if first_users["holiday"] == "ann" else "at most"
        return Loss(f"{reason} His sum will be {bound} {TOTAL}.", rewind_to=uses[0].time)
    return None


def _miscount(total: int, first_users: Mapping[str, str], **details: Any) -> Goal:
    """Return the goal of a wrong total, which requires that these clients use each bank first."""
    return Goal(
        f"Make Bob count {total} euros.",
        highlights=_highlight_sum,
        settings={"locking": SHORT_LOCKS},
        turn=_prompt,
        is_lost=lambda cluster: _find_wrong_order(cluster, first_users) is not None,
        why_lost=lambda cluster: _find_wrong_order(cluster, first_users) or UNFINISHED,
        **details,
    )


def _why_right_total(cluster: Cluster) -> Loss | str:
    if _bobs_total(cluster) is None:
        return UNFINISHED
    first_use = next(cluster.trace.select("send"))
    reason = (
        f"Bob counts {TOTAL} euros. {str(first_use.node).title()} locked the holiday first, and "
        "kept that lock until the bicycle was locked too."
    )
    return Loss(reason, rewind_to=first_use.time)


def _schedule(*turns: tuple[str, int], remark: str) -> Callable[[Attempt], None]:
    """Return a solution in which the clients take turns, each for a number of steps."""

    def solve(attempt: Attempt) -> None:
        attempt.say(remark)
        for name, step_count in turns:
            for _ in range(step_count):
                attempt.press(f"{name}'s next step")
                attempt.run(until=lambda cluster: cluster.is_idle)

    return solve


def _watch(node: str, state: Mapping[str, Any]) -> Label:
    return "", "blue" if state.get("holder") else None


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in AMOUNTS:
        return draw_bank(node, state)
    items = []
    for index, (verb, bank) in enumerate(state["plan"]):
        text = f"{verb} {bank}"
        if verb == "lock":
            text += f", {_describe_use(AMOUNTS[node][bank])}"
        if index < state["finished_steps"]:
            items.append(Item(text, colour="green"))
        else:
            items.append(Item(text, tentative=True))
    steps = Records(items, title="steps", stacked=True)
    if node == "ann":
        return [steps]
    title = f"his sum, which should be {TOTAL} €"
    return [steps, Records([_describe_sum(state["balances"])], title=title, capacity=1)]


def _describe_use(amount: int) -> str:
    return f"{amount:+} €" if amount else "read"


def _tag(flight: SendRecord) -> Tag:
    if flight.name == "Use":
        return Tag("lock?", colour="amber")
    if flight.name == "Balance":
        return Tag(f"{flight.message['euros']} €")
    return Tag("unlock" if flight.name == "Release" else "done")


def _caption_use(step: NarratedStep) -> str:
    client = step.sender.title()
    if not step.sent:
        return f"{client} waits for the lock on the {step.node}."
    if amount := step.message["amount"]:
        return f"{client} locks the {step.node}, and {'adds' if amount > 0 else 'takes'} a euro."
    return f"{client} locks the {step.node}, and reads {step.sent[0].message['euros']} €."


def _caption_release(step: NarratedStep) -> str:
    release = f"{step.sender.title()} unlocks the {step.node}"
    if successor := step.changed["holder"]:
        return f"{release}, and {successor.title()} gets the lock."
    return f"{release}."


CHALLENGES = (
    OPENING,
    Challenge(
        name="miscount the savings",
        cluster=savings,
        goals=(
            _miscount(
                TOTAL - 1,
                {"holiday": "ann", "bicycle": "bob"},
                reached=too_little,
                hint="When is Ann's euro in neither bank, while neither is locked?",
                solution=_schedule(
                    ("Ann", 2),
                    ("Bob", 3),
                    remark="Let Bob read both banks between the two halves of Ann's transfer.",
                ),
            ),
            _miscount(
                TOTAL + 1,
                {"holiday": "bob", "bicycle": "ann"},
                reached=too_much,
                hint="Bob must see the euro before it leaves, and again after it has arrived.",
                solution=_schedule(
                    ("Bob", 2),
                    ("Ann", 4),
                    ("Bob", 1),
                    remark="Let Ann make her whole transfer between Bob's two reads.",
                ),
            ),
            Goal(
                "Make Bob miscount under two-phase locking.",
                reached=lambda cluster: too_little(cluster) or too_much(cluster),
                hint="One of them would have to overtake the other between the two banks.",
                solution=_schedule(
                    ("Ann", 1),
                    ("Bob", 1),
                    ("Ann", 2),
                    ("Bob", 1),
                    ("Ann", 1),
                    remark="Let Bob follow Ann as closely as her locks allow.",
                ),
                impossible=(
                    "Whoever locks the holiday first also locks the bicycle before releasing it. "
                    "So Bob sees both banks before Ann's transfer, or both after it."
                ),
                settings={"locking": TWO_PHASE},
                turn=_prompt,
                is_lost=lambda cluster: _bobs_total(cluster) is not None,
                why_lost=_why_right_total,
            ),
        ),
        actions=tuple(_step_button(client) for client in AMOUNTS),
        parameters=(Parameter("locking", "Locking", values=tuple(PLANS), default=SHORT_LOCKS),),
        focus=Focus(
            title="How many euros does Bob count?",
            columns=COLUMNS,
            pictograms=PICTOGRAMS,
            watch=_watch,
            draw=_draw,
            messages=_tag,
            groups={"transfer": ["ann"], "banks": ["holiday", "bicycle"], "report": ["bob"]},
            says={"Use": _caption_use, "Release": _caption_release},
        ),
        speed=SPEED,
        horizon=5 * LATENCY,
    ),
)
