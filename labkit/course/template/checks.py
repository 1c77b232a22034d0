"""The checks of the lab LAB_NAME: its scenarios, its rules, and the parts that earn points."""

from labkit import Cluster, Trace
from labkit.authoring import Exercise, Part, request
from labkit.check import Violation, events

SETTLE = 1.0  # virtual seconds that replicas have to agree


# --- scenarios: what clients do, and which faults occur


def quiet(cluster: Cluster) -> None:
    """Each replica gets a number from a client. The numbers depend on the seed, so they cannot be hard-coded."""
    numbers = [cluster.seed % 1000 * 10 + offset for offset in (1, 3, 2)]
    for client, replica, number in zip(("c1", "c2", "c3"), cluster.ids, numbers, strict=True):
        cluster.client(client).invoke(replica, request(cluster, "Add", number=number))
        cluster.run(0.1)
    cluster.run(SETTLE)


def restarts(cluster: Cluster) -> None:
    """After the numbers have spread, all replicas restart at the same moment."""
    quiet(cluster)
    for replica in cluster.ids:
        cluster.crash(replica)
    for replica in cluster.ids:
        cluster.restart(replica)
    cluster.run(SETTLE)


# --- rules: each reads the trace, and returns a violation or None


def replicas_agree(trace: Trace) -> Violation | None:
    """At the end of the run, every replica holds the largest number that a client sent."""
    sent = max((event.data["number"] for event in events(trace, "invoke")), default=0)
    for replica, state in trace.after(len(trace) - 1).state.items():
        if state.get("largest") != sent:
            message = f"a client sent {sent}, but at the end {replica} holds {state.get('largest')}"
            return Violation.at_end(trace, "Replicas agree", message, replica)
    return None


exercise = Exercise(
    title="The largest number",
    nodes=("Replica",),
    parts=(
        Part("quiet", "All replicas learn the largest number", 6, quiet, (replicas_agree,), size=3),
        Part("restarts", "The number survives a restart of all replicas", 4, restarts, (replicas_agree,), size=3),
    ),
)
