"""Failure detectors based on heartbeats and timeouts (Chandra and Toueg 1996)."""

from labkit.protocols.failure_detector.nodes import Alive, FixedTimeout
