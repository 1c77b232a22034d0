"""Customers of the replicated store, when it runs for real: `labkit load-test replicated-store`."""

from ..rpc.load import StoreWorkload
from .diagnose import SERVERS


class Workload(StoreWorkload):
    """Five servers, and one client that finds the leader."""

    nodes = dict.fromkeys(SERVERS, "Server") | {"client": "Clerk"}
    servers = SERVERS
    victims = ("leader", "leader")
    role = "raft.role"
