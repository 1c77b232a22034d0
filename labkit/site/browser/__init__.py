"""Adapts JupyterLite's kernel to labkit.

This package runs in the learner's browser, as an IPython extension.
"""
