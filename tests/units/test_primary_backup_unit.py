"""The tasks, guarantees and problems of the unit on primary-backup replication."""

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from tests.harness.audit import in_audit
from tests.harness.challenges import find_challenge, finder
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, rematch, solved, violations
from notebooks.support.primary_backup import diagrams
from notebooks.support.primary_backup.challenges import describe_backup

UNIT = "primary-backup"
STOPS_WAITING = """
class SyncPrimary(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        for _ in range(8):
            try:
                await self.call("backup", Sold(number=number), timeout=0.05)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""
DISTANT_BACKUP = """
Fan.WANTS = 100

class SyncPrimary(SyncPrimary):
    def call(self, to, msg, timeout):
        return super().call(to, msg, timeout=1.0)
"""
TELLS_TWICE = """
class SyncPrimary(AsyncPrimary):
    def buy(self, msg, sender):
        self.send("backup", Sold(number=self.sold + 1))
        return super().buy(msg, sender)
"""
YIELDS_ONLY_TO_ANN = """
class FencingBackup(FencingBackup):
    def buy(self, msg, sender):
        return super().buy(msg, sender) if sender == "ann" else Backup.buy(self, msg, sender)
"""
ACKNOWLEDGES_FREE_SEATS = """
class FencingBackup(Backup):
    @on(Sold)
    def hear(self, msg, sender):
        if msg.number > self.sold:
            return super().hear(msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_a_backup_that_lets_the_old_office_sell_free_seats_is_rejected():
    assert "had taken over" in rejection(UNIT, "one seller", ACKNOWLEDGES_FREE_SEATS)


@pytest.mark.usefixtures("slow")
def test_an_office_that_replies_after_some_attempts_is_rejected():
    assert "both have seat" in rejection(UNIT, "wait for the backup", STOPS_WAITING)


@pytest.mark.usefixtures("slow")
def test_the_search_catches_a_split_brain():
    assert "Unique seats" in violations(UNIT, "class FencingBackup(Backup): pass")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("office", "latency", "exposed"), [("AsyncPrimary", 0.02, 2), ("SyncPrimary", 0.1, 0)]
)
def test_latency_and_exposed_seats_are_as_calculated(office, latency, exposed):
    names = solved(UNIT, DISTANT_BACKUP)
    nodes = {"office": names[office], "backup": names["Backup"], "ann": names["Fan"]}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.link("office", "backup", latency=0.04)
    cluster.run(0.005)  # so that each sample falls between two arrivals
    unknown_counts = []
    for _ in range(100):
        cluster.run(0.01)
        unknown_counts.append(len(cluster.nodes["ann"].seats) - cluster.nodes["backup"].sold)
    assert len(cluster.nodes["ann"].seats) == round(1 / latency)
    assert max(unknown_counts) == exposed


def test_a_restarted_office_sells_the_first_seat_again():
    names = solved(UNIT)
    cluster = Cluster(
        nodes={"office": names["SyncPrimary"], "backup": names["FencingBackup"]}, seed=1
    )
    assert cluster.client("ann").call("office", names["Buy"]()).number == 1
    cluster.restart("office")
    assert cluster.client("bob").call("office", names["Buy"]()).number == 1


GIVES_UP_LATE = """
class SyncPrimary(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        for _ in range({attempts}):
            try:
                await self.call("backup", Sold(number=number), timeout=0.05)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("attempts", [20, 100])
def test_an_office_that_no_firm_backup_could_stop_is_rejected(attempts):
    code = GIVES_UP_LATE.format(attempts=attempts)
    assert "had not heard" in rejection("primary-backup", "wait for the backup", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"), [("wait for the backup", TELLS_TWICE), ("one seller", YIELDS_ONLY_TO_ANN)]
)
def test_a_fix_that_stops_only_one_attack_is_rejected(step, code):
    assert rematch(UNIT, step, code).kind == "stopped"
    assert "seat" in rejection(UNIT, step, code)


def crash_during_the_next_sale(attempt):
    attempt.drop(next(message for message in attempt.in_flight() if message.name == "Sold"))
    attempt.next_turn()
    attempt.crash("office")


def drop_both_and_crash(attempt):
    for message in attempt.in_flight():
        attempt.drop(message)
    attempt.crash("office")


@pytest.mark.parametrize(
    ("name", "play", "reason"),
    [
        ("lose a sale", lambda attempt: attempt.crash("office"), "counted up to seat 1"),
        ("lose a sale", lambda attempt: attempt.crash("backup"), "The backup is down"),
        ("lose a sale", crash_during_the_next_sale, "counted up to seat 2"),
        ("lose a sale", lambda attempt: attempt.drop(attempt.in_flight()[0]), "still running"),
        ("lose a sale", drop_both_and_crash, "no fan holds a ticket from it"),
        ("one seat, two tickets", Attempt.finish, "No fan bought from the backup"),
        ("one seat, two tickets", lambda attempt: attempt.crash("office"), "only the backup sells"),
        (
            "one seat, two tickets",
            lambda attempt: attempt.link("office", "backup", cut=True),
            "the backup's acknowledgement",
        ),
    ],
)
def test_a_wrong_attempt_is_explained(name, play, reason):
    attempt = Attempt(find_challenge(name), find=finder(COURSE.unit(UNIT)))
    if attempt.prompt is None:
        attempt.next_turn()
    play(attempt)
    attempt.finish()
    assert reason in attempt.loss.reason


def test_the_picture_pauses_at_each_report_of_a_repaired_office():
    names = solved(UNIT)
    find = (names | {"AsyncPrimary": names["SyncPrimary"]}).get
    attempt = Attempt(find_challenge("lose a sale"), find=find)
    assert "seat 1" in attempt.next_turn()
    assert "seat 2" in attempt.next_turn()


def test_a_seat_that_arrives_after_the_fans_timeout_is_no_ticket():
    attempt = Attempt(find_challenge("lose a sale"), find=solved(UNIT).get)
    cluster = attempt.cluster
    for fan in ("ann", "bob"):
        cluster.link("office", fan, latency=0.05, one_way=True)
        cluster.link(fan, "backup", cut=True)
    cluster.run(0.08)
    cluster.crash("office")
    assert "no fan holds a ticket from it" in describe_backup(cluster)


def test_an_attack_that_splits_a_repaired_office_is_told_of_the_seat_sold_twice():
    names = solved(UNIT)
    find = (names | {"AsyncPrimary": names["SyncPrimary"]}).get
    attempt = Attempt(find_challenge("lose a sale"), find=find)
    attempt.link("ann", "office", cut=True)
    attempt.finish()
    assert "sold twice" in attempt.loss.reason


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "outcome"),
    [
        ("wait for the backup", "no fan holds a ticket from it"),
        ("one seller", "office confirmed seat 1."),
    ],
)
def test_a_stopped_attack_is_told_what_happened_instead(step, outcome):
    assert outcome in rematch(UNIT, step).reason


@pytest.mark.parametrize(
    ("server", "latency"), [(diagrams.AsyncServer, 0.02), (diagrams.Server, 0.08)]
)
def test_a_drawn_write_takes_as_long_as_the_text_says(server, latency):
    trace = diagrams.run_write(server)
    request = diagrams.first_send(trace, diagrams.Request)
    reply = diagrams.first_send(trace, diagrams.Reply)
    assert reply.due - request.time == pytest.approx(latency)


def test_only_the_new_primary_replies_in_the_drawn_failover():
    sends = list(diagrams.run_failover().select("send"))
    assert [send.peer for send in sends if isinstance(send.data, diagrams.Request)] == ["n1", "n2"]
    assert [send.node for send in sends if isinstance(send.data, diagrams.Reply)] == ["n2"]


RESERVES_ALL_SEATS = """
class SyncPrimary(SyncPrimary):
    def call(self, to, msg, timeout):
        return super().call(to, Sold(number=80), timeout=timeout)
"""
NEVER_RESENDS = """
class SyncPrimary(SyncPrimary):
    def call(self, to, msg, timeout):
        return super().call(to, msg, timeout=None)
"""
STEPS_DOWN = """
class FencingBackup(FencingBackup):
    def buy(self, msg, sender):
        self.sold_at = self.now
        return super().buy(msg, sender)

    def hear(self, msg, sender):
        self.in_charge = self.in_charge and self.now < self.sold_at + 60
        return super().hear(msg, sender)
"""
REMEMBERS_THE_OLD_COUNT = """
class FencingBackup(FencingBackup):
    def buy(self, msg, sender):
        self.in_charge = self.in_charge or self.sold
        return Backup.buy(self, msg, sender)
"""
RESENDS_SLOWLY = """
class SyncPrimary(SyncPrimary):
    def call(self, to, msg, timeout):
        return super().call(to, msg, timeout=0.3)
"""
CONFIRMS_KNOWN_SALES = """
class FencingBackup(FencingBackup):
    known = 0

    def hear(self, msg, sender):
        if not self.in_charge:
            self.known = max(self.known, msg.number)
        if msg.number <= self.known:
            return Backup.hear(self, msg, sender)
"""
BELIEVES_THE_LAST_REPORT = """
class FencingBackup(Backup):
    def start(self):
        super().start()
        self.in_charge = False

    @on(Buy)
    def buy(self, msg, sender):
        self.in_charge = True
        return super().buy(msg, sender)

    @on(Sold)
    def hear(self, msg, sender):
        if not self.in_charge:
            self.sold = msg.number
            return Ack()
"""
RESENDS_A_THOUSAND_TIMES = """
class SyncPrimary(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        for _ in range(1000):
            try:
                await self.call("backup", Sold(number=number), timeout=0.1)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""
CONFIRMS_AFTER_A_DAY = """
class SyncPrimary(Office):
    @on(Buy)
    async def buy(self, msg, sender):
        self.sold += 1
        number = self.sold
        deadline = self.now + 86_400
        while self.now < deadline:
            try:
                await self.call("backup", Sold(number=number), timeout=0.1)
                break
            except TimeoutError:
                pass
        return Seat(number=number)
"""
TAKES_ANY_ACK = """
class SyncPrimary(Office):
    is_busy = False

    @on(Buy)
    async def buy(self, msg, sender):
        while self.is_busy:
            await self.sleep(0.05)
        self.is_busy = True
        self.is_acknowledged = False
        self.sold += 1
        while not self.is_acknowledged:
            self.send("backup", Sold(number=self.sold))
            await self.sleep(0.06)
        self.is_busy = False
        return Seat(number=self.sold)

    @on(Ack)
    def acknowledged(self, msg, sender):
        self.is_acknowledged = True
"""
SELLS_SEAT_ZERO = """
class SyncPrimary(SyncPrimary):
    async def buy(self, msg, sender):
        seat = await super().buy(msg, sender)
        return Seat(number=seat.number - 1)
"""
STEPS_DOWN_AFTER_A_DAY = """
class FencingBackup(FencingBackup):
    def buy(self, msg, sender):
        self.sold_at = self.now
        return super().buy(msg, sender)

    def hear(self, msg, sender):
        self.in_charge = self.in_charge and self.now < self.sold_at + 86_400
        return super().hear(msg, sender)
"""
IGNORES_A_RESENT_SALE = """
class FencingBackup(FencingBackup):
    def hear(self, msg, sender):
        if msg.number > self.sold:
            return super().hear(msg, sender)
"""
TAKES_OVER_IN_A_LULL = """
class FencingBackup(FencingBackup):
    heard_at = 0

    def hear(self, msg, sender):
        self.in_charge = self.in_charge or self.now > self.heard_at + 5
        self.heard_at = self.now
        return super().hear(msg, sender)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit("wait for the backup", GIVES_UP_LATE.format(attempts=1000), "had not heard"),
        ("wait for the backup", RESERVES_ALL_SEATS, "no fan has asked"),
        ("wait for the backup", NEVER_RESENDS, "within half a second"),
        in_audit("one seller", STEPS_DOWN, "had taken over"),
        in_audit("one seller", REMEMBERS_THE_OLD_COUNT, "had taken over"),
        in_audit("one seller", BELIEVES_THE_LAST_REPORT, "seat"),
        in_audit("wait for the backup", RESENDS_A_THOUSAND_TIMES, "had not heard"),
        in_audit("wait for the backup", CONFIRMS_AFTER_A_DAY, "had not heard"),
        in_audit("wait for the backup", TAKES_ANY_ACK, "had not heard"),
        in_audit("wait for the backup", SELLS_SEAT_ZERO, "numbered from 1"),
        in_audit("one seller", STEPS_DOWN_AFTER_A_DAY, "had taken over"),
        in_audit("one seller", IGNORES_A_RESENT_SALE, "does not acknowledge"),
        in_audit("one seller", TAKES_OVER_IN_A_LULL, "does not acknowledge"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection(UNIT, step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("wait for the backup", RESENDS_SLOWLY),
        in_audit("one seller", CONFIRMS_KNOWN_SALES),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge(UNIT, step, code)
    assert passes(card), card.text
