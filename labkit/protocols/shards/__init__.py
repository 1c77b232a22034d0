"""Captions for a store whose shards move, which students implement themselves."""
