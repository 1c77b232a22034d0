"""A pytest plugin that leaves out repetition and depth, unless it gets the option `--audit`.

`make audit` gives it that option. A case belongs here only if it repeats a case that always runs:
with further seeds, say, or with another lab on the same path through labkit. So does a long walk
through a host in which a shorter one always runs. CONTRIBUTING.md says when to run which.
"""

from collections.abc import Collection, Iterable

import pytest


def in_audit(*values: object, id: str | None = None) -> object:
    """Return a case for `parametrize` that only the audit runs."""
    return pytest.param(*values, id=id, marks=pytest.mark.audit)


def sampled(names: Iterable[str], *, always: Collection[str]) -> list[object]:
    """Return a case for each name. Only the audit runs those that are not in `always`."""
    all_names = list(names)
    if unknown_names := set(always) - set(all_names):
        raise ValueError(f"The sample has unknown names: {sorted(unknown_names)}. Choose others.")
    return [name if name in always else in_audit(name) for name in all_names]


def every_nth(step: int, cases: Iterable[object]) -> list[object]:
    """Return the cases of a long sweep. `cases[::step]` always run, and the rest in the audit.

    A case is one value, or a tuple with a value for each parameter.
    """
    rows = [case if isinstance(case, tuple) else (case,) for case in cases]
    return [
        in_audit(*row) if position % step else pytest.param(*row)
        for position, row in enumerate(rows)
    ]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--audit", action="store_true", help="also run repetitions and deep searches")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("audit"):
        return
    audit_items = [item for item in items if item.get_closest_marker("audit")]
    config.hook.pytest_deselected(items=audit_items)
    items[:] = [item for item in items if not item.get_closest_marker("audit")]
