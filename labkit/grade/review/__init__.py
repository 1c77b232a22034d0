"""Finds reasons for a person to look at a submission. Nothing here changes a mark."""
