"""`Cluster`: a whole distributed system in one process, in virtual time."""

from labkit.cluster.simulation import Cluster

__all__ = ["Cluster"]
