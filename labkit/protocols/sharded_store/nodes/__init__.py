"""The nodes and their messages, in one module for each algorithm or layer."""
