"""Load balancing: policies, health checks and retries."""

from labkit.protocols.load_balancing.nodes.balancing import (
    Busy,
    Crowd,
    Request,
    Response,
    Server,
    by,
    shop,
)
from labkit.protocols.load_balancing.nodes.policies import LeastConnections, Random, RoundRobin
from labkit.protocols.load_balancing.nodes.retrying import Impatient
