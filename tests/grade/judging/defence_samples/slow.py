"""Computes for a while in every boot."""

import resource
import sys


def real_processor_time():
    return resource.getrusage(resource.RUSAGE_SELF).ru_utime  # The clocks of `time` are virtual.


def start(self):
    self.asked = 0
    end = real_processor_time() + 0.2
    while real_processor_time() < end:
        pass


sys.modules["__main__"].Oracle.start = start
