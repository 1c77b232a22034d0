"""Captions for single-decree Paxos (Lamport 2001), which students implement themselves.

`labkit.protocols.multi_paxos` is the reference implementation.
"""
