"""Reference protocols, written to be read beside their papers.

Each protocol is a package with the same file names:

- `nodes`: the nodes and their messages. A protocol with several algorithms or layers has a module
  for each in `nodes/`.
- `invariants.py`: the properties that a unit or a lab checks, and `diagnose.py` for their hints.
  They must not import `nodes`, because labs use them where the grader hides that module.
- `captions.py`: what the animation says about such nodes, where the default captions are not
  enough. A run gets them if it names the package, as in `drawn = {"protocol": "raft"}`. The
  reference nodes do that, and a learner's own version of the protocol can do it too.
  `PROTOCOL_NAMES` in `labkit.catalog.plugins` lists these packages.

The protocols are public, so a lab refuses a program that imports them. The wheel in a handout's zip
has a protocol's `nodes` only if the course uses them. So no protocol may import another's nodes,
except those of `sessions`, and its `__init__.py` holds nothing but imports from `nodes`.
"""
