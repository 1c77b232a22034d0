# loses.answer = ["Separating history", "monotonic-writes-forbids"]


histories = ["Ann: W(x)1  W(y)2\nBob:               R(y)2  R(x)nil"]
