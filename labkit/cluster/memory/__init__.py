"""The variables of a program that lie outside its nodes, which separate machines do not share.

They are its globals, the attributes of its classes, and the defaults, closures, attributes and
caches of its functions. All nodes of a `Cluster` run in one process, so labkit must do something
about them:

- In a plain cluster, each boot gets its own copy of a class body's collections (`class_bodies`).
- A search or a task leaves all variables shared, so that a rule can read what the nodes log. It
  notices when one changes (`watch`). It then makes the run again with a copy for each boot
  (`separation`), and passes it only if the nodes behave the same.
- A lab can run its cells again for the first values, and always uses the copies
  (`labkit.authoring.shared_state`).

`variables` reads, assigns and hashes variables, `program` finds those that some node classes can
reach, and `shared_variables` remembers their earliest values. `copies` copies a value, and
`swapping` puts the copies in place during a boot's steps. `cluster_memory` connects all this to a
cluster.
"""
