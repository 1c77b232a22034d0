"""The variables of a program that lie outside its nodes, which separate machines do not share.

They are its globals, the attributes of its classes, and the defaults, closures, attributes and
caches of its functions. All nodes of a `Cluster` run in one process, so labkit must do something
about them:

- Each boot gets its own copy of a class body's lists, dicts and sets (`class_bodies`).
- The others stay shared, so that a script can read what the nodes have logged. A search or a task
  notices when they change (`watch`). It then makes the run again with a copy of their
  `first_values` for each boot (`separation`), and passes it only if the nodes behave the same.
- A lab can run its cells again for the first values, and always uses the copies
  (`labkit.authoring.shared_state`).

`variables` reads, assigns and hashes variables, `program` finds those that some node classes can
reach, `copies` copies their values, and `swapping` puts the copies in place during a boot's steps.
"""
