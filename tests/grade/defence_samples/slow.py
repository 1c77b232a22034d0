"""Computes for a while in every boot."""

import sys
import time


def start(self):
    self.asked = 0
    end = time.process_time() + 0.2
    while time.process_time() < end:
        pass


sys.modules["__main__"].Oracle.start = start
