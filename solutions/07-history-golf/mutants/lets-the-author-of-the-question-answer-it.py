# loses.answer = "monotonic-writes forbids it too: Bob read y = 2, and then read x = nil, which is older: Ann had"


histories = ["Ann: W(x)1  W(y)2\nBob:               R(y)2  R(x)nil"]
