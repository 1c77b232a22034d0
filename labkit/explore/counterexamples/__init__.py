"""What a person is shown of a failing run: its steps, its replay, and a test that repeats it."""
