"""Makes even a short search hand its runs to worker processes, however slow they are to start."""

import sys
from collections.abc import Iterator
from concurrent.futures import wait
from contextlib import contextmanager
from unittest.mock import patch

from labkit.explore.searches import fingerprints, pool, workers

# The tests patch these in this process only, here and in `conftest.py`. No run depends on them.
PATCHED_MODULES = {pool.__name__, workers.__name__, "labkit.view.live"}


@contextmanager
def workers_at_once() -> Iterator[list[int]]:
    """Let workers make every run after the first. Yield the keys that they have been given."""
    seeds_given: list[int] = []

    class PatientTeam(pool.LocalTeam):
        def is_ready(self):
            wait(self._loads)
            return super().is_ready()

        def submit(self, seeds):
            seeds_given.extend(seeds)
            return super().submit(seeds)

    def fingerprints_without_patches():
        # pytest has loaded hundreds of test modules, whose fingerprints would take seconds.
        modules = [name for name in list(sys.modules) if not name.startswith(("test_", "tests."))]
        compared_modules = set(modules) - {"__main__", *PATCHED_MODULES}
        return {name: fingerprints.fingerprint(name) for name in compared_modules}

    with (
        patch.multiple(workers, SECONDS_BEFORE_POOL=0, MIN_SECONDS_PER_WORKER=1e-9),
        patch.multiple(
            pool, LocalTeam=PatientTeam, loaded_fingerprints=fingerprints_without_patches
        ),
    ):
        yield seeds_given
