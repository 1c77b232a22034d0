"""An instructor's side of a course: creating it, releasing it, and building its handouts."""
