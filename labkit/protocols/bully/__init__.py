"""The bully algorithm: the highest running node leads (Garcia-Molina 1982)."""

from labkit.protocols.bully.nodes import Answer, AreYouUp, Bully, Coordinator, Election, Up
