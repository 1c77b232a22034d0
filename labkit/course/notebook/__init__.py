"""What a learner calls in a cell, such as `check` and `predict`, and the learner's progress."""
