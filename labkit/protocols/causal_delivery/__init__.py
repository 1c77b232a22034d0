"""Captions for causal broadcast, which students implement themselves."""
