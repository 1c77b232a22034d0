"""The rules for a tester, what counts as a catch, and the two ways to miss a bug."""

from labkit.authoring import Rule, Violation, cite
from labkit.authoring import id_list as listed

from .diagnose import INGREDIENTS, Attempts, advice, cite_causes, why_legal
from .history import REPLICAS, REQUESTS, History

MAX_CITED = 2
KEY_FACTS = (
    3  # of a proof. A diagram may have no room for the rest, beside the causes and the alarm.
)
MAX_REQUESTS = 3_000  # With many more, the replicas would use up the steps of a run.
SLOW_REPLY = 0.2  # seconds; a student's timeout may well be shorter than a reply that takes longer
RECEIVERS = {
    **dict.fromkeys(REQUESTS, REPLICAS),
    **dict.fromkeys(["Crash", "Restart", "Isolate", "Heal", "Alarm"], ("nemesis",)),
}

well_formed = Rule(
    "Well-formed test",
    f"The tester sends the replicas only requests, at most {MAX_REQUESTS:,} and each with a new "
    "number `op`. It sends the nemesis only faults of replicas and alarms. It uses `self.call` for "
    "all but an alarm.",
    memory=dict,
)
proven = Rule(
    "Proof",
    "An alarm cites one or two of the tester's requests, and these prove a broken guarantee.",
)


@well_formed.on_send()
def check_message(past, sent):
    if sent.sender != "tester":
        if sent.receiver == "tester" and sent.request is None:
            message = f"{sent.sender} has got a request by `self.send`. Use `await self.call`"
            evidence = [cite(sent, f"{sent.sender} replies, but to no call")]
            return Violation(message, ["tester"], diagnosis="not-a-call", evidence=evidence)
        return None

    evidence = [cite(sent, f"the tester sends {sent.kind} to {sent.receiver}")]
    if sent.receiver != "tester" and sent.receiver not in RECEIVERS.get(sent.kind, ()):
        message = f"{sent.receiver} does not accept {sent.kind}"
        return Violation(message, ["tester"], diagnosis="receiver", evidence=evidence)
    if sent.kind in ("Crash", "Restart", "Isolate") and sent["node"] not in REPLICAS:
        message = f"{sent.kind} names {sent['node']!r}, but the replicas are {listed(REPLICAS)}"
        return Violation(message, ["tester"], diagnosis="no-replica", evidence=evidence)
    if sent.kind in REQUESTS:
        first = past.memory.setdefault(sent["op"], sent)
        if first is not sent:
            message = f"two requests have the number op={sent['op']}, so no alarm could name one"
            evidence = [cite(each, f"a request has op={sent['op']}") for each in (sent, first)]
            return Violation(message, ["tester"], diagnosis="same-op", evidence=evidence)
        if len(past.memory) > MAX_REQUESTS:
            message = f"your test sent more than {MAX_REQUESTS:,} requests in {sent.time:.3g} s"
            hint = "about 25 requests a second are enough, so use fewer clients, or longer pauses"
            return Violation(message, ["tester"], hint, "too-many", evidence=evidence)
    return None


def cited_requests(history, alarm):
    return [request for request in history.requests if request.op in alarm["ops"]]


def name_ops(numbers):
    return f"op {numbers[0]}" if len(numbers) == 1 else f"ops {' and '.join(map(str, numbers))}"


@proven.on_send("Alarm")
def check_alarm(past, alarm):
    history = History(past)
    cited = cited_requests(history, alarm)
    numbers = sorted(set(alarm["ops"]))
    if not 0 < len(cited) == len(numbers) <= MAX_CITED:
        message = "an alarm must cite the numbers `op` of one or two requests that have been sent"
        evidence = [cite(alarm, f"the alarm cites {alarm['ops']}")]
        return Violation(message, ["tester"], diagnosis="citation", evidence=evidence)
    if history.proof_in(cited):
        return None
    message = f"false alarm: a correct store may treat {name_ops(numbers)} in just this way"
    evidence = [cite(alarm, f"the alarm cites {name_ops(numbers)}")]
    return why_legal(history, cited).violation(message, ["tester"], evidence)


def caught(part):
    """Return the rule that the store of a part violates once an alarm has proven its bug."""
    rule = Rule("Store's guarantees", "The store is linearizable, and replies in time.")

    @rule.on_send("Alarm")
    def check_catch(past, alarm):
        history = History(past)
        proof = history.proof_in(cited_requests(history, alarm))
        if proof is None:
            return None
        last_step = history.last_step_of(proof) or alarm.step
        evidence = [*proof.evidence[:KEY_FACTS], *cite_causes(part, history, proof)]
        # A catch is drawn up to its last evidence, so a much later alarm is left out.
        if last_step.time == alarm.time:
            evidence.append(cite(alarm, "your test raises the alarm"))
        elif proof.kind == "silent":
            evidence.append(cite(last_step, f"the reply to op {proof.requests[0].op} is overdue"))
        evidence += proof.evidence[KEY_FACTS:]
        return Violation(proof.sentence, ["tester"], diagnosis=proof.kind, evidence=evidence)

    return rule


def is_slow_read(request):
    return request.is_answered_read and request.reply_time - request.sent.time > SLOW_REPLY


def noticed(part):
    """Return the rule that says which alarm a test has failed to raise."""
    rule = Rule("Noticed", "The tester raises an alarm if its requests prove a bug.")

    @rule.on_end
    def check_noticed(past):
        history = History(past)
        # The trace does not say whether a call had timed out, so prefer replies that came promptly.
        prompt = [request for request in history.requests if not is_slow_read(request)]
        proof = history.proof_in(prompt) or history.proof_in(history.requests)
        if proof is None:
            return None
        message = f"your test provoked the bug, but raised no alarm: {proof.sentence}"
        hint = f"`Alarm(ops={[request.op for request in proof.requests]})` would have caught it"
        if proof.kind != "silent" and (read := next(filter(is_slow_read, proof.requests), None)):
            seconds = read.reply_time - read.sent.time
            hint += (
                f". The reply to op {read.op} took {seconds:.2g} s: does your test wait so long?"
            )
        evidence = [*proof.evidence, *cite_causes(part, history, proof)]
        moment = history.last_step_of(proof)
        return Violation(message, ["tester"], hint, proof.kind, evidence=evidence, at=moment)

    return rule


def provoked(part):
    """Return the rule that says what a test without any anomaly has not tried."""
    rule = Rule("Provoked", "The tester's requests and faults make the bug show in the replies.")

    @rule.on_end
    def check_provoked(past):
        history = History(past)
        tried = Attempts(history)
        untried = next((clause for clause, has in INGREDIENTS[part] if not has(tried)), "")
        message = "this store has a bug, but your test did not provoke it"
        hint = f"a correct store could have given every reply of this run ({tried.summary()})"
        if untried:
            message += f": {untried}"
        if further_advice := advice(part, tried, has_tried_all=not untried):
            hint += f". {further_advice}"
        evidence = []
        for request in (*history.reads[-1:], *tried.acknowledged()[-1:]):
            evidence += [request.cite_end(", which is legal"), request.cite_begin()]
        evidence = evidence or [cite(past.steps("tester")[-1], "the tester's last step")]
        diagnosis = "untried" if untried else "unlucky"
        return Violation(message, ["tester"], hint, diagnosis, evidence=evidence)

    return rule
