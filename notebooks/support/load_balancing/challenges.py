"""The challenges of the unit "Load balancing": one huge order, and one slow server.

In the second, every change restarts the shop, so that all policies get the same customers.
A test tries every setting, and confirms the highest loads that are stated here.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Cluster, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Move, Parameter
from labkit.protocols.load_balancing import (
    Busy,
    Crowd,
    LeastConnections,
    Random,
    Request,
    RoundRobin,
    Server,
    by,
    shop,
)
from labkit.view.director import Element, Focus, Item, Label, Queue, SendRecord, Tag, join_names

from . import animations

POLICIES = {"random": Random, "round robin": RoundRobin, "least connections": LeastConnections}
SEED = 1
ROOM = 8  # the orders that may wait at a server
SLOWNESS = 3  # how many times as long the old server takes
# Long enough for an overloaded queue to overflow, and at `SPEED` short enough to try many settings.
TRIAL_SECONDS = 120
SPEED = 10.0
WARM_UP = 2.0  # the layout follows who talks to whom, so it needs a few orders

# The highest loads on offer that the shop carries, in orders a second. Round robin is limited
# to 4 times what the old server can do, which is 2.7. No policy can exceed the capacity of 6.7.
ROUND_ROBIN_LIMIT = 2
BEST_LIMIT = 6


class SmallServer(Server):
    """A server that turns an order away when its queue is full."""

    ROOM = ROOM


class OldServer(SmallServer):
    """A server that takes longer for each order."""

    @on(Request)
    def request(self, msg, sender):
        """Queue an order, with the longer service time."""
        return super().request(Request(number=msg.number, work=SLOWNESS * msg.work), sender)


def uneven_shop(load: int, policy: str) -> Cluster:
    """Return a shop that has just opened, and gets `load` orders a second."""

    class Customers(Crowd):
        RATE = load

    servers = [SmallServer, SmallServer, SmallServer, OldServer]
    nodes = shop(by(POLICIES[policy]), crowd=Customers, server=servers)
    cluster = Cluster(nodes=nodes, seed=SEED, latency=0.05)
    cluster.run(WARM_UP)
    return cluster


def label(node: str, state: Mapping[str, Any]) -> Label:
    """Mark the old server, a full queue and refusals, and say how much each server has done."""
    if state.get("queue") == ROOM:
        return "full", "red"
    if state.get("refused"):
        return f"{state['refused']} turned away", "red"
    if node == "s4":
        return f"slow: {state['done']} done", None
    if "queue" in state:
        return f"{state['done']} done", None
    return animations.label(node, state)


def has_kept_up(cluster: Cluster) -> bool:
    """Return whether the trial is over, and nobody has been turned away."""
    return cluster.now >= TRIAL_SECONDS and not cluster.nodes["crowd"].refused


def status(cluster: Cluster) -> str:
    """Say how far the trial has got."""
    return f"{min(cluster.now, TRIAL_SECONDS):.0f} of {TRIAL_SECONDS} s have passed."


def _ask_for_settings(cluster: Cluster) -> str | None:
    if cluster.now > WARM_UP:
        return None
    return "On average, s4 needs 1.5 s for an order, and the others 0.5 s. Choose, and continue."


def _is_trial_over(cluster: Cluster) -> bool:
    return cluster.now >= TRIAL_SECONDS or bool(cluster.nodes["crowd"].refused)


def _explain_trial(cluster: Cluster, load: int, policy: str) -> str:
    if has_kept_up(cluster):
        return f"Nobody was turned away at {load} a second, but the shop can carry more."
    refusal = next(event for event in cluster.trace.select("send") if isinstance(event.data, Busy))
    overflow = f"The queue of {refusal.node} has overflowed."
    if policy == "least connections":
        return f"{overflow} All four servers together cannot do {load} orders a second."
    return f"{overflow} s4 gets a quarter of the orders, {load / 4:g} a second, and can do 0.67."


def round_robin_at_its_limit(cluster: Cluster, load: int) -> str | None:
    """The first goal."""
    if load < ROUND_ROBIN_LIMIT or not has_kept_up(cluster):
        return None
    return (
        f"Round robin carries {load} orders a second, of a possible 6.7. "
        "All get equal shares, so the slowest server sets the limit."
    )


def shop_at_its_limit(cluster: Cluster, load: int, policy: str) -> str | None:
    """The second goal."""
    if load < BEST_LIMIT or not has_kept_up(cluster):
        return None
    return (
        f"With {policy}, the shop carries {load} orders a second, 90% of its capacity. "
        "A slow server answers later, so it gets fewer orders."
    )


def _highlight_old_server(cluster: Cluster) -> list[Highlight]:
    return [Highlight("s4")]


def find_the_limit_of_round_robin(attempt: Attempt) -> None:
    """Run round robin at the highest load that the old server can bear."""
    attempt.set("load", ROUND_ROBIN_LIMIT)
    attempt.say("At 2 orders a second, s4 gets 0.5 a second, and can process 0.67.")
    attempt.run(TRIAL_SECONDS + 1)


def use_least_connections(attempt: Attempt) -> None:
    """Run least connections just below the shop's capacity."""
    attempt.set("policy", "least connections")
    attempt.set("load", BEST_LIMIT)
    attempt.say("Each order goes to the server with the fewest unanswered orders.")
    attempt.run(TRIAL_SECONDS + 1)


# --- The opening

SMALL_WORK = 1.0  # seconds
HUGE_WORK = 15.0  # long enough for a long queue to form behind it
HUGE_ORDER = "Place a huge order"


class Regulars(Crowd):
    """Customers with equal orders at an even pace, so that no queue forms by chance."""

    RATE = 2.0
    next_work = SMALL_WORK

    def between(self):
        return 1 / self.RATE

    def work(self):
        seconds = self.next_work
        self.next_work = SMALL_WORK
        return seconds


class WatchedServer(SmallServer):
    """A server that tells the picture whether it is working on a huge order."""

    def start(self):
        super().start()
        self.has_huge_order = False

    def work(self):
        if not self.active:
            waiting = self._waiting_line
            self.has_huge_order = bool(waiting) and waiting[0][0].work == HUGE_WORK
        super().work()


def calm_shop() -> Cluster:
    """Return a shop whose servers are busy half of the time."""
    nodes = shop(by(RoundRobin), crowd=Regulars, server=WatchedServer)
    cluster = Cluster(nodes=nodes, seed=SEED, latency=0.4)
    cluster.run(2 * WARM_UP)
    return cluster


def _place_huge_order(cluster: Cluster) -> None:
    cluster.nodes["crowd"].next_work = HUGE_WORK


def _send_huge_order_on_its_way(attempt: Attempt) -> None:
    attempt.run(1.0)
    attempt.press(HUGE_ORDER)
    attempt.run(1.1)  # it is then halfway from the balancer to its server


def _label_huge_order(node: str, state: Mapping[str, Any]) -> Label:
    return ("huge order", "amber") if state.get("has_huge_order") else animations.label(node, state)


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "queue" not in state:
        return []
    return [Queue([Item()] * state["queue"], title="waiting", capacity=ROOM)]


def _tag_huge_order(flight: SendRecord) -> Tag | None:
    if flight.message.get("work") == HUGE_WORK:
        return Tag("huge order", colour="amber")
    return animations.tag(flight)


def _servers(cluster: Cluster) -> list[Any]:
    return [cluster.nodes[id] for id in cluster.nodes["balancer"].servers]


def _idle_servers(cluster: Cluster) -> list[str]:
    return [server.id for server in _servers(cluster) if not server.active]


def _fullest_server(cluster: Cluster) -> Any:
    return max(_servers(cluster), key=lambda server: server.queue)


def orders_are_stuck(cluster: Cluster) -> str | None:
    blocked = _fullest_server(cluster)
    idle = _idle_servers(cluster)
    if blocked.queue < animations.LONG_QUEUE or not idle:
        return None
    verb = "is" if len(idle) == 1 else "are"
    return (
        f"{blocked.queue} orders wait at {blocked.id}, while {join_names(idle)} {verb} idle. "
        f"{blocked.id} is held up by a huge order, and keeps getting every fourth new one."
    )


def _are_all_blocked(cluster: Cluster) -> bool:
    return all(server.queue for server in _servers(cluster))


def _why_nothing_is_stuck(cluster: Cluster, moves: Sequence[Move]) -> str:
    if moves:
        return "Every server has got a huge order. So orders wait, but no server is idle."
    return (
        f"Every order needs {SMALL_WORK:g} s, so each server is done before its next one arrives."
    )


def _block_one_server(attempt: Attempt) -> None:
    attempt.say(f"One order needs {HUGE_WORK:g} s of work. All others need {SMALL_WORK:g} s.")
    attempt.press(HUGE_ORDER)
    attempt.finish()


CHALLENGES = (
    Challenge(
        name="equal turns",
        cluster=calm_shop,
        goals=(
            Goal(
                f"Get {animations.LONG_QUEUE} orders stuck in a queue while a server is idle.",
                reached=orders_are_stuck,
                highlights=lambda cluster: [Highlight(_fullest_server(cluster).id)],
                hint="The balancer gives every server its turn, however busy that server is.",
                solution=_block_one_server,
                turn=lambda cluster: (
                    f"An ordinary order needs {SMALL_WORK:g} s, and a huge one {HUGE_WORK:g}."
                ),
                is_lost=_are_all_blocked,
                why_lost=_why_nothing_is_stuck,
            ),
        ),
        actions=(Action(HUGE_ORDER, _place_huge_order, at="crowd", text="Huge order"),),
        focus=Focus(
            title="Can an order be stuck in a queue while other servers are idle?",
            columns=animations.COLUMNS,
            pictograms=animations.PICTOGRAMS,
            watch=_label_huge_order,
            draw=_draw,
            messages=_tag_huge_order,
            says={"queue": animations.caption_queue},
        ),
        speed=1.5,
        horizon=10.0,  # a queue is long about eight seconds after a huge order
        preview=_send_huge_order_on_its_way,
    ),
    Challenge(
        name="one slow server",
        cluster=uneven_shop,
        goals=(
            Goal(
                "Find the highest load at which round robin turns nobody away for two minutes.",
                reached=round_robin_at_its_limit,
                highlights=_highlight_old_server,
                hint="s4 needs 1.5 s for an order. What share of the orders does it get?",
                solution=find_the_limit_of_round_robin,
                turn=_ask_for_settings,
                is_lost=_is_trial_over,
                why_lost=_explain_trial,
                settings={"policy": "round robin"},
            ),
            Goal(
                "Now choose the policy too, and find the highest load that the shop can carry.",
                reached=shop_at_its_limit,
                highlights=_highlight_old_server,
                hint="Which policy notices a long queue? And how many orders a second can the "
                "four servers do together?",
                solution=use_least_connections,
                turn=_ask_for_settings,
                is_lost=_is_trial_over,
                why_lost=_explain_trial,
            ),
        ),
        parameters=(
            Parameter("load", "Orders a second", values=range(1, 9), default=5, at="crowd"),
            Parameter(
                "policy", "Policy", values=tuple(POLICIES), default="round robin", at="balancer"
            ),
        ),
        focus=Focus(
            title="How much can a shop with one slow server carry?",
            columns=("crowd balancer", "s*"),
            pictograms=animations.PICTOGRAMS,
            watch=label,
            draw=_draw,
            messages=animations.tag,
            says={"refused": "A full queue turns an order away."},
            outcome=lambda cluster: f"{cluster.nodes['crowd'].served} orders have been served.",
        ),
        speed=SPEED,
        status=status,
        horizon=TRIAL_SECONDS + 5,
    ),
)
