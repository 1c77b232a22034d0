"""Reference protocols, written to be read beside their papers.

Each is a package with the same file names:

- `nodes`: the nodes and their messages. A protocol with several algorithms or layers has a module for each in `nodes/`.
- `invariants.py`: the properties of its traces, where it has any of its own, and `diagnose.py` for their hints. They
  must not import `nodes`, because labs use them where the grader hides that module.
- `captions.py`: what the animation says about its nodes, where the default captions are not enough.

They are public, so a lab refuses a program that imports them.
"""
