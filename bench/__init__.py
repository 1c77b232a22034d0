"""Benchmarks. Figures are ratios to a bare heap loop, or to another program that does the same, in
the same run.

| command | what |
|---|---|
| `make bench` | what a message costs, virtual and real, and a verdict on a history |
| `python -m bench.explore` | the exhaustive search |
| `make bench-view` | the picture in headless Chromium |
| `python -m bench.grading` | what grading right and wrong answers takes |
"""
