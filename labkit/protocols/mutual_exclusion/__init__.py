"""Mutual exclusion in shared memory: the classic locks."""

from labkit.protocols.mutual_exclusion.nodes import Bakery, Peterson
