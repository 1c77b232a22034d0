"""Lays out the picture of a cluster, once for the player and for the stills.

A `Cast` learns from a run who takes part and how much each has to show. `make_plan` turns that into
a `Plan`: `seating` decides who stands in which column, `cards` and `fitting` how large each card
is, and `floors` which layout places it: `columns`, `ring`, `table`, `graph_floor`, `discs` or
`dots`. The renderers only stretch and scale the result. `labkit.view` defines the terms.
"""

from labkit.view.layout.cast import Cast
from labkit.view.layout.floors import make_plan
from labkit.view.layout.plan import Place, Plan

__all__ = ["Cast", "Place", "Plan", "make_plan"]
