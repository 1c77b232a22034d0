"""The labs of the current course, as packages: `exercises/03-my-lab/checks.py` is
`labkit.labs.my_lab.checks`.
"""

from labkit.catalog.importer import install

install()
