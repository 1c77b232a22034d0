"""The rows that the units' tasks show for natural wrong answers: each names the faulty step."""

import asyncio

import pytest

from tests.harness.units import judge, rejection, rematch
from tests.units.test_shards_unit import ACCEPTS_DUPLICATES, RETRIES_SLOWLY

pytestmark = pytest.mark.usefixtures("slow")

THANKS_ONCE = """
class Considerate(Considerate):
    @on(Rumour)
    def listen(self, msg, sender):
        if not self.heard:
            self.tell()
            return Thanks()
"""
SHARED_NUMBER = """
class Waiter(Waiter):
    @on(Buy)
    async def buy(self, msg, sender):
        bill = await super().buy(msg, sender)
        return Bill(number=self.guests, euros=bill.euros)
"""
OWN_WRITES_ONLY = """
class Counting(Phone):
    def write(self, text):
        self.count = getattr(self, "count", 0) + 1
        self.text = text
        self.stamp = self.count
        self.broadcast(Note(text=text, stamp=self.stamp))
"""
FORGETS_HISTORY = """
class Sharing(Sharer):
    def keep(self, change):
        if change.name not in self.seen:
            for name in change.seen:
                self.notes.pop(name, None)
            self.notes[change.name] = change.text
            self.seen.add(change.name)
"""
NUMBER_ONLY = """
class Reliable(Reliable):
    def handle(self, post):
        if post.number not in self.seen:
            self.seen.add(post.number)
            self.broadcast(post)
            self.deliver(post)
"""
NEVER_SENDS = """
class Reliable(Reliable):
    def handle(self, post):
        self.deliver(post)
"""
STABLE_IF = """
class Ordered(Sorting):
    def is_stable(self, stamp):
        return {} for heard in self.heard.values())
"""
NEVER_WAITS = """
class SessionCity(City):
    pass
"""
HIGHEST_NUMBER = """
class QuorumPhone(QuorumPhone):
    async def newest(self):
        return max(await self.ask(3, Read()), key=lambda gate: gate.number)
"""
VOTES_FOR_ALL = """
class Voter(Voter):
    @on(RequestVote)
    def asked(self, msg, sender):
        return Vote()
"""
STRICT_ACCEPT = """
class Faithful(Faithful):
    @on(Accept)
    def accept(self, msg, sender):
        if msg.n > self.promised:
            return super().accept(msg, sender)
"""
NEVER_ABORTS = """
class TwoPhaseAgency(Agency):
    async def arrange(self, trip):
        votes = [await self.call(id, Prepare(trip), timeout=None) for id in ("airline", "hotel")]
        if No() not in votes:
            self.broadcast(Decision(trip, True))
"""
VOTES_FOR_ANY_LOG = """
class Choosy(Choosy):
    def may_lead(self, log):
        return True
"""
NEVER_GUARDS = """
class Guarded(Cache):
    pass
"""
NEVER_TRUNCATES = """
class FixedBroker(FixedBroker):
    async def truncate(self):
        pass
"""


def rows(unit: str, step: str, code: str) -> dict[str, str]:
    """Return the role of each row in the diagram of a wrong answer, by the row's text."""
    steps = judge(unit, step, code).counterexample.steps
    return {caption: listed.role for listed in steps for caption in listed.captions}


@pytest.mark.parametrize(
    ("unit", "step", "code", "words"),
    [
        ("welcome", "peace and quiet", THANKS_ONCE, "and sends nothing to"),
        ("remote-calls", "bills", SHARED_NUMBER, "from ann, and `guests` is now 1"),
        ("clocks", "numbers", OWN_WRITES_ONLY, "which sends it with the stamp 1"),
        ("clocks", "seen", FORGETS_HISTORY, "but `self.seen` still lacks it"),
        ("broadcast", "leave nobody out", NUMBER_ONLY, "from bob, and does not show it"),
        ("broadcast", "leave nobody out", NEVER_SENDS, "bob receives Typed"),
        ("broadcast", "one order", STABLE_IF.format("any(heard >= stamp"), "{'ann': 0, 'bob': 5"),
        ("broadcast", "one order", STABLE_IF.format("all(heard > stamp"), "is {'bob': 40"),
        ("consistency", "fresh", NEVER_WAITS, "paris stores Ann's pizza"),
        ("quorums", "ask enough", HIGHEST_NUMBER, "phone3 receives Gate(version=3, number=53)"),
        ("caching", "guard the cache", NEVER_GUARDS, "the cache's `price` is"),
        ("raft-log", "who may lead", VOTES_FOR_ANY_LOG, "while its own log is ["),
        ("shards", "one owner", ACCEPTS_DUPLICATES + RETRIES_SLOWLY, "items in the basket"),
        ("raft-election", "one vote each", VOTES_FOR_ALL, "votes for itself"),
        ("paxos", "keep a promise", STRICT_ACCEPT, "alpha promises number 3"),
        ("atomic-commit", "both or none", NEVER_ABORTS, "for trip 67, and sends nothing"),
        ("project", "the fix", NEVER_TRUNCATES, "b1 stores “order 4 at b1” at offset 1"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_row_has_the_fact_that_explains_a_wrong_answer(unit, step, code, words):
    assert words in "\n".join(rows(unit, step, code))


@pytest.mark.parametrize(
    ("step", "code", "words"),
    [("numbers", OWN_WRITES_ONLY, "does not show it"), ("seen", FORGETS_HISTORY, "“cake” from")],
    ids=["numbers", "seen"],
)
def test_a_wrong_screen_is_blamed_on_an_arrival_and_not_on_the_next_change(step, code, words):
    roles = [role for row, role in rows("clocks", step, code).items() if words in row]
    assert roles == ["violation"]


BANK = """
class LockedBank(LockedBank):
    @on(Lock)
    async def lock(self, msg, sender):
        while self.holder is not None:
            {busy}
        self.holder = sender
        {grant}

    @on(Unlock)
    def unlock(self, msg, sender):
        {release}
        {confirm}
"""
CORRECT_LINES = {
    "busy": "await self.sleep(0.05)",
    "grant": "return Done()",
    "release": "self.holder = None",
    "confirm": "return Done()",
}


@pytest.mark.parametrize(
    ("wrong_line", "hint"),
    [
        ({"busy": "return None"}, "although `holder` is None"),
        ({"grant": "self.send(sender, Done())"}, "`send` is not a reply"),
        ({"grant": "pass"}, "the reply to Lock. Does the handler return"),
        ({"release": "pass"}, "Does Unlock release the lock?"),
        ({"confirm": "pass"}, "the reply to Unlock. Does the handler return"),
    ],
)
def test_the_hint_about_a_stuck_lock_follows_the_run(wrong_line, hint):
    card = judge("isolation", "one at a time", BANK.format(**CORRECT_LINES | wrong_line))
    assert hint in card.counterexample.violation.hint


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("await reader.readexactly((8,))", "needs a number of bytes, but got (8,)"),
        ("await reader.read(b'8')", "needs a number of bytes, but got b'8'"),
        ("json.loads(8)", "not int ("),
    ],
)
def test_a_type_error_in_reading_a_frame_is_quoted_with_its_line(line, words):
    asyncio.run(asyncio.sleep(0))  # This leaves the thread without an event loop.
    verdict = rejection("sockets", "frames", f"async def read_frame(reader):\n    {line}")
    assert words in verdict and f"`{line}`" in verdict


IGNORES_RECOVERY = """
class Listener(Listener):
    @on(AllWell)
    def hear(self, msg, sender):
        self.silence.reset(20)
"""
FORGETS_TIMER_AFTER_ALARM = """
class Listener(Listener):
    @on(AllWell)
    def hear(self, msg, sender):
        if not self.alarm:
            self.silence.reset(20)
        self.alarm = False
"""
KEEPS_IF_NEWER = """
class ConvergingCity(SessionCity):
    @on(Note)
    def keep(self, note, sender):
        if note.time > {than}:
            self.notes[note.key] = note.value
            self.times[note.key] = {stamp}
"""
ANY_KEY = KEEPS_IF_NEWER.format(than="max(self.times.values(), default=0)", stamp="note.time")
TIME_OF_ARRIVAL = KEEPS_IF_NEWER.format(than="self.times.get(note.key, 0)", stamp="self.now")
RETURNS_ACKNOWLEDGEMENT = """
class LinearizablePhone(QuorumPhone):
    async def newest(self):
        return (await self.ask(3, await super().newest()))[0]
"""
REPLACES_ALL = """
class Sharing(Sharer):
    def keep(self, change):
        self.notes = {change.name: change.text}
        self.seen |= change.seen | {change.name}
"""
GIVES_UP_FOR_GOOD = """
class Ada(Node):
    def start(self):
        self.thinks = "dead"
        self.send("bob", Question())

    @on(Answer)
    def answered(self, msg, sender):
        pass
"""
SWAPS_FIELDS = """
class Waiter(Waiter):
    @on(Buy)
    async def buy(self, msg, sender):
        bill = await super().buy(msg, sender)
        return Bill(number=bill.euros + 10, euros=bill.number)
"""
ALWAYS_ABORTS = """
class TwoPhaseAgency(Agency):
    async def arrange(self, trip):
        await self.call("airline", Prepare(trip), timeout=None)
        self.broadcast(Decision(trip, False))
"""


@pytest.mark.parametrize(
    ("unit", "step", "code", "verdict"),
    [
        ("welcome", "patience", GIVES_UP_FOR_GOOD, "before even a healthy Bob"),
        ("failure-detection", "silence", IGNORES_RECOVERY, "A heartbeat arrived at 211 s"),
        ("failure-detection", "silence", FORGETS_TIMER_AFTER_ALARM, "capsized at 235 s"),
        ("clocks", "seen", REPLACES_ALL, "Bob had not seen that when writing"),
        ("consistency", "agree", ANY_KEY, "diverge"),
        ("consistency", "agree", TIME_OF_ARRIVAL, "diverge"),
        ("quorums", "write back", RETURNS_ACKNOWLEDGEMENT, "which is older"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_nearly_right_answer_is_rejected_for_its_own_fault(unit, step, code, verdict):
    assert verdict in rejection(unit, step, code)


@pytest.mark.parametrize(
    ("unit", "step", "code"),
    [
        ("failure-detection", "silence", IGNORES_RECOVERY),
        ("atomic-commit", "both or none", ALWAYS_ABORTS),
    ],
    ids=["heartbeat", "decision"],
)
def test_no_row_misses_the_reply_to_a_message_that_needs_none(unit, step, code):
    assert "no reply follows" not in "\n".join(rows(unit, step, code))


@pytest.mark.parametrize(("code", "is_shared"), [(SHARED_NUMBER, True), (SWAPS_FIELDS, False)])
def test_shared_attributes_are_blamed_only_for_the_latest_guests_number(code, is_shared):
    hint = judge("remote-calls", "bills", code).counterexample.violation.hint
    assert ("share the attributes" in hint) == is_shared


def test_a_server_that_votes_twice_is_not_said_to_have_heard_of_no_leader():
    replayed = rematch("raft-election", "one vote each", VOTES_FOR_ALL)
    assert replayed.reason.endswith("both lead.")


COUNTS_IN_ITS_CLASS = """
class Chatterbox(Villager):
    told = []

    def tell(self):
        super().tell()
        Chatterbox.told.append(1)
        if len(Chatterbox.told) < 20:
            self.after(0.1, self.tell)
"""


def test_an_attack_that_shared_state_makes_unrepeatable_does_not_end_the_check():
    assert rematch("welcome", "rumour", COUNTS_IN_ITS_CLASS).kind == "unplayable"
