"""The guarantees of the unit "Mutual exclusion in shared memory". The search is exhaustive."""

from notebooks.support.shared_memory.steps import check_lock

GUARANTEES = (check_lock,)
