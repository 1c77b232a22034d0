"""The path of a message between nodes: latencies, links, and the order of arrivals."""
