"""The dependencies stand in one list, and each file of tests has a name of its own."""

import tomllib
from pathlib import Path

import yaml

REPOSITORY = Path(__file__).parents[2]
PYPROJECT = REPOSITORY / "pyproject.toml"
PROJECT = tomllib.loads(PYPROJECT.read_text())["project"]


def test_environment_yml_matches_the_dependencies_in_pyproject() -> None:
    python, *packages, _, pip = yaml.safe_load((REPOSITORY / "environment.yml").read_text())[
        "dependencies"
    ]
    assert python.startswith("python=3.") and pip == {"pip": ["-e ."]}
    assert len(packages) == 6 and set(packages) <= set(PROJECT["dependencies"])


def test_the_readme_of_the_tests_names_each_of_their_folders() -> None:
    readme = (REPOSITORY / "tests/README.md").read_text("utf-8")
    folders = {file.parent.name for file in (REPOSITORY / "tests").glob("*/*.py")}
    assert not [folder for folder in folders if f"`{folder}`" not in readme]


def test_test_file_names_are_unique() -> None:
    """pytest imports them as top-level modules, so two of the same name would be taken for one."""
    names = [path.name for path in (REPOSITORY / "tests").rglob("test_*.py")]
    assert sorted(names) == sorted(set(names))
