"""What a search without a violation has really tried, and where it fell short of its question.

A search that has a **gap** is not a pass: some fault of the model never occurred, a bound was never
approached, or a rule had nothing to check.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labkit.checkers.runs.inferred_evidence import ReadWatcher
from labkit.checkers.runs.names import suggestion
from labkit.checkers.runs.rules import Rule
from labkit.checkers.runs.vocabulary import cached_vocabulary, family
from labkit.engine.data.given_names import judged_name
from labkit.engine.data.handlers import handled
from labkit.engine.trace.descriptions import count_of
from labkit.explore.runs.experiment import Experiment, Plan
from labkit.explore.runs.properties import Invariant, Property, is_of_clients, name_of
from labkit.explore.scenarios.model_graphs import size_of
from labkit.explore.scenarios.system_model import Nemesis, Quantity, SystemModel, format_seconds
from labkit.explore.searches.coverage import Coverage

# A bound is approached by a value of at least this share of it. The lengths of faults are drawn
# over orders of magnitude, and one in five comes that close.
APPROACH_SHARE = 0.5
# Faults of these kinds mean nothing to nodes that send each other no messages.
_LINK_KINDS = frozenset({"partition", "loss", "duplicate", "delay"})
# The seeds whose clusters are asked for their classes. A model has only a few layouts.
_LAYOUT_SEEDS = range(12)


class Gap(NamedTuple):
    """Something that a search should have tried, and has not.

    Attributes:
        finding: What is missing, as a clause that can follow "but".
        advice: What to do about it, as a sentence.
    """

    finding: str
    advice: str


def find_gaps(experiment: Experiment, coverage: Coverage) -> list[Gap]:
    """Return the gaps of a search, whose runs had this coverage."""
    return [
        *_gaps_in_model(experiment, coverage),
        *_gaps_in_time(experiment, coverage),
        *gaps_in_rules(experiment.rules, experiment, coverage),
    ]


def _gaps_in_model(experiment: Experiment, coverage: Coverage) -> list[Gap]:
    has_only_own_faults = experiment.rehearsal.injects_faults and not coverage.longest_attack
    if experiment.model.faults and has_only_own_faults:
        advice = (
            "The workload injects faults of its own, so none are added. Call s.attack() in it to "
            "add those of the model, or pass model=SystemModel() if you want none."
        )
        return [Gap("the model's faults were not searched", advice)]
    advice = _how_to_lengthen(experiment)
    if experiment.strategy != "auto":
        advice += ' One strategy may never reach all that a model allows: try strategy="auto".'
    return [Gap(finding, advice) for finding in shortfalls(experiment.model, coverage)]


def shortfalls(model: SystemModel, coverage: Coverage) -> Iterator[str]:
    """Yield a clause for each cluster, fault or bound of a model that no run has come near."""
    sizes = set(map(size_of, model.clusters))
    for size in sorted(sizes - coverage.cluster_sizes):
        yield f"no cluster had {count_of(size, 'node')}"

    relevant_nemeses = [nemesis for nemesis in model.faults if _can_matter(nemesis, coverage)]
    idle_nemeses = [nemesis for nemesis in relevant_nemeses if not _has_struck(nemesis, coverage)]
    if idle_nemeses:
        names = ", ".join(dict.fromkeys(type(nemesis).__name__ for nemesis in idle_nemeses))
        yield f"these faults never occurred: {names}"

    active_nemeses = [nemesis for nemesis in relevant_nemeses if nemesis not in idle_nemeses]
    for quantity, bound in _bounds(active_nemeses).items():
        value = coverage.reached.get(quantity, 0.0)
        if value < APPROACH_SHARE * bound < math.inf:
            yield _describe_reach(quantity, value, bound)


def _can_matter(nemesis: Nemesis, coverage: Coverage) -> bool:
    return coverage.has_traffic or not _LINK_KINDS.issuperset(nemesis.kinds)


def _has_struck(nemesis: Nemesis, coverage: Coverage) -> bool:
    return not nemesis.kinds or any(coverage.faults[kind] for kind in nemesis.kinds)


def _bounds(nemeses: list[Nemesis]) -> dict[Quantity, float]:
    """Return the highest value of each quantity that any of these nemeses allows."""
    bounds: dict[Quantity, float] = {}
    for nemesis in nemeses:
        for quantity, bound in nemesis.bounds.items():
            bounds[quantity] = max(bound, bounds.get(quantity, 0.0))
    return bounds


def _describe_reach(quantity: Quantity, value: float, bound: float) -> str:
    reach = f"{quantity.phrase} was {quantity.format(value)}"
    if bound == math.inf:
        return reach
    allowance = f"where the model allows {quantity.format(bound)}"
    if quantity in (Quantity.DELAY, Quantity.LATE_COPY) and value > bound:
        return f"{reach} with its link's latency, {allowance} on top of that latency"
    return f"{reach}, {allowance}"


def _gaps_in_time(experiment: Experiment, coverage: Coverage) -> Iterator[Gap]:
    """Yield a gap if the runs were too short for one of the program's timeouts to expire."""
    if experiment.time_scale is not None:
        return  # The runs are meant not to depend on the program.
    unfired_timers = coverage.timers_set.keys() - coverage.timers_fired
    delays = [*experiment.rehearsal.timers, *(coverage.timers_set[name] for name in unfired_timers)]
    longest_wait = max(delays, default=0.0)

    period = "attack" if coverage.longest_attack else "run"
    length = coverage.longest_attack or coverage.longest_run
    if longest_wait > length:
        yield Gap(
            f"the program waits for up to {format_seconds(longest_wait)}, and the longest {period} "
            f"lasted {format_seconds(length)}",
            _how_to_lengthen(experiment),
        )


def _how_to_lengthen(experiment: Experiment) -> str:
    if experiment.rehearsal.attack_seconds is not None:
        return "Make more runs, or give s.attack more seconds."
    if experiment.rehearsal.injects_faults:
        return "Make more runs, or let the workload go on for longer."
    return "Make more runs. A run is only as long as its budget allows, so steps= may be too low."


def gaps_in_rules(
    rules: Sequence[Property], experiment: Experiment, coverage: Coverage
) -> list[Gap]:
    """Return a gap for each rule that had nothing to check, and one if no history had a success."""
    gaps = [gap for rule in rules if (gap := _gap_of_rule(rule, experiment, coverage))]
    is_reported = not coverage.has_replies and any(map(is_of_clients, rules))
    if is_reported or not _lacks_success(rules, coverage):
        return gaps

    if coverage.has_acceptance:
        cause = "The nodes answered, but no operation in a judged history has the type “ok”."
    elif coverage.has_replies:
        cause = "Every reply was an error or a refusal."
    else:
        cause = "No client got a reply."
    advice = (
        f"{cause} Failed and unanswered operations fit every consistency model. Pass a workload "
        "with requests that can succeed, or find out why these do not."
    )
    return [*gaps, Gap("no operation in the clients' history succeeded", advice)]


def _lacks_success(rules: Sequence[Property], coverage: Coverage) -> bool:
    """Return whether the verdict rests on the history of requests of which none succeeded.

    A search that judges no history needs no success: its requests may have no reply by design.
    """
    histories = coverage.histories
    is_about_history = histories.has_history or any(map(_has_history_handler, rules))
    if not (is_about_history and coverage.has_requests) or histories.has_success:
        return False
    # A rule may have left every request out of its history. Then only the replies can tell.
    return histories.has_operations or not coverage.has_acceptance


def _has_history_handler(rule: Property) -> bool:
    return isinstance(rule, Rule) and any(each.trigger == "history" for each in rule.handlers)


def _gap_of_rule(rule: Property, experiment: Experiment, coverage: Coverage) -> Gap | None:
    """Return a gap if a rule had nothing to check in a search with this coverage."""
    finding = f"the rule {name_of(rule)} checked nothing"
    if isinstance(rule, Rule):
        if rule.title in coverage.applied_rules:
            return None
        return Gap(
            finding,
            f"No handler of {rule.title} ran, or no run lasted until one of its deadlines. Let the "
            "workload cause what the rule is about, and wait long enough after an attack.",
        )
    if is_of_clients(rule) and not coverage.has_replies:
        return Gap(finding, "No client got a reply. Pass a workload whose requests are answered.")
    if isinstance(rule, Invariant) and not coverage.has_changes:
        return Gap(
            finding,
            "No node changed a public attribute after it had booted. Pass a workload that makes "
            "the nodes act, and keep what the rule needs in attributes without an underscore.",
        )
    if isinstance(rule, Invariant) and (advice := _advice_on_names(rule, experiment)):
        return Gap(finding, advice)
    return None


def _advice_on_names(invariant: Invariant, experiment: Experiment) -> str | None:
    """Say so if an invariant reads only attributes that the program lacks, as `get` allows."""
    trace = experiment.run(Plan(seed=0)).trace
    moment = trace.at(trace.now)
    watcher = ReadWatcher()
    moment.state = watcher.watch_all(moment.state)
    watcher.call(invariant.condition, moment)

    names = [name for _, name in watcher.reads]
    known_names = trace.attribute_names() | cached_vocabulary(trace.programs).attributes
    if not names or known_names.intersection(names):
        return None
    return f"No node has the attribute {names[0]!r}. {suggestion(names[0], known_names)}"


def describe_runs(model: SystemModel, coverage: Coverage) -> str:
    """Return a paragraph that says how long the runs were, and how hard."""
    return f"{_describe_lengths(coverage)} {_describe_extremes(model, coverage)}".strip()


def describe_unused_code(experiment: Experiment, coverage: Coverage) -> list[str]:
    """Return paragraphs that say what never ran."""
    paragraphs = []
    if activities := sorted(coverage.always_unfinished or ()):
        paragraphs.append(
            f"Every run stopped these activities before their end: {', '.join(activities)}. That "
            "is expected of an endless loop. Otherwise, what they would do later was never tried: "
            "shorten them, or wait for them with s.join."
        )
    if handlers := _idle_handlers(experiment, coverage):
        paragraphs.append(f"These handlers never ran: {', '.join(handlers)}.")
    if timers := sorted(coverage.timers_set.keys() - coverage.timers_fired):
        paragraphs.append(f"These timers were set, but never fired: {', '.join(timers)}.")
    return paragraphs


def _describe_lengths(coverage: Coverage) -> str:
    shortest = format_seconds(coverage.shortest_run)
    longest = format_seconds(coverage.longest_run)
    lengths = longest if shortest == longest else f"from {shortest} to {longest}"
    sentence = f"A run lasted {lengths} of virtual time"
    if coverage.longest_attack:
        return f"{sentence}, and an attack up to {format_seconds(coverage.longest_attack)}."
    return f"{sentence}."


def _describe_extremes(model: SystemModel, coverage: Coverage) -> str:
    clauses = [
        _describe_reach(quantity, coverage.reached[quantity], bound)
        for quantity, bound in _bounds(list(model.faults)).items()
        if coverage.reached.get(quantity)
    ]
    return " ".join(f"{clause[0].upper()}{clause[1:]}." for clause in clauses)


def _idle_handlers(experiment: Experiment, coverage: Coverage) -> list[str]:
    """Return the names of the nodes' handlers for which no message arrived."""
    has_run: dict[str, bool] = {}
    for seed in _LAYOUT_SEEDS:
        for node, program in experiment.make(seed).programs.items():
            for kind, method in handled(program).items():
                name = f"{program.__name__}.{method}"
                has_arrived = any(
                    (node, judged_name(sub)) in coverage.received for sub in family(kind)
                )
                has_run[name] = has_run.get(name, False) or has_arrived
    return sorted(name for name in has_run if not has_run[name])
