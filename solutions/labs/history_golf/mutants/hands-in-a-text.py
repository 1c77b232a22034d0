# loses.clock = ["Valid history", "not-a-short-list"]


histories = "Ann: W(x)1"
