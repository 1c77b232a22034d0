"""What Python's standard library does inside a node.

Clocks and random numbers are the simulation's, and whatever cannot be simulated is refused.
"""
