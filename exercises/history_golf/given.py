"""The given cells of history-golf.ipynb. `labkit release` generates this file."""


