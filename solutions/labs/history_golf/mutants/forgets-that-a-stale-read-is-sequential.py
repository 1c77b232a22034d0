# loses.own = ["Separating history", "read-your-writes-allows"]
# loses.views = ["Separating history", "sequential-allows"]


histories = ["Ann: W(x)1\nBob:        R(x)nil"]
