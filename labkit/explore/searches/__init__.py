"""Which runs to make, in which processes, and what to report about all of them."""
