"""Line tracing: what the program's own code did in each step of one run.

A search never traces. Once it has a failing run, that run is made again under observation, and the
result is a `Recording`. Reports, the replay's debugger and `debug` all read that recording.
"""

from labkit.tracing.recording import (
    Change,
    Line,
    Read,
    RecordedStep,
    Recording,
    Sent,
    Source,
)

__all__ = ["Change", "Line", "Read", "RecordedStep", "Recording", "Sent", "Source"]
