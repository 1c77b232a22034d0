"""Mutual exclusion in shared memory: the classic locks."""

from labkit.protocols.mutual_exclusion.nodes.bakery import Bakery, SafeBakery
from labkit.protocols.mutual_exclusion.nodes.dekker import Dekker
from labkit.protocols.mutual_exclusion.nodes.filter_lock import Filter
from labkit.protocols.mutual_exclusion.nodes.peterson import Peterson
from labkit.protocols.mutual_exclusion.nodes.spin_locks import SpinLock, TicketLock
