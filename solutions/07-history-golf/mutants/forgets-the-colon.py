# loses.clock = "History 1 doesn't count: “Ann W(x)1” names no client"


histories = ["Ann W(x)1"]
