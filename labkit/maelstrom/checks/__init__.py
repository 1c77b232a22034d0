"""The checks of the workloads. Each is a pure function from a history to a `CheckReport`."""
