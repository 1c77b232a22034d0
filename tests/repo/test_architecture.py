"""docs/architecture.md is true of the folders. import-linter checks Python's imports."""

import re
import tomllib
from xml.etree import ElementTree

from tests.harness.frontend import FRONTEND
from tests.harness.suites import REPOSITORY

PAGE = (REPOSITORY / "docs" / "architecture.md").read_text("utf-8")
NAMED_PATHS = {REPOSITORY / path for path in re.findall(r"`(labkit/[\w./]+)`", PAGE)}
# A folder of the frontend imports only from those before it.
FRONTEND_LAYERS = [
    "base",
    "data",
    "picture",
    "charts",
    "views",
    "player",
    "live",
    "widgets",
    "entry",
]
# This leaves out the imports of types, which are in comments.
JAVASCRIPT_IMPORT = re.compile(r'^(?:import|export) [^;]*?"(?:\.\./)+(\w+)/', re.MULTILINE)


def test_every_path_on_the_page_exists() -> None:
    assert not [path for path in NAMED_PATHS if not path.exists()]


def test_the_page_names_every_module_that_imports_ctypes() -> None:
    for file in (REPOSITORY / "labkit").rglob("*.py"):
        source = file.read_bytes()
        if b"import ctypes" in source or b"from ctypes" in source:
            assert NAMED_PATHS & {file, file.parent}, file


def test_the_picture_shows_the_packages_in_the_order_of_the_import_contract() -> None:
    settings = tomllib.loads((REPOSITORY / "pyproject.toml").read_text("utf-8"))
    layers = settings["tool"]["importlinter"]["contracts"][0]["layers"]
    packages = [package for layer in layers for package in layer.split(" | ")]

    picture = ElementTree.parse(REPOSITORY / "docs" / "packages.svg")
    assert [label.text for label in picture.iterfind(".//*[@class='package']")] == packages


def test_imports_within_the_frontend_point_one_way() -> None:
    folders = {file.relative_to(FRONTEND).parts[0] for file in FRONTEND.rglob("*.js")}
    assert folders == set(FRONTEND_LAYERS)

    for level, folder in enumerate(FRONTEND_LAYERS):
        allowed_folders = set(FRONTEND_LAYERS[: level + 1])
        for file in (FRONTEND / folder).rglob("*.js"):
            imported_folders = set(JAVASCRIPT_IMPORT.findall(file.read_text("utf-8")))
            assert imported_folders <= allowed_folders, file
