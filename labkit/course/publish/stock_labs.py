"""Notices that a course's stock labs come from another version of labkit.

A course keeps its own copy of each lab, which an upgrade of labkit leaves alone. Comparing the
files would warn for ever about a lab that the instructor has adapted, so `course.toml` records the
version instead.
"""

import labkit
from labkit.catalog import Course, read_course, stock_folder
from labkit.catalog.stock import has_stock_course
from labkit.engine.trace.descriptions import count_of, join_names

_MAX_NAMED_LABS = 5


def outdated_labs_warning(course: Course) -> str:
    """Return a warning if the course's stock labs are not this labkit's, or else "".

    This loads no lab, because an old one may import what labkit no longer has.
    """
    if course.stock == labkit.__version__ or not has_stock_course():
        return ""
    stock_names = {lab.name for lab in read_course(stock_folder()).labs}
    names = [lab.name for lab in course.labs if lab.name in stock_names]
    if not names:
        return ""
    labs = join_names(names) if len(names) <= _MAX_NAMED_LABS else count_of(len(names), "lab")
    origin = f"labkit {course.stock}" if course.stock else "an earlier labkit"
    return (
        f"this is labkit {labkit.__version__}, but the course's copy of {labs} is from {origin}, "
        "so it lacks later corrections and may not load. See “An upgrade of labkit” in "
        f"{stock_folder() / 'docs' / 'instructor-guide.md'}. To keep the labs as they are, write "
        f'stock = "{labkit.__version__}" at the top of {course.file}.'
    )
