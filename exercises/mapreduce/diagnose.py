"""Finds out why a job is wrong, late or unfinished.

The facts come from messages and faults. They do not show what a coordinator has made of a reply,
which it may have discarded or no longer waited for. So the choice of a story is a heuristic.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import pairwise
from statistics import mode

from labkit import Event
from labkit.authoring import (
    Amount,
    Call,
    Envelope,
    Evidence,
    Past,
    Step,
    Violation,
    cite,
    count_of,
    id_list,
)

COORDINATOR = "coord"
CLIENT = "ann"
RESTARTS = f"{COORDINATOR} restarts"
REQUESTS = ("Map", "Reduce")
REPLIES = ("Mapped", "Reduced", "Missing")
# A restart explains a stall only if it is at most this many seconds ago.
RECENT_RESTART = 3.0
# A task or a job that has not advanced for this many seconds is not just waiting for a timeout.
GIVEN_UP = 15.0
# In this many seconds, an idle worker could have done most of a waiting task.
TASK_WAIT = 0.4
# A task that has run for this many seconds has outlasted any chunk of a small job.
LONG_WAIT = 1.5


@dataclass(frozen=True)
class Story:
    """The cause of a violation: a clause for the verdict, if any, and the facts that show it."""

    diagnosis: str
    clause: str
    evidence: list[Evidence]
    hint: str = ""

    def violation(self, verdict: str, amount: Amount | None = None) -> Violation:
        return Violation(
            f"{verdict}: {self.clause}" if self.clause else verdict,
            [COORDINATOR],
            self.hint,
            self.diagnosis,
            evidence=self.evidence,
            amount=amount,
        )


@dataclass
class Execution:
    """One attempt to run a task on a worker, and how it has ended."""

    request: Envelope
    reply: Envelope | None = None
    replaced_in: Step | None = None  # the step in which the worker began another task
    crash: Evidence | None = None  # the worker's crash before it could reply
    restart: Step | None = None  # the coordinator's restart, which has ended its call

    @property
    def task(self) -> str:
        return str(self.request["task"])

    @property
    def worker(self) -> str:
        return self.request.receiver

    def cite_start(self, remark: str = "") -> Evidence:
        text = f"{COORDINATOR} gives {self.task} to {self.worker}{remark}"
        return cite(self.request, text, key=self.task)


@dataclass(frozen=True)
class Report:
    """The reply to an execution, and the time at which it has reached the coordinator."""

    execution: Execution
    reply: Envelope
    time: float

    @property
    def task(self) -> str:
        return self.execution.task

    @property
    def wait(self) -> str:
        return f"{self.time - self.execution.request.time:.1f} s"


def _reports(executions: list[Execution], *kinds: str) -> list[Report]:
    """Return the replies of these kinds that have arrived, even after a timeout, in that order."""
    reports = []
    for execution in executions:
        reply = execution.reply
        if reply is None or reply.delivered is None or execution.restart is not None:
            continue
        if reply.kind in kinds:
            reports.append(Report(execution, reply, reply.delivered))
    return sorted(reports, key=lambda report: report.time)


def _first_reports(executions: list[Execution], *kinds: str) -> list[Report]:
    """Return each task's first reply of these kinds, in the order of their arrival."""
    by_task: dict[str, Report] = {}
    for report in _reports(executions, *kinds):
        by_task.setdefault(report.task, report)
    return list(by_task.values())


def first_call(past: Past, kind: str) -> Call:
    return next(call for call in past.calls if call.kind == kind)


def _workers(past: Past) -> list[str]:
    return [node for node in past.nodes if node != COORDINATOR]


def _of_kinds(messages: Iterable[Envelope], kinds: tuple[str, ...]) -> list[Envelope]:
    return [message for message in messages if message.kind in kinds]


def _of_task(executions: list[Execution], task: str) -> list[Execution]:
    return [execution for execution in executions if execution.task == task]


def _crashes(past: Past, worker: str, after: int = 0) -> list[Event]:
    """Return a worker's crashes after the event with this sequence number."""
    crashes = [fault for fault in past.faults if fault.kind == "crash" and fault.node == worker]
    return [crash for crash in crashes if crash.seq > after]


def _crash_after(past: Past, worker: str, seq: int, text: str) -> Evidence | None:
    """Cite a worker's first crash after an event, if it has had one."""
    crashes = _crashes(past, worker, after=seq)
    return cite(crashes[0], text) if crashes else None


def _slowdown(past: Past) -> Call | None:
    """Return the request that has made a worker a straggler, unless a crash has undone it."""
    for call in past.calls:
        if call.kind == "Slow" and not _crashes(past, call.node, after=call.seq):
            return call
    return None


def _executions(past: Past) -> list[Execution]:
    """Return all executions, in the order in which the coordinator has asked for them."""
    requests = _of_kinds(past.sent(COORDINATOR), REQUESTS)
    executions = {request.id: Execution(request) for request in requests}
    for worker in _workers(past):
        current = None
        for step in past.steps(worker):
            if current is not None and step.cause == "boot":
                current = None
            if step.message is not None and step.message.id in executions:
                if current is not None:
                    current.replaced_in = step
                current = executions[step.message.id]
            replies = _of_kinds(step.sent, REPLIES)
            if current is not None and replies:
                current.reply = replies[0]
                current = None

    for execution in executions.values():
        if execution.reply is None and execution.replaced_in is None:
            text = f"{execution.worker} crashes before it has finished {execution.task}"
            execution.crash = _crash_after(past, execution.worker, execution.request.seq, text)
        execution.restart = _restart_during(past, execution)
    return list(executions.values())


def _restart_during(past: Past, execution: Execution) -> Step | None:
    """Return the coordinator's restart before the end of an execution, if there was one."""
    reply = execution.reply
    if reply is not None and reply.request is not None and reply.delivered is not None:
        end = reply.delivered  # Unlike a handler, a call does not get its reply after a restart.
    elif execution.replaced_in is not None:
        end = execution.replaced_in.time
    else:
        return None
    boots = past.boots(COORDINATOR, since=execution.request.time)
    restarts = [boot for boot in boots if boot.seq > execution.request.seq and boot.time < end]
    return restarts[0] if restarts else None


def _arrival(past: Past, message: Envelope) -> Step | None:
    for step in past.steps(message.receiver, since=message.time):
        if step.message is not None and step.message.id == message.id:
            return step
    return None


def _cite_arrival(past: Past, message: Envelope, text: str) -> Evidence:
    """Cite the step in which a message has arrived, with a text about its receiver."""
    return cite(_arrival(past, message) or message, f"{message.receiver} {text}")


def _where_recorded(past: Past, reply: Envelope) -> str:
    """Return an attribute in which the coordinator has entered a reply's task, or ""."""
    step = _arrival(past, reply)
    if step is None:
        return ""
    for name, value in step.changed.items():
        if isinstance(value, dict) and reply["task"] in value:
            return name
    return ""


def _task_count(past: Past) -> int:
    job = first_call(past, "Run").request
    return len(job["maps"]) + len(job["reduces"])


def _cite_job(past: Past) -> Evidence:
    text = f"{CLIENT} asks for a job of {_task_count(past)} tasks"
    return cite(first_call(past, "Run"), text, at_request=True)


# --- A wrong result


def why_miscounted(past: Past, result: Envelope, word: str, expected: int) -> Violation:
    """Explain why a result has the wrong count for a word."""
    count = result["counts"].get(word)
    claim = f'lacks "{word}"' if count is None else f'has {count} for "{word}"'
    ending = cite(result, f"{COORDINATOR} sends a Result that {claim}")
    story = _miscount_story(past, word, count or 0, expected, ending)
    return story.violation(f"the Result {claim}, although the input has {expected}")


def _miscount_story(past: Past, word: str, count: int, expected: int, ending: Evidence) -> Story:
    if expected == 0:
        return Story("invented", "", [ending])
    job = first_call(past, "Load").request
    task = job["reduces"][zlib.crc32(word.encode()) % len(job["reduces"])]  # as in `Worker.share`
    executions = _of_task(_executions(past), task)
    reports = _reports(executions, "Reduced")
    if not reports:
        evidence = [ending, executions[-1].cite_start() if executions else _cite_job(past)]
        if executions and (fate := _fate(past, executions[-1])):
            evidence += fate.evidence
        clause = f"{task} counts that word, and the coordinator has no counts from it yet"
        return Story("early-result", clause, evidence)

    def count_in(report: Report) -> int:
        return int(report.reply["counts"].get(word, 0))

    def cite_count(report: Report) -> Evidence:
        text = f'{report.reply.sender} finishes {task}: {count_in(report)} for "{word}"'
        return cite(report.reply, text)

    right = [report for report in reports if count_in(report) == expected]
    if len(right) > 1 and count == expected * len(right):
        clause = f"that is the sum of {len(right)} replies for {task}"
        hint = "Are the counts of each execution added, instead of those of each task?"
        return Story("counted-twice", clause, [ending, *map(cite_count, right[:3])], hint)

    chunks_with_word = [name for name, text in job["chunks"].items() if word in text.split()]
    for report in reversed(reports):
        sources = report.execution.request["sources"]
        omitted = [name for name in chunks_with_word if name not in sources]
        if omitted and count_in(report) == count:
            clause = f"{task} has run without the output of {omitted[0]}"
            start = report.execution.cite_start(f", with no source for {omitted[0]}")
            hint = "A reduce task counts only the output of the map tasks in its `sources`"
            return Story("early-reduce", clause, [start, cite_count(report), ending], hint)

    if right:
        last = right[-1]
        clause = f"the right count has reached the coordinator from {last.reply.sender}"
        restarts = [cite(boot, RESTARTS) for boot in past.boots(COORDINATOR, since=last.time)]
        return Story("counts-not-used", clause, [ending, cite_count(last), *restarts[:1]])
    return Story("miscounted", "", [ending, *map(cite_count, reports[-3:])])


# --- An unfinished job


def why_unfinished(past: Past) -> Story:
    """Find the task that holds up the job, and tell what has become of it."""
    job = first_call(past, "Run").request
    executions = _executions(past)
    if story := _forgotten_progress(past, executions) or _unused_reply(past, executions):
        return story

    reduced = _reports(executions, "Reduced")
    if {report.task for report in reduced} >= set(job["reduces"]):
        last = reduced[-1]
        arrival = _cite_arrival(past, last.reply, f"gets {last.task}'s counts after {last.wait}")
        clause = f"every reduce task has reported, but no Result is sent to {CLIENT}"
        return Story("no-result", clause, [arrival, _cite_job(past)])

    # If tasks are still being finished, the first unfinished one is only the next in line.
    finished = _first_reports(executions, "Mapped", "Reduced")
    if finished and finished[-1].time >= past.now - GIVEN_UP:
        last = finished[-1]
        arrival = _cite_arrival(past, last.reply, f"is told that {last.task} is done")
        idleness = _idle_story(past, executions)
        facts = idleness.evidence if idleness else [_cite_job(past)]
        return _progress_story(past, executions, [arrival, *facts])

    # A task that has failed says more than one that has merely never had its turn.
    started = {execution.task for execution in executions}
    for phase in (job["maps"], job["reduces"]):
        for task in sorted(phase, key=lambda task: task not in started):
            if story := _task_story(past, task, executions):
                return story
    raise RuntimeError("an unfinished job has an unfinished task")


def _progress_story(past: Past, executions: list[Execution], evidence: list[Evidence]) -> Story:
    """Tell how far the job has come, without naming a cause."""
    finished = _first_reports(executions, "Mapped", "Reduced")
    clause = (
        f"the coordinator has given out tasks {count_of(len(executions), 'time')}, and "
        f"{len(finished)} of the {_task_count(past)} tasks have been reported as done"
    )
    return Story("too-slow", clause, evidence)


def _may_be_lost(past: Past, done: Report, executions: list[Execution]) -> bool:
    """Return whether the coordinator may have a good reason to repeat a finished task."""
    has_crashed = bool(_crashes(past, done.reply.sender, after=done.reply.seq))
    return has_crashed or any(report.time > done.time for report in _reports(executions, "Missing"))


def _forgotten_progress(past: Past, executions: list[Execution]) -> Story | None:
    """Tell of a finished task that is run again after a restart, if restarts are still going on."""
    boots = past.boots(COORDINATOR)
    for earlier_boot, restart in reversed(list(pairwise(boots))):
        if restart.time < past.now - RECENT_RESTART:
            break
        for done in _reports(executions, "Mapped", "Reduced"):
            task = done.task
            own = _of_task(executions, task)
            repeats = [execution for execution in own if execution.request.seq > restart.seq]
            is_just_before = earlier_boot.time < done.time < restart.time
            if repeats and is_just_before and not _may_be_lost(past, done, executions):
                evidence = [
                    repeats[0].cite_start(", although it was done"),
                    _cite_arrival(past, done.reply, f"is told that {task} is done"),
                    cite(restart, RESTARTS, attribute=_where_recorded(past, done.reply)),
                    done.execution.cite_start(),
                ]
                clause = f"the restarted coordinator runs {task} again"
                hint = "What does the coordinator know about this task after the restart?"
                return Story("forgets-progress", clause, evidence, hint)
    return None


def _unused_reply(past: Past, executions: list[Execution]) -> Story | None:
    """Tell of a task that is still being given out, although a reply has said that it is done."""
    if not executions or executions[-1].request.time < past.now - GIVEN_UP:
        return None
    repeat = executions[-1]
    task = repeat.task
    successes = _reports(_of_task(executions, task), "Mapped", "Reduced")
    earlier = [report for report in successes if report.time <= repeat.request.time]
    if not earlier:
        return None
    done = earlier[-1]
    if _may_be_lost(past, done, executions):
        return None

    evidence = [
        repeat.cite_start(" all the same"),
        done.execution.cite_start(),
        _cite_arrival(past, done.reply, f"gets {done.reply.sender}'s reply after {done.wait}"),
    ]
    steps = past.steps(COORDINATOR, since=done.execution.request.time)
    runs = [step for step in steps if step.changed and step.message and step.message.kind == "Run"]
    evidence += [cite(run, f"{COORDINATOR} gets Run, and changes its state") for run in runs[:1]]
    clause = f"{task} is given out again, although {done.reply.sender} has finished it"
    hint = (
        f"The reply comes after {done.wait}. Is the coordinator still waiting for it by then? If "
        f"so, does it record that {task} is done, and keep that record?"
    )
    return Story("reply-not-used", clause, evidence, hint)


def _task_story(past: Past, task: str, executions: list[Execution]) -> Story | None:
    """Tell why a task is not done, or return None if it is."""
    own = _of_task(executions, task)
    if not own:
        return Story("never-started", f"{task} is never given to a worker", [_cite_job(past)])

    successes = _reports(own, "Mapped", "Reduced")
    if not successes:
        return _failure_story(past, own, executions)
    if successes[0].reply.kind == "Mapped":
        return _lost_output_story(past, successes, executions)
    return None


def _lost_output_story(
    past: Past, successes: list[Report], executions: list[Execution]
) -> Story | None:
    """Tell of a finished map task, if all its output is lost and a reduce task has said so."""
    mapped = successes[-1]
    task = mapped.task
    mapper = mapped.reply.sender
    text = f"{mapper} crashes, and loses the output of {task}"
    losses = [_crash_after(past, done.reply.sender, done.reply.seq, text) for done in successes]
    loss = losses[-1]
    complaints = [
        report
        for report in _reports(executions, "Missing")
        if task in report.reply["maps"] and report.time > mapped.time
    ]
    if loss is None or not all(losses) or not complaints:
        return None

    complaint = complaints[0]
    later = [execution for execution in executions if execution.request.time >= complaint.time]
    if repeats := _of_task(later, task):
        return _failure_story(past, repeats, executions)

    evidence = [
        _cite_arrival(past, complaint.reply, f"is told that the output of {task} is missing"),
        cite(mapped.reply, f"{mapper} finishes {task}, and keeps its output", key=task),
        loss,
    ]
    for execution in later:
        if (execution.request["sources"] or {}).get(task) == mapper:
            evidence.append(execution.cite_start(f", and still names {mapper} for {task}"))
            break
    clause = f"{mapper} has lost the output of {task}, and {task} is never run again"
    hint = f"Every reduce task that is not done yet needs the output of {task}"
    return Story("output-not-remade", clause, evidence, hint)


def _failure_story(past: Past, attempts: list[Execution], executions: list[Execution]) -> Story:
    """Tell of a task whose attempts have all failed, or have had no reply yet."""
    last = attempts[-1]
    fates = [(execution, _fate(past, execution)) for execution in attempts]
    failures = [(execution, fate) for execution, fate in fates if fate is not None]
    if not failures:
        start = last.cite_start(", and has no reply yet")
        return _progress_story(past, executions, [start, _cite_job(past)])

    last_failed, last_fate = failures[-1]
    if last_failed is last and last.request.time < past.now - GIVEN_UP:
        return _never_repeated_story(past, last, last_fate)

    # The copies of a task can fail in several ways. The most frequent is what blocks the job.
    diagnosis = mode(fate.diagnosis for _, fate in failures)
    typical = [(execution, fate) for execution, fate in failures if fate.diagnosis == diagnosis]
    evidence: list[Evidence] = []
    for execution, fate in typical[-2:]:
        evidence += [
            execution.cite_start(" in another attempt" if evidence else ""),
            *fate.evidence,
        ]
    _, cause = typical[-1]
    verb = "fails" if len(typical) == 1 else "keeps failing"
    return Story(diagnosis, f"{last.task} {verb} because {cause.clause}", evidence, cause.hint)


def _never_repeated_story(past: Past, failed: Execution, fate: Story) -> Story:
    clause = f"{failed.task} fails because {fate.clause}, and is not tried again"
    evidence = [failed.cite_start(), *fate.evidence]
    if failed.request.delivered is not None:
        evidence.append(_cite_arrival(past, failed.request, f"begins {failed.task}"))
    hint = f"What makes the coordinator give out {failed.task} again, to whom, and how soon?"
    if fate.diagnosis == "abandoned":
        hint = fate.hint
    elif failed.reply is None or failed.reply.delivered is None:
        hint = f"No reply comes. {hint}"
    return Story("never-repeated", clause, evidence, hint)


def _fate(past: Past, execution: Execution) -> Story | None:
    """Tell how an execution has failed, or return None if it may still succeed."""
    task = execution.task
    worker = execution.worker
    request = execution.request
    reply = execution.reply
    if request.dropped == "down":
        hint = "A worker may stay down for good, and then no attempt on that worker succeeds"
        return Story("worker-down", "it is sent to a worker that is down", [], hint)
    if request.dropped:
        return Story("message-lost", "the request is lost", [])
    if execution.crash:
        return Story("worker-crashes", "its worker crashes", [execution.crash])
    if execution.restart:
        fact = cite(execution.restart, f"{COORDINATOR} restarts while {task} is running")
        return Story("interrupted", "the coordinator restarts meanwhile", [fact])
    step = execution.replaced_in
    if step is not None and step.message is not None:
        next_task = step.message["task"]
        sequel = ", and begins it anew" if next_task == task else f" for {next_task}"
        fact = cite(step, f"{worker} abandons {task}{sequel}")
        slowdown = _slowdown(past)
        who = f"the straggler {worker}" if slowdown and slowdown.node == worker else worker
        hint = (
            "A worker abandons its task if it gets another. Here the next request reaches "
            f"{who} {step.time - request.time:.1f} s after {task} was given out"
        )
        return Story("abandoned", "its worker gets another request too soon", [fact], hint)
    if reply is None:
        return None
    if reply.dropped:
        fact = cite(reply, f"{worker}'s reply for {task} is lost")
        return Story("message-lost", "the reply is lost", [fact])
    if reply.kind == "Missing":
        lost_task = reply["maps"][0]
        source = request["sources"][lost_task]
        fact = cite(reply, f"{worker} cannot fetch the output of {lost_task} from {source}")
        return Story("output-missing", "it cannot fetch some map output", [fact])
    return None


# --- A slow job


def why_slow(past: Past, result: Envelope) -> Story:
    """Find a task that has waited while a worker had nothing to do."""
    executions = _executions(past)
    story = _straggler_story(past, executions) or _idle_story(past, executions)
    story = story or _timeline(past, executions, result)
    ending = cite(result, f"{COORDINATOR} sends the Result")
    return Story(story.diagnosis, story.clause, [*story.evidence, ending])


def _timeline(past: Past, executions: list[Execution], result: Envelope) -> Story:
    """Show when each phase has ended, without naming a cause."""
    evidence = [_cite_job(past)]
    for kind in ("Mapped", "Reduced"):
        last_reports = _first_reports(executions, kind)[-1:]
        evidence += [_cite_end_of_phase(past, last) for last in last_reports]
    wait = result.time - last_reports[0].time if last_reports else 0.0
    clause = f"the Result is sent only {wait:.1f} s after the last reduce task is done"
    return Story("slow", clause if wait > TASK_WAIT else "", evidence)


def _cite_end_of_phase(past: Past, last: Report) -> Evidence:
    phase = last.execution.request.kind.lower()
    return _cite_arrival(past, last.reply, f"is told that the last {phase} task is done")


def _idle_workers(past: Past, executions: list[Execution], start: float, end: float) -> list[str]:
    """Return the workers that have had no task from `start` until `end`, and have never crashed."""
    busy = set()
    for execution in executions:
        ending = execution.reply or execution.replaced_in
        if execution.request.time < end and (ending is None or ending.time > start):
            busy.add(execution.worker)
    return [
        worker for worker in _workers(past) if worker not in busy and not _crashes(past, worker)
    ]


def _straggler_story(past: Past, executions: list[Execution]) -> Story | None:
    """Tell of a task that only the straggler has been running, although a worker was free."""
    slowdown = _slowdown(past)
    if slowdown is None or slowdown.question is None:
        return None
    straggler = slowdown.node
    for execution in executions:
        if execution.worker != straggler:
            continue
        task = execution.task
        backups = [other for other in _of_task(executions, task) if other.worker != straggler]
        ending = execution.reply or execution.replaced_in
        is_backed_up = bool(backups) and (ending is None or backups[0].request.time < ending.time)
        if is_backed_up:
            ending = backups[0].request
        if ending is None or ending.time - execution.request.time < LONG_WAIT:
            continue
        idle = _idle_workers(past, executions, ending.time - TASK_WAIT, ending.time)
        if not idle:
            continue

        wait = f"{ending.time - execution.request.time:.1f} s"
        if is_backed_up:
            evidence = [backups[0].cite_start(f" only now, {wait} later")]
        else:
            verb = "finishes" if execution.reply else "abandons"
            evidence = [cite(ending, f"{straggler} {verb} {task}, {wait} later")]
        slowdown_text = f"becomes {slowdown.request['times']:g} times slower"
        evidence += [execution.cite_start(), _cite_arrival(past, slowdown.question, slowdown_text)]
        replies = _of_kinds(past.sent(idle[0]), REPLIES)
        if earlier := [reply for reply in replies if reply.time < ending.time]:
            text = f"{idle[0]} finishes {earlier[-1]['task']}, and is then idle"
            evidence.append(cite(earlier[-1], text))
        clause = f"{task} is left to the straggler {straggler} for {wait}, and {idle[0]} is idle"
        return Story("no-backup", clause, evidence)
    return None


def _idle_story(past: Past, executions: list[Execution]) -> Story | None:
    """Tell of a task that begins well after it could have, although a worker was free."""
    mapped = _first_reports(executions, "Mapped")
    for execution in executions:
        if execution is not _of_task(executions, execution.task)[0]:
            continue
        time = execution.request.time
        last_awaited = mapped[-1] if mapped and execution.request.kind == "Reduce" else None
        ready = last_awaited.time if last_awaited else first_call(past, "Run").time
        if time < ready + TASK_WAIT:
            continue
        if idle := _idle_workers(past, executions, time - TASK_WAIT, time):
            evidence = [execution.cite_start(f" only now, although {idle[0]} has been idle")]
            evidence.append(
                _cite_end_of_phase(past, last_awaited) if last_awaited else _cite_job(past)
            )
            if last_awaited is None and execution is not executions[0]:
                evidence.append(executions[0].cite_start())
            verb = "is" if len(idle) == 1 else "are"
            clause = f"{execution.task} waits while {id_list(idle)} {verb} idle"
            return Story("idle-workers", clause, evidence)
    return None
