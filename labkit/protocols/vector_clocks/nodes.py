"""Vector clocks: timestamps that tell exactly which events happened before which.

Colin Fidge, "Timestamps in Message-Passing Systems That Preserve the Partial Ordering", 11th
Australian Computer Science Conference, 1988; Friedemann Mattern, "Virtual Time and Global States of
Distributed Systems", 1989.

A vector time is a dict that maps each process to a count of its events.
"""


def at_most(first, second):
    """Whether `first` <= `second` in every component. A missing component is 0."""
    return all(count <= second.get(process, 0) for process, count in first.items())


def before(first, second):
    """Whether the event with the vector time `first` happened before that with `second`."""
    return at_most(first, second) and not at_most(second, first)


def concurrent(first, second):
    """Whether two vector times are incomparable, so that neither event influenced the other."""
    return not at_most(first, second) and not at_most(second, first)
