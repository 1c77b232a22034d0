"""The results of a class: the gradebook, the marks, and the pages and uploads made from them."""
