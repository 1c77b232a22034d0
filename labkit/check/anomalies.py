"""Anomalies of transactions, under the names of Adya (1999), Berenson and others (1995) and
Kleppmann's Hermitage.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

# The anomalies that have a common name, the most telling first: a further name for each, and what
# it means.
TEXTBOOK = {
    "garbage read": (
        "",
        "a transaction read a value that nobody wrote (or that is missing from the initial "
        "values).",
    ),
    "write cycle": ("dirty write", "each transaction overwrote a write of the other."),
    "aborted read": ("", "a transaction read a write that was then rolled back."),
    "intermediate read": (
        "",
        "a transaction read a value that its writer replaced before it committed.",
    ),
    "circular information flow": ("", "each transaction depends on a write of the other."),
    "lost update": (
        "P4",
        "two transactions read the same value and both wrote, so one did not see the other's "
        "update.",
    ),
    "dirty write": (
        "as after G0",
        "two concurrent transactions left a mixture of their writes behind.",
    ),
    "read skew": (
        "",
        "a transaction found one key as it was before a change, and another as it was after.",
    ),
    "observed transaction vanishes": (
        "OTV",
        "a transaction saw one write of another, and then missed a second.",
    ),
    "non-repeatable read": ("P2", "a transaction read a key twice, and got two values."),
    "phantom": (
        "predicate-many-preceders, PMP",
        "a transaction found nothing, asked again, and found a new row.",
    ),
    "long fork": ("", "two readers saw two writes in opposite orders."),
    "write skew": (
        "",
        "each of two transactions changed a key that the other had read, and neither noticed.",
    ),
    "write skew on a predicate": (
        "",
        "each of two transactions inserted a row that the other had found absent.",
    ),
    "stale read": ("", "a transaction missed a write that had committed before it began."),
    "internal inconsistency": (
        "",
        "a transaction's read does not follow from its own earlier reads and writes.",
    ),
}
# Those that databases show by design, and the strongest level that allows each.
ALLOWED = dict.fromkeys(
    ("lost update", "read skew", "non-repeatable read", "phantom", "long fork"), "read-committed"
)
ALLOWED |= dict.fromkeys(("write skew", "write skew on a predicate"), "snapshot-isolation")


@dataclass(frozen=True)
class Dependency:
    """One edge of an anomaly: `source` comes before `target`, because of `kind` ("ww", "wr", "rw",
    "process" or "realtime").
    """

    source: str
    target: str
    kind: str
    words: str
    key: Any = None


@dataclass(frozen=True)
class Anomaly:
    """A pattern of transactions that an isolation level forbids.

    name: Adya's (1999) where it has one, such as "G-single"; known_as: its common name, such as
    "lost update"; transactions: those concerned, by name; words: what happened; steps: the edges of
    its cycle, if it is one; exhaustive: whether a search of all executions found it, so that it
    concerns no transaction in particular.
    """

    name: str
    known_as: str
    transactions: tuple[str, ...]
    words: str
    steps: tuple[Dependency, ...] = ()
    exhaustive: bool = False

    @property
    def kind(self) -> str:
        """Its common name if it has one, else its name."""
        return self.known_as or self.name

    @property
    def rank(self) -> int:
        """Its place in `TEXTBOOK`, or after all of those."""
        return [*TEXTBOOK, self.kind].index(self.kind)

    @property
    def title(self) -> str:
        """All its names: "Lost update (P4, G-single)"."""
        adya = self.name if self.known_as and self.name.startswith("G") else ""
        others = ", ".join(filter(None, (TEXTBOOK.get(self.kind, ("",))[0], adya)))
        return self.kind[0].upper() + self.kind[1:] + (f" ({others})" if others else "")

    @property
    def meaning(self) -> str:
        """What anomalies of this kind have in common, as a sentence without its capital."""
        vague = (
            "each transaction must come before the next, in a cycle."
            if self.steps
            else "no order explains this."
        )
        return TEXTBOOK.get(self.kind, ("", vague))[1]

    def __str__(self) -> str:
        alias = f" ({self.known_as})" if self.known_as else ""
        lines = [
            f"{self.name}{alias}: {self.words}",
            *(f"  {n}. {step.words}" for n, step in enumerate(self.steps, 1)),
        ]
        return "\n".join(lines)
