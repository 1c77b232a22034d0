"""Reads a run as the tester's requests and faults, and finds what some of the requests prove.

Everything comes from the trace, and nothing from what the tester says that it has seen.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from labkit.authoring import Envelope, Evidence, Past, Step, cite

REPLICAS = ("s1", "s2", "s3")
REQUESTS = ("Append", "Read")
REPLY_SECONDS = 2.0  # in which a correct store answers, if no fault is in force
ROUNDING = 1e-9  # seconds; a timeout of exactly `REPLY_SECONDS` must be long enough
MAX_SHOWN_VALUES = 5


class Request(NamedTuple):
    """An `Append` or a `Read`.

    `begin` and `end` are the numbers of the events in which it left and its reply arrived. Unlike
    times, these are never equal. Without a reply, `end` is infinite and `answered` is None.
    """

    op: int
    key: str
    value: int  # what an append adds
    values: list[int]  # what a read has returned
    begin: int
    end: float
    sent: Envelope
    answered: Step | None

    @property
    def is_append(self) -> bool:
        return self.sent.kind == "Append"

    @property
    def is_answered_read(self) -> bool:
        return not self.is_append and self.answered is not None

    @property
    def reply_time(self) -> float:
        return math.inf if self.answered is None else self.answered.time

    @property
    def node(self) -> str:
        return self.sent.receiver

    @property
    def deadline(self) -> float:
        return self.sent.time + REPLY_SECONDS

    def cite_begin(self, remark: str = "") -> Evidence:
        action = f"appends {self.value} to {self.key}" if self.is_append else f"reads {self.key}"
        return cite(self.sent, f"op {self.op} begins: it {action} at {self.node}{remark}")

    def cite_end(self, remark: str = "", about: Sequence[int] = ()) -> Evidence:
        """Cite the reply. Of a long list, show the values that the remark is `about`."""
        if self.answered is None:
            return self.cite_begin(", and has no reply")
        if self.is_append:
            text = f"{self.node} acknowledges {self.value} in {self.key}"
        else:
            text = f"{self.node} returns {_abbreviated(self.values, about)}"
        return cite(self.answered, f"op {self.op} ends: {text}{remark}")

    def cite_whole(self, until: float = math.inf) -> list[Evidence]:
        """Cite the request's sending, and its reply if that arrives before an event."""
        if self.end < until:
            return [self.cite_begin(), self.cite_end()]
        return [self.cite_begin(", and has no reply yet")]


def _abbreviated(values: list[int], about: Sequence[int]) -> str:
    if len(values) <= MAX_SHOWN_VALUES:
        return str(values)
    count = len(values)
    positions = [0, count - 3, count - 2, count - 1]
    if about:
        positions = [index for index in range(count) if values[index] in about][:MAX_SHOWN_VALUES]
    if not positions:
        return f"{count} values"
    items = []
    for is_shown, indexes in groupby(range(count), key=lambda index: index in positions):
        items += [str(values[index]) for index in indexes] if is_shown else ["…"]
    return f"[{', '.join(items)}]"


class Outage(NamedTuple):
    """A time in which a replica is "down" or "isolated". If it still lasts, `end` is infinite."""

    node: str
    kind: str
    begin: float
    end: float
    ordered: Step  # in which the nemesis got the order


class Proof(NamedTuple):
    """A broken guarantee. An alarm must cite the `requests`, and may cite appends besides.

    `value` is the one that a list lacks or repeats, if the proof is about a list.
    """

    kind: str
    sentence: str
    requests: list[Request]
    evidence: list[Evidence]
    value: int | None = None


class History:
    """The tester's requests and faults so far."""

    def __init__(self, past: Past):
        self.past = past
        self.requests = _requests(past)
        self.outages = _outages(past)
        self.appends = [request for request in self.requests if request.is_append]
        self.reads = [request for request in self.requests if request.is_answered_read]
        # By key and value. A value that is appended again takes effect only once, somewhere between
        # its first request and its first acknowledgement.
        self._first_begun: dict[str, dict[int, Request]] = defaultdict(dict)
        self._first_ended: dict[str, dict[int, Request]] = defaultdict(dict)
        for append in self.appends:
            self._first_begun[append.key].setdefault(append.value, append)
        for append in sorted(self.appends, key=lambda append: append.end):
            self._first_ended[append.key].setdefault(append.value, append)

    def appends_to(self, key: str) -> list[Request]:
        """Return one append of each value to a key: the first to end, if any has ended."""
        return list(self._first_ended[key].values())

    def repeated_appends(self) -> list[Request]:
        """Return the appends of a value that has been sent to the same key before."""
        begun = self._first_begun
        return [append for append in self.appends if begun[append.key][append.value] is not append]

    def last_step_of(self, proof: Proof) -> Step | None:
        """Return the tester's first step in which it can know of a proof, if it takes one."""
        last = max(proof.requests, key=lambda request: request.end)
        if proof.kind != "silent":
            return last.answered
        return next(iter(self.past.steps("tester", since=last.deadline - ROUNDING)), None)

    def outage_during(self, request: Request) -> Outage | None:
        """Return the first fault that is in force between a request's sending and its deadline."""
        for outage in self.outages:
            if outage.begin <= request.deadline and outage.end > request.sent.time:
                return outage
        return None

    def proof_in(self, suspects: list[Request]) -> Proof | None:
        """Return what some requests prove together with all appends, or None if they are legal.

        Leaving out the other reads hides anomalies, and creates none. No search is needed, because
        a list shows the order in which its appends took effect.
        """
        reads_by_key = defaultdict(list)
        for request in suspects:
            if request.is_answered_read:
                if proof := self._wrong_values(request) or self._wrong_order(request):
                    return proof
                reads_by_key[request.key].append(request)
        proofs = [*map(_disagreement, reads_by_key.values()), *map(self._starvation, suspects)]
        return next(filter(None, proofs), None)

    def _starvation(self, request: Request) -> Proof | None:
        is_in_time = request.reply_time <= request.deadline
        is_due = self.past.now >= request.deadline - ROUNDING
        if is_in_time or not is_due or self.outage_during(request):
            return None
        sentence = (
            f"op {request.op} gets no reply from {request.node} in {REPLY_SECONDS:g} s, although "
            "no fault is in force"
        )
        evidence = [request.cite_begin(f", and has no reply after {REPLY_SECONDS:g} s")]
        return Proof("silent", sentence, [request], evidence)

    def _wrong_values(self, read: Request) -> Proof | None:
        begun = self._first_begun[read.key]
        seen = set()
        for value in read.values:
            if value not in begun or begun[value].begin > read.end:
                sentence = f"op {read.op} returns {value}, which nobody has appended to {read.key}"
                evidence = [read.cite_end(f", with {value}", [value])]
                return Proof("invented", sentence, [read], evidence)
            if value in seen:
                sentence = f"op {read.op} returns the value {value} more than once"
                evidence = [read.cite_end(f", which repeats {value}", [value]), read.cite_begin()]
                evidence += begun[value].cite_whole(until=read.end)
                return Proof("duplicate", sentence, [read], evidence, value)
            seen.add(value)
        for append in self.appends_to(read.key):
            if append.end < read.begin and append.value not in seen:
                sentence = (
                    f"op {read.op} lacks the value {append.value}, whose append was acknowledged "
                    "before that read began"
                )
                evidence = [
                    read.cite_end(f", without {append.value}", [append.value]),
                    append.cite_end(),
                ]
                evidence += [read.cite_begin(), append.cite_begin()]
                return Proof("missing", sentence, [read], evidence, append.value)
        return None

    def _wrong_order(self, read: Request) -> Proof | None:
        """Find a value whose append began after another had ended, but that does not follow it."""
        begun = self._first_begun[read.key]
        youngest = None  # of the appends of the values so far, the last to begin
        youngest_before: dict[int, Request | None] = {}
        for value in read.values:
            youngest_before[value] = youngest
            if youngest is None or begun[value].begin > youngest.begin:
                youngest = begun[value]
        for older in self.appends_to(read.key):
            newer = youngest_before.get(older.value, youngest)
            if newer is not None and older.end < newer.begin:
                sentence = (
                    f"op {read.op} has {newer.value} without {older.value} before it, although "
                    f"{older.value} was acknowledged before the append of {newer.value} began"
                )
                evidence = [read.cite_end(about=[newer.value, older.value])]
                evidence += [older.cite_end(), newer.cite_begin()]
                return Proof("order", sentence, [read], evidence, older.value)
        return None


def _disagreement(reads: list[Request]) -> Proof | None:
    """Find two reads of one key that cannot have seen the same growing list."""
    longest_first = sorted(reads, key=lambda read: -len(read.values))
    for longer, shorter in pairwise(longest_first):
        if longer.values[: len(shorter.values)] != shorter.values:
            sentence = (
                f"ops {shorter.op} and {longer.op} return lists of {longer.key} of which neither "
                "is the beginning of the other"
            )
            evidence = [longer.cite_end(), shorter.cite_end()]
            first, second = sorted((shorter, longer), key=lambda read: read.end)
            lost = next((value for value in first.values if value not in second.values), None)
            return Proof("fork", sentence, [shorter, longer], evidence, lost)

    earlier: Request | None = None  # of the longer reads, the first to end
    for _, group in groupby(longest_first, key=lambda read: len(read.values)):
        equals = list(group)
        later = max(equals, key=lambda read: read.begin)
        if earlier is not None and earlier.end < later.begin:
            sentence = (
                f"op {later.op} returns less than op {earlier.op}, which ended before it began"
            )
            evidence = [later.cite_end(), earlier.cite_end(), later.cite_begin()]
            lost = earlier.values[len(later.values)]
            return Proof("shrunk", sentence, [earlier, later], evidence, lost)
        earlier = min(filter(None, [earlier, *equals]), key=lambda read: read.end)
    return None


def cite_outage(outage: Outage) -> Evidence:
    action = "crashes" if outage.kind == "down" else "isolates"
    return cite(outage.ordered, f"the nemesis {action} {outage.node}")


def _requests(past: Past) -> list[Request]:
    answers = {}  # the tester's step that got the reply, by the id of the request
    for step in past.steps("tester"):
        if step.message and step.message.request and step.message.sender in REPLICAS:
            answers[step.message.request.id] = step

    requests = []
    for sent in past.sent("tester"):
        if sent.kind in REQUESTS and sent.receiver in REPLICAS:
            answered = answers.get(sent.id)
            request = Request(
                op=sent["op"],
                key=sent["key"],
                value=sent["value"] if sent.kind == "Append" else 0,
                values=answered.message["values"] if answered and answered.message else [],
                begin=sent.seq,
                end=answered.first if answered else math.inf,
                sent=sent,
                answered=answered,
            )
            requests.append(request)
    return requests


def _outages(past: Past) -> list[Outage]:
    outages: list[Outage] = []
    lasting: dict[tuple[str, str], int] = {}  # the index of each open outage, by kind and node
    for step in past.steps("nemesis"):
        faults = [(kind, node) for kind in ("down", "isolated") for node in step.after[kind] or ()]
        for fault in [fault for fault in lasting if fault not in faults]:
            index = lasting.pop(fault)
            outages[index] = outages[index]._replace(end=step.time)
        for kind, node in faults:
            if (kind, node) not in lasting:
                lasting[kind, node] = len(outages)
                outages.append(Outage(node, kind, begin=step.time, end=math.inf, ordered=step))
    return outages
