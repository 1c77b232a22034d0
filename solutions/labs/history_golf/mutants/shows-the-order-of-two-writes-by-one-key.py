# loses.order = ["Separating history", "monotonic-reads-forbids"]


histories = ["Ann: W(x)1  W(x)2\nBob:               R(x)2  R(x)nil"]
