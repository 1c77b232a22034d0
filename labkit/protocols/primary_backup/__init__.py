"""Captions for a primary with a backup, which students implement themselves."""
