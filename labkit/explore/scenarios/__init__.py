"""What is done to a cluster: workloads, system models, and the nemeses that draw their faults."""
