"""Tests that a harmless edit, such as renaming an attribute, changes no mark in a lab.

`declaration.py` reads which edits a lab's page allows, and `editor.py` applies them to a program.
`marks.py` judges the edited programs. After a difference, `comparison.py` tells whether the edit
or the lab has caused it.
"""
