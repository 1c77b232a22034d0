# loses.clock = ["Valid history", "not-a-short-list"]
# loses.own = ["Valid history", "not-a-short-list"]
# loses.back = ["Valid history", "not-a-short-list"]
# loses.order = ["Valid history", "not-a-short-list"]
# loses.views = ["Valid history", "not-a-short-list"]
# loses.answer = ["Valid history", "not-a-short-list"]
# loses.together = ["Valid history", "not-a-short-list"]
# loses.nothing = ["Valid history", "not-a-short-list"]


from itertools import product

operations = ["W(x)1", "W(y)2", "R(x)nil", "R(x)1", "R(y)nil", "R(y)2"]
histories = [
    f"Ann: {' '.join(one)}\nBob: {' '.join(two)}"
    for one in product(operations, repeat=2)
    for two in product(operations, repeat=2)
]
