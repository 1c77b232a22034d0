# loses.nothing = ["Separating history", "eventual-forbids"]


histories = ["Ann: W(x)1  R(x)7"]
