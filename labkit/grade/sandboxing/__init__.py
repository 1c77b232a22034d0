"""A sandbox from outside: choosing one, starting its processes, and limiting their resources."""
