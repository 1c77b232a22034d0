"""Makes a failing run smaller, without leaving its system model."""
