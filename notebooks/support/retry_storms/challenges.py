"""The challenge of the unit "Retry storms": find the load from which the service recovers."""

from __future__ import annotations

from functools import partial

from labkit import Cluster, on
from labkit.authoring import Action, Attempt, Challenge, Goal, Parameter
from labkit.protocols.load_balancing import Request
from labkit.view.director import Focus

from .animations import caption_pause, draw, label, tag
from .service import CAPACITY, Customers, Pause, TicketServer

NORMAL_LOAD = 60  # percent of the capacity
HIGHEST_SAFE_LOAD = 20  # of those on the slider, with three retries
PAUSE_SECONDS = 10  # long enough to start a storm at the lowest load
PAUSE_BUTTON = f"Pause the server for {PAUSE_SECONDS} s"
# A queue of this length holds three timeouts of work. No lucky lull is long enough to drain it, so
# only the settings decide what becomes of it.
STORM_QUEUE = 3 * CAPACITY
SPEED = 3.0  # at which the longest recovery takes about a quarter of a minute


class SteadyCustomers(Customers):
    """Customers who arrive at an almost even pace, so that a storm never ends by luck."""

    def between(self):
        """Return the seconds until the next customer."""
        return self.random.uniform(0.75, 1.25) / self.RATE


class ObservedServer(TicketServer):
    """A server that notes whether it has recovered from a storm under the current settings."""

    BACKLOG = 80  # so that a recovery takes equally long, however long the storm has lasted

    def start(self):
        super().start()
        self.forget_storm()

    def forget_storm(self):
        """Begin a new observation."""
        self.had_storm = False

    @on(Request)
    def request(self, msg, sender):
        """Queue a request, and note whether the queue is that of a storm."""
        super().request(msg, sender)
        if self.queue >= STORM_QUEUE:
            self.had_storm = True


def ticket_service(load: int, retries: int) -> Cluster:
    """Return the service after a few calm seconds, at a `load` in percent."""
    nodes = {"apps": SteadyCustomers, "server": ObservedServer}
    cluster = Cluster(nodes=nodes, seed=1, latency=0.05)
    cluster.run(0.0)
    set_load(cluster, load)
    set_retries(cluster, retries)
    cluster.run(3.0)
    return cluster


def set_load(cluster: Cluster, load: int) -> None:
    """Change the rate of new requests. A recovery counts only if it is all at one load."""
    cluster.nodes["apps"].RATE = CAPACITY * load / 100
    cluster.nodes["server"].forget_storm()


def set_retries(cluster: Cluster, retries: int) -> None:
    """Change how often a customer retries."""
    cluster.nodes["apps"].RETRIES = retries
    cluster.nodes["server"].forget_storm()


def pause_server(cluster: Cluster) -> None:
    """Make the server pause."""
    cluster.send("server", "server", Pause(seconds=PAUSE_SECONDS))


def is_working(cluster: Cluster) -> bool:
    """Return whether the server is not paused."""
    return cluster.nodes["server"].pause is None


def has_recovered(cluster: Cluster) -> bool:
    """Return whether the queue of a storm has drained, with no change of the settings."""
    server = cluster.nodes["server"]
    return bool(server.had_storm and server.queue == 0)


def status(cluster: Cluster, load: int) -> str:
    """Say what state the service is in."""
    server = cluster.nodes["server"]
    if server.pause:
        return "The server is paused."
    if server.queue > CAPACITY:
        return f"A retry storm, at {load}% load. Does the queue shrink?"
    if not server.had_storm:
        return f"No storm at {load}% load. Would the service survive a pause?"
    if load < HIGHEST_SAFE_LOAD:
        return f"Recovered at {load}% load. Try a higher one, and pause again."
    return f"Recovered at {load}% load."


def recovered_at_highest_load(cluster: Cluster, load: int) -> str | None:
    """The first goal."""
    if load < HIGHEST_SAFE_LOAD or not has_recovered(cluster):
        return None
    return (
        f"The service recovers at {load}% load, a third of what it carries on a calm day. In a "
        f"storm every request is sent four times, so {load}% becomes {4 * load}%."
    )


def recovered_at_normal_load(cluster: Cluster, retries: int) -> str | None:
    """The second goal."""
    if not has_recovered(cluster):
        return None
    return f"The service recovers at {NORMAL_LOAD}% load, with a limit of {retries} on retries."


def lower_the_load(attempt: Attempt) -> None:
    """Start a storm, and try two loads."""
    attempt.press(PAUSE_BUTTON)
    attempt.run(PAUSE_SECONDS + 1)
    attempt.say("At 30% load, the queue stays full.")
    attempt.set("load", 30)
    attempt.run(8.0)
    attempt.say("At 20%, it shrinks.")
    attempt.set("load", HIGHEST_SAFE_LOAD)
    attempt.run(until=has_recovered)


def retry_only_once(attempt: Attempt) -> None:
    """Start a storm with the fewest retries."""
    attempt.set("retries", 1)
    attempt.press(PAUSE_BUTTON)
    attempt.run(PAUSE_SECONDS + 1)
    attempt.say("With one retry, 12 requests a second arrive. The server does 10.")
    attempt.run(5.0)


CHALLENGES = (
    Challenge(
        name="end the storm",
        cluster=ticket_service,
        goals=(
            Goal(
                "Pause the server, and find the highest load at which the service recovers.",
                reached=recovered_at_highest_load,
                hint="In a storm, how often is each request sent? Lower the load until fewer than "
                f"{CAPACITY} are sent a second, and wait for the queue to drain.",
                solution=lower_the_load,
                settings={"retries": 3},
            ),
            Goal(
                f"Now make it recover at {NORMAL_LOAD}% load, with at least one retry.",
                reached=recovered_at_normal_load,
                hint=f"Compare the requests that are sent a second with the capacity, {CAPACITY}.",
                solution=retry_only_once,
                impossible="While every attempt times out, even one retry doubles the load, from "
                "60% to 120% of the capacity. So the queue never drains, and attempts keep timing "
                "out.",
                settings={"load": NORMAL_LOAD},
            ),
        ),
        actions=(Action(PAUSE_BUTTON, pause_server, enabled=is_working),),
        parameters=(
            Parameter(
                "load",
                "Load",
                values=(10, 20, 30, 40, 50, 60, 70),
                default=NORMAL_LOAD,
                unit="%",
                apply=set_load,
            ),
            Parameter("retries", "Retries", values=(1, 2, 3), default=3, apply=set_retries),
        ),
        focus=Focus(
            watch=label,
            draw=partial(draw, room=ObservedServer.BACKLOG),
            messages=tag,
            says={"pause": caption_pause},
        ),
        speed=SPEED,
        status=status,
        horizon=65.0,  # a pause, and then a recovery from a full queue
    ),
)
