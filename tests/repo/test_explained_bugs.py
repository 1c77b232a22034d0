"""The bugs of `bench.explanations` are patches, which a change to a reference answer can break."""

import pytest

from bench.explanations import FURTHER_BUGS
from labkit.authoring.variants import read_variants
from tests.harness.suites import lab_suite


@pytest.mark.usefixtures("slow")
def test_each_bug_applies_to_its_labs_reference_answer():
    for folder in FURTHER_BUGS.iterdir():
        assert list(read_variants(folder, lab_suite(folder.name).solution))
