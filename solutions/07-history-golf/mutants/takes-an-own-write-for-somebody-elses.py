# loses.back = "read-your-writes forbids it too: Ann wrote x = 1, and then read x = nil, which is older"


histories = ["Ann: W(x)1  R(x)1  R(x)nil"]
