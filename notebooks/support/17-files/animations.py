"""The animations of the unit "Files larger than any disk". Each is named after the cell that shows
it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step


def deal(cluster: Cluster) -> Replay:
    """One crash damages every book that is striped across the servers."""
    dead = [event.node for event in cluster.trace.select("crash")]
    left = {tuple(page) for node in cluster.nodes.values() for page in getattr(node, "pages", ())}
    whole = sum(all((book, page) in left for page in range(10)) for book in range(10))

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        pages = state.get("pages")
        return (f"{len(pages)} pages", "amber" if node in dead else "green") if pages else None

    def crash(step: Step) -> str | None:
        pages = step.before["pages"]
        return (
            f"{step.node}'s disk dies, with {len(pages)} pages from "
            f"{len({book for book, _ in pages})} books."
        )

    says = {
        "Page": "The librarian spreads the pages of ten books over the servers.",
        "crash": crash,
    }
    outcome = (
        f"{whole} of the 10 books can be read to the end.",
        f"{len(left)} of the 100 pages have survived.",
    )
    return Replay(
        cluster,
        title="How many books does one disk take with it?",
        watch=watch,
        says=says,
        outcome=outcome,
    )


def healing(cluster: Cluster) -> None:
    """The live view of re-replication after the latest crash."""

    def outcome(cluster: Cluster) -> str:
        replicas = cluster.trace.at(cluster.now).state.get("master", {}).get("replicas")
        if not replicas:
            return "The master does not know about any chunks."
        fewest = min(sum(map(cluster.up, servers)) for servers in replicas.values())
        return (
            f"Every chunk has at least {fewest} {'copy' if fewest == 1 else 'copies'}."
            if fewest
            else "A chunk is lost."
        )

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if "replicas" not in state:
            return None
        short = sum(len(servers) < 3 for servers in state["replicas"].values())
        return (f"{short} to copy", "red") if short else ("0 to copy", "green")

    crashed = max(event.time for event in cluster.trace.select("crash"))
    cluster.view(
        title="Do the lost copies come back?", watch=watch, start=crashed - 0.05, outcome=outcome
    )


def word_count(cluster: Cluster, correct: bool) -> Replay:
    """The map tasks of a crashed worker are run again."""
    crash = next(cluster.trace.select("crash"), cluster.trace[-1])

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return (f"{len(state['mapped'])} mapped", "green") if state.get("mapped") else None

    def mapped(step: Step) -> str | None:
        before = step.before["mapped"] or ()
        now = step.changed["mapped"] or ()
        if node_lost := [
            chunk for chunk in before if chunk not in now and now and step.node == "coordinator"
        ]:
            return f"The coordinator reassigns the chunks that {before[node_lost[0]]} had mapped."
        if step.message.get("$") == "Map":
            return (
                "The workers map their chunks."
                if step.time < crash.time
                else "Another worker maps a lost chunk again."
            )
        return None

    says = {
        "mapped": mapped,
        "crash": "{node} crashes, and its intermediate results are lost.",
        "Result": "The workers reduce the pairs to word counts.",
    }
    start = next(
        (one.time for one in cluster.trace.select("send") if type(one.data).__name__ == "Map"),
        crash.time,
    )
    outcome = f"The word counts are {'correct' if correct else 'wrong'}."
    return Replay(
        cluster,
        title="Does MapReduce survive a worker's crash?",
        watch=watch,
        says=says,
        start=start,
        outcome=outcome,
    )
