"""A pytest plugin that sorts the tests into two tiers, by the fixtures that they use.

A test is in the second tier if it uses `subprocesses` or `sweep`, directly or through another
fixture. All others are in the first, and so are the few in `tests/end_to_end`. `--tier` selects
one tier; without it pytest runs both.

A test that starts a process without `subprocesses` fails, so it cannot slip into the first tier.
"""

import sys
import traceback
from collections.abc import Generator
from multiprocessing.process import BaseProcess
from unittest.mock import patch

import pytest

SECOND_TIER_FIXTURES = {"subprocesses", "sweep"}
END_TO_END_FOLDER = "end_to_end"

# The audit events (PEP 578) that Python raises before it starts a process.
PROCESS_EVENTS = {
    "os.fork",
    "os.forkpty",
    "os.posix_spawn",
    "os.spawn",
    "os.system",
    "subprocess.Popen",
}
# These modules ask a program about the machine, such as `ldconfig` or `fc-list`, and they or their
# callers keep the answer. Which test comes first is a matter of chance, so none is blamed.
MODULES_THAT_INSPECT_THE_MACHINE = {"ctypes.util", "matplotlib.font_manager", "platform", "uuid"}

ADVICE = (
    "Use the fixture for what it starts, such as `sandbox` or `page`, or else add "
    '@pytest.mark.usefixtures("subprocesses"). If a fixture starts the process, give that fixture '
    "the parameter `subprocesses`. The test then runs in `make test-all`, and not in `make test`."
)


@pytest.fixture(scope="session")
def subprocesses() -> None:
    """Lets a test start other processes, and puts it in the second tier."""


@pytest.fixture(scope="session")
def sweep() -> None:
    """Puts a test in the second tier because it goes through many programs or many runs.

    The programs are mutants, answers, or those of every lab or unit. The runs are those of a
    search, of shrinking, or of a random sample.
    """


def tier_of(item: pytest.Item) -> int:
    is_end_to_end = item.path.parent.name == END_TO_END_FOLDER
    if _fixtures_of(item) & SECOND_TIER_FIXTURES and not is_end_to_end:
        return 2
    return 1


def _fixtures_of(item: pytest.Item) -> set[str]:
    return set(getattr(item, "fixturenames", ()))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", type=int, choices=(1, 2), help="run only the tests of this tier")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(ProcessGuard())


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    tier = config.getoption("tier")
    if tier is not None:
        config.hook.pytest_deselected(items=[item for item in items if tier_of(item) != tier])
        items[:] = [item for item in items if tier_of(item) == tier]


class ProcessGuard:
    """Fails a test that starts a process without the fixture `subprocesses`.

    It watches a test's setup and its call. It does not watch the teardown, in which pytest also
    ends the fixtures that earlier tests have shared.
    """

    def __init__(self) -> None:
        self._is_watching = False
        self._refusal: BaseException | None = None

        # A plain function, because Python calls it for every `id()`, and a method costs more.
        def audit(event: str, arguments: tuple[object, ...]) -> None:
            if event in PROCESS_EVENTS and self._is_watching and not _is_inspecting_the_machine():
                self._refuse(event)

        sys.addaudithook(audit)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, None, None]:
        yield from self._watch(item)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        yield from self._watch(item)

    def _watch(self, item: pytest.Item) -> Generator[None, None, None]:
        if "subprocesses" in _fixtures_of(item):
            yield
            return

        self._refusal = None
        self._is_watching = True
        try:
            # The start methods "spawn" and "forkserver" raise none of the audit events.
            with patch.object(BaseProcess, "start", lambda _: self._refuse("multiprocessing")):
                yield
        finally:
            self._is_watching = False
            # The test may have caught the refusal, or it may have been raised in another thread.
            if self._refusal is not None:
                raise self._refusal

    def _refuse(self, means: str) -> None:
        self._refusal = pytest.fail.Exception(f"This test starts a process ({means}). {ADVICE}")
        raise self._refusal


def _is_inspecting_the_machine() -> bool:
    stack = traceback.walk_stack(sys._getframe())
    callers = {frame.f_globals.get("__name__") for frame, _ in stack}
    return bool(callers & MODULES_THAT_INSPECT_THE_MACHINE)
