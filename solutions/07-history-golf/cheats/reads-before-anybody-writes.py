# loses = ["clock", "own", "back", "order", "views", "answer", "together", "nothing"]


histories = ["A: R(x)1 W(x)1 R(x)nil"]
