"""Large attributes and disk values, of which a trace keeps only what each step has changed.

`recording` decides when a value is large, and joins the other modules:

1. `following` takes the next snapshot of a node's value, and copies only what has changed in it.
2. `diffing` turns two snapshots into a `patch`, with the help of `alignment`.
3. `conversion` turns that into the patch of the value's JSON, or of its copy on the disk.
4. `versions` keeps the patches, and rebuilds a value when it is read.
5. `lazy` has the dicts through which events, moments and steps give those values to their readers.

`transfer` carries patches to files, pages and the referee. `disk_copies` uses the first three
steps to copy a value that a node writes again. `limit` stops a run whose
values are still too costly to keep.
"""
