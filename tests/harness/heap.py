"""A pytest plugin that hides long-lived objects from the garbage collector.

A process that runs thousands of tests accumulates modules, parsed notebooks and pytest's reports.
Every full collection scans them all, and so does the start of most simulations, which looks for
references to `datetime.now` (see `BuiltinMethods`). Both skip the objects that are frozen.
"""

import gc
from collections.abc import Generator
from itertools import count

import pytest

from labkit.engine.stdlib.isolation import standard_library

# Counting the survivors takes a full collection, which is too slow to precede every test.
TESTS_PER_COUNT = 25
# Scanning this many objects takes a few milliseconds, and freezing takes a hundred times as long.
MAX_UNFROZEN_OBJECTS = 50_000

_test_numbers = count(1)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Freeze the modules and tests that pytest collects: half a million objects."""
    gc.disable()
    try:
        return (yield)
    finally:
        _freeze()
        gc.enable()


def pytest_runtest_protocol() -> None:
    """Now and then, freeze what the earlier tests have left."""
    if next(_test_numbers) % TESTS_PER_COUNT == 0:
        gc.collect()
        if len(gc.get_objects()) > MAX_UNFROZEN_OBJECTS:
            _freeze()


def _freeze() -> None:
    gc.freeze()
    # The engine now searches the frozen objects once, and then freezes everything again. If that
    # happened during a test, the test's own garbage would never be collected.
    with standard_library.applied():
        pass
