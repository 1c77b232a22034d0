"""The challenges of the unit "Overload and retry storms": start a storm, and then end one."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

from labkit import Cluster
from labkit.authoring import Action, Attempt, Challenge, Goal, Highlight, Loss, Move, Parameter
from labkit.view.director import Element, Focus, Label, Records

from .animations import COLUMNS, PICTOGRAMS, caption_pause, draw, label, tag
from .service import CAPACITY, LATENCY, Customers, NextRequest, Pause, Purge, TicketServer

Find = Callable[[str], Any]

NORMAL_RATE = 6  # new requests a second
BACKLOG = 50  # so that a recovery takes equally long, however long the storm has lasted
CALM_SECONDS = 5  # before anything happens, so that the chart shows what is normal
JUDGED_SECONDS = 3  # one second alone may be good or bad by chance
SPEED = 2.0


class SteadyCustomers(Customers):
    """Customers with equal requests at an almost even pace, so that no storm ends by luck."""

    RATE = NORMAL_RATE
    admitted = NORMAL_RATE  # how many of each second's customers may send their request

    def start(self):
        self.turned_away = 0
        super().start()

    def between(self):
        return self.random.uniform(0.75, 1.25) / self.RATE

    def work(self):
        return 1 / CAPACITY

    def ask(self, request):
        if request.number % self.RATE < self.admitted:
            super().ask(request)
        else:
            self.turned_away += 1


def calm_service(choose: NextRequest) -> Cluster:
    """Return the service after a few calm seconds. Its server calls `choose` when it is free."""
    attributes = {"BACKLOG": BACKLOG, "next_request": staticmethod(choose)}
    server = type("TicketServer", (TicketServer,), attributes)
    cluster = Cluster(nodes={"apps": SteadyCustomers, "server": server}, latency=LATENCY)
    cluster.run(CALM_SECONDS)
    return cluster


def pause_server(cluster: Cluster, seconds: float) -> None:
    cluster.send("server", "server", Pause(seconds=seconds))


def goodput(cluster: Cluster) -> float:
    """Return the replies a second that have lately arrived in time."""
    return float(sum(cluster.nodes["apps"].served_each_second[-JUDGED_SECONDS:])) / JUDGED_SECONDS


def _label(node: str, state: Mapping[str, Any]) -> Label:
    """Say how the customers fare at present, which a running total would hide."""
    if node != "apps":
        return label(node, state)
    served = state["served_each_second"][-JUDGED_SECONDS:]
    if sum(served) < len(served) * NORMAL_RATE / 2:
        return "most customers fail", "red"
    return "customers are served", "green"


def _describe_refusals(count: int) -> str:
    return f"customers turned away: {count}"


def _draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    elements = draw(node, state, room=BACKLOG)
    if state.get("turned_away"):
        elements.append(Records([_describe_refusals(state["turned_away"])], capacity=1))
    return elements


FOCUS = Focus(
    columns=COLUMNS,
    pictograms=PICTOGRAMS,
    watch=_label,
    draw=_draw,
    messages=tag,
    says={"pause": caption_pause, "Purge": "The queue is emptied."},
)


# --- Starting a storm

PAUSES = {f"Pause for {seconds:g} s": seconds for seconds in (0.5, 1, 2, 4)}
AFTERMATH_SECONDS = 10  # twice as long as the server needs for a full queue


def is_down(cluster: Cluster) -> bool:
    return goodput(cluster) < NORMAL_RATE / 2


def _seconds_since_pause(cluster: Cluster, pause: Move) -> float:
    """Return for how long the server has been working again."""
    return cluster.now - pause.time - PAUSES[pause.args[0]]


def stays_down(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if not moves or _seconds_since_pause(cluster, moves[0]) < AFTERMATH_SECONDS:
        return None
    if not is_down(cluster):
        return None
    sent = cluster.nodes["apps"].sent_each_second[-1]
    return (
        f"The pause ended {AFTERMATH_SECONDS} s ago. Yet {NORMAL_RATE} customers a second now "
        f"send {sent} requests, and get {goodput(cluster):.0f} answered in time."
    )


def _has_recovered(cluster: Cluster, moves: Sequence[Move]) -> bool:
    if not moves or _seconds_since_pause(cluster, moves[0]) < JUDGED_SECONDS:
        return False
    return cluster.nodes["server"].queue == 0 and not is_down(cluster)


def _longest_queue(cluster: Cluster) -> int:
    changes = cluster.trace.select("state", node="server")
    return int(max(event.data.get("queue", 0) for event in changes))


def _explain_recovery(cluster: Cluster, moves: Sequence[Move]) -> str:
    if not moves:
        return "You never paused the server, and it has kept up."
    return (
        f"The queue grew to {_longest_queue(cluster)}, but replies arrive in time again. "
        f"Retries caused by the pause: {cluster.nodes['apps'].retries}."
    )


def describe_service(cluster: Cluster) -> str:
    return (
        f"The queue grew to {_longest_queue(cluster)}, and is now {cluster.nodes['server'].queue}. "
        f"About {goodput(cluster):.0f} customers a second are answered in time."
    )


def _ask_for_pause(cluster: Cluster, moves: Sequence[Move]) -> str | None:
    if moves:
        return None
    return (
        f"About {NORMAL_RATE} requests a second arrive, and the server can answer {CAPACITY}. "
        "How short a pause is enough?"
    )


def _pause_button(label: str) -> Action:
    return Action(
        label,
        do=lambda cluster: pause_server(cluster, PAUSES[label]),
        enabled=lambda cluster, moves: not moves,
        at="server",
    )


def _pause_for_two_timeouts(attempt: Attempt) -> None:
    attempt.say("A pause of 2 s leaves more than a timeout's worth of work in the queue.")
    attempt.press("Pause for 2 s")
    attempt.finish()


def _pause_briefly(attempt: Attempt) -> None:
    attempt.run(0.5)
    attempt.press("Pause for 1 s")
    attempt.run(0.9)


START_A_STORM = Challenge(
    name="start a storm",
    cluster=lambda find: calm_service(find("oldest_first")),
    goals=(
        Goal(
            f"Pause the server, so that most customers fail even {AFTERMATH_SECONDS} s later.",
            reached=stays_down,
            highlights=lambda cluster: [Highlight("apps"), Highlight("server")],
            hint="What does an app do when its request has waited for a second?",
            solution=_pause_for_two_timeouts,
            turn=_ask_for_pause,
            is_lost=_has_recovered,
            why_lost=_explain_recovery,
        ),
    ),
    actions=tuple(_pause_button(label) for label in PAUSES),
    focus=replace(FOCUS, title="Can a short pause take a service down for good?"),
    speed=SPEED,
    horizon=max(PAUSES.values()) + AFTERMATH_SECONDS + 1,
    preview=_pause_briefly,
)


# --- Ending a storm

ALARM_TIME = 11  # by then the queue is full
ROUND_SECONDS = 4  # between two decisions
SHIFT_SECONDS = 5 * ROUND_SECONDS  # three rounds are enough, so one mistake can be made good
PURGE = "Empty the queue (once)"


def stormy_service(find: Find, admitted: int, retries: int) -> Cluster:
    """Return the service in a storm, at the moment when its operator takes over."""
    cluster = calm_service(find("oldest_first"))
    pause_server(cluster, 3)
    cluster.run(ALARM_TIME - cluster.now)
    _admit(cluster, admitted)
    _limit_retries(cluster, retries)
    return cluster


def _admit(cluster: Cluster, admitted: int) -> None:
    cluster.nodes["apps"].admitted = admitted


def _limit_retries(cluster: Cluster, retries: int) -> None:
    cluster.nodes["apps"].RETRIES = retries


def _can_purge(cluster: Cluster, moves: Sequence[Move]) -> bool:
    return not any(PURGE in move.args for move in moves)


def is_back_to_normal(cluster: Cluster, admitted: int) -> str | None:
    if admitted < NORMAL_RATE or cluster.nodes["server"].queue:
        return None
    if round(goodput(cluster)) < NORMAL_RATE:
        return None
    return "Everybody is served in time again, at the very load that kept the storm going."


def _highlight_price(cluster: Cluster) -> list[Highlight]:
    """Mark the customers who were turned away, or else the server that dropped its queue."""
    if count := cluster.nodes["apps"].turned_away:
        return [Highlight("apps", _describe_refusals(count))]
    return [Highlight("server")]


def _ask_each_round(cluster: Cluster) -> str:
    rounds = int((cluster.now - ALARM_TIME) // ROUND_SECONDS)
    return f"Round {rounds + 1} of {SHIFT_SECONDS // ROUND_SECONDS}. Change something, or continue."


def _is_shift_over(cluster: Cluster) -> bool:
    return cluster.now >= ALARM_TIME + SHIFT_SECONDS


def _queue_at_reopening(cluster: Cluster, moves: Sequence[Move]) -> int | None:
    """Return how long the queue was when the operator last raised the admissions, if ever."""
    # Of several choices at one pause, only the last has any effect.
    admissions = {move.time: move.args[1] for move in moves if "admitted" in move.args}
    raise_times = [
        time for (_, before), (time, after) in pairwise(admissions.items()) if after > before
    ]
    if not raise_times:
        return None
    changes = cluster.trace.select("state", node="server")
    earlier = [event.data for event in changes if event.time <= raise_times[-1]]
    return next(int(data["queue"]) for data in reversed(earlier) if "queue" in data)


def _explain_outage(cluster: Cluster, moves: Sequence[Move], admitted: int, retries: int) -> Loss:
    queue = cluster.nodes["server"].queue
    if queue >= CAPACITY:
        attempts = admitted * (1 + retries)
        trend = "shrinks, but time has run out" if attempts < CAPACITY else "cannot shrink"
        reason = (
            f"{queue} requests are waiting, so each times out. The apps then send {admitted} × "
            f"{1 + retries} = {attempts} a second, and the server does {CAPACITY}: "
            f"the queue {trend}."
        )
        if not _can_purge(cluster, moves):
            reason = f"You emptied the queue, but retries filled it again. {reason}"
        elif attempts >= CAPACITY and (waiting := _queue_at_reopening(cluster, moves)):
            reason = f"You admitted more with {waiting} still in the queue. Now {reason}"
    elif admitted < NORMAL_RATE:
        reason = (
            f"The queue is down to {queue}, but you admit {admitted} of {NORMAL_RATE} customers."
        )
    else:
        reason = f"The queue is down to {queue}, but too late: service was not yet back to normal."
    return Loss(reason, rewind_to=ALARM_TIME)


def _close_until_drained(attempt: Attempt) -> None:
    attempt.say("Admit nobody until the queue has drained.")
    attempt.set("admitted", 0)
    attempt.next_turn()
    attempt.next_turn()
    attempt.say("Without a queue, nothing times out. Let everybody in again.")
    attempt.set("admitted", NORMAL_RATE)
    attempt.finish()


def _retry_only_once(attempt: Attempt) -> None:
    attempt.say("With one retry, 12 requests a second arrive. The server does 10.")
    attempt.set("retries", 1)
    attempt.run(2 * ROUND_SECONDS)


END_THE_STORM = Challenge(
    name="end the storm",
    cluster=stormy_service,
    goals=(
        Goal(
            f"Within {SHIFT_SECONDS} s, serve all {NORMAL_RATE} customers a second in time again.",
            reached=is_back_to_normal,
            hint="The queue shrinks only while the bars are below the line. How short must it be "
            "before requests stop timing out?",
            solution=_close_until_drained,
            highlights=_highlight_price,
            settings={"retries": 3},
            turn=_ask_each_round,
            is_lost=_is_shift_over,
            why_lost=_explain_outage,
        ),
        Goal(
            "Now end the storm without turning anybody away, with fewer retries (at least one).",
            reached=is_back_to_normal,
            hint=f"Compare the requests that are sent a second with the capacity, {CAPACITY}.",
            solution=_retry_only_once,
            impossible="While every attempt times out, even one retry doubles the load, from 60% "
            "to 120% of the capacity. So the queue never drains, and attempts keep timing out.",
            settings={"admitted": NORMAL_RATE},
            forbids=(PURGE,),
            turn=lambda cluster, moves: None if moves else "How often may an app retry?",
            is_lost=_is_shift_over,
            why_lost=_explain_outage,
        ),
    ),
    actions=(
        Action(
            PURGE,
            lambda cluster: cluster.send("server", "server", Purge()),
            enabled=_can_purge,
            at="server",
        ),
    ),
    parameters=(
        Parameter(
            "admitted",
            "Customers admitted a second",
            values=range(NORMAL_RATE + 1),
            default=NORMAL_RATE,
            apply=_admit,
            at="apps",
        ),
        Parameter(
            "retries", "Retries", values=(1, 2, 3), default=3, apply=_limit_retries, at="apps"
        ),
    ),
    focus=replace(FOCUS, title="What ends a retry storm?"),
    speed=SPEED,
)

CHALLENGES = (START_A_STORM, END_THE_STORM)
