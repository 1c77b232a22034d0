"""Load balancing: policies, hashing, health checks and retries."""

from labkit.protocols.load_balancing.nodes.balancing import Crowd, Request, Server, by, shop
from labkit.protocols.load_balancing.nodes.hashing import Ring, bounded_owner, modulo, position, rendezvous
from labkit.protocols.load_balancing.nodes.join_idle_queue import Announcing, JoinIdleQueue
