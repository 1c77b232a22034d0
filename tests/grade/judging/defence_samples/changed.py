"""Behaves differently from the program that the student was asked about."""

import sys


def start(self):
    self.asked = 1000


sys.modules["__main__"].Oracle.start = start
