"""Captions for primary-backup replication, which students implement themselves."""
