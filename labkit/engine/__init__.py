"""The simulator: virtual time, processes, the network, disks, faults and the trace."""
