"""Faults as values, when they strike, and what they do to the network and its machines.

Their kinds are defined in `labkit.engine.data.kinds`. Code that chooses faults at random belongs in
`labkit.explore.scenarios`.
"""
