# loses.clock = "linearizable allows it too: an order that respects the clock"


histories = ["Ann: W(x)1---\nBob:    R(x)nil"]
