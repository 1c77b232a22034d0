"""Captions for remote calls with retries, which students implement themselves."""
