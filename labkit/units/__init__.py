"""The units of the current course, as packages.

For example, the folder `notebooks/support/my_unit/` is imported as `labkit.units.my_unit`.
"""

from labkit.catalog.importer import install

install()
