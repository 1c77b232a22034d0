"""The guarantee, the limits and the problem of the unit on security."""

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from labkit.course.notebook.steps import find_step
from tests.harness.audit import every_nth, in_audit
from tests.harness.challenges import find_challenge
from tests.harness.plays import NEXT, play, presses
from tests.harness.units import judge, passes, rejection, rematch, solved, violations


def ledgers(delay, payloads):
    """Return the followers' ledgers if the first packet for n3 is withheld for a while."""
    names = solved("security")
    nodes = dict.fromkeys(names["SERVERS"], names["Guarded"]) | {"router": names["Router"]}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.link("router", "n3", latency=delay)
    for payload in payloads:
        cluster.client("Ann").call("n1", names["Order"](payload))
        cluster.run(0.05)
        cluster.link("router", "n3", latency=None)
    cluster.run(delay)
    return [cluster.nodes[id].ledger for id in ("n2", "n3")]


@pytest.mark.usefixtures("slow")
def test_replay_protection_accepts_a_packet_that_was_withheld_for_a_month():
    assert ledgers(30 * 24 * 3600, ["250 to Bob"]) == [["250 to Bob"], ["250 to Bob"]]


def test_problem_1_reordering_alone_makes_the_ledgers_differ():
    assert ledgers(0.5, ["250 to Bob", "leader n2"]) == [["250 to Bob"], []]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("class Guarded(Authenticating): pass", "twice"),
        ("def make_tag(key, p): return repr([p.sender, p.receiver, p.number])", "forged"),
    ],
)
def test_the_search_defeats_a_server_that_lacks_a_defence(code, expected):
    assert expected in violations("security", code)


@pytest.mark.parametrize(
    ("name", "buttons", "reason"),
    [
        (
            "rob the bank",
            ["As mallory: leader mallory", "As n1: 9000 to Mallory"],
            "its leader was n1",
        ),
        (
            "rob the bank",
            ["As n1: leader mallory", "As n1: 9000 to Mallory"],
            "its leader was mallory",
        ),
        ("rob the bank", ["As mallory: leader mallory", "As mallory: 9000 to Mallory"], "was n1"),
        ("rob the bank", ["As n1: 9000 to Mallory"] * 2, "still obeys n1"),
        ("overpay Bob", ["Send it with 950", "Send it as number 2"], "the tag did not fit"),
        (
            "overpay Bob",
            ["Send it with 950", "Restart n2", "Send it with 950"],
            "the tag did not fit",
        ),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(name, buttons, reason):
    assert reason in play("security", name, 0, [NEXT, *presses(*buttons)]).loss.reason


@pytest.mark.parametrize(
    "code",
    [
        "def make_tag(key, packet): raise NotImplementedError",
        "def is_authentic(key, me, packet): raise NotImplementedError",
        "def is_authentic(key, me, packet): return False",
    ],
)
def test_a_challenge_with_broken_tags_points_back_to_the_task(code):
    attempt = Attempt(find_challenge("overpay Bob"), find=solved("security", code).get)
    attempt.finish()
    assert "the task above" in attempt.loss.reason


@pytest.mark.usefixtures("slow")
def test_a_filter_for_mallorys_name_is_rejected():
    code = """
def is_authentic(key, me, packet):
    return "mallory" not in packet.payload.lower()
"""
    assert not rematch("security", "authenticate", code).still_works
    assert "removes the tag" in rejection("security", "authenticate", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("omitted", ["sender", "receiver", "number", "payload"])
def test_a_forgery_that_is_accepted_comes_with_a_run_in_which_it_is_executed(omitted):
    code = f"""
def make_tag(key, packet):
    names = [name for name in ("sender", "receiver", "number", "payload") if name != {omitted!r}]
    fields = [getattr(packet, name) for name in names]
    return hmac.new(key, repr(fields).encode(), "sha256").hexdigest()
"""
    with pytest.raises(AssertionError) as failure:
        find_step("authenticate").judged(solved("security", code).get)
    _, trace = failure.value.args[0]
    ledgers = [state.get("ledger", []) for state in trace.at(trace.now).state.values()]
    assert sorted(map(len, ledgers)) == [0, 1, 1, 2]


@pytest.mark.usefixtures("slow")
def test_replay_protection_in_memory_is_rejected():
    code = """
class Guarded(Authenticating):
    seen = ()

    def is_new(self, packet):
        self.seen += (packet.tag,)
        return self.seen.count(packet.tag) == 1
"""
    assert not rematch("security", "reject replays", code).still_works
    assert "after a restart" in rejection("security", "reject replays", code)


def test_the_prompt_says_that_a_packet_was_rejected():
    attempt = play("security", "overpay Bob", 0, [NEXT, *presses("Send it with 950")])
    assert "has rejected" in attempt.prompt


TAG = """
def make_tag(key, p):
    return hmac.new({key}, repr([{fields}]).encode(), "sha256").hexdigest()
"""
AUTHENTIC = "def is_authentic(key, me, p): return {}"
SEEN = """
class Guarded(Authenticating):
    def is_new(self, p):
        seen = self.disk.get("seen", [])
        is_new = [p.sender, p.number] not in seen
        self.disk["seen"] = {} if is_new else seen
        return is_new
"""
ENTRY = "[[p.sender, p.number]]"
HIGHEST_AND_GAPS = """
class Guarded(Authenticating):
    def is_new(self, p):
        highest, gaps = self.disk.get(p.sender, (0, []))
        gaps = [*gaps, *range(highest + 1, p.number + 1)]
        self.disk[p.sender] = (max(highest, p.number), [gap for gap in gaps if gap != p.number])
        return p.number in gaps
"""


def tag(fields="p.sender, p.receiver, p.number, p.payload", key="key"):
    return TAG.format(key=key, fields=fields)


HAS_A_WINDOW_OF_64 = """
class Guarded(Authenticating):
    def is_new(self, packet):
        seen = self.disk.get(f"seen from {packet.sender}", [0])
        if packet.number in seen or packet.number <= max(seen) - 64:
            return False
        self.disk[f"seen from {packet.sender}"] = sorted([*seen, packet.number])[-64:]
        return True
"""
REMEMBERS_256_PACKETS = """
class Guarded(Authenticating):
    def is_new(self, packet):
        seen = self.disk.get(packet.sender, [])
        if packet.number not in seen:
            self.disk[packet.sender] = [*seen, packet.number][-256:]
        return packet.number not in seen
"""
LUCKY_ANSWERS = [
    ("authenticate", tag("p.sender, p.receiver, p.number % 256, p.payload"), "the number to"),
    ("authenticate", tag("p.sender, p.receiver, p.number, p.payload[:99]"), "the payload to"),
    ("authenticate", tag("p.sender, p.receiver, p.number, p.payload.lower()"), "the payload to"),
    ("authenticate", tag("sorted([p.sender, p.receiver]), p.number, p.payload"), "the sender to"),
    ("authenticate", tag(key="key[:8]"), "all of `key`"),
    ("authenticate", AUTHENTIC.format("me in p.receiver and p.tag == make_tag(key, p)"), "exactly"),
    (
        "authenticate",
        AUTHENTIC.format("me == p.receiver and p.tag[:8] == make_tag(key, p)[:8]"),
        "the tag to",
    ),
    ("reject replays", SEEN.format(f"(seen + {ENTRY})[-50:]"), "executes packet"),
    (
        "reject replays",
        SEEN.format(f"[old for old in seen if old[0] == p.sender] + {ENTRY}"),
        "executes packet",
    ),
    ("reject replays", HAS_A_WINDOW_OF_64, "has never executed it"),
    ("reject replays", REMEMBERS_256_PACKETS, "a second time"),
]
TAGS_THE_PAYLOAD_APART = """
def make_tag(key, p):
    parts = (f"{p.sender} {p.receiver} {p.number}", p.payload)
    return "".join(hmac.new(key, part.encode(), "sha256").hexdigest() for part in parts)
"""
SWAPS_KEY_AND_DATA = """
def make_tag(key, p):
    data = f"{p.sender} {p.receiver} {p.number} {p.payload}"
    return hmac.new(data.encode(), key, "sha256").hexdigest()
"""
ONE_KEY_EACH = """
class Guarded(Authenticating):
    def is_new(self, p):
        name = f"{{p.sender}} {{{number}}}"
        if self.now < self.disk.get(name, -1):
            return False
        {store}(name, self.now + {lifetime})
        return True
"""


def one_key_each(number="p.number", lifetime="1e100", store="self.disk.__setitem__"):
    return ONE_KEY_EACH.format(number=number, lifetime=lifetime, store=store)


LATER = "(lambda *args: self.after(0.001, self.disk.__setitem__, *args))"
COMPARES_STRINGS = """
def is_authentic(key, me, packet):
    return packet.receiver == me and hmac.compare_digest(packet.tag, make_tag(key, packet))
"""
SUBTLE_MISTAKES = [
    ("authenticate", tag("p.sender, p.number, p.receiver + p.payload"), "the receiver to"),
    ("authenticate", tag("p.receiver, p.number, p.sender + p.payload"), "the sender to"),
    ("authenticate", tag("p.sender, p.receiver, p.number, p.payload.lstrip()"), "the payload to"),
    ("authenticate", tag().replace("return ", "return key.hex() + "), "contains the key"),
    ("authenticate", TAGS_THE_PAYLOAD_APART, "joins parts"),
    ("authenticate", SWAPS_KEY_AND_DATA, "the payload to"),
    ("authenticate", AUTHENTIC.format("me is p.receiver and p.tag == make_tag(key, p)"), "genuine"),
    (
        "authenticate",
        AUTHENTIC.format("me == p.receiver and len(p.tag) > 1 and p.tag in make_tag(key, p)"),
        "the tag to",
    ),
    ("reject replays", REMEMBERS_256_PACKETS.replace("256", "1024"), "a second time"),
    ("authenticate", COMPARES_STRINGS, "raises TypeError"),
    ("reject replays", HAS_A_WINDOW_OF_64.replace("64", "10_000"), "has never executed it"),
    ("reject replays", HIGHEST_AND_GAPS.replace("p.number])", "p.number][:100])"), "never"),
    ("reject replays", one_key_each(number="p.number % 4096"), "has never executed it"),
    ("reject replays", one_key_each(lifetime="365 * 24 * 3600"), "executes packet"),
    ("reject replays", one_key_each(store=LATER), "after a restart"),
]
TAGS_IN_A_GENERATOR = """
def make_tag(key, p):
    data = repr([p.sender, p.receiver, p.number, p.payload]).encode()
    return "".join(hmac.new(key, data, name).hexdigest() for name in ("sha256", "sha512"))
"""
HAS_A_REPEATING_TIMER = """
class Guarded(Guarded):
    def start(self):
        super().start()
        self.every(1.0, self.look)

    def look(self):
        self.is_attacked = self.rejected > 0
"""
OTHER_STYLES = [
    in_audit("authenticate", TAGS_IN_A_GENERATOR),
    in_audit("reject replays", one_key_each()),
    ("authenticate", tag("p.payload, p.number.to_bytes(4), p.sender + '>' + p.receiver")),
    ("reject replays", HIGHEST_AND_GAPS),
    in_audit("reject replays", HAS_A_REPEATING_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [*every_nth(3, LUCKY_ANSWERS), *(in_audit(*case) for case in SUBTLE_MISTAKES)],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("security", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES, ids=lambda value: value[-30:])
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("security", step, code)
    assert passes(card), card.text
