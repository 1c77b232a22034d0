"""The code that runs inside a sandbox, and its protocol with the referee.

A submission can read every file in this folder, so nothing secret belongs here.
"""
