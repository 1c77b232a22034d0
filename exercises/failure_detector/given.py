"""The given cells of failure-detector.ipynb. `labkit release` generates this file."""

# Run this cell: it defines some messages that you may use. Click here to read them.
from labkit import Cluster, Message, Node, on

News = dict[str, tuple[int, bool]]  # member -> (its incarnation number, whether it is suspected)


class Heartbeat(Message):  # I am alive
    news: News = {}


class Ping(Message):  # are you alive?
    number: int
    news: News = {}


class PingReq(Message):  # please ping this member for me
    number: int
    member: str
    news: News = {}


class Ack(Message):  # the member that was pinged, directly or indirectly, is alive
    number: int
    news: News = {}
