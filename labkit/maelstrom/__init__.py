"""Tests node programs as Maelstrom does, and runs labkit nodes as Maelstrom programs.

Maelstrom is Kyle Kingsbury's workbench for learning distributed systems
(https://github.com/jepsen-io/maelstrom). This package follows its published protocol, workloads
and services.

- `labkit maelstrom test` starts programs that speak the protocol on stdin and stdout, connects
  them by a simulated network, sends them a workload's operations, and checks the history.
- `labkit maelstrom serve` runs a `Node` class as such a program.

`runner` runs a test. The system under test consists of `program`, `network`, `services`, `client`
and `cluster`. `workloads` generates the operations, `checks` judges the history, `store` saves the
results, and `report` prints them. Only the command line imports this package.
"""
