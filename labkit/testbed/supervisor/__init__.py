"""The process that owns the servers, proxies and files of a real cluster.

`labkit.testbed.machine` talks to it.
"""
