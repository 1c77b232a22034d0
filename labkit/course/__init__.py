"""The API for learners' notebooks.

Labs use `check`, `submit` and `defend`. Units use `step`, `predict` and `challenge`. Both use
`debug` after a failure.

Importing this package also lets the notebook import its course's code, as in `exercises.my_lab`.
"""

from labkit.authoring.labs import load
from labkit.catalog.importer import make_course_importable
from labkit.course.challenges import challenge
from labkit.course.checking import check, submit
from labkit.course.defence.session import defend
from labkit.course.histories import draw_history
from labkit.course.listing import save_program, source
from labkit.course.overview import overview, reset_progress
from labkit.course.predictions import predict, run_prediction
from labkit.course.prerequisites import continue_from, earlier
from labkit.course.processes import Processes
from labkit.course.statement import system_model
from labkit.course.steps import step
from labkit.debugger import debug

# A kernel runs in the notebook's folder, from which Python alone would not find the course.
make_course_importable()

__all__ = [
    "Processes",
    "challenge",
    "check",
    "continue_from",
    "debug",
    "defend",
    "draw_history",
    "earlier",
    "load",
    "overview",
    "predict",
    "reset_progress",
    "run_prediction",
    "save_program",
    "source",
    "step",
    "submit",
    "system_model",
]
