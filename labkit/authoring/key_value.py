"""The shared workload and rules for key-value stores.

The lab defines the requests `Get(key)`, `Put(key, value)` and `Append(key, value)`, and a `Reply`
whose field `answer` is the key's value after the request; initially it is "".
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import count, product
from string import ascii_lowercase
from typing import Any, NamedTuple

from labkit.authoring.scenario import Process, Scenario, Until
from labkit.check import Call, Finding, KeyValueSpec, Past, Rule, answers_linearizable
from labkit.client import Operation

REQUESTS = ("Get", "Put", "Append")
MIXED = ("Append", "Append", "Append", "Get", "Get", "Put")
Target = Callable[[], str] | Sequence[str]


def client(
    s: Scenario,
    name: str,
    to: Target,
    keys: Sequence[str] = ("x", "y"),
    *,
    mix: Sequence[str] = MIXED,
    requests: int | None = None,
    pause: float = 0.15,
    timeout: float = 60.0,
) -> Process:
    """The process of the client `name`, which makes `requests` sequential requests on `keys` (None:
    without end).

    to: a function that gives the node for the next request, or nodes to draw from, avoiding those
    that are down. mix: the classes of request to draw from. pause: the longest wait before a
    request. timeout: of each request; both are in virtual seconds. Values are unique words such as
    "ann3 ", except that some puts write "".
    """
    rng = s.rng(name)
    for number in count(1) if requests is None else range(1, requests + 1):
        yield rng.uniform(0, pause)
        kind = rng.choice(mix)
        key = rng.choice(keys)
        empty = rng.random() < 0.25
        value = (
            {}
            if kind == "Get"
            else {"value": "" if kind == "Put" and empty else f"{name}{number} "}
        )
        node = to() if callable(to) else rng.choice([id for id in to if s.cluster.up(id)] or to)
        yield s.invoke(name, node, kind, timeout=timeout, key=key, **value)


def read_all(
    s: Scenario, name: str, to: str, keys: Iterable[str], timeout: float = 60.0
) -> Process:
    """The process of the client `name`, which reads each of `keys` from the node `to`, with a
    `timeout` in virtual seconds.

    End a scenario with it, so that no lost write goes unnoticed.
    """
    for key in keys:
        yield s.invoke(name, to, "Get", timeout=timeout, key=key)


def reconnecting(
    s: Scenario, name: str, make: Callable[[str], Process], until: float = math.inf
) -> Process:
    """The endless client `make(name)`, for nodes that crash.

    When the node that it waits for has crashed, its request stays pending, and a new client
    ("ann-b", "ann-c", ...) takes over. It makes no request after the time `until`, and ends when
    its last one is over. The requests may be of any class.
    """
    suffixes = (
        "".join(letters)
        for length in count(1)
        for letters in product(ascii_lowercase, repeat=length)
    )
    for suffix in suffixes:
        for wish in make(name if suffix == "a" else f"{name}-{suffix}"):
            if isinstance(wish, Operation):
                yield _answer_or_crash(s, wish)
            else:
                yield wish
            if s.now >= until:
                return
            if isinstance(wish, Operation) and wish.outcome == "pending":
                # requests to a node that is down show nothing
                yield Until(partial(s.cluster.up, wish.to), 0.3)
                if s.now >= until:
                    return
                break
        else:
            return


def _answer_or_crash(s: Scenario, operation: Operation) -> Until:
    machine = s.cluster.network.machines[operation.to]
    boots = machine.boots
    return Until(
        lambda: operation.outcome != "pending" or machine.process is None or machine.boots != boots,
        math.inf,
    )


class Anomaly(NamedTuple):
    """Why the reply to `call` is not linearizable.

    `write` is the request concerned, if there is one.

    kind: "wrong-reply" (it does not fit its own request), "applied-twice" (the value of `write`
    occurs more often than it was written), "never-written" (a value that no client had written),
    "stale" (a read misses `write`, which a later reply shows again; or a reply shows what `write`
    has overwritten), "lost" (the reply misses `write`, and is not a read that a later reply
    contradicts), or "reordered" (any other violation).
    """

    kind: str
    call: Call
    write: Call | None
    text: str


QUESTIONS = {
    "wrong-reply": "Is this a stale or a future value, or the reply to a different request?",
    "applied-twice": "How does a server recognize a request that it has already executed?",
    "never-written": "Is each reply matched to the right request?",
    "stale": "How does the server that answers a read know that its state is current?",
    "lost": (
        "Where was the write stored when it was acknowledged, and did it ever reach the server "
        "that replied?"
    ),
    "reordered": "Is there one order of the requests that explains all the replies?",
}


def _meaning(request: Any, reply: Any) -> dict[str, Any] | None:
    if (kind := type(request).__name__) not in REQUESTS:
        return None
    said = {"f": kind.lower(), "key": request.key, "value": getattr(request, "value", None)}
    return said if reply is None else said | {"result": getattr(reply, "answer", None)}


def linearizability(
    explain: Callable[[Past, Anomaly], tuple[str, str] | None] = lambda past, anomaly: None,
) -> Rule:
    """The rule that the clients' history is linearizable (Herlihy and Wing, TOPLAS 1990).

    explain: `explain(past, anomaly)` returns a diagnosis and a hint if the trace shows the cause.
    Otherwise the diagnosis is the anomaly's kind, and the hint is a question.
    """
    rule = Rule(
        "Linearizability",
        "Each request takes effect once, at one instant between its invocation and its reply.",
    )
    check = answers_linearizable(KeyValueSpec(), _meaning)

    @rule.on_history
    def _history(past: Past) -> Finding | None:
        violation = check(past.trace)
        call = next(
            (call for call in past.calls if violation and call.end_seq == violation.seq), None
        )
        if violation is None or (call is None and violation.seq > past.seq):
            return None
        if call is None or call.reply is None:
            return Finding(violation.message, violation.nodes, QUESTIONS["reordered"], "reordered")
        anomaly = classify(past.calls, call) or Anomaly("reordered", call, None, violation.message)
        diagnosis, hint = explain(past, anomaly) or (anomaly.kind, QUESTIONS[anomaly.kind])
        return Finding(
            anomaly.text, (call.client, call.node), hint, diagnosis, call, violation.verdict
        )

    return rule


def describe(call: Call) -> str:
    """The request of `call` in words, as in "ann's Append(x, 'ann3 ')"."""
    value = "" if call.request["value"] is None else f", {_shown(call.request['value'])}"
    return f"{call.client}'s {call.kind}({call.request['key']}{value})"


def _shown(value: Any) -> str:
    return repr(f"…{value[-40:]}" if isinstance(value, str) and len(value) > 40 else value)


def _words(call: Call) -> list[str]:
    return str(call.reply["answer"]).split() if call.reply else []


def classify(calls: Sequence[Call], call: Call) -> Anomaly | None:
    """The anomaly that the reply to `call` shows by itself or with one earlier write among `calls`,
    if any.
    """
    assert call.reply is not None and call.end_seq is not None
    same = [
        one for one in calls if one.kind in REQUESTS and one.request["key"] == call.request["key"]
    ]
    writes = [one for one in same if one.kind != "Get" and one.seq < call.end_seq]
    answer = call.reply["answer"]
    words = _words(call)
    if "answer" not in call.reply:
        return Anomaly(
            "wrong-reply",
            call,
            None,
            f"{describe(call)} returned {call.reply['$']}, which has no `answer` field",
        )
    told = f"{describe(call)} returned {_shown(answer)}"
    value = call.request["value"]
    if (
        not isinstance(answer, str)
        or (call.kind == "Put" and answer != value)
        or not answer.endswith(value or "")
    ):
        return Anomaly(
            "wrong-reply",
            call,
            None,
            f"{told}, which cannot be the key's value immediately after that request",
        )
    for word in words:
        sources = [one for one in writes if word in one.request["value"].split()]
        if not sources:
            return Anomaly(
                "never-written",
                call,
                None,
                f"{told}, but no client has written {_shown(word)} to that key",
            )
        if words.count(word) > len(sources):
            return Anomaly(
                "applied-twice",
                call,
                sources[0],
                f"{told}: {describe(sources[0])} was applied twice",
            )
    for write in reversed(writes):
        word = write.request["value"].strip()
        known = [
            one
            for one in same
            if one.reply and one.end_seq < call.seq and (one is write or word in _words(one))
        ]  # type: ignore[operator]
        puts = (one for one in writes if one.kind == "Put" and one is not write)
        overwritten = any(one.reply is None or one.end_seq > write.seq for one in puts)  # type: ignore[operator]
        if known and word and not overwritten and word not in words:
            returns = call.kind == "Get" and any(
                word in _words(one) for one in same if one.seq > call.end_seq
            )
            how = "acknowledged" if known[0] is write else f"returned to {known[0].client}"
            text = (
                f"{told}, missing the effect of {describe(write)}, which was {how} at "
                f"{known[0].ended:.3f} s"
            )
            return Anomaly("stale" if returns else "lost", call, write, text)
        if known and write.kind == "Put":
            earlier = (one for one in writes if one.reply and (one.end_seq or 0) < write.seq)
            older = next((one for one in earlier if one.request["value"].strip() in words), None)
            if (
                older is not None
                and sum(one.request["value"] == older.request["value"] for one in writes) == 1
            ):
                text = (
                    f"{told}, although {describe(write)} had overwritten {describe(older)} by "
                    f"{known[0].ended:.3f} s"
                )
                return Anomaly("stale", call, write, text)
    return None
