# loses.clock = ["Valid history", "invalid"]


histories = ["Ann W(x)1"]
