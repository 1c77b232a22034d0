"""The adapters: `base.Engine`, and one module for each system."""
