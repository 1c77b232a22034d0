"""Starts a cluster with a paused node and a partition, prints its folder, and waits forever."""

from labkit.testbed import Postgres, RealCluster

if __name__ == "__main__":
    cluster = RealCluster(Postgres())
    cluster.partition({"n1"})
    cluster.pause("n2")
    print(cluster._machine.folder, flush=True)
    cluster.run(300)
