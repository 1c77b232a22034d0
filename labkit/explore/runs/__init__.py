"""How one run is planned, made, judged and repeated.

A search, a lab's parts and the grader all do this through `Experiment`.
"""
