"""The units of the current course, as packages: `notebooks/support/03-my-unit/` is
`labkit.units.my_unit`.
"""

from labkit.catalog.importer import install

install()
