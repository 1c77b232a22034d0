"""The grader, which runs submissions in a sandbox and scores only what trusted code observes.

`referee` decides the points. `remote_cluster` owns the clock, the network, the randomness and the
clients. A submission runs in a sandbox (`sandbox`, `confine`) and maps each event of a node to its
effects (`child`, `wire`). Nothing is imported here, because the sandboxed child imports this
package.
"""
