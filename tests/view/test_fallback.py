"""The notice on a widget's static version."""

import runpy
from unittest.mock import patch

import pytest

from labkit.view import fallback


@pytest.mark.parametrize(("platform", "names_doctor"), [("linux", True), ("emscripten", False)])
def test_a_saved_copy_suggests_the_doctor_only_outside_the_browser_edition(platform, names_doctor):
    with patch("sys.platform", platform):
        notice = runpy.run_path(fallback.__file__)["NOTICE"]
    assert ("labkit doctor" in notice) == names_doctor
