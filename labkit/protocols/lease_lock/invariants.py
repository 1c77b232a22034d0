"""Invariants of a lock with leases and fencing tokens: one holder at a time, and tokens that only
grow.

Workers show whether they hold the lock (`holding`), and the storage shows the last token that it
`accepted`. The lock server sends `Granted(request, token)`.
"""

from __future__ import annotations

from collections.abc import Callable

from labkit.check import Envelope, Finding, Past, Rule, Step


def one_holder(
    excused: Callable[[Past, str], bool] = lambda past, node: False,
    explain: Callable[[Past, str, str], tuple[str, str]] = lambda past, old, new: ("", ""),
) -> Rule:
    """The rule that at most one running node holds the lock (Dijkstra 1965).

    excused: whether a node cannot know that its lease has expired, because it was paused, say.
    explain: `explain(past, old, new)` gives a diagnosis and a hint.
    """
    rule = Rule("Mutual exclusion", "At most one worker holds the lock at a time.")

    @rule.on_change("holding")
    def _two_holders(past: Past, step: Step) -> Finding | None:
        new = step.node
        for old in past.up if step.after["holding"] is True else ():
            if (
                old != new
                and past.state[old]["holding"] is True
                and not (excused(past, old) or excused(past, new))
            ):
                diagnosis, hint = explain(past, old, new)
                return Finding(f"{old} and {new} both hold the lock", [old, new], hint, diagnosis)
        return None

    return rule


mutual_exclusion = one_holder()

tokens_only_grow = Rule(
    "Fencing",
    "The storage never accepts a token lower than one it has already accepted, even across a "
    "crash.",
)


@tokens_only_grow.on_change("accepted")
def _stale_token(past: Past, step: Step) -> Finding | None:
    node = step.node
    token = step.after["accepted"]
    if isinstance(token, int):
        if token < past.memory.get(node, token):
            return Finding(f"{node} accepted token {token} after token {past.memory[node]}", [node])
        past.memory[node] = token
    return None


tokens_are_unique = Rule(
    "Increasing tokens",
    "Each grant has a higher token than all earlier grants to other workers, even across a crash.",
    memory=list,
)


@tokens_are_unique.on_send("Granted")
def _token_reused(past: Past, grant: Envelope) -> Finding | None:
    server = grant.sender
    worker = grant.receiver
    token = grant["token"]
    if type(token) is not int:
        return Finding(
            f"{server} grants the token {token!r}",
            [server],
            "A token must be an integer",
            "not-an-integer",
        )
    rivals = [(given, to, time) for given, to, _, time in past.memory if given >= token]
    if rivals and any(one[:3] == (token, worker, grant["request"]) for one in past.memory):
        return None  # the same answer to the same request
    past.memory.append((token, worker, grant["request"], past.now))
    if not (rivals := [one for one in rivals if one[1] != worker]):
        return None
    given, other, time = max(rivals)
    text = f"{server} grants {worker} token {token}, after it granted {other} token {given}"
    if past.up.get(server, 0.0) > time or past.crashed.get(server, -1.0) >= time:
        hint = f"{server} restarted in between. Is each token on disk before its grant is sent?"
        return Finding(text, [server, worker, other], hint, "after-restart")
    return Finding(
        text,
        [server, worker, other],
        "Each grant must have a higher token than the previous one",
        "reused",
    )
