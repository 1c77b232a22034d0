"""Inside the sandbox: makes a failing strict run again with tracing, for its feedback page.

The whole cluster runs in one process, which can read no more than a node's. So it has neither the
lab's scenario nor its rules, and repeats the inputs of the strict run as a fork does. The student's
code controls the result, and `labkit.grade.judging.recordings` treats it accordingly.
"""

import pickle
from collections.abc import Callable
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.cluster.forking import repeat_input, run_with_inputs
from labkit.grade.confined import wire
from labkit.grade.confined.program import compiled, load
from labkit.tracing import Recorder, Recording, leading_up_to


class Traced(msgspec.Struct, forbid_unknown_fields=True):
    """The reply to a `wire.Rerun`.

    Attributes:
        digest: The digest of the run's trace.
        recording: The run's recording. The sources have labels, but no lines.
    """

    digest: str
    recording: Recording


def trace_run(rerun: wire.Rerun, program: wire.Program, unpack: Callable[[Any], Any]) -> Traced:
    """Load the program, and repeat a run. `unpack` gives the requests the program's own classes."""
    classes = load(program, list(rerun.nodes.values()), compiled(program))
    options, inputs = pickle.loads(rerun.setup)  # The referee wrote this.
    inputs = [entry.with_request(unpack) for entry in inputs]
    cluster = Cluster(nodes=dict(zip(rerun.nodes, classes, strict=True)), **options)

    recorder = Recorder(leading_up_to(rerun.cited), keys=rerun.keys)
    with recorder.watch(cluster), cluster.loop.prepared():
        for entry in inputs:
            if not entry.started:
                repeat_input(cluster, entry)
        run_with_inputs(cluster, inputs, rerun.seconds, rerun.events)
    recording = recorder.recording()
    recording.sources = [msgspec.structs.replace(source, lines=()) for source in recording.sources]
    return Traced(cluster.trace.digest(), recording)
