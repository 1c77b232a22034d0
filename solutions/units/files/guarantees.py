"""The guarantees of the unit "Distributed file systems and MapReduce"."""

from labkit.authoring import Adversary, Scenario
from labkit.explore import NodeLoss, SystemModel
from labkit.protocols.gfs import Files
from labkit.protocols.gfs.nodes.mapreduce import Run
from notebooks.support.files.poem import POEM
from notebooks.support.files.steps import ROLES, SERVERS, words_counted

# Each chunk has three replicas, so the job must survive the loss of any two workers.
MODEL = SystemModel(clusters=ROLES, faults=(NodeLoss(of=tuple(SERVERS), at_most=2),))
JOB_TIMEOUT = 30.0


def count_through_crashes(s: Scenario) -> None:
    """Write the poem, and lose workers while they count its words."""
    s.wait(0.2)
    Files(s.cluster).write("jabberwocky.txt", POEM)
    job = s.invoke("reader", "coordinator", Run("jabberwocky.txt"), timeout=JOB_TIMEOUT)
    # A crash prolongs the job, so the longer attack can also strike while tasks are repeated.
    s.attack(seconds=s.random.choice([1.0, 2.5]))
    s.wait_until(lambda: job.completed, JOB_TIMEOUT, expecting="the job ends")


GUARANTEES = (Adversary(1, MODEL, count_through_crashes, (words_counted,), runs=100),)
