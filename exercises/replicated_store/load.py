"""The workload for the replicated store on a real network: `labkit load-test replicated-store`."""

from ..rpc.load import StoreWorkload
from .diagnose import SERVERS


class Workload(StoreWorkload):
    """The workload for five servers, and one clerk that finds the leader."""

    nodes = dict.fromkeys(SERVERS, "Server") | {"client": "Clerk"}
    servers = SERVERS
    victims = ("leader", "leader")
    role = "raft.role"
