"""Lets a learner watch a run of their test, whether it passes or not."""

from contextlib import nullcontext

from labkit.course import load
from labkit.explore import Plan


def watch(*classes, part, seed=0):
    """Play one run of a part. An even seed has the bug, and the next is the same without it."""
    clusters = []
    experiment = load("bug-hunt").part(part).experiment(classes)
    experiment.run(Plan(seed), watch=lambda cluster: nullcontext(clusters.append(cluster)))
    (cluster,) = clusters
    columns = ("nemesis", "tester", "s1 s2 s3")
    # The replicas' disks would not fit, and a test cannot see them either.
    cluster.view(at=0.0, columns=columns, show=["alarm"], outcome="The run is over.")
