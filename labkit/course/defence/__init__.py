"""The defence of a lab: questions about runs of the learner's own program."""
