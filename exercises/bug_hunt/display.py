"""Lets a learner watch a run of their test, whether it passes or not."""

from contextlib import nullcontext
from typing import Any

from labkit.authoring import Hunt
from labkit.course import load
from labkit.explore import Plan

from .rules import proven


def watch(*classes, part, seed=0):
    """Play one run of a part. An even seed has the bug, and the next is the same without it."""
    clusters = []
    hunt = load("bug-hunt").part(part)
    experiment = hunt.experiment(classes)
    run = experiment.run(Plan(seed), watch=lambda cluster: nullcontext(clusters.append(cluster)))
    (cluster,) = clusters
    has_bug = seed % 2 == 0
    store = f"This store has bug {part.upper()}" if has_bug else "This store is correct"
    cluster.title = store
    cluster.trace.title = store
    outcome = f"{store}. {_verdict(hunt, run, has_bug=has_bug)}"
    print(f'{outcome} For the details, run check("bug-hunt", part="{part}", seed={seed}).')
    columns = ("nemesis", "tester", "s1 s2 s3")
    # The replicas' disks would not fit, and a test cannot see them either.
    cluster.view(at=0.0, columns=columns, show=["alarm"], outcome=outcome)


def _verdict(hunt: Hunt, run: Any, *, has_bug: bool) -> str:
    """Say what the test has achieved in a run."""
    if run.violation is not None and run.violation.property == proven.title:
        return "Your alarm is false, because the requests that it cites prove nothing."
    if run.violation is not None:
        return f"Your test breaks the rule “{run.violation.property}”."
    if run.undecided:
        return "The checks cannot judge this run."
    if hunt.is_caught_in(run):
        return "Your alarm is right, and proves the bug."
    if has_bug:
        return "Your test raises no alarm, so it misses the bug in this run."
    return "Your test rightly raises no alarm."
