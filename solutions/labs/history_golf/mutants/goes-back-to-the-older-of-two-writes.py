# loses.order = ["Separating history", "monotonic-reads-forbids"]
# loses.answer = ["Separating history", "writes-follow-reads-allows"]


histories = ["Ann: W(x)1  W(x)2\nBob:               R(x)2  R(x)1"]
