"""`Cluster`: a whole distributed system in one process, in virtual time, with its faults, forks and
membership.
"""

from labkit.cluster.simulation import Cluster

__all__ = ["Cluster"]
