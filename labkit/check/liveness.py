"""Liveness: what must happen within a bound in virtual time (Alpern and Schneider 1985).

No protocol makes progress under arbitrary faults, so time counts only during a stable period
(`StablePeriod`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any

from labkit.check.past import Past
from labkit.check.rules import Finding, Rule
from labkit.check.semantics import refused
from labkit.check.steps import Call


def clients_served(
    within: float = 1.0,
    *,
    kinds: Collection[str] = (),
    fair: bool = True,
    able: Callable[[Past], Any] = lambda past: past.connected(*past.members),
) -> Rule:
    """The rule that a client that keeps asking is served within `within` seconds of one stable
    period.

    Unlike `labkit.authoring.requests_answered`, it is for clients that retry by themselves: a
    timeout or a refusal is no service.

    kinds: the classes of request; all by default. fair: False if it suffices that any one client is
    served, as with a lock that has no queue. able: whether service is required now; by default, if
    all nodes are up and connected.
    """
    rule = Rule(
        "Progress",
        f"Once the network is stable, a client is served within {within:g} s.",
        "liveness",
    )

    @rule.on_request(*kinds)
    def _asks_again(past: Past, call: Call) -> Finding | None:
        if past.period.since is None or not able(past):
            return None
        client = call.client if fair else "the clients"
        since = past.memory[client] = (
            since if (since := past.memory.get(client, -1.0)) >= past.period.since else past.now
        )
        if past.now < since + within:
            return None
        return Finding(
            f"{client} has not been served since {since:.3f} s, although no fault occurred",
            [call.client, call.node],
        )

    @rule.on_reply(*kinds)
    def _served(past: Past, call: Call) -> None:
        if call.answer is not None and not refused(call.answer.message):
            past.memory.pop(call.client if fair else "the clients", None)

    return rule
