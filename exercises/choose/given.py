"""The given cells of choose.ipynb. `labkit release` generates this file."""


