"""Decides what one submission earns, from what the referee observes of its sandboxed nodes."""
