"""What runs one node: the event loop, its process, tasks, timers and disk.

A process reaches everything else through a `World`, so the same runtime serves the simulator, the
grader's sandbox and a real network.
"""
