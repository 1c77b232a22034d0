"""`constraints.txt`, from which `make` installs, fits `pyproject.toml`."""

import tomllib
from collections import defaultdict
from itertools import chain
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

REPOSITORY = Path(__file__).parents[2]


def declared_requirements() -> list[Requirement]:
    """Return the other packages that labkit, its extras and its build need."""
    pyproject = tomllib.loads((REPOSITORY / "pyproject.toml").read_text("utf-8"))
    project = pyproject["project"]
    texts = chain(
        pyproject["build-system"]["requires"],
        project["dependencies"],
        *project["optional-dependencies"].values(),
    )
    requirements = map(Requirement, texts)
    return [requirement for requirement in requirements if requirement.name != project["name"]]


def constraints() -> list[str]:
    """Return the file's lines, without comments."""
    lines = (REPOSITORY / "constraints.txt").read_text("utf-8").splitlines()
    bare_lines = [line.partition("#")[0].strip() for line in lines]
    return [line for line in bare_lines if line]


def test_every_requirement_is_pinned_within_its_range() -> None:
    pinned_versions = defaultdict(list)  # different Pythons may get different versions
    for pin in map(Requirement, constraints()):
        (specifier,) = pin.specifier
        pinned_versions[pin.name].append(specifier.version)

    for requirement in declared_requirements():
        versions = pinned_versions[canonicalize_name(requirement.name)]
        assert versions, f"{requirement.name} is not pinned. Run: make lock"
        for version in versions:
            assert version in requirement.specifier, (
                f"{requirement} is pinned to {version}. Run: make lock"
            )


def test_the_constraints_name_no_index_and_no_address() -> None:
    assert [line for line in constraints() if line.startswith("-") or "/" in line] == []
