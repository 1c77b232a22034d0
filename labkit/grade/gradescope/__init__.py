"""Grading on Gradescope: `export` builds the autograder's zip, and `autograder` runs inside it."""
