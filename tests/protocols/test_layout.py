"""Every protocol package has the file names that `labkit.protocols` describes, and knows nothing of
the course.
"""

import re
from pathlib import Path

import pytest

from labkit import protocols
from tests.harness.suites import COURSE

PACKAGES = sorted(file.parent for file in Path(protocols.__file__).parent.glob("*/__init__.py"))
every_package = pytest.mark.parametrize("package", PACKAGES, ids=lambda package: package.name)


@every_package
def test_a_protocol_has_only_the_documented_files(package: Path) -> None:
    names = {
        path.name
        for path in package.iterdir()
        if path.suffix == ".py" or (path / "__init__.py").is_file()
    }
    assert names <= {
        "__init__.py",
        "nodes.py",
        "nodes",
        "invariants.py",
        "diagnose.py",
        "captions.py",
    }


@every_package
def test_a_protocol_neither_imports_nor_names_a_lab_or_a_unit(package: Path) -> None:
    names = [entry.name for entry in COURSE.entries if "-" in entry.name]
    pattern = re.compile(
        "|".join([r"(from|import) (exercises|notebooks)\b", r"\b[Uu]nit \d", *names])
    )
    assert not [
        match[0]
        for file in package.rglob("*.py")
        for match in pattern.finditer(file.read_text("utf-8"))
    ]
