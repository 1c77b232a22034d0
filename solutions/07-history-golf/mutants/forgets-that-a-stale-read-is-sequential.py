# loses.views = "sequential allows it too: one order for everybody"
# loses.own = "nobody reads anything older than what"


histories = ["Ann: W(x)1\nBob:        R(x)nil"]
