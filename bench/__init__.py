"""Benchmarks. Figures are ratios to a bare heap loop, or to another program that does the same, in
the same run.

| command | what |
|---|---|
| `make bench` | what a message costs, virtual and real, and a verdict on a history |
| `python -m bench.explore` | the exhaustive search |
| `make bench-view` | the picture in headless Chromium |
| `python -m bench.grading` | what grading right and wrong answers takes |
| `python -m bench bugs hard-bugs` | how soon `explore` finds published bugs |
| `python -m bench.stages` | how long a learner waits for a check |
| `python -m bench.reports` | how long a user waits for the report of a program that polls |
| `python -m bench.growth` | how memory, files and times grow with a log or a store |
| `python -m bench.first_cell SITE...` | what the first cell of a built site costs |
| `python -m bench.strips` | frames of a unit's animations, and what cannot be read in them |
| `python -m bench.challenge` | pictures of a challenge's view |
| `python -m bench.film`, `python -m bench.screenshot` | the README's animation and pictures |
"""
