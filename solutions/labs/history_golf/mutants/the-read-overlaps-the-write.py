# loses.clock = ["Separating history", "linearizable-allows"]


histories = ["Ann: W(x)1---\nBob:    R(x)nil"]
