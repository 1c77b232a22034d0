"""Atomicity, liveness and cost of transfers between banks (Bernstein, Hadzilacos and Goodman 1987, section 7.3). Each
atomicity rule targets a common misconception, and fires long before money is missing."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator
from functools import wraps
from typing import Any

from labkit import Event, Trace
from labkit.authoring import CHANGING, plain
from labkit.check import DISTURBANCES, ClusterState, Violation, events, read_once

from .observations import COORDINATOR, Bank, Changes, Transaction, Transfers

# --- atomicity
NAME = "All or nothing"


def _violation(event: Event, text: str, *nodes: str | None) -> Violation:
    """What happened, and after the first full stop what to do about it."""
    what, _, hint = text.partition(". ")
    return Violation.at(event, NAME, what, *(nodes or (event.node,)), hint=hint)


def _who(node: str | None) -> str:
    return f"the {node}" if node == COORDINATOR else str(node)


@read_once
def shows_its_state(trace: Trace) -> Violation | None:
    """A bank shows what the checks look at."""
    shown: dict[str, dict[str, Any]] = {}
    for event in events(trace, "start", "state"):
        node = str(event.node)
        if node == COORDINATOR:
            continue
        if event.kind == "start":
            shown[node] = {}
            continue
        state = shown[node] = shown[node] | event.data
        accounts, in_doubt = state.get("accounts"), state.get("in_doubt")
        if not isinstance(accounts, dict) or not all(type(amount) is int for amount in accounts.values()):
            wrong, is_ = "accounts", "the money on each account, such as {'ann': 500}"
        elif not isinstance(in_doubt, Collection) or isinstance(in_doubt, str):
            wrong, is_ = "in_doubt", "a dict or a list, with the names of the transactions that it has promised"
        else:
            continue
        what = f"{node}'s attribute {wrong} is {state[wrong]!r}" if wrong in state else f"{node} has no {wrong}"
        hint = f"self.{wrong} is {is_}. Set it in start, before anything else"
        return Violation.at(event, "Banks show their state", what, node, hint=hint)
    return None


def if_shown(rule: Callable[[Trace], Violation | None]) -> Callable[[Trace], Violation | None]:
    """A rule that reads what the banks show, for runs in which all of them do."""

    @wraps(rule)
    def asked(trace: Trace) -> Violation | None:
        return None if shows_its_state(trace) else rule(trace)

    return asked


def all_or_nothing(trace: Trace) -> Violation | None:
    """A transfer is done at all banks or at none, and what anybody says of it is true."""
    book, last = Transfers(trace), None
    for event in book.follow():
        step_over = last is not None and (last.node, last.time) != (event.node, event.time)
        if last is not None and step_over and (wrong := _forgotten(book.banks.get(str(last.node)))):
            return _violation(last, wrong)
        last = event
        if wrong := next(filter(None, _wrongs(book, event)), ""):
            return _violation(event, wrong, event.node, *([event.peer] if event.peer in trace.nodes else []))
    return None


def _wrongs(book: Transfers, event: Event) -> Iterator[str]:
    """What is wrong with an event, if anything is."""
    bank, statement = book.banks.get(str(event.node)), book.statement(event)
    if event.kind == "state" and bank is not None:
        yield _accounts(book, bank, event)
    elif event.kind == "send" and event.data.get("$") == "Prepare":
        yield _name(book, event)
    elif event.kind == "send" and event.data.get("$") == "Vote" and bank is not None and event.data["yes"]:
        yield _promise(book, bank, event)
    elif statement is not None:
        found, done = statement
        yield _hearsay(bank, found, done, event) if bank is not None else _votes(found, done, event)
        yield _contradiction(book, found, done, event)
    elif event.kind == "send" and event.data.get("committed") is True and book.asked_by(str(event.peer)) is None:
        yield f"the coordinator tells {event.peer} that it's done, and hasn't asked any bank"


def _name(book: Transfers, event: Event) -> str:
    """Whether the coordinator asks about a transfer in the customer's words, and under a name of its own."""
    name, changes = event.data["transaction"], event.data["changes"]
    if not any(asked == changes for _, asked in book.asked):
        return (
            f"the coordinator asks {event.peer} about changes that no customer wants. A Prepare has all the changes of "
            "a Transfer, those at the other banks too"
        )
    if name not in book.all or book.all[name].changes == changes:
        return ""
    again = " It has restarted since: what does it know about the names that it has used?" * (len(book.boots) > 1)
    return f"the coordinator calls two different transfers {name}. Nobody can tell them apart.{again}"


def _promise(book: Transfers, bank: Bank, event: Event) -> str:
    """Whether a bank can keep what it promises by its yes."""
    name = event.data["transaction"]
    if name in bank.refused and False not in bank.heard[name]:
        return (
            f"{bank.id} has told another bank that transaction {name} is off, and now it votes yes. The other one has "
            "called it off by now: what you say before you have voted is a no, and must be remembered, also on the disk"
        )
    if name not in book.all or bank.id not in book.all[name].changes or name in bank.promised or name in bank.done:
        return ""
    for account, amount in book.all[name].changes[bank.id].items():
        taken = {each: -min(0, book.all[each].changes[bank.id].get(account, 0)) for each in bank.owes}
        has = bank.accounts.get(account, 0)
        if amount < 0 and has - sum(taken.values()) + amount < 0:
            earlier = [f"{taken[each]} for {each}" for each in bank.owes if taken[each]]
            also = f", and it has promised {' and '.join(earlier)} already" if earlier else ""
            return (
                f"{bank.id} promises to take {-amount} from {account} for transaction {name}, but {account} has {has}"
                f"{also}. What you have promised is as good as gone until you know what was decided"
            )
    return ""


def _forgotten(bank: Bank | None) -> str:
    """Whether a bank keeps to what it has promised."""
    if bank is None or bank.in_doubt is None:
        return ""
    for name, vote in bank.owes.items():
        if name in bank.in_doubt:
            continue
        if bank.started > vote.time:
            return (
                f"{bank.id} has voted yes on transaction {name}, and after its restart it knows nothing about it. A "
                "yes is a promise: what must be on the disk before the vote leaves?"
            )
        if True in bank.heard[name]:
            return (
                f"{bank.id} has heard that transaction {name} is committed, and hasn't done its part. Its accounts are "
                f"as before, and {name} is not in doubt any more"
            )
        return (
            f"{bank.id} has voted yes on transaction {name}, doesn't know what was decided, and doesn't have it in "
            "doubt. A yes is a promise: it holds until somebody who knows has told you"
        )
    return ""


def _accounts(book: Transfers, bank: Bank, event: Event) -> str:
    """Whether the accounts of a bank change for a good reason."""
    names = book.explained(bank, event)
    if names is None:
        return _unexplained(book, bank, event)
    for name in names:
        if True in bank.heard[name]:
            continue
        if False in bank.heard[name]:
            what = f"{bank.id} does its part of transaction {name}, though it has heard that it's off"
            return f"{what}. What was decided stays"
        if name not in bank.owes or bank.owes[name].time == event.time:
            return (
                f"{bank.id} does its part of transaction {name} as soon as it is asked. The other banks may say no: "
                "promise it, and wait for the decision"
            )
        return (
            f"{bank.id} does its part of transaction {name}, and nobody has told it that it is committed. It can't "
            "know what the others have voted: ask, and wait"
        )
    return ""


def _unexplained(book: Transfers, bank: Bank, event: Event) -> str:
    change = book.change(bank, event)
    restarted = (bank.in_doubt is None and " after its restart") or ""
    for name, time in bank.done.items():
        total = book.total(bank, (name,))
        if total == change and bank.started >= time:
            return (
                f"{bank.id} has done its part of transaction {name} twice, before a restart and after it. Were the new "
                "amounts and the note that it's done a single write? A crash may come between two"
            )
        if total == change:
            return (
                f"{bank.id} has done its part of transaction {name} twice. A decision may come more than once, and a "
                "Prepare too: how do you know that it is done already?"
            )
        if {account: -amount for account, amount in total.items()} == change:
            return (
                f"{bank.id} had done its part of transaction {name}, and{restarted} its accounts are as before. What "
                "was done must be on the disk"
            )
    said = ", ".join(f"{account} {amount:+}" for account, amount in change.items())
    return f"{bank.id}'s accounts change{restarted} ({said}), and no transfer explains it"


def _votes(found: Transaction, done: bool, event: Event) -> str:
    """Whether the coordinator may say that a transaction is committed."""
    missing = found.missing()
    if not done or not missing:
        return ""
    how = "has voted no" if missing[0] in found.no else "hasn't voted yet"
    return (
        f"the coordinator tells {event.peer} that transaction {found.name} is committed, and {missing[0]} {how}. All "
        "who take part must have said yes; silence isn't a yes"
    )


def _hearsay(bank: Bank, found: Transaction, done: bool, event: Event) -> str:
    """Whether a bank may say what it says of a transaction."""
    name, heard = found.name, bank.heard[found.name]
    said = f"{event.peer} that transaction {name} is {'committed' if done else 'off'}"
    if done in heard:
        return ""
    if heard:
        return (
            f"{bank.id} knows that transaction {name} is {'off' if done else 'committed'}, and tells {said}. Remember "
            "what was decided: others may ask for it later"
        )
    if bank.id not in found.changes:
        return f"{bank.id} tells {said}, but it doesn't take part in it. Ask only those who do"
    if done:
        return f"{bank.id} tells {said}, and nobody has told it so. If you don't know, say nothing"
    if name in bank.promised:
        return (
            f"{bank.id} has voted yes on transaction {name}, doesn't know what was decided, and tells {said}. If you "
            "don't know, say nothing"
        )
    return ""


def _contradiction(book: Transfers, found: Transaction, done: bool, event: Event) -> str:
    """Whether somebody has said the opposite."""
    before = found.said.get(not done)
    if before is None:
        return ""
    first, second = ("off", "committed") if done else ("committed", "off")
    speaker = "" if before.node == event.node else f"{_who(event.node)} "
    what = (
        f"{_who(before.node)} told {before.peer} that transaction {found.name} is {first}, and now {speaker}tells "
        f"{event.peer} that it's {second}"
    )
    if any(before.time <= boot.time for boot in book.boots[1:]):
        return f"{what}. It has restarted in between: what must be on its disk before anybody hears of a decision?"
    if done:
        return f"{what}. While votes are still coming in, nothing is decided. Once you have said that it's off, it is"
    if event.peer in book.banks and found.name in book.banks[str(event.peer)].acknowledged:
        return (
            f"{event.peer} has acknowledged transaction {found.name}, has restarted, and asks about it again. To "
            "acknowledge is to say that you'll never ask: by then, what was done must be on the disk"
        )
    left = [bank for bank in found.changes if found.name not in book.banks[bank].done]
    who = f"{left[0]} hasn't heard of it yet" if left else "somebody may still ask"
    return f"{what}. It has forgotten too soon: {who}"


# --- liveness and cost
PATIENCE = 1.0  # seconds in which the coordinator must answer, whatever the banks do
SETTLED = 0.3  # seconds after an answer, in which messages about it may still be under way
LONG = 1.0  # seconds within reach of somebody who knows, after which nobody may be in doubt
FEW = 12  # transactions that a coordinator may remember in the end: several times as many as are open


class Connectivity:
    """Which nodes can talk to each other, and since when that hasn't changed."""

    def __init__(self) -> None:
        self.moment, self.since = ClusterState(), 0.0

    def apply(self, event: Event) -> None:
        if event.kind in CHANGING:
            self.moment.apply(event)
        if event.kind in DISTURBANCES:
            self.since = event.time

    def reach(self, one: str, other: str) -> bool:
        """Whether messages between these two get through."""
        sides, up = self.moment.sides, self.moment.state
        if one not in up or other not in up or sides.get(one, -1) != sides.get(other, -1):
            return False
        links = {pair: settings for pair, settings in self.moment.links.items() if {*pair} <= {one, other, None}}
        return ClusterState(links=links).clean


def served(trace: Trace) -> Violation | None:
    """The coordinator answers, as long as it runs."""
    book, waiting = Transfers(trace), dict[str, Event]()
    for event in book.follow():
        for user, asked in waiting.items():
            if event.time > asked.time + PATIENCE:
                what = f"{user} asked {PATIENCE:g} s ago, and the coordinator hasn't answered"
                return Violation.at(event, "Everybody is answered", what, COORDINATOR, hint=_silent(book, user))
        if event.kind == "deliver" and event.data.get("$") == "Transfer" and event.node == COORDINATOR:
            waiting[str(event.peer)] = event
        elif event.kind == "crash" and event.node == COORDINATOR:
            waiting.clear()
        elif event.kind == "send" and event.node == COORDINATOR and event.peer in waiting:
            if event.data.get("$") != "Outcome":
                what = f"{event.peer} asks for a Transfer, and the coordinator answers with a {event.data.get('$')}"
                hint = "The answer is an Outcome"
                return Violation.at(event, "Everybody is answered", what, COORDINATOR, hint=hint)
            del waiting[str(event.peer)]
    return None


def _silent(book: Transfers, user: str) -> str:
    """Why there may be no answer."""
    found = book.asked_by(user)
    if found is None:
        return "The coordinator hasn't asked any bank yet"
    silent = [bank for bank in found.missing() if bank not in found.no]
    return f"{silent[0]} hasn't voted, and maybe it never will. How long do you wait?" if silent else "All have voted"


def settled(trace: Trace) -> Violation | None:
    """Nobody stays in doubt while somebody who knows what was decided can be asked."""
    book, connectivity = Transfers(trace), Connectivity()
    doubts: dict[str, dict[str, float]] = {bank: {} for bank in book.banks}  # transaction: since when
    sure: dict[tuple[str, str], float] = {}  # bank, transaction: since when it isn't in doubt any more
    for event in book.follow():
        if event.time > connectivity.since + LONG:
            for bank, name, other in _in_vain(book, connectivity, doubts, sure, event.time):
                who = f"the {other}" if other == COORDINATOR else other
                what = (
                    f"{bank} has been in doubt about transaction {name} for {LONG:g} s or more, and all that time it "
                    f"could have asked {who}, which knows what became of it"
                )
                hint = _unasked(trace, (bank, other), name, who, event.time - LONG)
                return Violation.at(event, "Nobody is in doubt for nothing", what, bank, other, hint=hint)
        connectivity.apply(event)
        if event.kind == "state" and event.node in doubts and "in_doubt" in event.data:
            bank, now = event.node, set(event.data["in_doubt"])
            for name in doubts[bank].keys() - now:
                del doubts[bank][name]
                sure[bank, name] = event.time
            for name in now - doubts[bank].keys():
                doubts[bank][name] = event.time
    return None


def _in_vain(
    book: Transfers,
    connectivity: Connectivity,
    doubts: dict[str, dict[str, float]],
    sure: dict[tuple[str, str], float],
    now: float,
) -> Iterator[tuple[str, str, str]]:
    """Which banks have been in doubt for long, and whom they could have asked."""
    for bank, names in doubts.items():
        for name, since in names.items():
            if name not in book.all or now <= since + LONG:
                continue
            for other in (COORDINATOR, *book.all[name].changes):
                unsure = name in doubts.get(other, ()) or now <= sure.get((other, name), 0.0) + LONG
                if other != bank and not unsure and connectivity.reach(bank, other):
                    yield bank, name, other


def _unasked(trace: Trace, pair: tuple[str, str], name: str, who: str, since: float) -> str:
    """Whether a bank has asked somebody, and whether it was answered."""
    asked = [event for event in events(trace, "send") if event.time > since and (event.node, event.peer) == pair]
    if any(event.data.get("$") == "DecisionRequest" and event.data["transaction"] == name for event in asked):
        return f"{pair[0]} asks {who}, which doesn't answer with a Decision that {pair[0]} acts on"
    return f"{pair[0]} doesn't ask {who}. A message may have been lost, or somebody has crashed: ask, and go on asking"


def willing(trace: Trace) -> Violation | None:
    """A transfer is done if all banks are there, the money is too, and nobody else needs the accounts."""
    book, connectivity = Transfers(trace), Connectivity()
    open_: dict[str, tuple[Changes, float]] = {}  # customer: what is under way, and when it ended
    free: dict[str, float] = {}  # customers whose transfer nothing speaks against, and when they asked
    for event in book.follow():
        connectivity.apply(event)
        user = str(event.node)
        if event.kind == "invoke":
            changes = plain(event.data)["changes"]
            open_ = {one: each for one, each in open_.items() if event.time < each[1] + SETTLED}
            others = [one for one, (theirs, _) in open_.items() if one != user and _share(theirs, changes)]
            free = {one: time for one, time in free.items() if one not in others}
            there = event.time > connectivity.since + SETTLED and all(
                connectivity.reach(COORDINATOR, bank) for bank in changes
            )
            if there and not others and _can(book, changes):
                free[user] = event.time
            open_[user] = changes, math.inf
        elif event.kind in DISTURBANCES:
            free.clear()
        elif event.kind in ("ok", "info"):
            open_[user] = open_[user][0], event.time
            asked = free.pop(user, None)
            if asked is not None and event.kind == "ok" and not event.data.get("committed"):
                what = (
                    f"{user}'s transfer of {asked:.2f} s was called off, though all banks were there, the money "
                    "was too, and nobody else needed the accounts"
                )
                hint = _refusal(book, user)
                return Violation.at(event, "Nothing is refused without a reason", what, COORDINATOR, hint=hint)
    return None


def _share(one: Changes, other: Changes) -> bool:
    """Whether two transfers change the same account."""
    return any(one[bank].keys() & other[bank].keys() for bank in one.keys() & other.keys())


def _can(book: Transfers, changes: Changes) -> bool:
    """Whether the money is there, and nobody is in doubt about these accounts."""
    for bank, amounts in changes.items():
        accounts, in_doubt = book.banks[bank].accounts, book.banks[bank].in_doubt or ()
        if any(_share(changes, book.all[name].changes) for name in in_doubt if name in book.all):
            return False
        if any(accounts.get(account, 0) + amount < 0 for account, amount in amounts.items()):
            return False
    return True


def _refusal(book: Transfers, user: str) -> str:
    found = book.asked_by(user)
    if found is None:
        return "The coordinator hasn't asked any bank"
    if found.no:
        return f"{min(found.no)} has voted no. Why?"
    missing = found.missing()
    return f"{missing[0]} hasn't voted. Was there enough time?" if missing else "All banks have voted yes"


def forgets(trace: Trace) -> Violation | None:
    """The coordinator doesn't keep what nobody will ask for."""
    disk: dict[str, Any] = {}
    names: set[Any] = set()
    for event in events(trace, "send", "disk"):
        if event.kind == "disk" and event.node == COORDINATOR:
            disk = {key: value for key, value in (disk | event.data).items() if value is not None}
        elif event.data.get("$") == "Prepare":
            names.add(event.data["transaction"])
    kept = names & set(_texts(disk))
    if len(kept) <= FEW:
        return None
    what = f"the coordinator still has {len(kept)} of {len(names)} transactions on its disk, though nobody is in doubt"
    hint = "Who may still ask what was decided? Nobody who has acknowledged it"
    return Violation.at_end(trace, "The coordinator forgets", what, COORDINATOR, hint=hint)


def _texts(data: Any) -> Iterator[str]:
    """All texts in plain data."""
    if isinstance(data, str):
        yield data
    elif isinstance(data, dict | list | tuple | set):
        for one in [*data, *data.values()] if isinstance(data, dict) else data:
            yield from _texts(one)


def _committed(trace: Trace) -> int:
    return sum(event.data.get("committed") is True for event in events(trace, "ok"))


def messages(trace: Trace) -> float:
    """Messages between coordinator and banks, for each transfer that was done."""
    sent = sum(event.node in trace.nodes and event.peer in trace.nodes for event in events(trace, "send"))
    return sent / _committed(trace) if _committed(trace) else float("inf")


def tries(trace: Trace) -> float:
    """How often customers asked, for each transfer that was done."""
    return sum(1 for _ in events(trace, "invoke")) / max(_committed(trace), 0.5)


def writes(trace: Trace) -> float:
    """How often something was forced to a disk, for each transfer that was done. To delete needs no force."""
    forced = sum(any(value is not None for value in event.data.values()) for event in events(trace, "disk"))
    return forced / _committed(trace) if _committed(trace) else float("inf")
