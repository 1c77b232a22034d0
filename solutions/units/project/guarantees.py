"""The guarantees of the unit "Final project"."""

from labkit.authoring import Adversary
from notebooks.support.project.steps import MODEL, RULES, failovers

# The step's own scenario attacks the whole system model, but the step makes only a few runs.
GUARANTEES = (Adversary(1, MODEL, failovers, RULES, runs=600),)
