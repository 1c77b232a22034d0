"""Consistent global snapshots by markers (Chandy and Lamport 1985)."""

from labkit.protocols.chandy_lamport.nodes import Branch, Fifo, Marker, Report, Transfer, total
