# loses = ["clock", "own", "back", "order", "views", "answer", "together", "nothing"]


histories = []
