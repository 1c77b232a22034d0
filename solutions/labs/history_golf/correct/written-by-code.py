def line(client, *operations, after=0):
    return f"{client}: " + " " * after + " ".join(operations)


shortest = {
    "clock": [line("A", "W(x)1"), line("B", "R(x)nil", after=10)],
    "own": [line("A", "W(x)1", "R(x)nil")],
    "back": [line("A", "W(x)1"), line("B", "R(x)1", "R(x)nil", after=10)],
    "order": [line("A", "W(x)1", "W(y)1"), line("B", "R(y)1", "R(x)nil", after=20)],
    "views": [line("A", "W(x)1", "R(x)2"), line("B", "W(x)2", "R(x)1")],
    "answer": [
        line("A", "W(x)1"),
        line("B", "R(x)1", "W(x)2", after=10),
        line("C", "R(x)2", "R(x)nil", after=30),
    ],
    "together": [line("A", "W(x)1", "R(x)2", "R(x)1"), line("B", "W(x)2")],
    "nothing": [line("A", "W(x)1", "R(x)1", "W(x)2", "R(x)2", "R(x)nil")],
}
histories = ["\n".join(lines) for lines in shortest.values()]
