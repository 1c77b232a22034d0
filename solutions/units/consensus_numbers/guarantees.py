"""The guarantees of the unit "Consensus in shared memory". The searches are exhaustive.

Wait-freedom covers crashes: a process must finish even if no other takes another step.
"""

from notebooks.support.consensus_numbers.steps import check_consensus, check_log

GUARANTEES = (check_consensus, check_log)
