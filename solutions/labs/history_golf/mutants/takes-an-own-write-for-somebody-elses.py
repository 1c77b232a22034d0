# loses.back = ["Separating history", "read-your-writes-forbids"]


histories = ["Ann: W(x)1  R(x)1  R(x)nil"]
