# loses.nothing = "eventual forbids it too: Ann read 7, which nobody wrote"


histories = ["Ann: W(x)1  R(x)7"]
