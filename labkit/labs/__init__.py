"""The labs of the current course, as packages.

For example, `exercises/my_lab/checks.py` is imported as `labkit.labs.my_lab.checks`.
"""

from labkit.catalog.importer import install

install()
