"""Finds out whether a program's runs are reproducible, and if not, where they first differ and why.

`labkit doctor --determinism FILE` runs a program in several processes and compares the traces
(`compare`, `probe`). `sources` records calls whose results differ between processes, and
`set_iteration` finds loops over sets.
"""
