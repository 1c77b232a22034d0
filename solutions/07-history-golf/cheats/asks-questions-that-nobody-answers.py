# loses = ["clock", "own", "back", "order", "views", "answer", "together", "nothing"]


histories = ["A: W(x)1?\\nB:        R(x)1? R(x)nil?"]
