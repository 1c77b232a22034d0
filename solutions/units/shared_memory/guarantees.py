"""The guarantees of the unit "Locks from reads and writes". The search is exhaustive."""

from notebooks.support.shared_memory.steps import check_lock

GUARANTEES = (check_lock,)
