"""The given cells of fenced-lock.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, LEASE and DRIFT. Click here to read them.
from labkit import Cluster, Message, Node, on

SERVER = "n1"
STORAGE = "n2"
LEASE = 0.4  # seconds for which a grant is valid, measured from its Acquire on the worker's clock
DRIFT = 0.05  # a good clock gains or loses at most 5 %


class Job(Message):  # a client asks a worker to write a line while holding the lock
    text: str
    seconds: float  # how long the work takes, between acquiring the lock and writing


class Done(Message):  # the reply to Job, with the token under which the line was written
    token: int


class Acquire(Message):  # a worker requests the lock from the lock server
    request: int  # a number that this worker has not used before


class Granted(Message):  # the worker holds the lock for LEASE seconds after it sent this request
    request: int
    token: int


class Release(Message):  # the holder of this token releases the lock
    token: int


class Write(Message):  # a worker asks the storage server to write a line
    token: int
    text: str


class Written(Message):  # the reply to Write
    token: int
    text: str
