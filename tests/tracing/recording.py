"""Helpers for the tests of tracing."""

from labkit import Cluster, Message, Node
from labkit.tracing import Detail, Recorder


class Ping(Message):
    n: int = 0


def record_run(program, seconds=5.0, detail=Detail.VALUES, keys=(), **options):
    """Run a cluster under a recorder, check that this changes nothing, and return the recording."""
    options.setdefault("size", 1)
    untraced = Cluster(program, raise_errors=False, **options)
    untraced.advance(seconds)

    cluster = Cluster(program, raise_errors=False, **options)
    recorder = Recorder(detail, keys=keys)
    with recorder.watch(cluster):
        cluster.advance(seconds)
    assert cluster.trace.digest() == untraced.trace.digest()
    return recorder.recording()


def code_of(recording, step):
    return [recording.sources[line.source].lines[line.number - 1].strip() for line in step.lines]


def changes_of(step):
    return {change.name: (change.before, change.after) for change in step.changes}


def writers_of(step):
    return {read.name: read.writer for read in step.reads}


def in_steps(*handlers):
    """Return a node class that runs the first handler at boot, and the others a second apart."""

    class Scripted(Node):
        def start(self):
            for second, handler in enumerate(handlers[1:], start=1):
                self.after(second, handler, self)
            handlers[0](self)

    return Scripted
