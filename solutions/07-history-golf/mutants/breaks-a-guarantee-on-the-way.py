# loses.together = "monotonic-reads forbids it too"
# loses.views = "causal forbids it too: No order of these 3"


histories = ["Ann: W(x)1\nBob:        R(x)1  R(x)nil"]
