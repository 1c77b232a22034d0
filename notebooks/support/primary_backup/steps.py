"""Checks for the tasks of the unit "Primary-backup replication".

The tasks: synchronous replication, and preventing split brain.
"""

from __future__ import annotations

from labkit import Trace
from labkit.authoring import (
    Envelope,
    Part,
    Past,
    Repair,
    Rule,
    Scenario,
    Step,
    StepCheck,
    Violation,
    cite,
    cite_stall,
    describe_step,
)

from .challenges import describe_backup, describe_sales

SEATS = 40  # per fan
FANS = {"ann": "Fan", "bob": "Fan"}
OUTAGE = 1.5  # seconds: long enough for a fan to try the backup, and return to the office
# An office that gives up within a run of `cable` would make a correct `FencingBackup` fail there.
LONG_OUTAGE = 60.0
MANY_ATTEMPTS = 1100  # That outage also outlasts an office that gives up after a thousand.
YEAR = 365 * 86_400.0  # seconds
SELLING_TIME = 60.0  # seconds: enough for all seats, even if the office is slow to resend
FAN_TIMEOUT = 0.5
FAILOVER_SECONDS = 0.55  # just over a fan's timeout
CATCH_UP_SECONDS = 5.0  # long enough for the office to count past the backup's last seat


def _set_loss_of_fans(s: Scenario, server: str, loss: float) -> None:
    for fan in FANS:
        s.cluster.link(fan, server, loss=loss)


def _wait_for_seats(s: Scenario, count: int) -> None:
    """Run until the fans have so many seats between them."""
    s.wait_until(
        lambda: sum(len(s.state(fan)["seats"] or ()) for fan in FANS) >= count,
        SELLING_TIME,
        may_time_out="a rule reports that",
    )


def _pause_for_a_year(s: Scenario) -> None:
    """Outlast any deadline. The pause saves simulating a year of retries."""
    s.pause(*s.nodes(), seconds=YEAR)
    s.wait(FAILOVER_SECONDS)  # The overdue timers expire.


def fire(s: Scenario) -> None:
    """Lose messages between the offices, and in most runs crash the primary.

    The fans cannot fail over before the crash. In some runs, the link between the offices fails
    entirely before it, which defeats an office that stops waiting after a while.
    """
    outage, burns = s.draw(outage=(0.0, 0.0, 0.0, OUTAGE, LONG_OUTAGE), burns=(True, False))
    s.cluster.link("office", "backup", loss=0.3)
    _set_loss_of_fans(s, "backup", 1.0)
    _wait_for_seats(s, s.random.randint(1, SEATS // 2))
    if outage:
        s.cluster.link("office", "backup", loss=1.0)
        s.wait(OUTAGE)
    if outage == OUTAGE:
        _pause_for_a_year(s)
    elif outage == LONG_OUTAGE:
        _set_loss_of_fans(s, "office", 1.0)  # Each further request would be resent all that time.
        _outlast_the_office(s)
        _set_loss_of_fans(s, "office", 0.0)

    if burns:
        s.crash("office")
        _set_loss_of_fans(s, "backup", 0.0)
        s.wait(4.0)
    else:
        s.cluster.link("office", "backup", loss=0.0)
        _wait_for_seats(s, len(FANS) * SEATS)
        _lose_single_messages(s)


def _outlast_the_office(s: Scenario) -> None:
    """Wait for the long outage, and until the office has resent its last sale many times."""
    end = s.now + LONG_OUTAGE
    number = s.state("office")["sold"]
    for _ in range(MANY_ATTEMPTS):
        attempt = s.sends("Sold", lambda report: report["number"] == number)
        if not s.wait_until(attempt, FAN_TIMEOUT, may_time_out="the office may back off"):
            break
    s.wait(max(0.0, end - s.now))


def _lose_single_messages(s: Scenario) -> None:
    """Let Cleo buy two seats: one whose acknowledgement is late, and one whose report is lost.

    The late acknowledgement arrives during the second sale, for which it must not count.
    """
    if late_ack := _sell_to_cleo_until(s, "Ack"):
        s.delay(late_ack, SELLING_TIME)
    if report := _sell_to_cleo_until(s, "Sold"):
        s.drop(report)
    if late_ack:
        s.deliver(late_ack)
    s.wait(OUTAGE)


def _sell_to_cleo_until(s: Scenario, kind: str) -> Envelope | None:
    """Begin a sale when the offices are idle, and return its first message of this kind."""
    s.wait(OUTAGE)
    s.invoke("cleo", "office", "Buy", timeout=FAN_TIMEOUT)
    message: Envelope | None = s.wait_until(
        s.sends(kind), FAN_TIMEOUT, may_time_out="a rule reports that"
    )
    return message


def cable(s: Scenario) -> None:
    """Cut the link between one fan and the primary, which the other can still reach.

    In every third run, both fans lose the backup for a while after the failover. One keeps asking
    the office, which defeats a backup that refuses only the seats that are taken. In every fourth,
    the offices also lose messages, and the primary crashes after the failover.
    """
    cluster = s.cluster
    if s.draw(has_visitor=(False,) * 9 + (True,) * 4):
        visit(s)
        return
    _wait_for_seats(s, s.random.randint(1, SEATS // 2))
    unlucky_fan = s.draw(unlucky_fan=("bob", "ann"))
    cluster.link(unlucky_fan, "office", loss=1.0)
    if s.draw(primary_crashes=(True, False, False, False)):
        cluster.link("office", "backup", loss=0.3)
        cluster.run(2 * FAILOVER_SECONDS)
        cluster.crash("office")
    if s.draw(loses_backup=(True, False, False)):
        cluster.run(FAILOVER_SECONDS)
        _set_loss_of_fans(s, "backup", 1.0)
        cluster.run(CATCH_UP_SECONDS)
        _set_loss_of_fans(s, "backup", 0.0)
    cluster.run(5.0)


def visit(s: Scenario) -> None:
    """Let Cleo buy a single seat from the backup. Later the fans return to the office.

    If the office has sold seats, the last report that the backup gets before her is an old one.
    In some runs nothing happens for very long, both before and after her visit.
    """
    is_first_sale, has_lulls = s.draw(is_first_sale=(True, False), has_lulls=(False, True))
    _set_loss_of_fans(s, "backup", 1.0)
    late_report = None
    if not is_first_sale:
        late_report = s.wait_until(s.sends("Sold"), FAN_TIMEOUT, may_time_out="a rule reports that")
        if late_report:
            s.delay(late_report, 2 * YEAR)
        _wait_for_seats(s, s.random.randint(5, SEATS))
    _set_loss_of_fans(s, "office", 1.0)
    s.wait(FAILOVER_SECONDS)
    if has_lulls:
        _pause_for_a_year(s)
    if late_report:
        s.deliver(late_report)
        s.wait(FAILOVER_SECONDS)
    s.call("cleo", "backup", "Buy", timeout=FAN_TIMEOUT)
    if has_lulls:
        s.wait(LONG_OUTAGE)
        _pause_for_a_year(s)
    _set_loss_of_fans(s, "office", 0.0)
    s.wait(CATCH_UP_SECONDS)
    _set_loss_of_fans(s, "backup", 0.0)
    s.wait(5.0)


sold_once = Rule("Unique seats", "No seat is sold twice.")


@sold_once.on_change("seats")
def _sold_twice(past: Past, step: Step) -> Violation | None:
    if not step.after["seats"]:
        return None
    seat = step.after["seats"][-1]
    fan = step.node
    first_sale = past.memory.setdefault(seat, step)
    if first_sale is step:
        return None

    first_owner = first_sale.node
    if first_owner == fan:
        text = f"{fan} has seat {seat} twice"
    else:
        text = f"{first_owner} and {fan} both have seat {seat}"
    evidence = [
        cite(sale.message.step, f"{sale.message.sender} sells seat {seat} to {sale.node}")
        for sale in (step, first_sale)
        if sale.message and sale.message.step
    ]
    if not past.sent("backup", "Seat"):
        hint = (
            "While one sale waits for the backup, another sale can change self.sold. Does your "
            "code read or change it after an await?"
        )
        return Violation(
            text, [fan, first_owner], hint=hint, diagnosis="interleaved", evidence=evidence
        )
    if past.crashed and not any(sale["number"] >= seat for sale in past.received("backup", "Sold")):
        hint = (
            "No `Sold` for this seat has reached the backup. What must happen before the office "
            "replies?"
        )
        return Violation(
            text, [fan, first_owner], hint=hint, diagnosis="not-replicated", evidence=evidence
        )
    hint = (
        "The backup has begun to sell. Which sales had it recorded by then, and has it "
        "acknowledged any since?"
    )
    return Violation(
        text, [fan, first_owner], hint=hint, diagnosis="split-brain", evidence=evidence
    )


replicated_first = Rule("Durability", "The office confirms only sales that the backup knows of.")


@replicated_first.on_end
def _find_unreplicated_sale(past: Past) -> Violation | None:
    """This is checked at the end, so that a seat which is sold twice is reported first."""
    arrivals = [step for step in past.steps("backup") if step.message]
    for sale in past.sent("office", "Seat"):
        known = max((step.after["sold"] for step in arrivals if step.seq < sale.seq), default=0)
        if sale["number"] > known:
            return Violation(
                f"the office confirmed seat {sale['number']}, of which the backup had not heard",
                ["office", "backup"],
                hint="Can your office reach its reply without an acknowledgement?",
                evidence=[cite(sale, f"office sells seat {sale['number']} to {sale.receiver}")],
            )
    return None


@replicated_first.on_send("Sold")
def _find_invented_sale(past: Past, report: Envelope) -> Violation | None:
    if report["number"] <= len(past.received("office", "Buy")):
        return None
    text = f"the office reports the sale of seat {report['number']}, for which no fan has asked yet"
    hint = "The backup must hold the same count as the office"
    return Violation(text, ["office"], hint, "invented", evidence=[cite(report, text)])


@replicated_first.on_send("Seat")
def _find_invented_seat(past: Past, sale: Envelope) -> Violation | None:
    if sale["number"] >= 1:
        return None
    text = f"the {sale.sender} sells seat {sale['number']}, but the seats are numbered from 1"
    return Violation(text, [sale.sender], diagnosis="no-such-seat", evidence=[cite(sale, text)])


one_seller = Rule("One seller", "Once the backup has sold a seat, the office makes no new sale.")


@one_seller.on_end
def _find_sale_after_takeover(past: Past) -> Violation | None:
    backup_sales = past.sent("backup", "Seat")
    if not backup_sales:
        return None
    takeover = backup_sales[0]
    # The office may still finish the sales that it had announced by then.
    announced = [sale for sale in past.sent("office", "Sold") if sale.seq < takeover.seq]
    last_announced = max((sale["number"] for sale in announced), default=0)
    for sale in past.sent("office", "Seat", since=takeover.time):
        if sale["number"] > last_announced:
            return Violation(
                f"the office sold seat {sale['number']} after the backup had taken over",
                ["office", "backup"],
                hint="Should the new primary acknowledge any sale, even that of a free seat?",
                evidence=[
                    cite(sale, f"office sells seat {sale['number']} to {sale.receiver}"),
                    cite(takeover, "backup sells its first seat"),
                ],
            )
    return None


acknowledges = Rule(
    "Replication", "Until a fan turns to the backup, it acknowledges every sale.", "liveness"
)


@acknowledges.on_end
def _find_ignored_report(past: Past) -> Violation | None:
    takeover = min(
        (buy.delivered or 0.0 for buy in past.received("backup", "Buy")), default=past.now
    )
    arrivals = [
        step
        for step in past.steps("backup")
        if step.message and step.message.kind == "Sold" and step.time < takeover - FAN_TIMEOUT
    ]
    # The backup may take its time, so an acknowledgement need not leave in the same step.
    acks = [ack for ack in past.sent("backup", "Ack") if ack.time <= takeover]
    if len(acks) >= len(arrivals):
        return None
    ignored = next(step for step in arrivals if all(ack.step is not step for ack in acks))
    text = "the backup does not acknowledge every `Sold`, although no fan has turned to it yet"
    hint = "A report may be late or repeated, and the office still waits for its `Ack`"
    evidence = [cite(ignored, f"{describe_step(ignored)}, and sends no Ack")]
    return Violation(text, ["backup"], hint, evidence=evidence)


served = Rule(
    "Progress",
    "The office sells seats for as long as it can, and both fans get all their seats.",
    "liveness",
)


@served.on_end
def _find_unserved_fan(past: Past) -> Violation | None:
    evidence = cite_stall(past, "office", to="backup")
    exchange = [*past.sent("office", to="backup"), *past.sent("backup", to="office")]
    hint = ""
    if any(message.dropped for message in exchange):
        hint = "Messages get lost. Does the office resend a sale until the backup acknowledges it?"
    has_visitor = any(call.node == "backup" for call in past.calls)  # who may be the first to buy
    if not past.sent("office", "Seat") and not has_visitor:
        if past.sent("office", "Sold") and not past.sent("backup", "Ack"):
            hint = (
                "The backup never replied with Ack. It must acknowledge sales until it sells a "
                "seat itself"
            )
        return Violation(
            "the office never sent a seat to a fan",
            ["office"],
            hint=hint,
            diagnosis="no-sale",
            evidence=evidence,
        )
    fewest_seats, fan = min((len(past.state[fan]["seats"] or ()), fan) for fan in FANS)
    if fewest_seats < SEATS:
        return Violation(
            f"{fan} got only {fewest_seats} of {SEATS} seats",
            [fan],
            hint,
            evidence=[*evidence, *cite_stall(past, fan)],
        )
    for call in past.calls:
        if call.reply is None:
            text = f"{call.client} got no seat from the {call.node} within half a second"
            if call.node == "office":
                text += ", although at most one message of that sale was lost"
            else:
                hint = ""
            return Violation(text, [call.node], hint, "slow", evidence=cite_stall(past, call))
    return None


def report_all_sold(trace: Trace) -> str:
    return (
        f"All {2 * SEATS} seats were sold exactly once, although the primary crashed and 30% of "
        "the messages between the offices were lost."
    )


def report_one_seller(trace: Trace) -> str:
    return (
        f"All {2 * SEATS} seats were sold exactly once. After the failover, the old primary could "
        "no longer sell seats."
    )


RULES = (sold_once, served)
STEPS = (
    StepCheck(
        "wait for the backup",
        ("SyncPrimary",),
        Part(
            "wait",
            "No seat is sold twice, despite message loss",
            points=1,
            scenario=fire,
            rules=(*RULES, replicated_first),
            roles={"office": "SyncPrimary", "backup": "Backup", **FANS},
        ),
        report_all_sold,
        seeds=range(9),
        shrinking=0,  # without the faults that keep fans from the backup, the reference fails too
        repairs=Repair(
            "lose a sale", replaces={"AsyncPrimary": "SyncPrimary"}, outcome=describe_backup
        ),
    ),
    StepCheck(
        "one seller",
        ("FencingBackup",),
        Part(
            "one seller",
            "Only one office sells",
            points=1,
            scenario=cable,
            rules=(*RULES, one_seller, acknowledges),
            roles={"office": "SyncPrimary", "backup": "FencingBackup", **FANS},
        ),
        report_one_seller,
        seeds=range(1, 13),
        repairs=Repair(
            "one seat, two tickets", replaces={"Backup": "FencingBackup"}, outcome=describe_sales
        ),
    ),
)
