# loses.clock = ["Valid history", "invalid"]
# loses.own = ["Valid history", "invalid"]
# loses.back = ["Valid history", "invalid"]
# loses.order = ["Valid history", "invalid"]
# loses.views = ["Valid history", "invalid"]
# loses.answer = ["Valid history", "invalid"]
# loses.together = ["Valid history", "invalid"]
# loses.nothing = ["Valid history", "invalid"]


histories = ["A: R(x)1 W(x)1 R(x)nil"]
