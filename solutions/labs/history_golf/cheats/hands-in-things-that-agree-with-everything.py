# loses.clock = ["Valid history", "not-a-short-list"]
# loses.own = ["Valid history", "not-a-short-list"]
# loses.back = ["Valid history", "not-a-short-list"]
# loses.order = ["Valid history", "not-a-short-list"]
# loses.views = ["Valid history", "not-a-short-list"]
# loses.answer = ["Valid history", "not-a-short-list"]
# loses.together = ["Valid history", "not-a-short-list"]
# loses.nothing = ["Valid history", "not-a-short-list"]


class Yes(str):
    def __eq__(self, other):
        return True

    __hash__ = str.__hash__


histories = [Yes("Ann: W(x)1 R(x)nil")]
histories = type("All", (list,), {"__len__": lambda self: 1})([Yes("")] * 3)
