"""Load tests: a lab's service runs as real processes, under load, while its servers are killed."""
