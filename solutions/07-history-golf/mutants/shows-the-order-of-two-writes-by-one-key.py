# loses.order = "monotonic-reads forbids it too: Bob read x = 2, and then read x = nil, which is older"


histories = ["Ann: W(x)1  W(x)2\nBob:               R(x)2  R(x)nil"]
