"""Says why an alarm proves nothing, what a test has not yet tried, and what has caused a bug."""

import math
from collections.abc import Callable, Iterator
from itertools import combinations, pairwise

from labkit.authoring import Cause, Evidence, Step, cite, id_list

from .history import REPLICAS, REPLY_SECONDS, ROUNDING, History, Outage, Proof, Request, cite_outage

# --- Why the cited requests are legal


def why_legal(history: History, cited: list[Request]) -> Cause:
    """Return the facts that allow the replies which are the likeliest to have caused an alarm."""
    reads = [request for request in cited if request.is_answered_read]
    unanswered = [request for request in cited if request.answered is None]
    if not reads:
        return _why_silent(history, unanswered[-1]) if unanswered else _only_appends(cited)
    if len(reads) == 2 and (cause := _why_different(*reads)):
        return cause
    if cause := _why_surprising(history, reads[-1], cited):
        return cause
    read = reads[-1]
    hint = (
        f"op {read.op} has every value of {read.key} that was acknowledged before it began, each "
        "once, and in a possible order"
    )
    if any(append.key == read.key for append in history.repeated_appends()):
        hint += ". An append of a value that the list has already changes nothing"
    return Cause("legal", hint, [read.cite_end(), read.cite_begin()])


def _only_appends(cited: list[Request]) -> Cause:
    hint = "an acknowledged append proves nothing by itself. If a read contradicts it, cite that"
    return Cause("only-appends", hint, [request.cite_end() for request in cited])


def _why_silent(history: History, request: Request) -> Cause:
    if outage := history.outage_during(request):
        hint = (
            f"{outage.node} was {outage.kind} within {REPLY_SECONDS:g} s of the sending of op "
            f"{request.op}. During any fault, even at another replica, no reply is promised"
        )
        return Cause("during-fault", hint, [request.cite_end(), cite_outage(outage)])
    # Rounding up could turn the wait into the very time that it falls short of.
    seconds = math.floor((history.past.now - request.sent.time + ROUNDING) * 1000) / 1000
    hint = f"op {request.op} has waited for {seconds:g} s, and a reply may take {REPLY_SECONDS:g} s"
    return Cause("impatient", hint, [request.cite_end()])


def _why_different(first: Request, second: Request) -> Cause | None:
    evidence = [second.cite_end(), first.cite_end()]
    if first.key != second.key:
        return Cause("other-key", "the two reads are of different keys", evidence)
    shorter, longer = sorted((first, second), key=lambda read: len(read.values))
    if shorter.values == longer.values or shorter.end < longer.end:
        return None
    hint = (
        f"op {shorter.op} began before op {longer.op} ended, so it may have taken effect first, "
        "although its reply arrived last"
    )
    return Cause("overlapping-reads", hint, [*evidence, shorter.cite_begin()])


def _why_surprising(history: History, read: Request, cited: list[Request]) -> Cause | None:
    """Name each legal surprise in a read, since an alarm does not say which one has caused it."""
    present = set(read.values)
    appends = [append for append in history.appends_to(read.key) if append.begin < read.end]
    lacking = [append for append in appends if append.value not in present]
    # A test is likelier to require a value that has been acknowledged by now.
    acknowledged = [append for append in lacking if append.end < read.end]
    early = [append for append in appends if append.value in present and append.end > read.end]
    named = [append for append in (*lacking, *early) if append.op in [each.op for each in cited]]
    overtaking = _first_overtaking(read, appends)
    drawn = next(iter([*named, *acknowledged, *early, *lacking]), None)
    if drawn is None:
        return _why_overtaken(read, *overtaking) if overtaking else None

    others = []
    for verb, group in (("lack", lacking), ("have", early)):
        if values := [str(append.value) for append in group if append is not drawn]:
            others.append(f"{verb} {id_list(values)}")
    if overtaking:
        newer, older = overtaking
        others.append(f"have {newer.value} before {older.value}")
    cause = _why_open(read, drawn)
    if not others:
        return cause
    return cause._replace(hint=f"{cause.hint}. The read may also {', and '.join(others)}")


def _first_overtaking(read: Request, appends: list[Request]) -> tuple[Request, Request] | None:
    """Return two overlapping appends of which the later comes first in a read's list."""
    by_value = {append.value: append for append in appends}
    pairs = pairwise(by_value[value] for value in read.values if value in by_value)
    return next(((new, old) for new, old in pairs if old.begin < new.begin < old.end), None)


def _why_overtaken(read: Request, newer: Request, older: Request) -> Cause:
    hint = (
        f"op {older.op} had no reply when op {newer.op} began, so they may take effect in either "
        f"order. So {newer.value} may come before {older.value}"
    )
    reply = read.cite_end(about=[newer.value, older.value])
    return Cause("overtaking-append", hint, [reply, newer.cite_begin(), *older.cite_whole()])


def _why_open(read: Request, append: Request) -> Cause:
    """Explain an append that was still open when a read began, and so may be in it or not."""
    if append.value in read.values:
        hint = (
            f"op {append.op} had no reply when op {read.op} ended, but an append may take effect "
            f"without one. So {append.value} may be there"
        )
        reply = read.cite_end(f", with {append.value}", [append.value])
        return Cause("open-append", hint, [reply, append.cite_begin()])
    hint = (
        f"op {append.op} had no reply when op {read.op} began, so it may take effect after that "
        f"read. So {append.value} may be missing"
    )
    reply = read.cite_end(f", without {append.value}", [append.value])
    return Cause("overlapping-append", hint, [reply, read.cite_begin(), *append.cite_whole()])


# --- What a test has tried

# What a run lacks, as a clause, and a function that says whether the run has it after all.
Ingredient = tuple[str, Callable[["Attempts"], object]]
# A read so soon after an event can still meet its effects in any of the faulty stores.
SOON = 0.5  # seconds
PARTS_WITHOUT_FAULTS = ("a", "c")


class Attempts:
    """Answers questions about what the tester has done in a run."""

    def __init__(self, history: History):
        self.history = history
        self.crashes = [outage for outage in history.outages if outage.kind == "down"]
        self.restarts = [crash for crash in self.crashes if crash.end <= history.past.now]
        self.partitions = [outage for outage in history.outages if outage.kind == "isolated"]
        # What a test has tried includes the reads that got no reply.
        self.reads = [request for request in history.requests if not request.is_append]
        self._last_reads = {read.key: read for read in self.reads}

    def summary(self) -> str:
        counts: dict[str, list] = {
            "appends": self.history.appends,
            "answered reads": self.history.reads,
            "crashes": self.crashes,
            "partitions": self.partitions,
            "of the leader": self.isolated_leaders(),
        }
        return ", ".join(f"{name}: {len(items)}" for name, items in counts.items())

    def is_read_after(self, key: str, time: float) -> bool:
        return key in self._last_reads and self._last_reads[key].sent.time >= time

    def acknowledged(self) -> list[Request]:
        return [append for append in self.history.appends if append.answered]

    def sent_during(self, outage: Outage) -> list[Request]:
        requests = self.history.requests
        return [request for request in requests if outage.begin <= request.sent.time < outage.end]

    def sent_inside(self, partitions: list[Outage]) -> list[Request]:
        """Return the requests to a replica while one of these partitions isolates it."""
        return [
            request
            for partition in partitions
            for request in self.sent_during(partition)
            if request.node == partition.node
        ]

    def isolated_leaders(self) -> list[Outage]:
        steps = self.history.past.steps
        return [
            partition
            for partition in self.partitions
            for step in [step for step in steps(partition.node) if step.time <= partition.begin][
                -1:
            ]
            if step.after["role"] == "leader"
        ]

    def appended_outside(self, partition: Outage) -> list[Request]:
        """Return the appends that the other side acknowledges while a partition lasts."""
        return [
            request
            for request in self.sent_during(partition)
            if request.is_append and request.node != partition.node
            if request.reply_time < partition.end
        ]

    def calm_requests(self) -> list[Request]:
        """Return the requests after the first fault for which a reply was due."""
        history = self.history
        return [
            request
            for request in history.requests
            if any(outage.end <= request.sent.time for outage in history.outages)
            if request.deadline <= history.past.now and not history.outage_during(request)
        ]


def _reads_acknowledged(tried: Attempts) -> bool:
    return any(tried.is_read_after(each.key, each.reply_time) for each in tried.acknowledged())


def _repeated_reads(tried: Attempts) -> list[tuple[Request, Request]]:
    """Return the pairs of reads of one key at one replica that follow each other quickly."""
    reads = sorted(tried.reads, key=lambda read: (read.node, read.key))
    return [
        (first, second)
        for first, second in pairwise(reads)
        if (first.node, first.key) == (second.node, second.key)
        if second.sent.time - min(first.reply_time, first.deadline) < SOON
    ]


def _appends_between_reads(tried: Attempts) -> bool:
    first_ended = {key: tried.history.appends_to(key) for key in {read.key for read in tried.reads}}
    return any(
        first.begin < append.end < second.begin
        for first, second in _repeated_reads(tried)
        for append in first_ended[first.key]
    )


def _crashes_together(tried: Attempts) -> bool:
    return any(second.begin < first.end for first, second in combinations(tried.crashes, 2))


def _reads_across_restart(tried: Attempts) -> bool:
    return any(
        0 <= crash.begin - append.reply_time < SOON and tried.is_read_after(append.key, crash.end)
        for crash in tried.restarts
        for append in tried.acknowledged()
    )


def _overlapping_appends(tried: Attempts) -> list[Request]:
    appends = sorted(tried.acknowledged(), key=lambda append: append.key)
    return [
        second
        for first, second in pairwise(appends)
        if first.key == second.key and second.begin < first.end
    ]


def _reads_overlapping(tried: Attempts) -> bool:
    appends = _overlapping_appends(tried)
    return any(tried.is_read_after(append.key, append.reply_time) for append in appends)


def _appends_outside(tried: Attempts) -> bool:
    return any(map(tried.appended_outside, tried.isolated_leaders()))


def _reads_inside(tried: Attempts) -> bool:
    return any(
        not read.is_append and read.key == append.key and read.begin > append.end
        for partition in tried.isolated_leaders()
        for append in tried.appended_outside(partition)
        for read in tried.sent_inside([partition])
    )


def _appends_inside(tried: Attempts) -> list[Request]:
    requests = tried.sent_inside(tried.isolated_leaders())
    return [request for request in requests if request.is_append]


def _reads_appended_inside(tried: Attempts) -> bool:
    last_reads = {(read.key, read.node): read for read in tried.reads}
    return any(
        read.key == append.key and read.node != append.node and read.begin > append.begin
        for append in _appends_inside(tried)
        for read in last_reads.values()
    )


def _disturbed_appends(tried: Attempts) -> list[Request]:
    def is_disturbed(append: Request) -> bool:
        end = min(append.reply_time, append.deadline)
        outages = tried.history.outages
        return any(outage.begin < end and outage.end > append.sent.time for outage in outages)

    return list(filter(is_disturbed, tried.history.appends))


def _reads_disturbed(tried: Attempts) -> bool:
    appends = _disturbed_appends(tried)
    return any(tried.is_read_after(append.key, append.sent.time) for append in appends)


def _probes_after_partition(tried: Attempts) -> bool:
    return any(
        request.node == partition.node
        and partition.end <= request.sent.time
        and not any(
            crash.node == request.node and partition.end < crash.end <= request.sent.time
            for crash in tried.restarts
        )
        for request in tried.calm_requests()
        for partition in tried.partitions
    )


def _restarts_outside(tried: Attempts) -> list[Outage]:
    """Return the partitions of a leader in which the other side has appended, and restarted."""
    return [
        partition
        for partition in tried.isolated_leaders()
        if any(
            crash.node != partition.node and append.reply_time < crash.end < partition.end + SOON
            for append in tried.appended_outside(partition)[:1]
            for crash in tried.restarts
        )
    ]


def _asks_old_leader(tried: Attempts) -> bool:
    return any(
        request.node == partition.node and 0 <= request.sent.time - partition.end < SOON
        for partition in _restarts_outside(tried)
        for request in tried.history.requests
    )


def advice(part: str, tried: Attempts, *, has_tried_all: bool) -> str:
    """Return what else may help a test that has not provoked the bug of a part, or ""."""
    if repeated := tried.history.repeated_appends():
        first = repeated[0]
        return (
            f"Op {first.op} appends {first.value} to {first.key} again, which changes nothing in "
            "a correct store. Give every append a new value"
        )
    if not has_tried_all:
        return ""
    if part in PARTS_WITHOUT_FAULTS:
        return "Send more requests, and vary the pauses between them"
    return "Repeat your faults, and vary when they begin and how long they last"


_READ: Ingredient = (
    "it never read a key after an append to it had been acknowledged",
    _reads_acknowledged,
)
_ANSWER: Ingredient = ("none of its reads got a reply", lambda tried: tried.history.reads)
_CRASH: Ingredient = ("it never crashed a replica", lambda tried: tried.crashes)
_RESTART: Ingredient = ("it never restarted a replica", lambda tried: tried.restarts)
_PARTITION: Ingredient = ("it never isolated a replica", lambda tried: tried.partitions)
_LEADER: Ingredient = (
    "it never isolated the replica that was the leader",
    Attempts.isolated_leaders,
)
_OUTSIDE: Ingredient = (
    "with the leader isolated, it never both sent an append to another replica and got the reply",
    _appends_outside,
)

# For each bug, what brings it out, from the simple to the specific.
INGREDIENTS: dict[str, list[Ingredient]] = {
    "a": [
        _READ,
        _ANSWER,
        ("it never read one key twice at one replica in quick succession", _repeated_reads),
        (
            "no new value of a key was acknowledged between two quick reads of it at one replica",
            _appends_between_reads,
        ),
    ],
    "b": [
        _READ,
        _ANSWER,
        _CRASH,
        _RESTART,
        ("it never had two replicas down at the same time", _crashes_together),
        (
            (
                "after a restart, it never read a key for which an append had been acknowledged in "
                f"the {SOON:g} s before the crash"
            ),
            _reads_across_restart,
        ),
    ],
    "c": [
        _READ,
        _ANSWER,
        ("no two acknowledged appends to one key overlapped in time", _overlapping_appends),
        ("it never read a key after overlapping appends to it", _reads_overlapping),
    ],
    "d": [
        _READ,
        _ANSWER,
        _PARTITION,
        _LEADER,
        _OUTSIDE,
        (
            (
                "it never asked an isolated leader for what it had appended at the others during "
                "that partition"
            ),
            _reads_inside,
        ),
    ],
    "e": [
        _READ,
        _ANSWER,
        _PARTITION,
        _LEADER,
        ("it never sent an append to an isolated leader", _appends_inside),
        ("it never read elsewhere what it had sent to an isolated leader", _reads_appended_inside),
    ],
    "f": [
        _READ,
        _ANSWER,
        ("no fault was in force while an append was under way", _disturbed_appends),
        ("it never read a key after a fault had disturbed an append to it", _reads_disturbed),
        ("it never sent an append to an isolated leader", _appends_inside),
    ],
    "g": [
        _PARTITION,
        (
            "it never sent a request to an isolated replica",
            lambda tried: tried.sent_inside(tried.partitions),
        ),
        (
            f"after its first fault, no request was followed by {REPLY_SECONDS:g} s without faults",
            Attempts.calm_requests,
        ),
        (
            "in calm periods, it never asked a replica that had not restarted since its isolation",
            _probes_after_partition,
        ),
    ],
    "h": [
        _READ,
        _ANSWER,
        _PARTITION,
        _LEADER,
        _OUTSIDE,
        (
            "with the leader isolated, it never appended at the others and then restarted one",
            _restarts_outside,
        ),
        (
            "after such a restart, it never asked the old leader just after reconnecting it",
            _asks_old_leader,
        ),
    ],
}


# --- Which faults have brought out a bug, among the many that a test may inject

MAJORITY = 2


def cite_causes(part: str, history: History, proof: Proof) -> list[Evidence]:
    """Cite the one or two faults to which the bug of a part has reacted."""
    last = max(proof.requests, key=lambda request: request.end)
    end = last.sent.time if proof.kind == "silent" else last.reply_time
    appends = [each for each in history.appends_to(last.key) if each.value == proof.value]
    appended = min([end, *(append.reply_time for append in appends)])
    restarts: list[Step] = []
    outages: list[Outage] = []

    if part == "b":
        restarts = _forgetful_restarts(history, last.key, proof.value, end)[-MAJORITY:]
    if part in ("d", "h"):
        outages = [each for each in Attempts(history).isolated_leaders() if each.begin < appended]
    if part in ("e", "f"):
        outages = _partitions_if_any(
            [
                outage
                for append in appends
                for outage in history.outages
                if outage.begin < appended and outage.end > append.sent.time
            ]
        )
    if part == "g":
        earlier = [outage for outage in history.outages if outage.begin < end]
        own = [each for each in earlier if (each.node, each.kind) == (last.node, "isolated")]
        outages = own or earlier
    if part == "h":
        restarts = list(_disloyal_restarts(history, last.key, end))
        restarts = sorted(restarts, key=lambda boot: boot.seq)[-1:]

    evidence = [cite(boot, f"{boot.node} restarts") for boot in restarts]
    return evidence + [fact for outage in outages[-1:] for fact in _cite(history, outage, end)]


def _partitions_if_any(outages: list[Outage]) -> list[Outage]:
    return [outage for outage in outages if outage.kind == "isolated"] or outages


def _cite(history: History, outage: Outage, now: float) -> list[Evidence]:
    """Cite the fault itself, which follows the nemesis's order at once."""
    faults = history.past.trace.select("crash" if outage.kind == "down" else "partition")
    events = [event for event in faults if event.seq > outage.ordered.seq]
    if outage.kind == "down":
        return [cite(event, f"{event.node} crashes") for event in events[:1]]
    others = " and ".join(node for node in REPLICAS if node != outage.node)
    duration = "from here on" if outage.end > now else f"for {outage.end - outage.begin:.3g} s"
    text = f"{duration}, the network cuts {outage.node} off from {others}"
    return [cite(event, text) for event in events[:1]]


def _forgetful_restarts(history: History, key: str, value: int | None, end: float) -> list[Step]:
    """Return, in order, each replica's first restart after it has last had a value in a list."""
    restarts = []
    for node in REPLICAS:
        messages = [*history.past.sent(node, "Copy"), *history.past.received(node, "Copy")]
        copies = [copy for copy in messages if copy["key"] == key and value in copy["values"]]
        times = [copy.time for copy in copies if copy.time < end]
        boots = history.past.boots(node, since=max(times, default=end))
        restarts += [boot for boot in boots[:1] if boot.time < end]
    return sorted(restarts, key=lambda boot: boot.seq)


def _disloyal_restarts(history: History, key: str, end: float) -> Iterator[Step]:
    """Yield the restarts after which a replica has accepted a list against its promise."""
    for node in REPLICAS:
        promise = [0, ""]
        boot = None
        for step in history.past.steps(node):
            if step.time > end:
                break
            if step.cause == "boot":
                boot = step
            promise = step.written.get("promise", promise)
            copy = step.message
            if boot is None or copy is None or copy.kind != "Copy" or copy["key"] != key:
                continue
            is_granted = any(sent.kind == "Answer" and sent["is_granted"] for sent in step.sent)
            if is_granted and copy["version"][:2] < promise:
                yield boot
