"""Finds a learner's program among the cells of a notebook, and says which cells have yet to run.

`check` and the grader both assemble the program here, so they judge the same code.
"""
