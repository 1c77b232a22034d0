"""The simulator, which turns code, a seed and faults into a trace.

Whatever can change the events of a run belongs here. Learners use it through `Node` and `Cluster`.
"""
