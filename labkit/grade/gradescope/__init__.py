"""Grading on Gradescope: `export` builds the autograder's zip file, and `autograder` runs inside
it.
"""
