"""The engine's vocabulary: kinds of events and faults, plain values, messages, violations.

Nothing here runs a node or advances time.
"""
