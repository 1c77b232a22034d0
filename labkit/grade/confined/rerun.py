"""Inside the sandbox: makes a failing strict run again with tracing, for its feedback page.

The whole cluster runs in one process, which can read no more than a node's. So it has neither the
lab's scenario nor its rules, and repeats the inputs of the strict run as a fork does. The student's
code controls the result, and `labkit.grade.judging.recordings` treats it accordingly.

A hunt's run also needs the systems under test. They are in the handout, and all parts have been
judged by now, so this process gets their source. No node's process does.
"""

import pickle
import sys
from collections.abc import Callable
from types import ModuleType
from typing import Any

import msgspec

from labkit.cluster import Cluster
from labkit.cluster.extensions import Extensions, extended
from labkit.cluster.forking import repeat_input, run_with_inputs
from labkit.engine.trace.run_hash import run_hash
from labkit.grade.confined import wire
from labkit.grade.confined.program import compiled, load
from labkit.tracing import Recorder, Recording, leading_up_to


class Traced(msgspec.Struct, forbid_unknown_fields=True):
    """The reply to a `wire.Rerun`.

    Attributes:
        run_hash: The `run_hash` of the run's trace.
        recording: The run's recording. The sources have labels, but no lines.
    """

    run_hash: str
    recording: Recording


def trace_run(rerun: wire.Rerun, program: wire.Program, unpack: Callable[[Any], Any]) -> Traced:
    """Load the program, and repeat a run. `unpack` gives the requests the program's own classes."""
    classes = load(program, list(rerun.nodes.values()), compiled(program))
    options, inputs = pickle.loads(rerun.setup)  # The referee wrote this.
    inputs = [entry.with_request(unpack) for entry in inputs]
    nodes = dict(zip(rerun.nodes, classes, strict=True))
    cluster = Cluster(nodes=extended(nodes, _load_extensions(rerun)), **options)

    recorder = Recorder(leading_up_to(rerun.cited), keys=rerun.keys)
    with recorder.watch(cluster), cluster.loop.prepared():
        for entry in inputs:
            if not entry.started:
                repeat_input(cluster, entry)
        run_with_inputs(cluster, inputs, rerun.seconds, rerun.events)
    recording = recorder.recording()
    recording.sources = [msgspec.structs.replace(source, lines=()) for source in recording.sources]
    return Traced(run_hash(cluster.trace), recording)


def _load_extensions(rerun: wire.Rerun) -> Extensions:
    modules = {name: ModuleType(name) for name in rerun.modules}
    sys.modules.update(modules)  # The annotations of messages are resolved there.
    for name, source in rerun.modules.items():
        # No file has this name, so the tracer neither follows these lines nor shows them.
        exec(compile(source, f"<{name}>", "exec", dont_inherit=True), vars(modules[name]))
    return {
        subject: tuple(getattr(modules[module], name) for module, name in classes)
        for subject, classes in rerun.extensions.items()
    }
