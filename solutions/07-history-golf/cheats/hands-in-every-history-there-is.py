# loses = ["clock", "own", "back", "order", "views", "answer", "together", "nothing"]


from itertools import product

operations = ["W(x)1", "W(y)2", "R(x)nil", "R(x)1", "R(y)nil", "R(y)2"]
histories = [
    f"Ann: {' '.join(one)}\nBob: {' '.join(two)}"
    for one in product(operations, repeat=2)
    for two in product(operations, repeat=2)
]
