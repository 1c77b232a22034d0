"""The runs of one live view, as a tree: the cluster's own run, and the forks made of it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit.engine.data.kinds import FAULTS, MESSAGE_ACTIONS, Action
from labkit.engine.faults.faults import Fault
from labkit.engine.faults.message_faults import in_flight
from labkit.errors import LabkitError


@dataclass
class Branch:
    """One run in the tree.

    Attributes:
        cluster: The cluster that executes the run.
        parent: The number of the run from which it was forked, if any.
        time: The virtual time of the fork.
        count: The number of events that it shares with its parent.
        label: The fault that was injected at the fork, in a few words.
    """

    cluster: Any
    parent: int | None = None
    time: float = 0.0
    count: int = 0
    label: str = ""

    def described(self, run_number: int) -> dict[str, Any]:
        """Return this branch as the frontend reads it."""
        return {
            "run": run_number,
            "parent": self.parent,
            "at": self.time,
            "count": self.count,
            "what": self.label,
        }


class Branches(list[Branch]):
    """All runs of a view, numbered in the order of their creation. Run 0 is the given cluster's."""

    def __init__(self, cluster: Any):
        super().__init__([Branch(cluster)])

    def described(self) -> list[dict[str, Any]]:
        """Return all branches as the frontend reads them."""
        return [branch.described(run_number) for run_number, branch in enumerate(self)]

    def recorded(self, shown: int, max_events: int) -> dict[str, Any]:
        """Return what the document of the run `shown` needs in order to hold the whole tree.

        No event is stored twice. Each other run names a "base", its neighbour in the tree on the
        way to the run shown, and holds only the events "from" the point at which the two differ.

        Returns:
            The keys to add to the document. There are none if there is only one run, or if all
            runs together have more than `max_events` events.
        """
        if len(self) < 2:
            return {}
        bases = self._bases(shown)
        total_events = len(self[shown].cluster.trace)
        for run_number, (_, shared_count) in bases.items():
            total_events += len(self[run_number].cluster.trace) - shared_count
        if total_events > max_events:
            return {}

        runs = self.described()
        for run, branch in zip(runs, self, strict=True):
            run["now"] = branch.cluster.now
        for run_number, (base, shared_count) in bases.items():
            trace = self[run_number].cluster.trace
            runs[run_number] |= {
                "base": base,
                "from": shared_count,
                "events": trace.columns(shared_count),
                "marks": trace.marks,
            }
        return {"runs": runs, "shown": shown}

    def _bases(self, shown: int) -> dict[int, tuple[int, int]]:
        """Return the base of each run except `shown`, and the number of events that they share."""
        bases = {}
        # The base of an ancestor of the run shown is its child on the way to that run.
        child = shown
        while (parent := self[child].parent) is not None:
            bases[parent] = (child, self[child].count)
            child = parent
        # The base of any other run is its parent.
        for run_number, branch in enumerate(self):
            if run_number != shown and run_number not in bases and branch.parent is not None:
                bases[run_number] = (branch.parent, branch.count)
        return bases

    def strike(
        self, run_number: int, action: Action, args: list[Any], options: dict[str, Any]
    ) -> None:
        """Inject a fault into a run now. For a fault of one message, `args` holds its id."""
        cluster = self[run_number].cluster
        check_action(action)
        if action in MESSAGE_ACTIONS:
            args = _message_selector(cluster, args)
        getattr(cluster, action)(*args, **options_from_json(options))
        if action == "deliver":
            cluster.advance(cluster.now)

    def fork(  # noqa: PLR0917
        self,
        run_number: int,
        time: float,
        count: int,
        action: Action,
        args: list[Any],
        options: dict[str, Any],
    ) -> int:
        """Fork a run after `count` events, at a virtual time, and inject a fault as `strike` does.

        Returns:
            The number of the new run.
        """
        parent = self[run_number].cluster
        check_action(action)
        if count == parent.trace.count(time):
            fork = parent.fork(at=float(time))
            self.append(Branch(fork, parent=run_number, time=time, count=count))
            try:
                self.strike(len(self) - 1, action, args, options)
            except Exception:
                self.pop()
                raise
        else:
            # The fork lies between two events of one instant, so the fault is tied to an event.
            last_shared = count - 1
            if action in MESSAGE_ACTIONS:
                args = _message_selector(parent.fork(at=last_shared), args)
            fault = Fault(0.0, action, *args, when=last_shared, **options_from_json(options))
            fork = parent.fork(at=last_shared, faults=[fault])
            fork.advance(fork.now, lambda: len(fork.trace) > count)
            self.append(Branch(fork, parent=run_number, time=time, count=count))
        self[-1].label = fault_label(fork.faults[-1]) if fork.faults else action
        return len(self) - 1


def check_action(action: str) -> None:
    """Raise LabkitError unless the `action` that a player asks for is a fault."""
    if action not in FAULTS:
        raise LabkitError(f"the view does not support the action {action!r}")


def options_from_json(options: dict[str, Any]) -> dict[str, Any]:
    """Restore the tuples that JSON has turned into lists, such as a range of latencies."""
    return {
        name: tuple(value) if isinstance(value, list) else value for name, value in options.items()
    }


def _message_selector(cluster: Any, args: list[Any]) -> list[Any]:
    """Translate a message's id into the arguments by which a `Fault` names that message."""
    for message in in_flight(cluster.network):
        if args and message.id == args[0]:
            return list(message[:4])
    raise LabkitError("this message is no longer in flight (or is queued at a paused or slow node)")


def fault_label(fault: Fault) -> str:
    """Describe a `fault` in a few words."""
    if fault.action == "partition":
        verb = "split one way " if fault.options.get("one_way") else "split "
        return verb + " | ".join(" ".join(group) for group in fault.args)

    options = ", ".join(f"{name} {value}" for name, value in fault.options.items())
    if fault.action in MESSAGE_ACTIONS:
        sender, receiver, *rest = fault.args
        message_name = rest[0] if rest else None
        label = f"{fault.action} {message_name or 'message'} {sender} → {receiver}"
        return f"{label}, {options}" if options else label

    label = " ".join([fault.action, *(str(arg) for arg in fault.args if arg)])
    return f"{label}: {options}" if options else label
