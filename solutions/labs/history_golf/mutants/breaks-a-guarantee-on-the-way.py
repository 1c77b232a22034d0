# loses.views = ["Separating history", "causal-forbids"]
# loses.together = ["Separating history", "monotonic-reads-forbids"]


histories = ["Ann: W(x)1\nBob:        R(x)1  R(x)nil"]
