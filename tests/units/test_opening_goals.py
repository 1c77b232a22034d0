"""The goals on which the units open are won in a few moves, and a loss is told its own reason."""

import pytest

from tests.harness.plays import NEXT, play

pytestmark = pytest.mark.usefixtures("slow")

FINISH = ("finish",)
CUT_OFF_TOKYO = ("partition", ("tokyo-3", "tokyo-bob"))
BOB_ORDERS = ("press", "Order in Tokyo")
ANN_EDITS = ("press", "Ann edits the list")
BOB_EDITS = ("press", "Bob edits the list")
ANN_WRITES = ("press", "Ann changes the dinner in Paris")
BOB_READS = ("press", "Bob reads in Tokyo")
NORTH = ("press", "Enter by the north door")
EAST = ("press", "Enter by the east door")
HUGE_ORDER = ("press", "Place a huge order")
RAISE = ("press", "Raise the price")
JOIN = ("press", "Add the fifth server")
TEA = ("press", "Order tea")
CAFE_READS = ("press", "The café reads")


def delivered(*messages: str) -> list[tuple[str, ...]]:
    return [move for message in messages for move in (("deliver", message), FINISH)]


# For each opening: some moves, and the words of their verdict.
WINS = {
    ("atomic-commit", "the last trip to Lisbon"): [
        (delivered("bob Book airline", "ann Book hotel"), "Bob has a flight without a room"),
    ],
    ("choosing", "three designs"): [
        ([("set", "design", "CRDT"), CUT_OFF_TOKYO, BOB_ORDERS], "The CRDT confirms in 1 ms"),
        (
            [("set", "design", "CRDT"), ("partition", ("virginia-1", "oregon-2")), BOB_ORDERS],
            "The CRDT confirms in 1 ms",
        ),
        (
            [("set", "design", "primary-backup"), CUT_OFF_TOKYO, ("run", 1.2), BOB_ORDERS],
            "The backup has made itself a primary",
        ),
    ],
    ("clocks", "the shopping list"): [
        ([ANN_EDITS, FINISH, BOB_EDITS], "keeps “milk”"),
        ([ANN_EDITS, BOB_EDITS], "gave the earlier change the higher timestamp"),
    ],
    ("consistency", "what is for dinner"): [
        ([BOB_READS, ANN_WRITES, ("run", 4.0), BOB_READS], "Bob reads “sushi” after"),
    ],
    ("elections-and-leases", "the silent leader"): [
        ([("pause", "n3"), NEXT, ("resume", "n3")], "n2 and n3 each believe"),
        ([("pause", "n3"), NEXT, ("restart", "n3")], "n2 and n3 each believe"),
        ([("crash", "n3"), NEXT, ("restart", "n3")], "n2 and n3 each believe"),
    ],
    ("failure-detection", "false alarm"): [([("set", "delay", 3)], "The boat is afloat")],
    ("gossip-and-crdts", "three doors"): [
        ([NORTH, EAST], "2 visitors are inside, and all three doors say 1"),
        ([NORTH, ("run", 0.5), EAST], "2 visitors are inside, and all three doors say 1"),
    ],
    ("isolation", "the piggy bank"): [
        (
            delivered("ann Read bank", "bob Read bank", "ann Euros bank", "bob Euros bank"),
            "paid in 2 €, and the bank holds 1 €. Bob's write",
        ),
    ],
    ("load-balancing", "equal turns"): [([HUGE_ORDER], "3 orders wait at s1")],
    ("paxos", "left or right"): [
        (
            [("crash", "gamma"), *delivered("ann Accept alpha", "bob Accept beta")],
            "Gamma, who could decide, is down",
        ),
    ],
    ("project", "two brokers"): [
        ([NEXT, ("crash", "b1")], "b2 leads without the tea"),
        ([NEXT, ("crash", "b1")], "before this one had a copy"),
    ],
    ("raft-in-practice", "the price of an espresso"): [
        ([RAISE, NEXT, RAISE, NEXT, RAISE, NEXT, ("restart", "n3")], "all 7 prices"),
    ],
    ("real-systems", "be the nemesis"): [
        (
            [("partition", "n3"), NEXT, ("press", "Write"), NEXT, ("press", "Read at n3")],
            "Ann reads 1, after her write of 2",
        ),
        (
            [("partition", "n3"), NEXT, ("press", "Read at n1")],
            "Ann reads nothing, after her write of 1 was acknowledged. n1 answered from its own",
        ),
    ],
    ("shards", "a fifth server"): [
        ([("press", "A new client"), FINISH] * 4 + [JOIN], "9 of 12 baskets have moved, 6 of"),
        ([("press", "A new client"), FINISH] * 2 + [JOIN], "hash modulo 5"),
    ],
    ("snapshots", "count the coins"): [
        ([("press", "Count the coins")], "She counts 390, because 10 coins are in no report"),
    ],
    ("sockets", "a stream of bytes"): [
        ([TEA, ("press", "Order cake"), FINISH, CAFE_READS], "reads “teacake”"),
        ([("press", "Order coffee"), NEXT, CAFE_READS], "reads “cof”"),
    ],
    ("state-machines", "where is the rover"): [
        ([("press", "Both at once")], "n1 puts the rover at 1 m, and n3 at -1 m"),
    ],
}
LOSSES = {
    ("atomic-commit", "the last trip to Lisbon"): [
        (delivered("bob Book airline", "bob Book hotel"), "so Bob has the whole trip"),
    ],
    ("choosing", "three designs"): [
        ([], "Bob has not ordered"),
        ([BOB_ORDERS], "Bob waited 221 ms. Raft"),
        ([CUT_OFF_TOKYO, BOB_ORDERS], "Bob is still waiting. Raft"),
        ([("set", "design", "primary-backup"), CUT_OFF_TOKYO, BOB_ORDERS], "only a backup"),
        ([("set", "design", "CRDT"), BOB_ORDERS], "could still reach another region"),
        ([("set", "design", "CRDT"), ("partition", "tokyo-3"), BOB_ORDERS], "came between him"),
    ],
    ("clocks", "the shopping list"): [
        ([BOB_EDITS, ANN_EDITS], "Ann made the last change"),
        ([BOB_EDITS, FINISH, ANN_EDITS], "Ann made the last change"),
        ([ANN_EDITS, ("run", 61), BOB_EDITS], "Bob edited so much later"),
        ([("set", "clock", "right"), ANN_EDITS, FINISH, BOB_EDITS], "Both clocks are right"),
    ],
    ("consistency", "what is for dinner"): [
        ([BOB_READS, ANN_WRITES], "Bob did not read while “pizza” was on its way"),
    ],
    ("elections-and-leases", "the silent leader"): [
        ([("pause", "n3"), ("run", 0.05), ("resume", "n3")], "Only n3 is in charge"),
        ([("pause", "n3")], "n2 has taken over, but has no running rival: n3 is paused"),
        ([("crash", "n1"), ("crash", "n2"), ("pause", "n3")], "No running server is in charge"),
    ],
    ("failure-detection", "false alarm"): [
        ([], "The reply came after 4 s"),
        ([("crash", "boat")], "The boat has really gone down"),
        ([NEXT, ("crash", "boat")], "The boat has gone down since it replied"),
    ],
    ("gossip-and-crdts", "three doors"): [
        ([], "Nobody has entered"),
        ([NORTH], "Only one visitor"),
        ([NORTH, NORTH], "so 2 is right"),
        ([NORTH, NORTH, EAST], "they will never agree"),
    ],
    ("isolation", "the piggy bank"): [
        (
            delivered("ann Read bank", "ann Euros bank", "bob Read bank", "bob Euros bank"),
            "the bank holds the 2 €",
        ),
    ],
    ("load-balancing", "equal turns"): [
        ([], "each server is done before its next one arrives"),
        ([HUGE_ORDER, ("run", 0.5)] * 4, "no server is idle"),
    ],
    ("paxos", "left or right"): [
        (delivered("bob Accept alpha", "bob Accept beta"), "Alpha and Beta have accepted Bob's"),
        ([*delivered("ann Accept beta"), ("crash", "beta")], "that still counts"),
    ],
    ("project", "two brokers"): [
        ([], "b1 leads, and has every acknowledged order"),
        ([("crash", "b1")], "never acknowledged"),
        ([NEXT, ("crash", "b1"), ("crash", "b2")], "Both brokers are down"),
    ],
    ("raft-in-practice", "the price of an espresso"): [
        ([], "n3 is still down"),
        ([RAISE, NEXT, ("restart", "n3")], "those were only 5"),
    ],
    ("real-systems", "be the nemesis"): [
        ([], "Ann has not read anything"),
        ([("press", "Read at n3")], "n3 returned 1, and no later write"),
        ([("press", "Read at n1")], "so it refused the read"),
        ([("crash", "n3"), NEXT, ("press", "Write"), NEXT, ("press", "Read at n3")], "no reply"),
    ],
    ("shards", "a fifth server"): [([JOIN], "6 of 8 baskets have moved, 4 of them")],
    ("snapshots", "count the coins"): [
        ([], "Time ran out before you pressed “Count the coins”"),
        ([("reseed", 1), ("press", "Count the coins")], "every coin was in exactly one report"),
        ([("reseed", 1), ("press", "Count the coins")], "Rewind, and count again"),
    ],
    ("sockets", "a stream of bytes"): [
        ([TEA, NEXT, CAFE_READS], "all of “tea” had arrived"),
        ([TEA] * 20, "has left its bytes unread"),
    ],
    ("state-machines", "where is the rover"): [
        ([("press", "Ann: go"), FINISH, ("press", "Bob: turn")], "in the same order"),
        ([("press", "Both at once"), ("press", "Bob: turn")], "each of those leads to 1 m"),
    ],
}

# Some moves, and the words of the last prompt before the run ends.
PROMPTS = {
    ("choosing", "three designs"): [
        ([], "cut Tokyo off"),
        ([CUT_OFF_TOKYO], "The server in Tokyo is cut off"),
    ],
    ("clocks", "the shopping list"): [([], "keeps the highest stamp")],
    ("consensus-numbers", "two tracks"): [([], "takes the smallest track")],
    ("failure-detection", "false alarm"): [([NEXT, ("crash", "boat")], "The boat has gone down")],
    ("paxos", "left or right"): [([], "A clerk is a node")],
    ("primary-backup", "GitHub, 2018"): [
        ([("crash", "east1")], "east1 is down. east2 acts as the primary"),
        ([("partition", "west"), ("press", "Open an issue")], "Only the east has #1"),
    ],
    ("raft-in-practice", "the price of an espresso"): [([("restart", "n3")], "running again")],
    ("real-systems", "be the nemesis"): [
        ([("crash", "n3")], "leads. n3 is down."),
        ([("partition", "n3")], "n3 reaches no other server, but still believes that it leads"),
    ],
}


def cases(verdicts):
    return [
        pytest.param(unit, name, moves, words, id=f"{name} {number}")
        for (unit, name), attempts in verdicts.items()
        for number, (moves, words) in enumerate(attempts, start=1)
    ]


@pytest.mark.parametrize(("unit", "name", "moves", "words"), cases(WINS))
def test_a_win_says_what_has_happened(unit, name, moves, words):
    assert words in play(unit, name, 0, moves).achievement


@pytest.mark.parametrize(("unit", "name", "moves", "words"), cases(LOSSES))
def test_a_wrong_attempt_is_told_why_it_failed(unit, name, moves, words):
    assert words in play(unit, name, 0, moves).loss.reason


@pytest.mark.parametrize(("unit", "name", "moves", "words"), cases(PROMPTS))
def test_a_prompt_states_the_rule_or_follows_the_moves(unit, name, moves, words):
    assert words in play(unit, name, 0, moves).turns[-1].prompt


@pytest.mark.parametrize(("unit", "name"), list(WINS))
def test_a_learner_who_only_watches_is_prompted_once(unit, name):
    assert len(play(unit, name, 0).turns) == 1


@pytest.mark.parametrize(
    ("unit", "name", "press"),
    [("consistency", "what is for dinner", ANN_WRITES), ("gossip-and-crdts", "three doors", NORTH)],
)
def test_a_press_that_begins_a_race_pauses_the_picture(unit, name, press):
    attempt = play(unit, name, 0, [("run", 0.01), press])
    assert attempt.turns[-1].time == attempt.moves[-1].time
