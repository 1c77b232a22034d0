"""Load balancing: policies, health checks and retries."""

from labkit.protocols.load_balancing.nodes.balancing import Crowd, Request, Server, by, shop
