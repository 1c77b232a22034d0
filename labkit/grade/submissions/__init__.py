"""Reads what an instructor provides: an LMS's download, the roster, and the staff's sheets."""
