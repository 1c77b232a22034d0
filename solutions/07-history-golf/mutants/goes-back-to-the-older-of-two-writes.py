# loses.order = "monotonic-reads forbids it too"
# loses.answer = "writes-follow-reads allows it too"


histories = ["Ann: W(x)1  W(x)2\nBob:               R(x)2  R(x)1"]
