"""What is done to a cluster: scenarios, system models, and the nemeses that draw their faults."""
